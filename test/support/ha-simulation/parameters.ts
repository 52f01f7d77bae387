/** The simulation's timeouts are shorter than the defaults, so that a seed needs fewer events. */
export const INSTANCE_SESSION_MS = 2_000;
export const INSTANCE_HEARTBEAT_MS = 250;
export const MEMBER_SESSION_MS = 3_000;
export const REQUEST_TIMEOUT_MS = 1_000;

export const SHARD_COUNT = 3;
export const INSTANCE_GROUP = 'headgate-instances';
export const GROUP_IDS = ['a', 'b'];
/** Each group has one task per partition of this topic. */
export const TOPIC = 'in';
export const TASK_COUNT = 2;
