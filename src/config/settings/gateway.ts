import { formatHostPort, type HostPort, parseHostPort } from '../../lib/host-port.ts';
import { flag, int, optional, splitList } from '../setting.ts';
import { file, INT_MAX, integerRange, ms, port } from './value-rules.ts';

/** Allows a trailing comma, as Kafka clients do in `bootstrap.servers`. */
function splitAddresses(text: string): readonly string[] {
  return splitList(text.replace(/(?<=.),$/, ''));
}

function parseHostPorts(text: string): readonly HostPort[] | undefined {
  const addresses = splitAddresses(text).map(parseHostPort);
  return addresses.every((address) => address !== undefined && address.port > 0)
    ? (addresses as readonly HostPort[])
    : undefined;
}

/** The gateway's address for each upstream node id. */
export type GatewayAddresses = ReadonlyMap<number, HostPort>;

function parseGatewayAddresses(text: string): GatewayAddresses | undefined {
  const addresses = new Map<number, HostPort>();
  const usedAddresses = new Set<string>();
  for (const entry of splitAddresses(text)) {
    const [, id, addressText = ''] = /^(\d{1,10})=(.+)$/.exec(entry) ?? [];
    const address = parseHostPort(addressText);
    const nodeId = Number(id);
    if (id === undefined || address === undefined || nodeId > INT_MAX) return undefined;
    if (addresses.has(nodeId) || (address.port > 0 && usedAddresses.has(addressText)))
      return undefined;
    addresses.set(nodeId, address);
    usedAddresses.add(addressText);
  }
  return addresses;
}

function parseAdvertisedAddresses(text: string): GatewayAddresses | undefined {
  const addresses = parseGatewayAddresses(text);
  return [...(addresses?.values() ?? [])].every((address) => address.port > 0)
    ? addresses
    : undefined;
}

function formatGatewayAddresses(addresses: GatewayAddresses): string {
  return [...addresses].map(([id, address]) => `${id}=${formatHostPort(address)}`).join(',');
}

/** The upstream cluster, and how a gateway presents it to clients. See docs/reference/gateway.md. */
export const gatewaySettings = {
  'upstream.bootstrap.servers': optional(
    {
      type: 'list',
      allowed: 'a comma-separated list of host:port pairs',
      parse: parseHostPorts,
      diagnose: (text) =>
        text.includes('://') ? 'the only supported prefix is PLAINTEXT://' : undefined,
      format: (addresses) => addresses.map(formatHostPort).join(','),
    },
    'The bootstrap servers of the upstream Kafka cluster. If set, Headgate runs as a gateway; otherwise it runs standalone.',
  ),
  'upstream.fail.fast': flag(
    false,
    {},
    'Exit instead of retrying if the upstream cluster is unreachable at startup.',
  ),
  'upstream.metadata.poll.ms': int(
    5_000,
    { ...ms, min: 10 },
    'The interval at which topic metadata is refreshed from the upstream cluster.',
  ),
  'upstream.topic.list.poll.ms': int(
    30_000,
    { ...ms, min: 10 },
    'The interval at which all upstream topics are listed while any group uses source topic patterns.',
  ),
  'lag.sample.interval.ms': int(
    15_000,
    { unit: 'ms', min: 0, max: 60_000 },
    'The interval at which the lag of each streams group is sampled. 0 turns sampling off.',
  ),
  'gateway.addresses': optional(
    {
      type: 'list',
      allowed:
        'a comma-separated list of node=host:port entries with unique node ids and addresses',
      parse: parseGatewayAddresses,
      format: formatGatewayAddresses,
    },
    'The address to listen on for each upstream node id. Unlisted nodes use gateway.port.base, gateway.first.node.id or the ports after the client port.',
  ),
  'gateway.advertised.addresses': optional(
    {
      type: 'list',
      allowed: 'a comma-separated list of unique node=host:port entries with ports from 1 to 65535',
      parse: parseAdvertisedAddresses,
      format: formatGatewayAddresses,
    },
    'The address advertised for each upstream node id. It takes precedence over advertised.host and advertised.port.',
  ),
  'gateway.port.base': optional(
    integerRange(1, port.max),
    'If set, the gateway listens for each upstream broker on this port plus its node id.',
  ),
  'gateway.first.node.id': optional(
    integerRange(0, INT_MAX),
    'The lowest upstream node id. If it is set, or with store=kafka, the gateway listens for broker N on port + 1 + N - this value, which then defaults to 0. gateway.port.base takes precedence.',
  ),
  'gateway.placeholder.session.timeout.ms': optional(
    integerRange(1_000, INT_MAX),
    'The session timeout of the placeholders in upstream groups. By default, the gateway searches for a long timeout that the cluster accepts.',
  ),
  'gateway.direct.commits.enable': flag(
    true,
    {},
    'Whether applications in direct mode commit offsets on the brokers, and so keep running while Headgate is down. If false, their commits pass through Headgate.',
  ),
  'gateway.abort.transactions.enable': flag(
    { kip: true, kafka: false },
    {},
    "Whether the gateway aborts the open transaction of an exactly-once member that has crashed. If false, the transaction blocks its partitions until the producer's transaction timeout.",
  ),
  'gateway.authorization.cache.ms': int(
    30_000,
    { unit: 'ms', min: 0, max: 300_000 },
    "How long the gateway reuses the cluster's permission for a client connection before it asks again.",
  ),
  'gateway.upstream.is.apache.kafka': flag(
    false,
    {},
    "Whether the upstream brokers run Apache Kafka, which checks ACLs before it checks a group's coordinator. Any broker can then authorize a group request. Do not set it for other systems, where it could admit unauthorized clients.",
  ),
  'gateway.client.keys.dir': optional(
    { ...file, allowed: 'a directory path' },
    "The directory with a PEM certificate and private key for each application, on a cluster that identifies clients by certificate. The gateway connects each client to the brokers with the key that matches the client's certificate, so the client keeps its own rights. It is reloaded when it changes.",
  ),
  'gateway.allow.shared.identity': flag(
    false,
    {},
    "Allows an upstream listener that identifies clients only by certificate. Every client of the gateway then has the rights of Headgate's certificate, including those on Headgate's store.",
  ),
  'gateway.allow.plaintext.clients': flag(
    false,
    {},
    'Allows clients without TLS beyond loopback although the brokers use TLS. Set it only if something else, such as a service mesh, encrypts those connections.',
  ),
} as const;
