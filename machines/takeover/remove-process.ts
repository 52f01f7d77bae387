/**
 * Removes a process that seems to have died, so that other processes take over before its session ends.
 * `closed-connections.ts` and `silent-processes.ts` supply the evidence.
 */

import { startRun } from '../assignment/assignment-run.ts';
import { removeMember } from '../membership/remove-member.ts';
import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, taskKey, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import { ASSIGNMENT_MARGIN_MS, SUSPECT_CHECK_INTERVAL_MS } from '../model/timing.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { DueRemoval } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch, withStoredConfigs } from '../state/group-epoch.ts';
import { forgetInterruptions } from '../warmup/interruptions.ts';

/** Returns the processes with a replica of one of the members' active tasks. */
export function findHeirs({ holders }: Group, members: readonly Member[]): ReadonlySet<string> {
  const heirs = new Set<string>();
  forEachTask(activeTasksOf(members), (subtopologyId, partition) => {
    for (const replicas of [holders.standby, holders.warmup]) {
      const processes = replicas.get(taskKey(subtopologyId, partition));
      for (const processId of processes?.keys() ?? []) heirs.add(processId);
    }
  });
  return heirs;
}

/**
 * Returns the longest heartbeat interval with which a member learns at once of the tasks that it
 * may inherit. Infinite if there are none.
 */
export function intervalUntilRemovalMs(
  { transient, context }: DecisionBuilder,
  { processId }: Member,
  removal: DueRemoval | undefined,
): number {
  if (removal === undefined) return Number.POSITIVE_INFINITY;
  const { handoverHeartbeatIntervalMs } = context.coordinator;
  const remainingMs = removal.deadlineMs - context.nowMs;
  const isHeir =
    handoverHeartbeatIntervalMs > 0 &&
    removal.heirProcessIds.has(processId) &&
    remainingMs > -SUSPECT_CHECK_INTERVAL_MS &&
    // A client gives up on missing source topics after two heartbeat intervals.
    transient.configured?.problem === undefined;
  return isHeir
    ? Math.max(Math.ceil(remainingMs) + ASSIGNMENT_MARGIN_MS, handoverHeartbeatIntervalMs)
    : Number.POSITIVE_INFINITY;
}

/**
 * Removes the members in one epoch, and runs the assignor regardless of the assignment interval.
 *
 * @param causes By member id, as clauses that follow "because".
 */
export function removeProcess(
  builder: DecisionBuilder,
  type: 'DISCONNECTED' | 'SILENT',
  causes: ReadonlyMap<string, string>,
): void {
  const { settings, behaviour } = builder.context;
  forgetInterruptions(builder, activeTasksOf([...causes.keys()].map((id) => builder.member(id))));
  for (const memberId of causes.keys()) removeMember(builder, memberId, { type });
  bumpGroupEpoch(
    builder,
    Array.from(causes, ([memberId, cause]) => `${memberId} was removed because ${cause}`),
  );
  const { configured, run } = builder.transient;
  if (configured === undefined || run !== undefined) return;
  const stored = withStoredConfigs(settings, builder.group.lastAssignmentConfigs, behaviour);
  startRun(builder, configured, stored, undefined);
}

export function statefulTasksOf(
  members: readonly Member[],
  configured: ConfiguredTopology | undefined,
): TaskList {
  return activeTasksOf(members).filter(({ subtopologyId }) =>
    configured?.subtopologies.some(
      (entry) => entry.subtopologyId === subtopologyId && entry.stateful,
    ),
  );
}

/** Returns the members' active tasks, including those that they have yet to revoke. */
export function activeTasksOf(members: readonly Member[]): TaskList {
  return members
    .flatMap(({ assigned, pendingRevocation }) => [assigned.active, pendingRevocation.active])
    .reduce<TaskList>(unionTasks, NO_TASKS);
}
