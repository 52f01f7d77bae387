/**
 * Produces the error message for an invalid assignment. workers/buffer/layout.ts defines the
 * workspace arrays and the terms used here.
 */

import {
  at,
  CANDIDATE,
  type InputAndResult,
  isSet,
  type WorkspaceInput,
} from '../buffer/layout.ts';

/**
 * Describes the first invariant that the per-member task lists violate, or returns undefined. This
 * is the slow path of `findViolation`, used after the fast check fails or if any member is stale.
 * Messages identify tasks, members and processes by their encoded numbers. The keys H1 to H7 are
 * defined in docs/reference/assignors.md.
 *
 * @param promisesQuotas Whether to check the active task quotas (H7).
 */
export function describeViolation(
  workspace: InputAndResult,
  promisesQuotas: boolean,
): string | undefined {
  const { size } = workspace;
  const owner = new Int32Array(size.tasks).fill(-1);
  const standbyProcesses = new Int32Array(size.tasks * size.standbysPerTask).fill(-1);
  return (
    readActives(workspace, owner) ??
    readStandbys(workspace, owner, standbyProcesses) ??
    checkOwners(workspace, owner) ??
    checkStandbyCounts(workspace, owner, standbyProcesses) ??
    (promisesQuotas ? checkQuotas(workspace) : undefined)
  );
}

/** Fills `owner`. Rejects unknown and duplicate tasks, and new tasks on stale members. */
function readActives(workspace: InputAndResult, owner: Int32Array): string | undefined {
  const { size, activeStart, activeTask, prevActive, isStale } = workspace;
  if (at(activeStart, 0) !== 0) return 'H2: the active task lists do not start at offset 0';
  for (let m = 0; m < size.members; m++) {
    const to = at(activeStart, m + 1);
    if (to < at(activeStart, m) || to > size.tasks) {
      return `H2: the active task list of member ${m} ends at invalid offset ${to}`;
    }
    let last = -1;
    for (let i = at(activeStart, m); i < to; i++) {
      const t = at(activeTask, i);
      if (t <= last || t >= size.tasks) {
        return `H2: active task ${t} of member ${m} is unknown or out of order`;
      }
      last = t;
      if (at(owner, t) !== -1) {
        return `H1: task ${t} is active on both members ${at(owner, t)} and ${m}`;
      }
      owner[t] = m;
      if (isSet(isStale, m) && at(prevActive, t) !== m) {
        return `Stale topology: member ${m} cannot receive new active task ${t}`;
      }
    }
  }
  return undefined;
}

/** Fills `standbyProcesses`. Rejects unknown, misplaced and surplus standbys. */
function readStandbys(
  workspace: InputAndResult,
  owner: Int32Array,
  standbyProcesses: Int32Array,
): string | undefined {
  const { size, standbyStart, standbyTask, processOf, stateful, subtopologyOf, isStale } =
    workspace;
  if (at(standbyStart, 0) !== 0) return 'H2: the standby task lists do not start at offset 0';
  for (let m = 0; m < size.members; m++) {
    const to = at(standbyStart, m + 1);
    if (to < at(standbyStart, m) || to > standbyProcesses.length) {
      return `H2: the standby task list of member ${m} ends at invalid offset ${to}`;
    }
    let last = -1;
    for (let i = at(standbyStart, m); i < to; i++) {
      const t = at(standbyTask, i);
      if (t <= last || t >= size.tasks) {
        return `H2: standby task ${t} of member ${m} is unknown or out of order`;
      }
      last = t;
      if (!isSet(stateful, at(subtopologyOf, t))) return `H4: stateless task ${t} has a standby`;
      if (isSet(isStale, m) && !heldAsStandby(workspace, t, m)) {
        return `Stale topology: member ${m} cannot receive new standby task ${t}`;
      }
      const process = at(processOf, m);
      const active = at(owner, t);
      if (active !== -1 && at(processOf, active) === process) {
        return `H3: task ${t} is assigned twice to process ${process}`;
      }
      let slot = t * size.standbysPerTask;
      const end = slot + size.standbysPerTask;
      while (slot < end && at(standbyProcesses, slot) !== -1) {
        if (at(standbyProcesses, slot) === process) {
          return `H3: task ${t} is assigned twice to process ${process}`;
        }
        slot++;
      }
      if (slot === end) return `H5: task ${t} has more than ${size.standbysPerTask} standbys`;
      standbyProcesses[slot] = process;
    }
  }
  return undefined;
}

