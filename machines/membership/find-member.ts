import { ApiError } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { HeartbeatRequest } from '../state/commands.ts';

/** Returns the entry if it contains a streams group, and throws GROUP_ID_NOT_FOUND otherwise. */
export function requireGroup(entry: GroupEntry | undefined, groupId: string): GroupEntry {
  if (entry?.group !== undefined) return entry;
  throw new ApiError('GROUP_ID_NOT_FOUND', `Cannot find streams group "${groupId}"`);
}

/**
 * Finds the sender of a heartbeat or leave. If the request has an instance id, the sender must be
 * its current holder.
 *
 * @throws ApiError UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member has the instance id.
 */
export function requireMember(
  group: Group,
  request: Pick<HeartbeatRequest, 'memberId' | 'instanceId'>,
): Member {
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
