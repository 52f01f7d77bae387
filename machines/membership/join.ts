import { ApiError } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { HeartbeatRequest } from '../state/commands.ts';
import type { DecisionContext } from '../state/decision.ts';
import { hasTemporarilyLeft } from './static-member.ts';

export type JoinKind =
  /** A new member. */
  | { readonly kind: 'new' }
  /** A current member joins again, for example after a lost response. */
  | { readonly kind: 'rejoin'; readonly member: Member }
  /** A static member returns from a temporary leave with the same member id. */
  | { readonly kind: 'resume'; readonly member: Member }
  /** A member takes over the instance id of a static member that is classic or has left. */
  | { readonly kind: 'replace'; readonly holder: Member };

/**
 * Classifies a join by its member id and instance id.
 *
 * @throws ApiError GROUP_MAX_SIZE_REACHED, UNRELEASED_INSTANCE_ID if the instance id is in use, or
 *   INVALID_REQUEST if a member changes its instance id and the profile forbids that.
 */
export function classifyJoin(
  group: Group,
  request: HeartbeatRequest,
  context: DecisionContext,
): JoinKind {
  const { memberId, instanceId } = request;
  const { staticJoinInPlace } = context.behaviour;
  const existing = group.members.get(memberId);
  const holderId = instanceId === null ? undefined : group.staticMembers.get(instanceId);
  const holder = holderId === undefined ? undefined : group.members.get(holderId);
  if (existing === undefined && holder === undefined) rejectIfFull(group, context);
  if (existing !== undefined && staticJoinInPlace) rejectInstanceIdChange(existing, instanceId);
  if (holder === undefined) {
    if (existing === undefined) return { kind: 'new' };
    return { kind: hasTemporarilyLeft(existing) ? 'resume' : 'rejoin', member: existing };
  }
  // A classic static member never leaves. As in a classic group, its successor fences it.
  if (holder.classic !== undefined) return { kind: 'replace', holder };
  const isHolder = staticJoinInPlace && holder.memberId === memberId;
  if (hasTemporarilyLeft(holder)) {
    return isHolder ? { kind: 'resume', member: holder } : { kind: 'replace', holder };
  }
  if (isHolder) return { kind: 'rejoin', member: holder };
  throw new ApiError(
    'UNRELEASED_INSTANCE_ID',
    `Cannot join as instance "${instanceId}": member "${holder.memberId}" holds it, at epoch ${holder.memberEpoch}`,
  );
}

/** @throws ApiError GROUP_MAX_SIZE_REACHED if the group has no room for another member. */
export function rejectIfFull({ groupId, members }: Group, { coordinator }: DecisionContext): void {
  const { maxGroupSize } = coordinator;
  if (members.size < maxGroupSize) return;
  throw new ApiError(
    'GROUP_MAX_SIZE_REACHED',
    `Cannot join group "${groupId}": it has ${members.size} ${members.size === 1 ? 'member' : 'members'} and the limit is ${maxGroupSize}`,
  );
}

/** A member cannot add, change or drop its instance id. */
function rejectInstanceIdChange({ memberId, instanceId }: Member, sent: string | null): void {
  if (instanceId === sent) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `Member "${memberId}" joined ${describeInstance(instanceId)}: it cannot join ${describeInstance(sent)}`,
  );
}

function describeInstance(instanceId: string | null): string {
  return instanceId === null ? 'without an instance id' : `as instance "${instanceId}"`;
}
