import { type IncomingMessage, request } from 'node:http';
import { request as requestSecurely } from 'node:https';
import { text } from 'node:stream/consumers';
import { claimedGroupId } from '../admin/group-token.ts';
import type { ErrorResponse } from '../admin/http-error.ts';
import { HEADER_BYTES_MAX } from '../admin/request-limits.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import type { Secret } from '../lib/secret.ts';
import { describeSignatureFailure } from '../security/signature-failure.ts';
import { CommandError } from './command-io.ts';

const TIMEOUT_MS = 15_000;
const INCOMPLETE = 'the connection closed before the response was complete';

export type AdminEndpoint = HostPort & {
  /** If set, requests use HTTPS. Without `ca`, the default authorities of Node.js are trusted. */
  readonly tls?: { readonly ca?: string };
  readonly token?: Secret;
  /** Replaces the timeout of each request. Its reason is the time allowed, in milliseconds. */
  readonly deadline?: AbortSignal;
};

/** A failure after which the command line looks for a group with a similar id. */
export class UnknownGroupError extends CommandError {}

/** What a request needs, so that a user is not sent for a stronger token than that. */
type Access = 'read' | 'group' | 'admin';

const TOKENS: Readonly<Record<Access, string>> = {
  read: 'the value of admin.read.token or admin.token',
  group: "the group's token or the value of admin.token",
  admin: 'the value of admin.token',
};

type HttpResponse = { readonly status: number; readonly body: string };

/**
 * Sends a request to the admin API and returns the JSON body, without validating its type.
 *
 * @param path The path and query, already percent-encoded.
 * @param post The JSON body of a POST request. Without it, the method is GET.
 * @throws {CommandError} If the server is unreachable, times out or returns an error.
 */
export async function fetchAdmin<T>(
  admin: AdminEndpoint,
  path: string,
  post?: object,
  access: Access = post === undefined ? 'read' : 'admin',
): Promise<T> {
  const { status, body } = await requestAdmin(admin, path, post);
  if (status === 200 && body !== undefined) return body as T;
  throw responseError(admin, status, body, access);
}

/** Like {@link fetchAdmin}, but resolves with any status. The body is undefined unless it is JSON. */
export async function requestAdmin(
  admin: AdminEndpoint,
  path: string,
  post?: object,
): Promise<{ readonly status: number; readonly body: unknown }> {
  const signal = admin.deadline ?? AbortSignal.timeout(TIMEOUT_MS);
  try {
    const { status, body } = await exchange(admin, path, signal, post);
    return { status, body: tryParseJson(body) };
  } catch (error) {
    throw connectionError(admin, error, signal);
  }
}

/** Like {@link fetchAdmin}, but streams the body. The timeout applies to each pause in the data. */
export async function* streamAdmin(admin: AdminEndpoint, path: string): AsyncGenerator<Buffer> {
  const idle = new AbortController();
  const timer = setTimeout(() => idle.abort(), TIMEOUT_MS);
  let response: IncomingMessage | undefined;
  try {
    response = await send(admin, path, idle.signal);
    const { statusCode = 0 } = response;
    if (statusCode !== 200)
      throw responseError(admin, statusCode, tryParseJson(await text(response)), 'admin');
    for await (const chunk of response) {
      timer.refresh();
      yield chunk;
    }
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw connectionError(admin, response === undefined ? error : INCOMPLETE, idle.signal);
  } finally {
    clearTimeout(timer);
  }
}

export function responseError(
  admin: AdminEndpoint,
  status: number,
  body: unknown,
  access: Access = 'read',
): CommandError {
  // The server says why it rejects a group token.
  if (status === 401 && claimedGroupId(admin.token?.reveal() ?? '') === undefined) {
    const problem = admin.token === undefined ? 'requires a token' : 'rejected the token';
    return new CommandError(
      `The admin server at ${formatHostPort(admin)} ${problem}. Pass ${TOKENS[access]} with --admin-token-file or HEADGATE_ADMIN_TOKEN.`,
    );
  }
  if (status === 431) {
    return new CommandError(
      `The id is too long for the admin API: the URL and headers are limited to ${HEADER_BYTES_MAX} bytes`,
    );
  }
  const { error, code }: ErrorResponse = isErrorResponse(body)
    ? body
    : { error: `Unexpected response with HTTP status ${status}` };
  // This message ends with a command, and an addition would be pasted with it.
  if (code === 'unmovableStore') return new CommandError(error);
  const message = `${error} (--admin ${formatHostPort(admin)})`;
  return code === 'unknownGroup' ? new UnknownGroupError(message) : new CommandError(message);
}

function connectionError(admin: AdminEndpoint, error: unknown, signal: AbortSignal): CommandError {
  const reason = signal.aborted
    ? `no response within ${admin.deadline?.reason ?? TIMEOUT_MS} ms`
    : describeConnectionError(error, admin);
  const address = formatHostPort(admin);
  return new CommandError(`Cannot reach the admin server at ${address}: ${reason} (--admin)`);
}

/** Uses `node:http` because `fetch` rejects the ports that browsers block, such as 10080. */
function send(
  { host, port, tls, token }: AdminEndpoint,
  path: string,
  signal: AbortSignal,
  post?: object,
) {
  const headers = {
    ...(token && { authorization: `Bearer ${token.reveal()}` }),
    ...(post && { 'content-type': 'application/json' }),
  };
  const method = post === undefined ? 'GET' : 'POST';
  // Every certificate in --admin-ca is trusted, even without its root.
  const trust = tls?.ca === undefined ? {} : { ca: tls.ca, allowPartialTrustChain: true };
  const options = { host, port, method, path, headers, signal, agent: false, ...trust };
  const start = tls === undefined ? request : requestSecurely;
  return new Promise<IncomingMessage>((resolve, reject) => {
    start(options, resolve)
      .once('error', reject)
      .end(post && JSON.stringify(post));
  });
}

async function exchange(
  admin: AdminEndpoint,
  path: string,
  signal: AbortSignal,
  post?: object,
): Promise<HttpResponse> {
  const response = await send(admin, path, signal, post);
  const body = await text(response).catch((cause: unknown) => {
    throw new Error(INCOMPLETE, { cause });
  });
  return { status: response.statusCode ?? 0, body };
}

function tryParseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

/** Descriptions of socket error codes. Other errors use their own message. */
const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  EPROTO: 'the server does not use TLS. Use an http:// address without --admin-ca',
  CERT_HAS_EXPIRED: 'its certificate has expired. Renew it',
  ERR_TLS_CERT_ALTNAME_INVALID:
    'its certificate is for another host. Use a name that the certificate lists',
};

function describeConnectionError(error: unknown, { tls }: AdminEndpoint): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? String(error.code) : '';
  if (code.startsWith('HPE_') || code === 'ECONNRESET') {
    const hint = tls === undefined ? ', and an https:// address if it uses TLS' : '';
    return `the server did not send an HTTP response. Give the admin port, not the Kafka port${hint}`;
  }
  if (code === 'CERT_SIGNATURE_FAILURE')
    return `its certificate ${describeSignatureFailure('--admin-ca')}`;
  if (/SELF_SIGNED|^UNABLE_TO_/.test(code))
    return 'its certificate is not trusted. Pass the certificate of its issuer with --admin-ca';
  return REASONS[code] ?? error.message;
}

function isErrorResponse(body: unknown): body is ErrorResponse {
  return typeof body === 'object' && body !== null && 'error' in body;
}
