import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { HEADER_BYTES_MAX } from '../admin/request-limits.ts';
import type { ErrorResponse } from '../admin/views.ts';
import { formatHostPort, type HostPort } from '../config/host-port.ts';
import { CommandError } from './command-io.ts';

const TIMEOUT_MS = 15_000;
const INCOMPLETE = 'the connection closed before the response was complete';

type HttpResponse = { readonly status: number; readonly body: string };

/**
 * Sends a GET request to the admin API and returns the JSON body, without validating its type.
 *
 * @param path The path and query, already percent-encoded.
 * @throws {CommandError} If the server is unreachable, times out or returns an error.
 */
export async function fetchAdmin<T>(admin: HostPort, path: string): Promise<T> {
  const { status, body: json } = await getWithTimeout(admin, path);
  const body = tryParseJson(json);
  if (status === 200 && body !== undefined) return body as T;
  throw responseError(admin, status, body);
}

/** Like {@link fetchAdmin}, but streams the body. The timeout applies to each pause in the data. */
export async function* streamAdmin(admin: HostPort, path: string): AsyncGenerator<Buffer> {
  const idle = new AbortController();
  const timer = setTimeout(() => idle.abort(), TIMEOUT_MS);
  let response: IncomingMessage | undefined;
  try {
    response = await send(admin, path, idle.signal);
    const { statusCode = 0 } = response;
    if (statusCode !== 200)
      throw responseError(admin, statusCode, tryParseJson(await text(response)));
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

function responseError(admin: HostPort, status: number, body: unknown): CommandError {
  if (status === 431) {
    return new CommandError(
      `The id is too long for the admin API: the URL and headers are limited to ${HEADER_BYTES_MAX} bytes`,
    );
  }
  const reason = isErrorResponse(body)
    ? body.error
    : `Unexpected response with HTTP status ${status}`;
  return new CommandError(`${reason} (--admin ${formatHostPort(admin)})`);
}

async function getWithTimeout(admin: HostPort, path: string): Promise<HttpResponse> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    return await get(admin, path, signal);
  } catch (error) {
    throw connectionError(admin, error, signal);
  }
}

function connectionError(admin: HostPort, error: unknown, signal: AbortSignal): CommandError {
  const reason = signal.aborted
    ? `no response within ${TIMEOUT_MS} ms`
    : describeConnectionError(error);
  const address = formatHostPort(admin);
  return new CommandError(`Cannot reach the admin server at ${address}: ${reason} (--admin)`);
}

/** Uses `node:http` because `fetch` rejects the ports that browsers block, such as 10080. */
function send({ host, port }: HostPort, path: string, signal: AbortSignal) {
  return new Promise<IncomingMessage>((resolve, reject) => {
    request({ host, port, path, signal, agent: false }, resolve).once('error', reject).end();
  });
}

async function get(admin: HostPort, path: string, signal: AbortSignal): Promise<HttpResponse> {
  const response = await send(admin, path, signal);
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
  ECONNRESET: 'the server did not send an HTTP response',
};

function describeConnectionError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? String(error.code) : '';
  if (code.startsWith('HPE_')) return 'the server did not send an HTTP response';
  return REASONS[code] ?? error.message;
}

function isErrorResponse(body: unknown): body is ErrorResponse {
  return typeof body === 'object' && body !== null && 'error' in body;
}
