/**
 * Limits on the size and number of groups. They apply only to growth, so state that is already
 * stored remains valid when a limit is lowered.
 */

import { ApiError } from './errors.ts';
import type { Member } from './member.ts';
import type { ConfiguredTopology } from './topology.ts';

export type GroupLimits = {
  /** `groups.max` */
  readonly groupsMax: number;
  /** `group.tasks.max` */
  readonly tasksMax: number;
  /** `member.metadata.max.bytes` */
  readonly memberBytesMax: number;
};

/** A `member` already belongs to its group. Any other sender is a `newcomer`. */
export type Requester = 'member' | 'newcomer';

/** The memory budget that all groups share. */
export type MemoryView = {
  /** Returns why a group cannot grow by this much, or undefined if it can. */
  findRefusal(groupId: string, bytes: number, requester: Requester): string | undefined;
};

/** The limits and the totals of all groups, which a decision cannot count by itself. */
export type LimitsView = GroupLimits & {
  /** Counts the groups of all shards, including those that only hold offsets. */
  readonly groupCount: () => number;
  readonly memory: MemoryView;
};

/** The estimated memory that a client tag occupies in addition to its key and value. */
const TAG_OVERHEAD_BYTES = 32;

/** @throws ApiError GROUP_MAX_SIZE_REACHED if there is no room for another group. */
export function validateGroupCount(limits: LimitsView | undefined): void {
  if (limits === undefined) return;
  const count = limits.groupCount();
  if (count < limits.groupsMax) return;
  throw new ApiError(
    'GROUP_MAX_SIZE_REACHED',
    `Cannot create the group: there would be ${count + 1} groups, but the limit is ${limits.groupsMax} (groups.max)`,
  );
}

/** @throws ApiError INVALID_REQUEST if the member's metadata grows beyond the limit. */
export function validateMemberSize(
  stored: Member | undefined,
  updated: Member,
  limits: GroupLimits | undefined,
): void {
  if (limits === undefined || updated === stored) return;
  const bytes = metadataBytes(updated);
  if (bytes <= limits.memberBytesMax) return;
  if (stored !== undefined && bytes <= metadataBytes(stored)) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `The member's metadata has about ${bytes} bytes, but the limit is ${limits.memberBytesMax} (member.metadata.max.bytes)`,
  );
}

/** Estimates the size of a member's metadata, counting one byte per UTF-16 code unit. */
export function metadataBytes(member: Member): number {
  const { memberId, instanceId, rackId, clientId, processId, userEndpoint, clientTags } = member;
  let bytes = 0;
  for (const text of [memberId, instanceId, rackId, clientId, processId, userEndpoint?.host]) {
    bytes += text?.length ?? 0;
  }
  for (const { key, value } of clientTags) bytes += key.length + value.length + TAG_OVERHEAD_BYTES;
  return bytes;
}

/**
 * Enforces `group.tasks.max`. A stored topology with too many tasks is marked as not ready, so that
 * it gets no tasks or internal topics. A new topology with too many tasks is rejected.
 *
 * @param isNew Whether the current request supplied the topology.
 * @throws ApiError STREAMS_INVALID_TOPOLOGY if a new topology exceeds the limit.
 */
export function limitTasks(
  configured: ConfiguredTopology,
  isNew: boolean,
  limits: GroupLimits | undefined,
): ConfiguredTopology {
  const tasks = totalTasks(configured);
  if (limits === undefined || tasks <= limits.tasksMax) return configured;
  const detail = `The topology has ${tasks} tasks, but the limit is ${limits.tasksMax} (group.tasks.max)`;
  if (isNew) throw new ApiError('STREAMS_INVALID_TOPOLOGY', detail);
  const problem = { status: 'INCORRECTLY_PARTITIONED_TOPICS', detail } as const;
  return { ...configured, problem, subtopologies: [], missingInternalTopics: [] };
}

export function totalTasks({ subtopologies }: ConfiguredTopology): number {
  return subtopologies.reduce((sum, { taskCount }) => sum + taskCount, 0);
}
