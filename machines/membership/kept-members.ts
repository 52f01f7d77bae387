/**
 * Removes the members that asked to leave and were kept for a store without a changelog (`leave.ts`),
 * once keeping them would only do harm. They stay so that their restarted processes inherit their tasks.
 * No process inherits after a shutdown, or with a topology that is no update of theirs.
 */

import type { Member } from '../model/member.ts';
import { type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { HeartbeatDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { hasUnloggedStore } from '../state/reported-stores.ts';
import { conflictOf } from '../topology/epoch-errors.ts';
import { isUpdateEpoch } from '../topology/stored-topologies.ts';
import { replacesTopologyIfEmpty } from '../topology/topology.ts';
import { handleRemovalEvent } from './remove-member.ts';

/**
 * Removes the kept members if only they make a join's topology wait or fail, as after a full stop or a
 * stopped canary. The join is repeated, so that it meets the same checks as after their leaves.
 *
 * @returns Undefined if the join may be processed.
 */
export function releaseForTopology(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
): HeartbeatDecision | undefined {
  const { group, context } = builder;
  const [current, { topology }] = [group.topology, request];
  if (current === undefined || topology === null) return undefined;
  const isChange =
    hasUnloggedStore(group, context.settings) &&
    replacesTopologyIfEmpty(current, topology, context.behaviour);
  if (!isChange) return undefined;
  const isUpdate = isUpdateEpoch(group, topology.epoch);
  if (isUpdate && conflictOf(builder, { request, current, topology }) === undefined)
    return undefined;
  const all = [...group.members.values()];
  const lowestEpoch = Math.min(topology.epoch + 1, current.epoch);
  const latest = all.filter(({ topologyEpoch }) => topologyEpoch >= lowestEpoch);
  const kept = [all, latest].find(
    (members) => members.length > 0 && members.every((member) => isKept(builder, member)),
  );
  if (kept === undefined) return undefined;
  release(builder, kept, 'a member joins with another topology');
  const text = 'The members that had asked to leave have now been removed';
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

/** Removes the other kept members, because a requested shutdown lasts until the group is empty. */
export function releaseForShutdown(builder: DecisionBuilder, { memberId }: Member): void {
  const kept = [...builder.group.members.values()].filter(
    (member) => member.memberId !== memberId && isKept(builder, member),
  );
  release(builder, kept, 'the application shuts down');
}

function isKept(builder: DecisionBuilder, { memberId }: Member): boolean {
  return builder.transientOf(memberId).hasAskedToLeave === true;
}

function release(builder: DecisionBuilder, members: readonly Member[], cause: string): void {
  for (const { memberId } of members) {
    const reason = `${memberId} had asked to leave, and is removed because ${cause}`;
    handleRemovalEvent(builder, memberId, { type: 'LEAVE' }, reason);
  }
}
