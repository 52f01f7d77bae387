import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestIdentity } from './certificates.ts';

export function unsignedToken(sub: string, lifetimeSeconds: number): string {
  const now = Date.now() / 1_000;
  const parts = [{ alg: 'none' }, { sub, iat: now - 3_600, exp: now + lifetimeSeconds }];
  return parts
    .map((part) => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`)
    .join('');
}

/** Starts an OAuth token endpoint on loopback, which records its requests. */
export async function startTokenServer(
  respond: () => readonly [status: number, body: unknown],
  identity?: TestIdentity,
) {
  const requests: { credentials: string; form: string }[] = [];
  const handle: RequestListener = async (request, response) => {
    const credentials = atob(request.headers.authorization?.replace('Basic ', '') ?? '');
    requests.push({ credentials, form: await text(request) });
    const [status, body] = respond();
    response.writeHead(status).end(JSON.stringify(body));
  };
  const server = identity ? createHttpsServer(identity, handle) : createServer(handle);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const url = `${identity ? 'https' : 'http'}://127.0.0.1:${port}/token`;
  return { url, requests, close: () => void server.close() };
}
