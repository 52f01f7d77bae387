import { connect, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import type { HostPort } from '../../lib/host-port.ts';
import type { ClientTls } from './client-security.ts';

const KEEP_ALIVE_DELAY_MS = 30_000;

/** Starts to connect. A TLS socket is ready at `secureConnect`, and any other at `connect`. */
export function openSocket(
  { host, port }: HostPort,
  tls: ClientTls | undefined,
  warn?: (message: string) => void,
): Socket {
  const socket =
    tls === undefined
      ? connect({ host, port })
      : connectTls({
          host,
          port,
          ...(isIP(host) ? {} : { servername: host }),
          ...tlsOptions(tls, warn),
        });
  // Set the options on the connected handle: Node.js replaces it when a host has several addresses.
  return socket.once('connect', () => socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS));
}

export function tlsOptions(tls: ClientTls, warn?: (message: string) => void) {
  return {
    secureContext: tls.context(warn),
    // An explicit value overrides NODE_TLS_REJECT_UNAUTHORIZED.
    rejectUnauthorized: true,
    ...(tls.verifiesHostName ? {} : { checkServerIdentity: () => undefined }),
  } satisfies ConnectionOptions;
}
