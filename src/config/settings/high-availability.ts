import { int, optional, required, secret } from '../setting.ts';
import { host, port } from './value-rules.ts';

/** How instances that share a Kafka store cooperate. See docs/operations.md#several-instances. */
export const highAvailabilitySettings = {
  'ha.name': required(
    'headgate',
    {
      allowed: 'up to 200 letters, digits, ".", "_" and "-"',
      parse: (text) => (/^[\w.-]{1,200}$/.test(text) ? text : undefined),
    },
    'With store=kafka, the name of the deployment. It is the prefix of its topics, its transactional ids and its instance group.',
  ),
  'ha.peer.host': optional(
    host,
    'With store=kafka, the address to listen on for other instances. Defaults to host.',
  ),
  'ha.peer.port': int(
    0,
    port,
    'With store=kafka, the port to listen on for other instances. 0 selects a free port.',
  ),
  'ha.peer.advertised.host': optional(
    host,
    "The host at which other instances reach this one; never a load balancer. Defaults to the listening address or, if that is a wildcard, to the machine's first external address.",
  ),
  'ha.peer.secret': secret(
    'The secret with which instances authenticate each other. It is required unless the peer port is on loopback and no port is secured.',
    { lengthMin: 16 },
  ),
  'ha.peer.previous.secret': secret(
    'A second secret that is accepted while ha.peer.secret is rotated.',
    { lengthMin: 16 },
  ),
  'ha.session.timeout.ms': int(
    10_000,
    { min: 1_000, max: 300_000 },
    'With store=kafka, how long an instance may be silent before the other instances take over its shards.',
  ),
  'ha.heartbeat.interval.ms': int(
    250,
    { min: 10, max: 100_000 },
    'With store=kafka, how often an instance renews its lease and checks whether instances have joined or left.',
  ),
} as const;
