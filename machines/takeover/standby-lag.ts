import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { ChangelogPartition, TaskEndLookup } from '../model/changelog-sizes.ts';
import { isLagAcceptable, lagBetween, NOT_STARTED, offsetsByTask } from '../model/lag.ts';
import { transactionalIdOf } from '../model/stream-thread.ts';
import { forEachTask, hasTask, selectTasks, taskKey, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { subtopologiesWithOtherChangelogs } from '../topology/stale-members.ts';
import { positionOf } from '../warmup/emptied-changelogs.ts';
import { sumRestoringLags } from '../warmup/reports.ts';
import { changelogQuery, isRemeasurementDue, taskEndLookup } from '../warmup/task-sizes.ts';
import { statefulTasksOf } from './remove-process.ts';

/**
 * Returns those of the tasks that have no caught-up replica on a member that
 * could take them over. A gateway requests a measurement of their changelogs, for a later call to use.
 */
export function tasksWithoutStandby(
  builder: DecisionBuilder,
  configured: ConfiguredTopology,
  tasks: TaskList,
  mayInherit: (processId: string) => boolean,
): TaskList {
  const { group, context } = builder;
  const { settings } = context;
  const { acceptableRecoveryLag } = settings;
  const measuredEndOf = taskEndLookup(configured, context);
  const isWanted = (subtopologyId: string, partition: number) =>
    hasTask(tasks, subtopologyId, partition);
  const caughtUp = new Set<string>();
  let needsMeasurement = false;
  for (const member of group.members.values()) {
    if (!mayInherit(member.processId) || hasTemporarilyLeft(member)) continue;
    // A stale member can promote its replicas too, but their offsets may cover other changelogs.
    const otherChangelogs = subtopologiesWithOtherChangelogs(group, member);
    const { assigned } = member;
    const { taskOffsets, taskEndOffsets } = builder.transientOf(member.memberId);
    const offsets = offsetsByTask(taskOffsets, isWanted);
    const ends = offsetsByTask(taskEndOffsets, isWanted);
    const reporter = { assigned, taskOffsets, taskEndOffsets };
    const isPaused = ends.size > 0 && sumRestoringLags(reporter, acceptableRecoveryLag) > 0n;
    forEachTask(unionTasks(assigned.standby, assigned.warmup), (subtopologyId, partition) => {
      if (!isWanted(subtopologyId, partition)) return;
      const key = taskKey(subtopologyId, partition);
      const isComparable = otherChangelogs?.has(subtopologyId) !== true;
      const measured = isComparable ? measuredEndOf?.(subtopologyId, partition) : undefined;
      needsMeasurement ||= measured === 'unmeasured' || isRemeasurementDue(context);
      const lag = replicaLag(offsets.get(key), isPaused ? undefined : ends.get(key), measured);
      if (isLagAcceptable(lag, acceptableRecoveryLag)) caughtUp.add(key);
    });
  }
  if (needsMeasurement) measureTasks(builder, configured, tasks);
  return selectTasks(tasks, (id, partition) => !caughtUp.has(taskKey(id, partition)));
}

/**
 * Requests a measurement of the tasks' changelogs. The request is dropped while another is in progress.
 *
 * @param sampled Further tasks, of which only the high watermarks are needed.
 */
export function measureTasks(
  builder: DecisionBuilder,
  configured: ConfiguredTopology,
  tasks: TaskList,
  sampled: TaskList = NO_TASKS,
): void {
  const query = changelogQuery(tasks, configured, builder.context.settings);
  if (query === undefined) return;
  // Each result replaces the previous one, so it must also serve the tasks that are moving or draining.
  const moving = builder.transient.cachedRefinement?.query?.partitions ?? [];
  const others = changelogQuery(sampled, configured, builder.context.settings)?.partitions ?? [];
  const partitions = [
    ...others.map((entry) => ({ ...entry, isOnlySampled: true })),
    ...query.partitions,
    ...moving,
    ...drainingPartitions(builder, configured),
  ];
  // A disturbance makes many groups take samples at once. A crash under the default timeout is measured alone.
  const isBatched = builder.context.settings.takeoverTimeoutMs > 0 || sampled.length > 0;
  builder.addEffect({ type: 'measureChangelogs', query: { ...query, partitions, isBatched } });
}

/**
 * Returns the changelogs of the tasks on draining processes. Each names its holder's producer, whose open
 * transaction would otherwise seem to block the move.
 */
function drainingPartitions(
  { group, context }: DecisionBuilder,
  configured: ConfiguredTopology,
): readonly ChangelogPartition[] {
  const members = [...markedProcesses(group)].flatMap((id) => membersOfProcess(group, id));
  return members.flatMap((member) => {
    const tasks = statefulTasksOf([member], configured);
    const writer = transactionalIdOf(group.groupId, member);
    return changelogQuery(tasks, configured, context.settings, () => writer)?.partitions ?? [];
  });
}

/** The replica's own end offset counts only if the changelogs cannot be measured. */
function replicaLag(
  offset: bigint | undefined,
  ownEnd: bigint | undefined,
  measured: ReturnType<TaskEndLookup> | undefined,
): bigint | undefined {
  if (measured === 'unmeasured') return undefined;
  if (typeof measured !== 'object') return lagBetween(offset, ownEnd);
  if (offset === undefined || offset === NOT_STARTED) return measured.size;
  return measured.end - positionOf(measured, offset, undefined, measured.end);
}
