/**
 * Converts an assignor's result from a member per task into an ascending task list per member,
 * using a counting sort. workers/buffer/layout.ts describes the arrays.
 */

import { at, type InputAndResult, isSet } from '../../buffer/layout.ts';

/**
 * Builds `activeStart` and `activeTask` from `active`.
 *
 * @param count The active tasks per member. Bits outside `mask` are ignored.
 */
export function listActives(workspace: InputAndResult, count: Int32Array, mask: number): void {
  const { size, active, activeStart, activeTask } = workspace;
  const { members, tasks } = size;
  let end = 0;
  for (let m = 0; m < members; m++) {
    activeStart[m] = end;
    end += (count[m] as number) & mask;
  }
  // Each offset serves as a write cursor and ends up at the start of the next member's list.
  for (let task = 0; task < tasks; task++) {
    const member = active[task] as number;
    if (member === -1) continue;
    const to = activeStart[member] as number;
    activeTask[to] = task;
    activeStart[member] = to + 1;
  }
  shiftStarts(activeStart);
}

/**
 * Builds `standbyStart` and `standbyTask` from `standby`. Call {@link listActives} first.
 *
 * @param count The active and standby tasks per member. Bits outside `mask` are ignored.
 */
export function listStandbys(workspace: InputAndResult, count: Int32Array, mask: number): void {
  const { size, subtopologyStart, stateful, standby, activeStart, standbyStart, standbyTask } =
    workspace;
  const { members, standbysPerTask } = size;
  let end = 0;
  for (let m = 0; m < members; m++) {
    standbyStart[m] = end;
    const actives = (activeStart[m + 1] as number) - (activeStart[m] as number);
    end += ((count[m] as number) & mask) - actives;
  }
  standbyStart[members] = end;
  if (standbysPerTask === 0) return;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(subtopologyStart, s + 1) * standbysPerTask;
    let slot = at(subtopologyStart, s) * standbysPerTask;
    for (let task = at(subtopologyStart, s); slot < to; task++) {
      for (const next = slot + standbysPerTask; slot < next; slot++) {
        const member = standby[slot] as number;
        if (member === -1) continue;
        const index = standbyStart[member] as number;
        standbyTask[index] = task;
        standbyStart[member] = index + 1;
      }
    }
  }
  shiftStarts(standbyStart);
}

/** Builds both lists when the task counts per member are not known. */
export function listAll(workspace: InputAndResult): void {
  const count = new Int32Array(workspace.size.members);
  countInto(count, workspace.active);
  listActives(workspace, count, ALL_BITS);
  countInto(count, workspace.standby);
  listStandbys(workspace, count, ALL_BITS);
}

const ALL_BITS = -1;

function countInto(count: Int32Array, memberOf: Int32Array): void {
  for (let i = 0; i < memberOf.length; i++) {
    const member = memberOf[i] as number;
    if (member !== -1) count[member] = (count[member] as number) + 1;
  }
}

/** Restores the start offsets after they have been advanced as write cursors. */
function shiftStarts(start: Int32Array): void {
  for (let m = start.length - 1; m > 0; m--) start[m] = start[m - 1] as number;
  start[0] = 0;
}
