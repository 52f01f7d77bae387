import { MIGRATION_POLICIES } from '../../machines/model/migration.ts';
import { formatHostPort, type HostPort, parseHostPort } from '../lib/host-port.ts';
import {
  ALLOWED_MODULES,
  findModulesError,
  formatAssignorModules,
  parseAssignorModules,
} from './assignor-modules.ts';
import {
  choice,
  flag,
  int,
  list,
  long,
  optional,
  required,
  type Setting,
  splitList,
} from './setting.ts';

const INT_MAX = 2 ** 31 - 1;
const ms = { unit: 'ms', min: 1 };
const msOrZero = { unit: 'ms', min: 0 };
const port = { min: 0, max: 65_535 };

export const host = {
  allowed: 'a host name or IP address',
  parse: (text: string) => (/^[^\s,=/]+$/.test(text) ? text : undefined),
};

export function integerRange(min: number, max: number) {
  return {
    type: 'int',
    allowed: `an integer from ${min} to ${max}`,
    parse: (text: string) => {
      const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
      return value >= min && value <= max ? value : undefined;
    },
  } as const;
}

/** `off` disables an HTTP port. */
export type AdminPort = number | 'off';

function parseAdminPort(text: string): AdminPort | undefined {
  return text.toLowerCase() === 'off' ? 'off' : integerRange(0, port.max).parse(text);
}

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

