import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { choice, flag, int, int64, list, long, optional, type Setting } from '../setting.ts';
import { INT_MAX, ms, msOrZero } from './value-rules.ts';

/** Apache Kafka's broker settings for streams groups. */
export const streamsSettings = {
  'group.streams.session.timeout.ms': int(
    45_000,
    ms,
    'The time without a heartbeat after which a member is removed from its group.',
  ),
  'group.streams.min.session.timeout.ms': int(45_000, ms, 'The minimum allowed session timeout.'),
  'group.streams.max.session.timeout.ms': int(60_000, ms, 'The maximum allowed session timeout.'),
  'group.streams.heartbeat.interval.ms': int(
    5_000,
    ms,
    'The interval at which members send heartbeats.',
  ),
  'group.streams.min.heartbeat.interval.ms': int(
    { kip: 1_000, kafka: 5_000 },
    ms,
    'The minimum allowed heartbeat interval.',
  ),
  'group.streams.max.heartbeat.interval.ms': int(
    15_000,
    ms,
    'The maximum allowed heartbeat interval.',
  ),
  'group.streams.max.size': int(
    INT_MAX,
    { min: 1 },
    'The maximum number of members in a streams group.',
  ),
  'group.streams.num.standby.replicas': int(
    0,
    { min: 0 },
    "The number of standby replicas for each stateful task. If it is set, even to 0, it overrides an application's own number.",
  ),
  'group.streams.max.standby.replicas': int(
    2,
    { min: 0 },
    'The maximum allowed number of standby replicas.',
  ),
  'group.streams.initial.rebalance.delay.ms': int(
    3_000,
    msOrZero,
    'The time that a new or empty group waits for more members before its first assignment.',
  ),
  'group.streams.assignment.interval.ms': int(
    1_000,
    { ...msOrZero, dynamic: true },
    'The minimum time between two assignments of a group.',
  ),
  'group.streams.min.assignment.interval.ms': int(
    0,
    msOrZero,
    'The minimum allowed assignment interval.',
  ),
  'group.streams.max.assignment.interval.ms': int(
    15_000,
    msOrZero,
    'The maximum allowed assignment interval.',
  ),
  'group.streams.assignors': list<string>(
    { kip: ASSIGNORS, kafka: ['sticky'] },
    {
      entries: `assignor names (${ASSIGNORS.join(', ')} or a name from assignors.modules)`,
      notEmpty: true,
    },
    'The assignors that groups may select. If set, the first is the default. If unset, groups may also select any custom assignor, and the kip profile defaults to highly_available for stateful topologies and sticky for stateless ones.',
  ),
  'group.streams.assignor.offload.enable': flag(
    true,
    { listedOnlyWhenSet: true, dynamic: true, inert: true },
    'Headgate always computes assignments off the event loop.',
  ),
  'group.streams.task.offset.interval.ms': int(
    60_000,
    { ...ms, listedOnlyWhenSet: true },
    'The interval at which members report their task offsets.',
  ),
  'group.streams.min.task.offset.interval.ms': int(
    15_000,
    { ...ms, listedOnlyWhenSet: true },
    'The minimum allowed task offset interval.',
  ),
  'group.streams.num.warmup.replicas': int(
    2,
    { listedOnlyWhenSet: true, min: 0 },
    'The number of warm-up tasks that a group may run at the same time. It limits drains only if it is set explicitly, here or for the group.',
  ),
  'group.streams.max.warmup.replicas': int(
    20,
    { listedOnlyWhenSet: true, min: 0 },
    'The maximum allowed number of warm-up tasks. Drains may use this many, unless the number of warm-up tasks is set explicitly.',
  ),
  'group.streams.acceptable.recovery.lag': int64(
    10_000n,
    { listedOnlyWhenSet: true, unit: 'offsets' },
    'The maximum lag at which a replica counts as caught up.',
  ),
  'group.streams.rack.aware.assignment.tags': list<string>(
    [],
    {},
    "The client tag keys across which a task's replicas are spread, in order of priority. If it is set, it overrides an application's own list.",
  ),
  'group.streams.topology.description.plugin.class': optional(
    {
      type: 'class',
      allowed: 'the path of an ES module (.js or .mjs)',
      parse: (text) => (/\.m?js$/.test(text) ? text : undefined),
    },
    'The plugin that stores topology descriptions (KIP-1331) in place of the built-in store.',
  ),
} as const satisfies Record<string, Setting<unknown>>;

