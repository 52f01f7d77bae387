/** The admin client's drains, which use the admin API because Kafka's protocol has none. */

import { setMaxListeners } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { request as requestSecurely } from 'node:https';
import { json } from 'node:stream/consumers';
import type { DrainBody, DrainResponse } from '../admin/api/types.ts';
import type { AdminApiOptions, DrainOptions, ProcessSelection } from '../client/client-api.js';
import { ClientError, type ClientFailure } from '../client/client-error.ts';
import { pause, retry } from '../client/retry.ts';
import {
  invalidArgument,
  rejectUnknownOptions,
  requireArray,
  requireText,
} from '../client/validate.ts';

const REQUEST_TIMEOUT_MS = 15_000;
const POLL_INTERVAL_MS = 500;
/** These also come from a proxy in front of the admin port. */
const RETRIED_STATUSES = [408, 429, 502, 503, 504];
/** The codes of TLS and HTTP errors, which another attempt would not avoid. */
const PERMANENT_CODE = /CERT|^UNABLE_TO_|^EPROTO$|^ERR_|^HPE_/;
const SELECTORS = ['clientIds', 'instanceIds', 'hosts', 'processIds'] as const;

export class DrainClient {
  readonly #options: AdminApiOptions;
  readonly #url: URL;
  readonly #closing = new AbortController();

  constructor(options: AdminApiOptions) {
    rejectUnknownOptions(options, ['url', 'token', 'ca'], 'adminApi');
    // These errors omit the value, because it may be a secret.
    const { url, token = 'none', ca } = options;
    if (!URL.canParse(url) || !/^https?:\/\/[^/@?#]+\/?$/i.test(url)) {
      throw new TypeError('Invalid adminApi.url: expected http://HOST:PORT or https://HOST:PORT');
    }
    if (typeof token !== 'string' || !/^[!-~]+$/.test(token.trim())) {
      throw new TypeError('Invalid adminApi.token: expected ASCII characters without spaces');
    }
    this.#url = new URL(url);
    if (ca !== undefined && (typeof ca !== 'string' || this.#url.protocol !== 'https:')) {
      throw new TypeError('Invalid adminApi.ca: expected PEM text, and an https:// URL');
    }
    this.#options = options;
    setMaxListeners(0, this.#closing.signal);
  }

  async drain(groupId: string, options: DrainOptions): Promise<void> {
    validateSelection(options, ['activeOnly', 'signal']);
    const { signal: cancelled, activeOnly = false, ...selection } = options;
    if (typeof activeOnly !== 'boolean')
      throw invalidArgument('activeOnly', activeOnly, 'a boolean');
    if (cancelled !== undefined && !(cancelled instanceof AbortSignal)) {
      throw invalidArgument('signal', cancelled, 'an AbortSignal');
    }
    const signal = AbortSignal.any([this.#closing.signal, ...(cancelled ? [cancelled] : [])]);
    let response = await this.#post(groupId, 'drain', { ...selection, activeOnly }, signal);
    // Marking again would override an undo, or drain a process that has restarted.
    const processIds = response.processes.map(({ processId }) => processId);
    const check = { processIds, activeOnly, checkOnly: true };
    while (!response.safe) {
      await pause(POLL_INTERVAL_MS, signal);
      response = await this.#post(groupId, 'drain', check, signal);
    }
    cancelled?.throwIfAborted();
  }

  async undrain(groupId: string, selection: ProcessSelection): Promise<void> {
    validateSelection(selection, []);
    await this.#post(groupId, 'undrain', selection, this.#closing.signal);
  }

  close(): void {
    this.#closing.abort(new ClientError('rejected', 'The client is closed'));
  }

  #post(
    groupId: string,
    verb: 'drain' | 'undrain',
    body: object,
    signal: AbortSignal,
  ): Promise<DrainResponse> {
    const path = `/groups/${encodeURIComponent(requireText('groupId', groupId))}/${verb}`;
    const failure = (kind: ClientFailure, reason: string, cause?: unknown) =>
      new ClientError(kind, `Cannot ${verb} at ${this.#url.origin}: ${reason}`, { cause });
    const attempt = async (): Promise<DrainResponse> => {
      const { status, result } = await this.#exchange(path, body, signal).catch((cause) => {
        signal.throwIfAborted();
        throw failure(failureOf(cause), cause.message || cause.code, cause);
      });
      if (result?.safe !== undefined && result.error === undefined) return result as DrainResponse;
      const reason = result?.error ?? `unexpected response with HTTP status ${status}`;
      if (RETRIED_STATUSES.includes(status)) throw failure('unreachable', reason);
      throw failure(result?.error === undefined ? 'protocol' : 'rejected', reason);
    };
    return retry(attempt, { retryConnectionFailures: true }, signal);
  }

  async #exchange(
    path: string,
    body: DrainBody,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly result: Partial<DrainResponse> | undefined }> {
    const { token, ca } = this.#options;
    const headers = {
      'content-type': 'application/json',
      ...(token && { authorization: `Bearer ${token.trim()}` }),
    };
    const trust = ca === undefined ? {} : { ca, allowPartialTrustChain: true };
    const start = this.#url.protocol === 'https:' ? requestSecurely : request;
    const sent = start(this.#url, {
      method: 'POST',
      path,
      headers,
      signal,
      agent: false,
      ...trust,
    });
    const timer = setTimeout(() => {
      const error = new Error(`no response within ${REQUEST_TIMEOUT_MS} ms`);
      sent.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
    }, REQUEST_TIMEOUT_MS);
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        sent.on('response', resolve).on('error', reject).end(JSON.stringify(body));
      });
      const result = await json(response).catch((error: unknown) => {
        if (!(error instanceof SyntaxError)) throw error;
      });
      return { status: response.statusCode ?? 0, result: result as DrainResponse | undefined };
    } finally {
      clearTimeout(timer);
    }
  }
}

function failureOf({ code = '' }: NodeJS.ErrnoException): ClientFailure {
  if (PERMANENT_CODE.test(code)) return 'protocol';
  if (code === 'ETIMEDOUT') return 'timeout';
  return code === 'ECONNRESET' || code === 'EPIPE' ? 'lost' : 'unreachable';
}

function validateSelection(selection: ProcessSelection, otherNames: readonly string[]): void {
  rejectUnknownOptions(selection, [...SELECTORS, ...otherNames]);
  const values = SELECTORS.flatMap((name) => {
    const list = selection[name] ?? [];
    requireArray(name, list, 0);
    return list.map((value, index) => requireText(`${name}[${index}]`, value));
  });
  if (values.length === 0) throw new TypeError(`Select a process with ${SELECTORS.join(', ')}`);
}
