const MAPPED_PREFIX = '::ffff:';
const IPV6_GROUPS = 8;

/**
 * Formats a client address as Java does, for the ClientHost field: a slash followed by the address,
 * with IPv6 expanded to eight groups without leading zeros.
 *
 * @param address The socket's remote address, or undefined if the socket is already closed.
 */
export function clientHost(address: string | undefined): string {
  if (address === undefined) return '/';
  if (address.startsWith(MAPPED_PREFIX) && address.includes('.')) {
    return `/${address.slice(MAPPED_PREFIX.length)}`;
  }
  return address.includes(':') ? `/${expandIpv6(address)}` : `/${address}`;
}

function expandIpv6(address: string): string {
  const [front = '', back] = address.split('::');
  const head = front === '' ? [] : front.split(':');
  if (back === undefined) return head.join(':');
  const tail = back === '' ? [] : back.split(':');
  const zeros = new Array<string>(IPV6_GROUPS - head.length - tail.length).fill('0');
  return [...head, ...zeros, ...tail].join(':');
}
