/** The simulation's timeouts are shorter than the defaults, so that a seed needs fewer events. */
export const INSTANCE_SESSION_MS = 2_000;
export const INSTANCE_HEARTBEAT_MS = 250;
export const MEMBER_SESSION_MS = 3_000;
export const MEMBER_HEARTBEAT_MS = 400;
export const DISCONNECT_TIMEOUT_MS = 1_000;
export const REBALANCE_TIMEOUT_MS = 6_000;
export const REQUEST_TIMEOUT_MS = 1_000;
/** These two outlast a member's session, so a task can move while its commit is undecided. */
export const CLIENT_LINK_TIMEOUT_MS = 5_000;
export const TRANSACTION_TIMEOUT_MS = 6_000;

export const SHARD_COUNT = 3;
export const INSTANCE_GROUP = 'headgate-instances';
export const GROUP_IDS = ['a', 'b'];
/** Each group has one task per partition of this topic. */
export const TOPIC = 'in';
export const CHANGELOG_TOPIC = 'changelog';
export const TASK_COUNT = 2;

/** In a run that loses topics, each group has one of each instead. */
export const TOPIC_ROLES = ['input', 'changelog', 'repartition'] as const;
export type TopicRole = (typeof TOPIC_ROLES)[number];
/** This is also the time after which another broker can confirm a loss. */
export const METADATA_POLL_MS = 500;

export function topicName(groupId: string, role: TopicRole): string {
  return `${groupId}-${role}`;
}

/** The versions that clients and brokers use. Later versions identify topics by id. */
export const VERSIONS = {
  StreamsGroupHeartbeat: 1,
  JoinGroup: 9,
  SyncGroup: 5,
  Heartbeat: 4,
  OffsetCommit: 9,
  TxnOffsetCommit: 5,
  OffsetFetch: 9,
} as const;
export type ClientApi = keyof typeof VERSIONS;
export const LENGTH_PREFIX_BYTES = 4;
