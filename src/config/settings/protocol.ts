import { checkTakeoverTimeout } from '../../../machines/config/streams-group-configs.ts';
import { MIGRATION_POLICIES } from '../../../machines/model/migration.ts';
import { choice, flag, int, required } from '../setting.ts';
import { ms, msOrZero } from './value-rules.ts';

/** The rules for members and topologies. See docs/internals/protocol.md. */
export const protocolSettings = {
  'protocol.profile': choice(
    ['kip', 'kafka'],
    'kip',
    {},
    'The behaviour to use where KIP-1071 and Apache Kafka differ: "kip" follows the KIP, and "kafka" matches Apache Kafka 4.4.0 except for clear bugs.',
  ),
  'fence.removes.member': flag(
    { kip: true, kafka: false },
    {},
    'Whether a member that is fenced for an invalid member epoch is also removed from its group. In the kip profile, an outdated epoch never removes a member.',
  ),
  'group.streams.disconnect.timeout.ms': int(
    { kip: 10_000, kafka: -1 },
    { ...msOrZero, min: -1, listedOnlyWhenSet: true },
    'How long a Java process may take to reconnect after closing its connections, if standbys can take over its tasks or the group does not require them. Unless it is set, it removes a process with active tasks only under exactly-once. At least two heartbeat intervals are used. Set to -1 to wait for the session timeout.',
  ),
  'group.streams.takeover.timeout.ms': required<number>(
    0,
    {
      type: 'int',
      unit: 'ms',
      listedOnlyWhenSet: true,
      parse: (text) => (checkTakeoverTimeout(text) === undefined ? Number(text) : undefined),
      allowed: String(checkTakeoverTimeout('')),
    },
    'How long a Java process may be silent before other processes take over its tasks. They need caught-up standbys, unless the group does not require them. Unless it or the session timeout is set, a group with standbys whose members all report exactly-once gets 20000. Set to 0 to turn that off. The kafka profile ignores it.',
  ),
  'join.with.stale.topology': flag(
    { kip: false, kafka: true },
    {},
    "Whether a member may join with a topology epoch lower than the group's.",
  ),
  'empty.group.adopts.topology': flag(
    { kip: true, kafka: false },
    { listedOnlyWhenSet: true },
    'Whether the first member to join an empty group may change its topology without the next topology epoch, and whether a group returns to an earlier topology that its members run.',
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
} as const;
