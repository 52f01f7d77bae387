import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { leastLoadedProcesses, type RunContext } from '../common/context.ts';

/**
 * Gives tasks the standbys that are missing yet, in descending (subtopology, partition) order, each to the least loaded process
 * that does not hold the task; without regard to the quota, as H5 demands. Where nobody has room a copy stays where it is, or
 * it would go to and fro between runs (P4).
 *
 * Source: assignors 6.1 (standby pass).
 */
export function placeRemaining(run: RunContext): void {
  const { workspace, members } = run;
  const { size, subtopologyStart, active, procOf, standby, standbyCount, marks, count, procCount } =
    workspace;
  const { slots: standbysPerTask } = size;
  const leastLoaded = leastLoadedProcesses(run, 'stateful');
  const processes = leastLoaded.singleQueue ?? leastLoaded;
  for (let s = size.subtopologies - 1; s >= 0; s--) {
    if (!isSet(workspace.stateful, s)) continue;
    const from = at(subtopologyStart, s);
    for (let task = at(subtopologyStart, s + 1) - 1; task >= from; task--) {
      const placed = standbyCount[task] as number;
      if (placed === standbysPerTask) continue;
      const first = task * standbysPerTask;
      const owner = active[task] as number;
      if (owner !== -1) marks[procOf[owner] as number] = task;
      for (let i = 0; i < placed; i++) marks[procOf[standby[first + i] as number] as number] = task;
      for (let i = placed; i < standbysPerTask; i++) {
        const least = processes.firstUnmarked(task);
        if (least === -1) break;
        let member = members.leastLoaded(least);
        // Above the quota anyway: then where a copy is.
        if (at(count, member) >= run.totalQuota.limit)
          member = findReplicaHolder(workspace, task, member);
        const process = at(procOf, member);
        standby[first + i] = member;
        if (i + 1 < standbysPerTask) marks[process] = task;
        count[member] = (count[member] as number) + 1;
        procCount[process] = (procCount[process] as number) + 1;
      }
    }
  }
}

/** The first fresh member with a copy of the task whose process does not hold it yet, or else the one given. */
function findReplicaHolder(workspace: Workspace, task: number, fallback: number): number {
  const { candStart, candDisk, candMember, isStale, procOf, marks } = workspace;
  for (let c = at(candStart, task); c < at(candDisk, task); c++) {
    const member = at(candMember, c);
    if (!isSet(isStale, member) && at(marks, at(procOf, member)) !== task) return member;
  }
  return fallback;
}
