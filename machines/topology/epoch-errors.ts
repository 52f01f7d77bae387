/** Words the errors for a join that can neither use the group's topology nor replace it. */

import { ApiError } from '../model/errors.ts';
import type { Topology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { type Conflict, findConflict, STOP_ALL, STOP_INPUT_FIRST } from './conflicts.ts';
import { describeDifference } from './describe-difference.ts';
import { describeRemedy, findDanger } from './guard-update.ts';
import { highestUpdateEpoch } from './stored-topologies.ts';
import { sameTopology } from './topology.ts';
import { dueEpoch, mayReturn } from './topology-return.ts';

export type RefusedJoin = {
  readonly memberId: string;
  readonly current: Topology;
  readonly topology: Topology;
  /** Whether the sender has the Java library, with which it can set its epoch. */
  readonly isDirect: boolean;
};

/**
 * Returns STREAMS_TOPOLOGY_FENCED for an older epoch. Other mismatches get
 * STREAMS_INVALID_TOPOLOGY_EPOCH, or INVALID_REQUEST without `topologyUpdates`.
 */
export function epochError(builder: DecisionBuilder, join: RefusedJoin): ApiError {
  const { current, topology } = join;
  const { topologyUpdates } = builder.context.behaviour;
  const cannotJoin = `Cannot join with topology epoch ${topology.epoch}`;
  if (topology.epoch < current.epoch) {
    const advice = topologyUpdates ? `. ${fencingAdvice(builder, join)}` : '';
    const text = `${cannotJoin}: the group is already at topology epoch ${current.epoch}${advice}`;
    return new ApiError('STREAMS_TOPOLOGY_FENCED', text);
  }
  const error = topologyUpdates ? 'STREAMS_INVALID_TOPOLOGY_EPOCH' : 'INVALID_REQUEST';
  if (topology.epoch === current.epoch) {
    const text = `Cannot join with a topology that differs from the group's: ${describeDifference(current, topology)}. ${changeAdvice(builder, join)}`;
    return new ApiError(error, text);
  }
  const highest = highestUpdateEpoch(builder.group);
  const orUpdate = ` ${highest === current.epoch + 1 ? 'or' : 'to'} ${highest}`;
  const advice = topologyUpdates && join.isDirect ? `. ${epochAdvice(builder, join)}` : '';
  return new ApiError(
    error,
    `${cannotJoin}: expected ${current.epoch}${topologyUpdates ? orUpdate : ''}${advice}`,
  );
}

function changeAdvice(builder: DecisionBuilder, join: RefusedJoin): string {
  const { behaviour, settings } = builder.context;
  const conflict = behaviour.topologyUpdates ? conflictOf(builder, join) : undefined;
  const isDirect = behaviour.topologyUpdates && join.isDirect;
  if (conflict !== undefined && (isDirect || conflict.fullStop !== STOP_ALL))
    return `No topology epoch makes that change safe: ${conflict.problem}. ${describeRemedy(conflict, builder.context)}`;
  const remedy = behaviour.emptyGroupAdoptsTopology
    ? 'Stop all instances, then start the new version. Static members and crashed instances ' +
      `stay in the group until their session expires (${settings.sessionTimeoutMs} ms).`
    : 'Use a new application.id, or stop all instances and delete the group and its offsets.';
  return isDirect ? `${epochAdvice(builder, join)} Otherwise: ${remedy}` : remedy;
}

function epochAdvice({ context }: DecisionBuilder, { current, topology }: RefusedJoin): string {
  const { epoch } = current;
  return sameTopology({ ...topology, epoch }, current, context.behaviour)
    ? `Set topology.epoch=${epoch}, because this topology has the same topics as the group's.`
    : `Set topology.epoch=${epoch + 1} to roll the group over to this topology.`;
}

/** Offers the next epoch only if the old code would be accepted with it. */
function fencingAdvice(builder: DecisionBuilder, join: RefusedJoin): string {
  const { group, context } = builder;
  const { current, topology, isDirect } = join;
  const conflict = conflictOf(builder, join);
  const isReturnBlocked = (dueEpoch(group) ?? Number.POSITIVE_INFINITY) <= topology.epoch;
  const needsNoLag = conflict?.fullStop === STOP_INPUT_FIRST;
  const stopNewer = `${needsNoLag ? 'stop the input, wait until the group has no lag, and ' : ''}stop every instance with a higher epoch`;
  const stopAll = context.behaviour.emptyGroupAdoptsTopology ? conflict?.fullStop : undefined;
  const ways = [
    mayReturn(context.behaviour) && !isReturnBlocked ? stopNewer : stopAll,
    isDirect && conflict === undefined
      ? `deploy the old code with topology.epoch=${current.epoch + 1}`
      : undefined,
  ].filter((way) => way !== undefined);
  const hasSameTopics = sameTopology(
    { ...topology, epoch: current.epoch },
    current,
    context.behaviour,
  );
  if (isDirect && hasSameTopics) return epochAdvice(builder, join);
  return [
    isReturnBlocked
      ? 'No member has that epoch, but the group cannot return to an earlier one. "headgate groups describe" says why.'
      : `If this is the old version, deploy the one with epoch ${current.epoch} instead.`,
    ...(ways.length > 0 ? [`To undo the update, ${ways.join(', or ')}.`] : []),
  ].join(' ');
}

/** An update of a group without running members is not checked, but it should not be advised either. */
function conflictOf(
  { group }: DecisionBuilder,
  { memberId, current, topology }: RefusedJoin,
): Conflict | undefined {
  const conflict = findDanger(group, topology, memberId);
  if (conflict !== undefined || dueEpoch(group) !== undefined) return conflict;
  return findConflict(current, topology);
}