/**
 * Checks that the per-member lists agree with `active`, and that every task has an owner unless all
 * members are stale.
 */
function checkOwners(workspace: InputAndResult, owner: Int32Array): string | undefined {
  const anyEligible = workspace.isStale.includes(0);
  for (let t = 0; t < workspace.size.tasks; t++) {
    if (at(owner, t) !== at(workspace.active, t)) return `H1: task ${t} has two different owners`;
    if (at(owner, t) === -1 && anyEligible) return `H1: task ${t} has no active owner`;
  }
  return undefined;
}

/** Checks that each task has the configured standbys, or as many as the processes allow. */
function checkStandbyCounts(
  workspace: WorkspaceInput,
  owner: Int32Array,
  standbyProcesses: Int32Array,
): string | undefined {
  const { size, processOf, isStale, stateful, subtopologyOf } = workspace;
  if (size.standbysPerTask === 0) return undefined;
  const processEligible = new Uint8Array(size.processes);
  for (let m = 0; m < size.members; m++)
    if (!isSet(isStale, m)) processEligible[at(processOf, m)] = 1;
  let eligibleCount = 0;
  for (let p = 0; p < size.processes; p++) if (isSet(processEligible, p)) eligibleCount++;
  for (let t = 0; t < size.tasks; t++) {
    if (!isSet(stateful, at(subtopologyOf, t))) continue;
    const active = at(owner, t);
    const activeProcess = active === -1 ? -1 : at(processOf, active);
    let available =
      eligibleCount - (active !== -1 && isSet(processEligible, activeProcess) ? 1 : 0);
    if (eligibleCount < size.processes) {
      available += countStaleHolders(workspace, t, activeProcess, processEligible);
    }
    const expected = Math.min(size.standbysPerTask, available);
    let actual = 0;
    while (
      actual < size.standbysPerTask &&
      at(standbyProcesses, t * size.standbysPerTask + actual) !== -1
    )
      actual++;
    if (actual !== expected) return `H5: task ${t} has ${actual} standbys, expected ${expected}`;
  }
  return undefined;
}

/** Counts the ineligible processes that already hold a standby of the task and may keep it. */
function countStaleHolders(
  workspace: WorkspaceInput,
  t: number,
  activeProcess: number,
  processEligible: Uint8Array,
): number {
  const { candidateStart, candidateMember, candidateRole, processOf } = workspace;
  const from = at(candidateStart, t);
  let holders = 0;
  candidates: for (let c = from; c < at(candidateStart, t + 1); c++) {
    const process = at(processOf, at(candidateMember, c));
    if (candidateRole[c] !== CANDIDATE.standby || process === activeProcess) continue;
    if (isSet(processEligible, process)) continue;
    for (let earlier = from; earlier < c; earlier++) {
      const same = at(processOf, at(candidateMember, earlier)) === process;
      if (same && candidateRole[earlier] === CANDIDATE.standby) continue candidates;
    }
    holders++;
  }
  return holders;
}

/** Checks the active task quotas, which cannot be guaranteed if any member is stale. */
function checkQuotas(workspace: InputAndResult): string | undefined {
  const { size, activeStart, activeTask, subtopologyOf, stateful, subtopologyStart } = workspace;
  if (workspace.stats.staleMembers > 0) return undefined;
  let statefulTasks = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (isSet(stateful, s)) statefulTasks += at(subtopologyStart, s + 1) - at(subtopologyStart, s);
  }
  const maxActives = Math.ceil(size.tasks / size.members);
  const maxStateful = Math.ceil(statefulTasks / size.members);
  for (let m = 0; m < size.members; m++) {
    const count = at(activeStart, m + 1) - at(activeStart, m);
    if (count > maxActives) {
      return `H7: member ${m} has ${count} active tasks, expected at most ${maxActives}`;
    }
    let statefulCount = 0;
    for (let i = at(activeStart, m); i < at(activeStart, m + 1); i++) {
      if (isSet(stateful, at(subtopologyOf, at(activeTask, i)))) statefulCount++;
    }
    if (statefulCount > maxStateful) {
      return `H7: member ${m} has ${statefulCount} stateful active tasks, expected at most ${maxStateful}`;
    }
  }
  return undefined;
}

function heldAsStandby(
  { candidateStart, candidateMember, candidateRole }: WorkspaceInput,
  t: number,
  m: number,
): boolean {
  for (let c = at(candidateStart, t); c < at(candidateStart, t + 1); c++) {
    if (at(candidateMember, c) === m) return candidateRole[c] === CANDIDATE.standby;
  }
  return false;
}