/** The other Apache Kafka broker settings that Headgate validates. */
export const brokerSettings = {
  'group.coordinator.rebalance.protocols': list(
    ['classic', 'consumer', 'streams'],
    { choices: ['classic', 'consumer', 'share', 'streams'], notEmpty: true },
    'The enabled group protocols. Streams group requests are rejected unless the list includes streams.',
  ),
  'group.coordinator.threads': int(
    4,
    { min: 1, inert: true },
    'Headgate serves all groups on one event loop.',
  ),
  'group.coordinator.background.threads': int(
    2,
    { min: 1, inert: true },
    'Use assignor.threads to size the worker pool.',
  ),
  'group.coordinator.append.linger.ms': int(
    -1,
    { unit: 'ms', min: -1, inert: true },
    'Headgate always batches the records of one tick, which corresponds to -1.',
  ),
  'group.coordinator.cached.buffer.max.bytes': int(
    1_048_588,
    { unit: 'bytes', min: 524_288, dynamic: true, inert: true },
    'Headgate does not cache write buffers.',
  ),
  'offsets.topic.num.partitions': int(
    50,
    { min: 1, max: 65_535 },
    'The number of shards. It cannot change after the store is created.',
  ),
  'offsets.topic.replication.factor': int(
    3,
    { min: 1, max: 32_767, inert: true },
    'Headgate has no offsets topic. See docs/reference/gateway.md#the-kafka-store for the replication of its own topics.',
  ),
  'offsets.topic.segment.bytes': int(
    104_857_600,
    { unit: 'bytes', min: 1, inert: true },
    'Headgate has no offsets topic.',
  ),
  'offsets.topic.compression.codec': int(0, { inert: true }, 'Headgate does not compress records.'),
  'offsets.load.buffer.size': int(
    5_242_880,
    { unit: 'bytes', min: 1, inert: true },
    'Headgate does not use a load buffer.',
  ),
  'offsets.commit.timeout.ms': int(
    5_000,
    ms,
    'The time limit for a write to become durable. If it is exceeded, the waiting requests receive a retriable error.',
  ),
  'offset.metadata.max.bytes': int(
    4_096,
    { unit: 'bytes', min: 0 },
    'The maximum size of the metadata in an offset commit. Unless it is set explicitly, a gateway leaves this limit to the cluster.',
  ),
  'offsets.retention.minutes': int(
    10_080,
    { unit: 'minutes', min: 1 },
    'The time after its commit at which an offset expires, unless the group is subscribed to its topic. In gateway mode, the cluster expires offsets and this setting has no effect.',
  ),
  'offsets.retention.check.interval.ms': long(
    600_000,
    { ...ms, max: INT_MAX },
    'The interval between checks for expired offsets and groups.',
  ),
  'group.min.session.timeout.ms': int(
    6_000,
    { unit: 'ms' },
    "The minimum allowed session timeout for classic members of a streams group. Set it to the upstream cluster's value.",
  ),
  'group.max.session.timeout.ms': int(
    1_800_000,
    { unit: 'ms' },
    "The maximum allowed session timeout for classic members of a streams group. Set it to the upstream cluster's value.",
  ),
  'group.initial.rebalance.delay.ms': int(
    3_000,
    { unit: 'ms', inert: true },
    'The time that a new classic group waits for more members.',
  ),
  'group.max.size': int(
    INT_MAX,
    { min: 1, inert: true },
    'The maximum number of members in a classic group.',
  ),
  'group.consumer.migration.policy': choice(
    ['disabled', 'upgrade', 'downgrade', 'bidirectional'],
    'bidirectional',
    { inert: true },
    'The allowed conversions between classic and consumer groups.',
  ),
  'socket.request.max.bytes': int(
    104_857_600,
    { unit: 'bytes', min: 1 },
    'The maximum request size. A larger request closes its connection before any memory is allocated for it.',
  ),
  'node.id': int(1, { min: 0 }, 'The node id in standalone mode.'),
} as const satisfies Record<string, Setting<unknown>>;
