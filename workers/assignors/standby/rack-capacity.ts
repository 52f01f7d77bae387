import {
  at,
  type InputAndResult,
  isSet,
  type Workspace,
  type WorkspaceInput,
} from '../../buffer/layout.ts';
import { isOfKind } from '../../buffer/task-order.ts';

/**
 * Computes `groupLimit`: how many tasks a member may hold for the sake of rack diversity. There is
 * one limit per tag group (a set of processes with identical tags). The active tasks must already
 * be placed.
 *
 * If there are no more racks than replicas per task, every rack needs a replica of every task. The
 * members of a small rack must then exceed their even share, because diversity takes precedence
 * over balance. A tag group without tag values gets the limit 0, so the even share applies to it.
 */
export function computeRackLimits(workspace: Workspace): void {
  const { size, tagGroup, tagValue, groupLimit, processTaskCount } = workspace;
  groupLimit.fill(0);
  const actives = countStatefulActives(workspace);
  const eligible = countEligibleMembers(workspace);
  const statefulCount = actives.reduce((sum, count) => sum + count, 0);
  for (let key = 0; key < size.tagKeys; key++) {
    const racks = new Map<number, { tasks: number; actives: number; members: number }>();
    for (let p = 0; p < size.processes; p++) {
      const value = at(tagValue, p * size.tagKeys + key);
      if (value === -1) continue;
      const sum = racks.get(value) ?? { tasks: 0, actives: 0, members: 0 };
      sum.tasks += at(processTaskCount, p);
      sum.actives += at(actives, p);
      sum.members += at(eligible, p);
      racks.set(value, sum);
    }
    const inAllRacks = size.standbysPerTask >= racks.size - 1;
    for (let p = 0; p < size.processes; p++) {
      const sum = racks.get(at(tagValue, p * size.tagKeys + key));
      if (sum === undefined || sum.members === 0) continue;
      const missing = inAllRacks ? statefulCount - sum.actives : 0;
      const limit = Math.ceil((sum.tasks + missing) / sum.members);
      const group = at(tagGroup, p);
      groupLimit[group] = Math.max(at(groupLimit, group), limit);
    }
  }
}

function countStatefulActives(workspace: InputAndResult): Int32Array {
  const { size, subtopologyStart, active, processOf } = workspace;
  const counts = new Int32Array(size.processes);
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, 'stateful')) continue;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      const owner = at(active, task);
      if (owner === -1) continue;
      const process = at(processOf, owner);
      counts[process] = at(counts, process) + 1;
    }
  }
  return counts;
}

function countEligibleMembers({ size, processOf, isStale }: WorkspaceInput): Int32Array {
  const counts = new Int32Array(size.processes);
  for (let m = 0; m < size.members; m++) {
    const process = at(processOf, m);
    if (!isSet(isStale, m)) counts[process] = at(counts, process) + 1;
  }
  return counts;
}
