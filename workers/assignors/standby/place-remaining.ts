/**
 * The last pass of standby placement (see standbys.ts). workers/buffer/layout.ts defines the
 * workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { leastLoadedProcesses, type RunContext } from '../common/context.ts';

/**
 * Gives each missing standby to the least loaded process without a replica of the task, in
 * descending (subtopology, partition) order. This pass may exceed the quota, because the configured
 * number of standbys takes precedence over balance.
 */
export function placeRemaining(run: RunContext): void {
  const { workspace, members } = run;
  const {
    size,
    subtopologyStart,
    active,
    processOf,
    standby,
    standbyCount,
    marks,
    count,
    processTaskCount,
  } = workspace;
  const { standbysPerTask } = size;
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
      if (owner !== -1) marks[processOf[owner] as number] = task;
      for (let i = 0; i < placed; i++)
        marks[processOf[standby[first + i] as number] as number] = task;
      for (let i = placed; i < standbysPerTask; i++) {
        const least = processes.firstUnmarked(task);
        if (least === -1) break;
        let member = members.leastLoaded(least);
        // If the quota must be exceeded anyway, prefer a member that has a replica. Otherwise the
        // standby could move back and forth between runs.
        if (at(count, member) >= run.totalQuota.limit) {
          member = findReplicaHolder(workspace, task, member);
        }
        const process = at(processOf, member);
        standby[first + i] = member;
        if (i + 1 < standbysPerTask) marks[process] = task;
        count[member] = (count[member] as number) + 1;
        processTaskCount[process] = (processTaskCount[process] as number) + 1;
      }
    }
  }
}

/** Returns the task's first eligible replica candidate in an unmarked process, or `fallback`. */
function findReplicaHolder(workspace: Workspace, task: number, fallback: number): number {
  const { candidateStart, candidateDiskStart, candidateMember, isStale, processOf, marks } =
    workspace;
  for (let c = at(candidateStart, task); c < at(candidateDiskStart, task); c++) {
    const member = at(candidateMember, c);
    if (!isSet(isStale, member) && at(marks, at(processOf, member)) !== task) return member;
  }
  return fallback;
}
