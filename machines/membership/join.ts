import { ApiError } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { HeartbeatRequest } from '../state/commands.ts';
import type { DecisionContext } from '../state/decision.ts';
import { hasTemporarilyLeft } from './static-member.ts';

export type Place =
  /** A new member. */
  | { readonly kind: 'new' }
  /** A current member joins again, for example after a lost response. */
  | { readonly kind: 'own'; readonly member: Member }
  /** A static member returns from a temporary leave with the same member id. */
  | { readonly kind: 'return'; readonly member: Member }
  /** A member takes over the instance id of a static member that has temporarily left. */
  | { readonly kind: 'replace'; readonly holder: Member };

/**
 * Classifies a join by its member id and instance id.
 *
 * @throws ApiError GROUP_MAX_SIZE_REACHED, UNRELEASED_INSTANCE_ID if the instance id is in use, or
 *   INVALID_REQUEST if a member changes its instance id and the profile forbids that.
 */
export function findPlace(
  group: Group,
  request: HeartbeatRequest,
  context: DecisionContext,
): Place {
  const { memberId, instanceId } = request;
  const { staticJoinInPlace } = context.behaviour;
  const known = group.members.get(memberId);
  const holderId = instanceId === null ? undefined : group.staticMembers.get(instanceId);
  const holder = holderId === undefined ? undefined : group.members.get(holderId);
  if (known === undefined && holder === undefined) refuseIfFull(group, context);
  if (known !== undefined && staticJoinInPlace) refuseOtherInstance(known, instanceId);
  if (holder === undefined) {
    if (known === undefined) return { kind: 'new' };
    return { kind: hasTemporarilyLeft(known) ? 'return' : 'own', member: known };
  }
  const isItself = staticJoinInPlace && holder.memberId === memberId;
  if (hasTemporarilyLeft(holder)) {
    return isItself ? { kind: 'return', member: holder } : { kind: 'replace', holder };
  }
  if (isItself) return { kind: 'own', member: holder };
  throw new ApiError(
    'UNRELEASED_INSTANCE_ID',
    `Cannot join as instance "${instanceId}": member "${holder.memberId}" holds it, at epoch ${holder.memberEpoch}`,
  );
}

function refuseIfFull({ groupId, members }: Group, { coordinator }: DecisionContext): void {
  const { maxGroupSize } = coordinator;
  if (members.size < maxGroupSize) return;
  throw new ApiError(
    'GROUP_MAX_SIZE_REACHED',
    `Cannot join group "${groupId}": it has ${members.size} members and the limit is ${maxGroupSize}`,
  );
}

/** A member cannot add, change or drop its instance id. */
function refuseOtherInstance({ memberId, instanceId }: Member, sent: string | null): void {
  if (instanceId === sent) return;
  throw new ApiError(
    'INVALID_REQUEST',
    `Member "${memberId}" joined ${withInstance(instanceId)}: it cannot join ${withInstance(sent)}`,
  );
}

function withInstance(instanceId: string | null): string {
  return instanceId === null ? 'without an instance id' : `as instance "${instanceId}"`;
}
