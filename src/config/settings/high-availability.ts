import { host, integerRange } from '../headgate-settings.ts';
import { int, optional, secret } from '../setting.ts';

/** How instances that share a Kafka store reach each other. See docs/high-availability.md. */
export const peerSettings = {
  'ha.peer.host': optional(
    host,
    'With store=kafka, the address to listen on for other instances. Defaults to host.',
  ),
  'ha.peer.port': int(
    0,
    { min: 0, max: 65_535 },
    'With store=kafka, the port to listen on for other instances. 0 selects a free port.',
  ),
  'ha.peer.advertised.host': optional(
    host,
    "The host at which other instances reach this one; never a load balancer. Defaults to the listening address or, if that is a wildcard, to the machine's first external address.",
  ),
  'ha.peer.secret': secret(
    'The secret with which instances authenticate each other. It is required unless the peer port is on loopback and no port is secured.',
  ),
  'ha.peer.previous.secret': secret(
    'A second secret that is accepted while ha.peer.secret is rotated.',
  ),
  'gateway.first.node.id': optional(
    integerRange(0, 2 ** 31 - 1),
    'The lowest upstream node id. If it is set, or with store=kafka, the gateway listens for broker N on port + 1 + N - this value, which then defaults to 0. gateway.port.base takes precedence.',
  ),
} as const;
