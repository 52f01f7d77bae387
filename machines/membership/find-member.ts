import { ApiError } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { HeartbeatRequest } from '../state/commands.ts';

/** The slot that a member of a streams group speaks to; there is a group in it (MEM-1). @throws ApiError GROUP_ID_NOT_FOUND. */
export function requireGroup(entry: GroupEntry | undefined, groupId: string): GroupEntry {
  if (entry?.group !== undefined) return entry;
  throw new ApiError('GROUP_ID_NOT_FOUND', `Cannot find streams group "${groupId}"`);
}

/**
 * The member a heartbeat or leave speaks for. With an instance id the holder of that id counts (STAT-6, LEAVE-2),
 * without one the member id alone (MEM-3, MEM-4, LEAVE-1).
 *
 * @throws ApiError UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID when another member holds the instance id.
 */
export function requireMember(group: Group, request: HeartbeatRequest): Member {
  const { memberId, instanceId } = request;
  if (instanceId !== null) {
    const holder = group.staticMembers.get(instanceId);
    if (holder === undefined) {
      throw new ApiError(
        'UNKNOWN_MEMBER_ID',
        `Cannot find instance "${instanceId}" in group "${group.groupId}"`,
      );
    }
    if (holder !== memberId) {
      throw new ApiError(
        'FENCED_INSTANCE_ID',
        `Instance "${instanceId}" is held by member "${holder}", not by "${memberId}"`,
      );
    }
  }
  const member = group.members.get(memberId);
  if (member !== undefined) return member;
  throw new ApiError(
    'UNKNOWN_MEMBER_ID',
    `Cannot find member "${memberId}" in group "${group.groupId}"`,
  );
}
