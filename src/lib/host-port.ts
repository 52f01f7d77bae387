export type HostPort = { readonly host: string; readonly port: number };

/**
 * Parses `host:port` or `[ipv6]:port`, with an optional `PLAINTEXT://` prefix. Returns undefined if
 * the syntax or port is invalid.
 */
export function parseHostPort(text: string): HostPort | undefined {
  const address = text.replace(/^PLAINTEXT(_\w+)?:\/\//i, '');
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^\s:[\]/,=@]+)):(\d{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65_535 ? undefined : { host, port };
}

/** The inverse of {@link parseHostPort}. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
