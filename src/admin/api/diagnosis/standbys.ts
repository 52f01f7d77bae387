/** Finds the stateful tasks that no standby could take over at once. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { hasTemporarilyLeft } from '../../../../machines/membership/static-member.ts';
import { lagBetween, offsetsByTask } from '../../../../machines/model/lag.ts';
import type { GroupSettings } from '../../../../machines/model/settings.ts';
import { forEachTask, taskKey, unionTasks } from '../../../../machines/model/task-list.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { PendingTasks } from '../../pending-tasks.ts';

/** A task's best replica. It is `unopened` until its member has reported on it. */
export type StandbyGap = { readonly lag: number; readonly memberId: string } | 'unopened' | 'none';

/**
 * Returns the running tasks without a caught-up replica, or none if no standbys are configured. A
 * replica whose lag cannot be known counts as caught up: clients before 4.4 report no offsets, and
 * no client reports the end of a changelog that gets no records.
 */
export function* standbyGaps(
  { group, transient }: GroupView,
  { numStandbyReplicas, acceptableRecoveryLag }: GroupSettings,
): Work<ReadonlyMap<string, StandbyGap>> {
  const gaps = new Map<string, StandbyGap>();
  if (numStandbyReplicas === 0) return gaps;
  for (const { subtopologyId, taskCount, stateful } of transient.configured?.subtopologies ?? []) {
    for (let partition = 0; stateful && partition < taskCount; partition++) {
      const task = taskKey(subtopologyId, partition);
      if (group.holders.active.has(task)) gaps.set(task, 'none');
      yield;
    }
  }
  for (const member of group.members.values()) {
    if (hasTemporarilyLeft(member)) continue;
    const report = transient.members.get(member.memberId);
    const offsets = offsetsByTask(report?.taskOffsets ?? [], () => true);
    const ends = offsetsByTask(report?.taskEndOffsets ?? [], () => true);
    const canReport = member.classic === undefined && report?.heartbeatVersion !== 0;
    const { standby, warmup } = member.assigned;
    forEachTask(unionTasks(standby, warmup), (subtopologyId, partition) => {
      const task = taskKey(subtopologyId, partition);
      const best = gaps.get(task);
      if (best === undefined) return;
      const lag = lagBetween(offsets.get(task), ends.get(task));
      if (canReport && !ends.has(task)) gaps.set(task, 'unopened');
      else if (lag === undefined || lag <= acceptableRecoveryLag) gaps.delete(task);
      else if (best === 'none' || (best !== 'unopened' && lag < best.lag))
        gaps.set(task, { lag: Number(lag), memberId: member.memberId });
    });
    yield;
  }
  return gaps;
}

/** A task without a caught-up standby. `lag` is undefined if it has no standby at all. */
export type StandbyWait = {
  readonly sinceMs: number;
  readonly lag: number | undefined;
  readonly memberId: string | undefined;
  readonly minLag: number;
  /** When the lag last fell below its minimum. */
  readonly progressAtMs: number | undefined;
};

/** Continues the `previous` waits with the current gaps. Returns undefined if no task waits. */
export function* standbyWaits(
  view: GroupView,
  settings: GroupSettings,
  previous: ReadonlyMap<string, StandbyWait> | undefined,
  nowMs: number,
): Work<ReadonlyMap<string, StandbyWait> | undefined> {
  let waits: Map<string, StandbyWait> | undefined;
  let deferred: ReadonlySet<string> | undefined;
  for (const [task, gap] of yield* standbyGaps(view, settings)) {
    deferred ??= new PendingTasks(view.group, view.transient, []).deferred;
    // The wait for a deferred standby counts from its start.
    if (gap === 'unopened' || (gap === 'none' && deferred.has(task))) continue;
    const [lag, memberId] = gap === 'none' ? [] : ([gap.lag, gap.memberId] as const);
    const {
      sinceMs = nowMs,
      minLag = Number.POSITIVE_INFINITY,
      progressAtMs,
    } = previous?.get(task) ?? {};
    const hasGained = lag !== undefined && lag < minLag && Number.isFinite(minLag);
    waits ??= new Map();
    waits.set(task, {
      sinceMs,
      lag,
      memberId,
      minLag: Math.min(minLag, lag ?? minLag),
      progressAtMs: hasGained ? nowMs : progressAtMs,
    });
    yield;
  }
  return waits;
}
