/** Words the errors for a join that can neither use the group's topology nor replace it. */

import { ApiError } from '../model/errors.ts';
import type { Topology } from '../model/topology.ts';
import type { HeartbeatRequest } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { announceRefusal, findChangesAtStake } from './changes-at-stake.ts';
import { type Conflict, findConflict, STOP_ALL, STOP_INPUT_FIRST } from './conflicts.ts';
import { describeDifference } from './describe-difference.ts';
import { describeRemedy, findRunningConflict } from './guard-update.ts';
import { highestUpdateEpoch } from './stored-topologies.ts';
import { sameTopology } from './topology.ts';
import { dueEpoch, highestEpochUpTo, planReturnTo } from './topology-return.ts';

export type RefusedJoin = {
  readonly request: HeartbeatRequest;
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
  const { emptyGroupAdoptsTopology, topologyUpdates } = behaviour;
  const conflict = topologyUpdates ? conflictOf(builder, join) : undefined;
  const isDirect = topologyUpdates && join.isDirect;
  const newGroup =
    'Use a new application.id, or stop all instances and delete the group and its offsets. Either way the input is skipped or repeated, as auto.offset.reset says, and a new id starts without state. Save the offsets first.';
  if (conflict !== undefined && (isDirect || conflict.fullStop !== STOP_ALL)) {
    const advice = `No topology epoch makes that change safe while instances run: ${conflict.problem}. ${describeRemedy(conflict, builder, join.topology)}`;
    if (emptyGroupAdoptsTopology) return advice;
    return `${advice} An empty group does not adopt a changed topology either. ${isDirect ? epochAdvice(builder, join) : newGroup}`;
  }
  const remedy = emptyGroupAdoptsTopology
    ? 'Stop all instances, then start the new version. Static members and crashed instances ' +
      `stay in the group until their session expires (${settings.sessionTimeoutMs} ms).${announceRefusal(builder.group, join.topology, builder.context)}`
    : newGroup;
  return isDirect ? `${epochAdvice(builder, join)} Otherwise: ${remedy}` : remedy;
}

function epochAdvice(builder: DecisionBuilder, join: RefusedJoin): string {
  const { epoch } = join.current;
  return hasSameTopics(builder, join)
    ? `Set topology.epoch=${epoch}, because this topology has the same topics as the group's.`
    : `Set topology.epoch=${epoch + 1} to roll the group over to this topology.`;
}

function hasSameTopics({ context }: DecisionBuilder, { current, topology }: RefusedJoin): boolean {
  return sameTopology({ ...topology, epoch: current.epoch }, current, context.behaviour);
}

/** Offers only the ways back that would work. */
function fencingAdvice(builder: DecisionBuilder, join: RefusedJoin): string {
  const { group, context } = builder;
  const { request, current, topology, isDirect } = join;
  if (isDirect && hasSameTopics(builder, join)) return epochAdvice(builder, join);
  const conflict = conflictOf(builder, join);
  // The sender has been added to the group by now.
  const epoch = highestEpochUpTo(builder.original?.group ?? group, topology.epoch);
  const search = epoch === topology.epoch ? request.patternSearch : undefined;
  const plan = planReturnTo(epoch, builder, context, search);
  const isBlocked = plan !== undefined && 'obstacle' in plan;
  const ways: string[] = [];
  if (context.behaviour.emptyGroupAdoptsTopology)
    ways.push(isBlocked ? STOP_ALL : 'stop every instance with a higher epoch');
  if (isDirect && conflict === undefined)
    ways.push(`deploy the old code with topology.epoch=${current.epoch + 1}`);
  const sentences = [
    isBlocked && dueEpoch(group) === topology.epoch
      ? 'No member has that epoch, but the group cannot return to an earlier one. "headgate groups describe" says why.'
      : `If this is the old version, deploy the one with epoch ${current.epoch} instead.`,
  ];
  if (ways.length > 0) sentences.push(`To undo the update, ${ways.join(', or ')}.`);
  if (ways.length > 0 && conflict?.fullStop === STOP_INPUT_FIRST)
    sentences.push(
      'That can leave records in a repartition topic, so first stop the input, and wait until "headgate groups lag" says that the application is idle. See docs/application-changes.md#rolling-back.',
    );
  const { risks, demands } = findChangesAtStake(group, topology, context);
  if (ways.length > 0 && risks.length + demands.length > 0)
    sentences.push(
      "This is not the group's previous topology, and it could lose state, so it can be refused like a new version. First compare the two with docs/application-changes.md.",
    );
  return sentences.join(' ');
}

/** An update of a group without running members is checked less, but it should not be advised either. */
export function conflictOf(
  { group }: DecisionBuilder,
  { request, current, topology }: Omit<RefusedJoin, 'isDirect'>,
): Conflict | undefined {
  const conflict = findRunningConflict(group, topology, request.memberId);
  if (conflict !== undefined || dueEpoch(group) !== undefined) return conflict;
  return findConflict(current, topology);
}
