import { at, type InputAndResult, isSet } from '../buffer/layout.ts';

/** Task counts before and after an assignment, shared by the move reasons and quality metrics. */
export type Tally = {
  readonly statefulTasks: number;
  /** The number of active tasks that had an owner before the assignment. */
  readonly held: number;
  /** The number of active tasks that are no longer assigned to their previous owner. */
  readonly moved: number;
  readonly statefulHeld: number;
  readonly statefulMoved: number;
  /**
   * The number of members among which the tasks are divided: all members with the current topology,
   * plus those with a stale topology that keep an active task.
   */
  readonly participants: number;
  /** Per member: its active tasks before the assignment. */
  readonly heldActive: Int32Array;
  readonly heldStateful: Int32Array;
  /** Per member: its active tasks after the assignment. */
  readonly assignedActive: Int32Array;
  readonly assignedStateful: Int32Array;
  /** Per process: its number of participants. */
  readonly processParticipants: Int32Array;
};

export function tallyRun(workspace: InputAndResult): Tally {
  const { size, subtopologyStart, active, prevActive, isStale, processOf } = workspace;
  const heldActive = new Int32Array(size.members);
  const heldStateful = new Int32Array(size.members);
  const assignedActive = new Int32Array(size.members);
  const assignedStateful = new Int32Array(size.members);
  let statefulTasks = 0;
  let held = 0;
  let moved = 0;
  let statefulHeld = 0;
  let statefulMoved = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    const to = at(subtopologyStart, s + 1);
    const isStateful = isSet(workspace.stateful, s);
    const heldBy = isStateful ? heldStateful : heldActive;
    const assignedTo = isStateful ? assignedStateful : assignedActive;
    let heldInSubtopology = 0;
    let movedInSubtopology = 0;
    for (let task = at(subtopologyStart, s); task < to; task++) {
      const previousOwner = at(prevActive, task);
      const owner = at(active, task);
      if (owner !== -1) assignedTo[owner] = at(assignedTo, owner) + 1;
      if (previousOwner === -1) continue;
      heldBy[previousOwner] = at(heldBy, previousOwner) + 1;
      heldInSubtopology++;
      if (owner !== previousOwner) movedInSubtopology++;
    }
    held += heldInSubtopology;
    moved += movedInSubtopology;
    if (!isStateful) continue;
    statefulTasks += to - at(subtopologyStart, s);
    statefulHeld += heldInSubtopology;
    statefulMoved += movedInSubtopology;
  }
  const processParticipants = new Int32Array(size.processes);
  let participants = 0;
  for (let m = 0; m < size.members; m++) {
    heldActive[m] = at(heldActive, m) + at(heldStateful, m);
    assignedActive[m] = at(assignedActive, m) + at(assignedStateful, m);
    if (isSet(isStale, m) && at(assignedActive, m) === 0) continue;
    participants++;
    const process = at(processOf, m);
    processParticipants[process] = at(processParticipants, process) + 1;
  }
  return {
    statefulTasks,
    held,
    moved,
    statefulHeld,
    statefulMoved,
    participants,
    heldActive,
    heldStateful,
    assignedActive,
    assignedStateful,
    processParticipants,
  };
}
