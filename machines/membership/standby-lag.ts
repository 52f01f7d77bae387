import { isLagAcceptable, lagBetween, NOT_STARTED, offsetsByTask } from '../model/lag.ts';
import { forEachTask, hasTask, selectTasks, taskKey, unionTasks } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses } from '../state/draining.ts';
import { changelogQuery, taskEndLookup } from '../warmup/task-sizes.ts';
import { hasTemporarilyLeft } from './static-member.ts';

/**
 * Returns those of a process's tasks that have no caught-up replica on a member that could take them
 * over. A client reports no end offset until its replica has applied a record from each changelog,
 * so a gateway measures the end offsets of such tasks, for a later call to use.
 */
export function tasksWithoutStandby(
  builder: DecisionBuilder,
  configured: ConfiguredTopology,
  tasks: TaskList,
  processId: string,
): TaskList {
  const { group, context } = builder;
  const { settings, behaviour } = context;
  const draining = drainingProcesses(group, behaviour);
  const measuredEndOf = taskEndLookup(configured, context);
  const isWanted = (subtopologyId: string, partition: number) =>
    hasTask(tasks, subtopologyId, partition);
  const caughtUp = new Set<string>();
  const withoutEnd = new Set<string>();
  let needsMeasurement = false;
  for (const member of group.members.values()) {
    const canTakeOver =
      member.processId !== processId &&
      !draining.has(member.processId) &&
      !hasTemporarilyLeft(member) &&
      (behaviour.assignToStaleMembers || member.topologyEpoch === configured.topologyEpoch);
    if (!canTakeOver) continue;
    const { taskOffsets, taskEndOffsets } = builder.transientOf(member.memberId);
    const offsets = offsetsByTask(taskOffsets, isWanted);
    const ends = offsetsByTask(taskEndOffsets, isWanted);
    const { standby, warmup } = member.assigned;
    forEachTask(unionTasks(standby, warmup), (subtopologyId, partition) => {
      if (!isWanted(subtopologyId, partition)) return;
      const key = taskKey(subtopologyId, partition);
      const offset = offsets.get(key) ?? NOT_STARTED;
      let lag = lagBetween(offset, ends.get(key));
      if (lag === undefined) {
        const end = measuredEndOf?.(subtopologyId, partition);
        withoutEnd.add(key);
        needsMeasurement ||= end === 'unmeasured';
        if (typeof end === 'bigint') lag = offset === NOT_STARTED ? end : end - offset;
      }
      if (isLagAcceptable(lag, settings.acceptableRecoveryLag)) caughtUp.add(key);
    });
  }
  const select = (matches: (key: string) => boolean) =>
    selectTasks(tasks, (subtopologyId, partition) => matches(taskKey(subtopologyId, partition)));
  const toMeasure = select((key) => needsMeasurement && withoutEnd.has(key));
  const query = changelogQuery(toMeasure, configured, settings);
  if (query !== undefined) builder.addEffect({ type: 'measureChangelogs', query });
  return select((key) => !caughtUp.has(key));
}
