/**
 * Decides how often a member sends heartbeats and reports while stateful tasks move. `refine.ts`
 * defines the terms.
 */

import { isLagAcceptable, lagBetween, offsetsByTask } from '../model/lag.ts';
import type { Member } from '../model/member.ts';
import { drainWarmupsMaxOf } from '../model/settings.ts';
import { hasTask, intersectTasks, subtractTasks, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import {
  flooredIntervalMs,
  INTERVALS,
  isWithin,
  RESTORING_REPORT_INTERVAL_MS,
} from '../model/timing.ts';
import type { MemberTransientState } from '../model/transient-state.ts';
import { hasPart } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { frozenAssignment } from './intermediate.ts';

/**
 * Whether a member should heartbeat at the handover interval because its tasks are about to change.
 * It may be waiting for changelog sizes, for a warm-up slot or for a replica's promotion.
 */
export function expectsTasksSoon(builder: DecisionBuilder, memberId: string): boolean {
  const frozen = frozenAssignment(builder);
  const isListed =
    frozen !== undefined &&
    (hasPart(frozen, memberId, 'awaitingSizes') ||
      hasPart(frozen, memberId, 'takingOver') ||
      frozen.refinement.nextInLine.has(memberId));
  return isListed || isAboutToTakeOver(builder, memberId);
}

/**
 * Whether a draining task waits for a warm-up slot. Each round of warm-ups takes two epochs, and
 * each epoch waits for a heartbeat of every member. At the regular interval, 24 quick tasks for one
 * thread would take two minutes, so the members heartbeat more often. This is false under an
 * explicit limit of warm-ups, which keeps the regular interval.
 */
export function drainsInRounds(builder: DecisionBuilder): boolean {
  const { settings } = builder.context;
  return (
    (frozenAssignment(builder)?.partCounts.queuedInDrain ?? 0) > 0 &&
    drainWarmupsMaxOf(settings) > settings.numWarmupReplicas
  );
}

/** A member that waits for a running task (a receiver) heartbeats this many times per handover interval. */
const RECEIVER_SPEEDUP = 6;
/** With more receivers in one epoch, their heartbeats would delay each other. */
const FAST_RECEIVERS_MAX = 8;

/**
 * Returns the heartbeat interval of a member in a handover. A running task stands still from its
 * revocation until the next heartbeat of its new owner, so that member asks more often for as long
 * as a responsive holder needs to hear of the epoch.
 */
export function handoverIntervalOf(builder: DecisionBuilder, { memberId, state }: Member): number {
  const { context } = builder;
  const { handoverHeartbeatIntervalMs } = context.coordinator;
  const frozen = state === 'unreleasedTasks' ? frozenAssignment(builder) : undefined;
  const isReceiving =
    frozen !== undefined &&
    hasPart(frozen, memberId, 'readyReceiver') &&
    (frozen.partCounts.readyReceiver ?? 0) <= FAST_RECEIVERS_MAX &&
    usesProgress(context) &&
    isWithin(
      INTERVALS.response * flooredIntervalMs(context.settings),
      frozen.frozenAtMs,
      context.nowMs,
    );
  return isReceiving
    ? Math.ceil(handoverHeartbeatIntervalMs / RECEIVER_SPEEDUP)
    : handoverHeartbeatIntervalMs;
}

/** Without warm-ups, nothing acts on a member's progress, so frequent reports are of no use. */
export function usesProgress({
  behaviour,
  settings,
}: Pick<DecisionContext, 'behaviour' | 'settings'>): boolean {
  return behaviour.usesPlacementRules && settings.numWarmupReplicas > 0;
}

/**
 * Whether a member is restoring an active task or a replica of a task that is moving to it, or has
 * a standby that may have to take over from a restoring member.
 */
export function isRestoring(builder: DecisionBuilder, memberId: string): boolean {
  if (!usesProgress(builder.context)) return false;
  const { restoringMembers } = builder.transient;
  if (restoringMembers.size > 0 && (restoringMembers.has(memberId) || mayRescue(builder, memberId)))
    return true;
  return hasPart(frozenAssignment(builder), memberId, 'catchingUp');
}

/** While many members restore, most of the group would qualify, so none does. */
function mayRescue(builder: DecisionBuilder, memberId: string): boolean {
  const { group, transient, context } = builder;
  const { restoringMembers } = transient;
  if (!context.behaviour.usesPlacementRules || restoringMembers.size > FAST_RECEIVERS_MAX)
    return false;
  const { standby } = builder.member(memberId).assigned;
  return [...restoringMembers.keys()].some(
    (id) => intersectTasks(group.members.get(id)?.assigned.active ?? NO_TASKS, standby).length > 0,
  );
}

/**
 * Returns the task offset interval for a response. A client acknowledges new tasks before it opens
 * them, so without a short interval their offsets would stay unknown for a whole regular one. While
 * tasks move or their owner may have died, replicas are compared with current end offsets, so
 * their offsets must be current too.
 *
 * @param isAwaited Whether the member's progress decides where a task runs.
 */
export function taskOffsetIntervalOf(
  { group, transient, context }: DecisionBuilder,
  { hasLaggingTask, tasksChangedAtMs }: MemberTransientState,
  isAwaited: boolean,
): number {
  const { taskOffsetIntervalMs } = context.settings;
  const hasNewTasks = isWithin(taskOffsetIntervalMs, tasksChangedAtMs, context.nowMs);
  const isCompared =
    context.changelogSizes !== undefined &&
    group.holders.standby.size > 0 &&
    (group.offTarget.size > 0 ||
      transient.connectionLoss?.suspect !== undefined ||
      transient.silenceWatch?.findings.removal !== undefined ||
      (transient.silenceWatch?.findings.evidence?.samples.length ?? 0) > 0);
  return usesProgress(context) && (isAwaited || hasLaggingTask || hasNewTasks || isCompared)
    ? Math.min(RESTORING_REPORT_INTERVAL_MS, taskOffsetIntervalMs)
    : taskOffsetIntervalMs;
}

/** Whether a member has a caught-up replica of a task that is moving to it. */
function isAboutToTakeOver(builder: DecisionBuilder, memberId: string): boolean {
  const { group, transient, context } = builder;
  // A member that is waiting for a staged task always has a slice.
  if (transient.intermediate?.refinement.slices.has(memberId) !== true) return false;
  const { assigned } = builder.member(memberId);
  const target = group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  const incoming = subtractTasks(target.active, assigned.active);
  const replicas = unionTasks(assigned.standby, assigned.warmup);
  const { taskOffsets, taskEndOffsets } = builder.transientOf(memberId);
  const isIncomingReplica = (subtopologyId: string, partition: number) =>
    hasTask(incoming, subtopologyId, partition) && hasTask(replicas, subtopologyId, partition);
  const offsets = offsetsByTask(taskOffsets, isIncomingReplica);
  const { acceptableRecoveryLag } = context.settings;
  for (const [task, end] of offsetsByTask(taskEndOffsets, isIncomingReplica)) {
    if (isLagAcceptable(lagBetween(offsets.get(task), end), acceptableRecoveryLag)) return true;
  }
  return false;
}
