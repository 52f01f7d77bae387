/**
 * Defers new replicas while a departed process may still return with its state. A new replica would be
 * dropped when the process returns, and its restoration would compete with the tasks that were taken
 * over. Only a group with a takeover timeout and standbys waits. `refine.ts` defines the terms.
 *
 * The *wait* begins when a member leaves or is removed before its session has ended. It ends when a new
 * member joins, or after one session timeout. A replica that the target assignment asks for meanwhile
 * is *deferred*, unless its process already has a copy of the task.
 *
 * For example, A runs task 0_1 with a standby on B, and restarts at 0 s. B takes over, and the new
 * target puts a standby on C, which would restore the whole changelog. A returns with its disk at 20 s
 * and becomes the standby, so C has restored nothing. If A stays away, C starts its standby at 45 s.
 *
 * The end of the wait needs no timer. The wait never changes the target assignment. It is only an input
 * of the refinement, which is recomputed when its inputs change.
 */

import type { Group } from '../model/group.ts';
import { indexedOffsets, NOT_STARTED } from '../model/lag.ts';
import type { Member } from '../model/member.ts';
import type { Refinement, Slices } from '../model/refinement.ts';
import { findRivals } from '../model/stream-thread.ts';
import {
  appendTask,
  type MutableTaskList,
  selectTasks,
  subtractTasks,
  taskKey,
  unionTasks,
} from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { isWithin } from '../model/timing.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { hasStandbyTakeovers } from '../state/takeover-timeout.ts';

type Snapshot = { readonly group: Group; readonly transient: GroupTransientState };

/** Starts the wait for a member that is about to be deleted before its session has ended. */
export function awaitReturn(builder: DecisionBuilder, { memberId, processId }: Member): void {
  const { group, context } = builder;
  if (!hasStandbyTakeovers(group, context.settings) || group.drainMarks.has(memberId)) return;
  // There is nothing to wait for if the restarted process has already joined.
  if (findRivals(membersOfProcess(group, processId)) !== undefined) return;
  // Do not wait for a process that fails again soon after its return. A crash loop would otherwise
  // prevent all new standbys.
  const returnedAtMs = builder.transient.returns?.get(processId);
  const hasJustReturned = isWithin(context.settings.sessionTimeoutMs, returnedAtMs, context.nowMs);
  if (!hasJustReturned) builder.updateTransient({ returnAwaitedSinceMs: context.nowMs });
}

/**
 * Ends the wait at the join of a new member, and records the return of its process. Any new member
 * counts, because a process that returns without its disk has another process id.
 */
export function endReturnWait(builder: DecisionBuilder, { processId }: Member): void {
  const { returnAwaitedSinceMs, returns } = builder.transient;
  if (returnAwaitedSinceMs === undefined && returns === undefined) return;
  const { settings, nowMs } = builder.context;
  const recent = [...(returns ?? [])].filter(([, atMs]) =>
    isWithin(settings.sessionTimeoutMs, atMs, nowMs),
  );
  // A join within a session timeout of a return also counts as a return. Processes that departed
  // together rejoin one by one, and the first of them has already ended the wait.
  const isReturn = returnAwaitedSinceMs !== undefined || recent.length > 0;
  builder.updateTransient({
    returnAwaitedSinceMs: undefined,
    returns: isReturn ? new Map(recent).set(processId, nowMs) : undefined,
  });
}

/**
 * Returns for how much longer new replicas are deferred, or 0. Nothing is deferred while a process
 * is draining, because its tasks need their new replicas at once.
 */
export function deferralRemainingMs(
  { group, transient: { returnAwaitedSinceMs: sinceMs } }: Snapshot,
  { settings, behaviour, nowMs }: Pick<DecisionContext, 'settings' | 'behaviour' | 'nowMs'>,
): number {
  const isDeferring =
    sinceMs !== undefined &&
    isWithin(settings.sessionTimeoutMs, sinceMs, nowMs) &&
    hasStandbyTakeovers(group, settings) &&
    drainingProcesses(group, behaviour).size === 0;
  return isDeferring ? sinceMs + settings.sessionTimeoutMs - nowMs : 0;
}

/**
 * Removes the deferred standbys from each member's slice (its part of the intermediate assignment).
 * A standby is deferred if it is new to the member and the member's process has no copy of the
 * task.
 */
export function deferStandbys(snapshot: Snapshot, refinement: Refinement): Refinement {
  const { offTarget, members, targets } = snapshot.group;
  const reduced = new Map<string, TasksByRole>();
  let deferredStandbys: TaskList = NO_TASKS;
  for (const memberId of offTarget.keys()) {
    const member = members.get(memberId);
    if (member === undefined) continue;
    const slice = refinement.slices.get(memberId) ?? targets.get(memberId) ?? NO_TASKS_BY_ROLE;
    const deferred = selectTasks(
      subtractTasks(slice.standby, member.assigned.standby),
      (id, partition) => !hasCopy(snapshot, member.processId, taskKey(id, partition)),
    );
    if (deferred.length === 0) continue;
    const { active, standby, warmup } = slice;
    reduced.set(memberId, { active, standby: subtractTasks(standby, deferred), warmup });
    deferredStandbys = unionTasks(deferredStandbys, deferred);
  }
  if (reduced.size === 0) return refinement;
  return { ...refinement, slices: overlay(refinement.slices, reduced), deferredStandbys };
}

/** Returns the tasks of which a standby or a warm-up is deferred. */
export function deferredTasks({
  deferredStandbys = NO_TASKS,
  moves,
}: Pick<Refinement, 'deferredStandbys' | 'moves'>): TaskList {
  const warmups: MutableTaskList = [];
  for (const move of moves) {
    if (move.kind === 'staged' && move.warming === 'deferred')
      appendTask(warmups, move.subtopologyId, move.partition);
  }
  return unionTasks(deferredStandbys, warmups);
}

/** Whether the process has the task in any role, or has reported state of it on disk. */
function hasCopy({ group, transient }: Snapshot, processId: string, task: string): boolean {
  const { active, standby, warmup } = group.holders;
  return (
    active.get(task) === processId ||
    [standby, warmup].some((replicas) => replicas.get(task)?.has(processId)) ||
    membersOfProcess(group, processId).some(({ memberId }) => {
      const offsets = transient.members.get(memberId)?.taskOffsets;
      return isStateOffset(offsets && indexedOffsets(offsets).get(task));
    })
  );
}

/** Whether a reported offset shows that some state exists. */
export function isStateOffset(offset: bigint | undefined): boolean {
  return offset !== undefined && offset > 0n && offset !== NOT_STARTED;
}

/**
 * Returns a view of `slices` in which the entries of `replaced` take precedence. Slices are built on
 * demand, and a copy would build them all.
 */
function overlay(slices: Slices, replaced: ReadonlyMap<string, TasksByRole>): Slices {
  return {
    has: (memberId) => replaced.has(memberId) || slices.has(memberId),
    get: (memberId) => replaced.get(memberId) ?? slices.get(memberId),
    [Symbol.iterator]: () => new Map([...slices, ...replaced]).entries(),
  };
}
