/**
 * Finds the member that is to receive a task, and decides whether it is live. The assignor and the
 * refiner plan with every member, including one that has died and not yet been removed. A task that
 * was revoked for it would stand still until its session ends. `refine.ts` defines the terms.
 */

import { isReconciledTo } from '../assignment/reconcile.ts';
import type { Group } from '../model/group.ts';
import type { Hold } from '../model/handover.ts';
import type { Member } from '../model/member.ts';
import { isClosedByClient, isJavaClient, presenceOf } from '../model/presence.ts';
import { forEachTask, subtractTasks, taskKey } from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { flooredIntervalMs, INTERVALS } from '../model/timing.ts';
import type { GroupTransientState, IntermediateAssignment } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { hasReceiver } from '../state/draining.ts';
import { frozenAssignment } from '../warmup/intermediate.ts';
import type { HandoverView } from './view.ts';

type GroupSnapshot = { readonly group: Group; readonly transient: GroupTransientState };

const receiverCache = new WeakMap<IntermediateAssignment['refinement'], Map<string, string>>();

/**
 * Notes a member's heartbeat. An idle member of a group without a drain receives nothing, so its
 * heartbeats are not recorded, unless its first target may give it a stateless task.
 */
export function recordHeartbeat(
  builder: DecisionBuilder,
  member: Member,
  intervalMs: number,
  holds: readonly Hold[],
): void {
  const { group, transient, context } = builder;
  if (!context.behaviour.usesPlacementRules) return;
  const { assignmentEpoch: epoch } = group;
  // A member that joins during a run gets an empty target when that run ends.
  const isNewcomer =
    group.groupEpoch > epoch &&
    (group.targets.get(member.memberId) ?? NO_TASKS_BY_ROLE) === NO_TASKS_BY_ROLE &&
    transient.configured?.subtopologies.some(({ stateful }) => !stateful) === true;
  if (!isNewcomer && group.drainMarks.size === 0 && isReconciledTo(member, epoch)) return;
  builder.updateMemberTransient(member.memberId, {
    heard: { epoch, atMs: context.nowMs, intervalMs, isNewcomer, holds },
  });
}

/**
 * Whether a member has sent a heartbeat in the given epoch or later, and shows no sign of failure.
 *
 * @param isLenient Whether a newcomer's heartbeat counts for any epoch, and the next heartbeat is due
 *   only after the regular interval.
 */
export function isLive(
  { transient, context }: HandoverView,
  member: Member,
  sinceEpoch = 0,
  isLenient = false,
): boolean {
  const state = transient.members.get(member.memberId);
  const heard = state?.heard;
  if (heard === undefined) return false;
  // The heartbeat in which a newcomer reaches its target is not recorded.
  const isNewcomer = heard.isNewcomer && member.memberEpoch <= heard.epoch;
  if (heard.epoch < sinceEpoch && !(isLenient && isNewcomer)) return false;
  const intervalMs = isLenient ? context.settings.heartbeatIntervalMs : heard.intervalMs;
  return presenceOf(member, state, isOverdue(context, heard.atMs, intervalMs)) === 'present';
}

/** The time for which the coordinator itself has kept the member waiting does not count. */
export function isOverdue(
  { nowMs, settings, ownDelayMs }: HandoverView['context'],
  sinceMs: number,
  intervalMs: number,
): boolean {
  const allowedMs = intervalMs + INTERVALS.grace * settings.heartbeatIntervalMs;
  const lateMs = nowMs - sinceMs - allowedMs;
  return lateMs > 0 && lateMs > (ownDelayMs?.(allowedMs) ?? 0);
}

/**
 * Whether a drain of these processes has a receiver to wait for. A member that closes without leaving
 * stays in the group for its session, and stops counting once a live client would have reconnected.
 * Any other member counts, even if it is unheard or its connection is unknown or lost.
 *
 * The marks stay in effect, so the drain continues if such a member returns.
 */
export function hasConnectedReceiver(
  { group, transient, context }: HandoverView,
  excluded: ReadonlySet<string>,
): boolean {
  const { nowMs, settings, behaviour, ownDelayMs } = context;
  const allowedMs = INTERVALS.reconnection * flooredIntervalMs(settings);
  return hasReceiver(group, excluded, behaviour, (memberId) => {
    const state = transient.members.get(memberId);
    if (!isClosedByClient(state)) return false;
    const closedForMs = nowMs - (state?.connection?.endedAtMs ?? nowMs);
    return closedForMs >= allowedMs + (ownDelayMs?.(allowedMs) ?? 0);
  });
}

/** Returns the member that gets a task in the current epoch, if it is still in the group. */
export function receiverOf(snapshot: GroupSnapshot, task: string): Member | undefined {
  const { group } = snapshot;
  const frozen = frozenAssignment(snapshot);
  return frozen && group.members.get(receiversOf(group, frozen).get(task) ?? '');
}

/**
 * Whether a receiver has yet to apply an assignment, or to show that it is live since the move was planned.
 * Outside a drain, a stateless task needs less evidence, because a wrong guess discards no state.
 */
export function isSilent(view: HandoverView, receiver: Member, subtopologyId: string): boolean {
  const { group, transient } = view;
  // A classic member hears of its tasks in a rebalance, which waits for the revocation.
  if (receiver.classic !== undefined) return false;
  const state = transient.members.get(receiver.memberId);
  // A Java client sends heartbeats even while its stream thread is busy or blocked. That thread applies
  // one assignment in each poll, so a task that followed an unacknowledged one would pause for two polls.
  if (isJavaClient(state) && state?.unacknowledgedSinceMs !== undefined) return true;
  const firstEpoch = frozenAssignment(view)?.firstEpoch;
  if (isLive(view, receiver, firstEpoch)) return false;
  const isStateless = transient.configured?.subtopologies.some(
    (subtopology) => subtopology.subtopologyId === subtopologyId && !subtopology.stateful,
  );
  return !(isStateless && group.drainMarks.size === 0 && isLive(view, receiver, firstEpoch, true));
}

/** Returns the active tasks that a member has received in its current epoch. */
export function latestTasksOf({ assigned, memberEpoch }: Member): TaskList {
  return assigned.active
    .map(({ subtopologyId, partitions, assignmentEpochs }) => ({
      subtopologyId,
      partitions: partitions.filter((_, index) => assignmentEpochs[index] === memberEpoch),
    }))
    .filter(({ partitions }) => partitions.length > 0);
}

function receiversOf(
  { offTarget, members, targets }: Group,
  { refinement }: IntermediateAssignment,
): ReadonlyMap<string, string> {
  const cached = receiverCache.get(refinement);
  if (cached !== undefined) return cached;
  const receivers = new Map<string, string>();
  const add = (memberId: string, tasks: TasksByRole | undefined): void => {
    const held = members.get(memberId)?.assigned.active ?? NO_TASKS;
    forEachTask(subtractTasks(tasks?.active ?? NO_TASKS, held), (id, partition) =>
      receivers.set(taskKey(id, partition), memberId),
    );
  };
  for (const [memberId, slice] of refinement.slices) add(memberId, slice);
  for (const memberId of offTarget.keys())
    if (!refinement.slices.has(memberId)) add(memberId, targets.get(memberId));
  receiverCache.set(refinement, receivers);
  return receivers;
}
