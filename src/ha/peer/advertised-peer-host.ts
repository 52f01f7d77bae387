import { networkInterfaces } from 'node:os';

type Interfaces = NodeJS.Dict<
  readonly { readonly address: string; readonly family: string; readonly internal: boolean }[]
>;

/**
 * Returns the host at which other instances reach a port that is bound to `host`. For a wildcard,
 * this is an IP address, because a container's host name often does not resolve elsewhere.
 */
export function advertisedPeerHost(
  host: string,
  interfaces: () => Interfaces = networkInterfaces,
): string {
  if (host !== '0.0.0.0' && host !== '::') return host;
  const external = Object.values(interfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !/^(fe80:|169\.254\.)/.test(address));
  const chosen =
    external.find(({ family }) => family === 'IPv4') ?? (host === '::' ? external[0] : undefined);
  return chosen?.address ?? '127.0.0.1';
}