/** The settings that are specific to Headgate. */
export const headgateSettings = {
  'protocol.profile': choice(
    ['kip', 'kafka'],
    'kip',
    {},
    'The behaviour to use where KIP-1071 and Apache Kafka differ: "kip" follows the KIP, and "kafka" matches Apache Kafka 4.4.0 except for clear bugs.',
  ),
  'fence.removes.member': flag(
    { kip: true, kafka: false },
    {},
    'Whether a member that is fenced for an invalid member epoch is also removed from its group.',
  ),
  'restart.removes.member': flag(
    { kip: true, kafka: false },
    {},
    'Whether a Java member is removed before its session timeout when a member with the same process id and client id joins.',
  ),
  'group.streams.disconnect.timeout.ms': int(
    { kip: 10_000, kafka: -1 },
    { ...msOrZero, min: -1, listedOnlyWhenSet: true },
    'How long a Java process may take to reconnect after closing its connections, if standbys can take over its tasks. At least two heartbeat intervals are used. Set to -1 to wait for the session timeout.',
  ),
  'join.with.stale.topology': flag(
    { kip: false, kafka: true },
    {},
    "Whether a member may join with a topology epoch lower than the group's.",
  ),
  'drain.enable': flag(
    { kip: true, kafka: false },
    {},
    'Whether a process can be drained, which moves its tasks to other processes before it stops.',
  ),
  'drain.expiry.ms': int(
    86_400_000,
    ms,
    'The time after which a drained process that is still running gets tasks again.',
  ),
  'group.streams.migration.policy': choice(
    MIGRATION_POLICIES,
    { kip: 'bidirectional', kafka: 'disabled' },
    { listedOnlyWhenSet: true },
    'The directions in which a gateway migrates a running application: upgrade is from the classic to the streams protocol, and downgrade is the reverse.',
  ),
  'source.topic.regex': flag(
    { kip: true, kafka: false },
    {},
    'Whether source topic patterns are supported. If false, topologies that use them are rejected.',
  ),
  'source.topic.regex.topics.max': int(
    1_000,
    { min: 1, max: 100_000 },
    'The maximum number of topics that a source topic pattern may match. A pattern that matches more is treated as a missing source topic.',
  ),
  'assignor.answer.wait.ms': int(
    { kip: 100, kafka: 10_000 },
    msOrZero,
    'The maximum time that a heartbeat response waits for the assignment that the heartbeat triggered.',
  ),
  'assignor.run.timeout.ms': int(
    30_000,
    ms,
    'The time limit for computing an assignment. The wait for a free thread has a separate limit of the same length.',
  ),
  'assignor.threads': optional(
    integerRange(1, 1_024),
    'The number of worker threads that compute assignments. Defaults to the number of CPU cores minus one, from 1 to 4.',
  ),
  'assignors.modules': optional(
    {
      type: 'list',
      allowed: ALLOWED_MODULES,
      parse: parseAssignorModules,
      format: formatAssignorModules,
      diagnose: findModulesError,
    },
    'The custom assignors to load, as ES modules (see docs/custom-assignors.md). Paths in the properties file are relative to that file; others are relative to the working directory.',
  ),
  'assignor.module.timeout.ms': int(
    3_000,
    ms,
    'The time limit for a custom assignor run. If it is exceeded, the assignor is terminated and a built-in assignor runs instead.',
  ),
  'assignor.module.memory.max.bytes': long(
    512 * 1_024 * 1_024,
    { unit: 'bytes', min: 128 * 1_024 * 1_024 },
    "The memory limit for a custom assignor's process. A process that exceeds it is terminated.",
  ),
  'handover.heartbeat.interval.ms': int(
    { kip: 300, kafka: 0 },
    msOrZero,
    'The shorter heartbeat interval for members that are handing over tasks. Set to 0 to always use the normal interval.',
  ),
  'handover.members.max': int(
    1_000,
    { min: 0 },
    'The maximum number of members that can use the handover heartbeat interval at the same time.',
  ),
  'placement.track.lag': flag(
    { kip: true, kafka: false },
    {},
    'Whether members that restore state report their progress every second, and a running task moves only when its new owner can continue at once. Requires warm-ups.',
  ),
  'placement.prefer.best.copy': flag(
    { kip: true, kafka: false },
    {},
    'Whether a task that is not processing goes at once to the process with its most advanced state, including state on disk. Requires warm-ups.',
  ),
  'placement.keep.standbys': flag(
    { kip: true, kafka: false },
    {},
    'Whether a caught-up replica is kept until the standby that replaces it has caught up. Requires warm-ups.',
  ),
  'warmup.wait.max.ms': int(
    600_000,
    msOrZero,
    'The maximum time to wait for a warm-up that makes no progress, after which the task moves anyway. Set to 0 to wait indefinitely.',
  ),
  host: required('127.0.0.1', host, 'The address to listen on for Kafka clients.'),
  port: int(
    9_092,
    port,
    'The port to listen on for Kafka clients. Set to 0 to select a free port.',
  ),
  'advertised.host': optional(
    host,
    'The host advertised to clients. Defaults to the listening address.',
  ),
  'advertised.port': optional(
    integerRange(1, port.max),
    'The port advertised to clients. Defaults to the listening port. A gateway shifts its automatically numbered broker ports by the same amount.',
  ),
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
  'gateway.placeholder.session.timeout.ms': optional(
    integerRange(1_000, 2 ** 31 - 1),
    'The session timeout of the placeholders in upstream groups. By default, the gateway searches for a long timeout that the cluster accepts.',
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
  'admin.host': required('127.0.0.1', host, 'The address to listen on for the admin API.'),
  'admin.port': required<AdminPort>(
    10_093,
    { type: 'int', allowed: 'an integer from 0 to 65535, or off', parse: parseAdminPort },
    'The port of the admin API, which serves the web console, metrics, health checks, group state and backups. Set to "off" to disable it.',
  ),
  'admin.allowed.hosts': list<string>(
    [],
    { entries: 'host names' },
    'Host names under which the admin API may be requested, besides localhost and IP addresses. If empty, the Host header is checked only on a loopback address.',
  ),
  'metrics.host': required('127.0.0.1', host, 'The address on which metrics.port listens.'),
  'metrics.port': required<AdminPort>(
    'off',
    { type: 'int', allowed: 'an integer from 0 to 65535, or off', parse: parseAdminPort },
    'An additional port that serves only metrics and health checks, and no group data.',
  ),
  'metrics.legacy.names': flag(
    true,
    {},
    'Whether metrics are also exported under their legacy names, which lack the headgate_ prefix.',
  ),
  store: choice(
    ['level', 'kafka', 'memory'],
    'level',
    {},
    'The storage backend: "level" uses LevelDB in data.dir, "kafka" uses upstream topics that several instances share, and "memory" loses all state on exit.',
  ),
  'ha.name': required(
    'headgate',
    {
      allowed: 'up to 200 letters, digits, ".", "_" and "-"',
      parse: (text) => (/^[\w.-]{1,200}$/.test(text) ? text : undefined),
    },
    'With store=kafka, the name of the deployment. It is the prefix of its topics, its transactional ids and its instance group.',
  ),
  'data.dir': required(
    './headgate-data',
    { allowed: 'a directory path', parse: (text) => (text.includes('\0') ? undefined : text) },
    'With store=level, the directory of the store. A relative path is always resolved against the working directory.',
  ),
  'cluster.id': optional(
    {
      allowed: 'letters, digits, "_" and "-"',
      parse: (text) => (/^[\w-]{1,255}$/.test(text) ? text : undefined),
    },
    'The cluster id in standalone mode. If unset, an id is generated on the first start and stored.',
  ),
  'connections.max': int(20_000, { min: 1 }, 'The maximum number of open client connections.'),
  'connection.idle.ms': int(
    600_000,
    ms,
    'The time after which an idle client connection is closed.',
  ),
  'requests.in.flight.max': int(
    100,
    { min: 1 },
    'The maximum number of in-flight requests per connection. At the limit, Headgate stops reading from the socket.',
  ),
  'connections.buffer.max.bytes': long(
    512 * 1_024 * 1_024,
    { unit: 'bytes', min: 1 },
    'The maximum size of the requests and responses that all client connections buffer together (see docs/limits.md). The effective value is at least twice socket.request.max.bytes.',
  ),
  'request.entries.max': int(
    500_000,
    { min: 1 },
    'The maximum total number of list entries in a request that Headgate decodes.',
  ),
  'request.resources.max': int(
    50_000,
    { min: 1 },
    'The maximum number of groups, topics or other resources named in a request that Headgate decodes.',
  ),
  'groups.max': int(
    100_000,
    { min: 1 },
    'The maximum number of stored groups, including empty ones.',
  ),
  'group.state.max.bytes': optional(
    { ...integerRange(1, Number.MAX_SAFE_INTEGER), type: 'long' },
    'The memory budget for the state of all groups on an instance (see docs/limits.md). Defaults to 40% of the heap limit.',
  ),
  'group.tasks.max': int(100_000, { min: 1 }, 'The maximum number of active tasks in a group.'),
  'member.metadata.max.bytes': int(
    128 * 1_024,
    { unit: 'bytes', min: 1 },
    "The maximum total size of a member's ids, endpoint and client tags.",
  ),
  'mailbox.max': int(
    100_000,
    { min: 1, unit: 'messages' },
    'The maximum number of queued messages per shard. Further requests receive a retriable error.',
  ),
  'stop.timeout.ms': int(
    10_000,
    { ...msOrZero },
    'The maximum time that shutdown waits for in-flight work. The process is forced to exit 5 seconds later.',
  ),
  'topology.description.versions.max': int(
    { kip: 10, kafka: 0 },
    { min: 0, max: 100 },
    'The number of topology descriptions that the built-in store keeps per group. 0 disables that store.',
  ),
  'topology.description.max.bytes': int(
    1_024 * 1_024,
    { unit: 'bytes', min: 1 },
    'The maximum size of a topology description, measured as JSON.',
  ),
  'topology.description.timeout.ms': int(
    5_000,
    ms,
    'The time limit for a call to the topology description plugin.',
  ),
  'journal.retention.ms': long(
    7 * 24 * 60 * 60 * 1_000,
    msOrZero,
    'The retention time of journal entries.',
  ),
  'journal.max.bytes': long(
    256 * 1_024 * 1_024,
    { unit: 'bytes', min: 0 },
    'The maximum size of the journal. The oldest entries of the largest groups are deleted first.',
  ),
  'log.level': choice(
    ['debug', 'info', 'warn', 'error', 'silent'],
    'info',
    {},
    'The minimum severity to log.',
  ),
  'log.pretty': choice(
    ['auto', 'true', 'false'],
    'auto',
    {},
    'Whether to log readable text instead of JSON lines. "auto" does so if standard error is a terminal.',
  ),
} as const satisfies Record<string, Setting<unknown>>;
