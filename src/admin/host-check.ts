import { isIP } from 'node:net';
import { HttpError } from './http-error.ts';

/**
 * Rejects a request for an unknown host name. Otherwise a web page could read from a loopback port
 * by pointing its own name at it (DNS rebinding). IP addresses and `localhost` cannot be rebound.
 *
 * @param hostname The Host header without its port. It is empty if an HTTP/1.0 client sent none.
 */
export function checkHost(hostname: string, allowedHosts: readonly string[]): void {
  const name = normalize(hostname);
  if (name === '' || isIP(name) !== 0) return;
  if (['localhost', ...allowedHosts].some((allowed) => normalize(allowed) === name)) return;
  throw new HttpError(
    403,
    `Host "${hostname}" is not allowed. Use localhost or an IP address, or add the name to admin.allowed.hosts.`,
  );
}

function normalize(hostname: string): string {
  return hostname
    .toLowerCase()
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/\.$/, '');
}
