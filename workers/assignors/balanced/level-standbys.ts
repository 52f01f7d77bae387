/**
 * The step of the `balanced` assignor that evens out standbys between processes.
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import {
  at,
  type InputAndResult,
  type Workspace,
  type WorkspaceInput,
} from '../../buffer/layout.ts';
import { type RunContext, STALE_OFFSET } from '../common/context.ts';
import { listStandbysByProcess } from '../common/fan-out.ts';
import { decodeProcess, encodeProcess } from '../common/replicas.ts';

/**
 * Moves standbys to less loaded processes, before members are chosen for them. Greedy placement can
 * leave an imbalance when the least loaded process already has a replica of the last tasks. A
 * standby moves only within its tag group, which preserves rack diversity.
 *
 * The loop terminates because every move narrows the gap between two loads. Usually nothing needs
 * to move, which takes O(processes) to detect.
 */
export function levelStandbys(run: RunContext): void {
  const { workspace } = run;
  // If moving a standby to the least loaded process would not improve the balance, moving it to any
  // other process would not either.
  const lightest = findLightestReceiver(run);
  if (lightest === -1) return;
  for (let changed = true; changed;) {
    const donors = filterProcesses(workspace, (p) => improvesBalance(workspace, p, lightest));
    if (donors.length === 0) return;
    listStandbysByProcess(workspace);
    const receivers = filterProcesses(workspace, (p) => isEligible(run, p));
    changed = false;
    for (const donor of donors) {
      for (const receiver of receivers) {
        if (moveStandbys(workspace, donor, receiver)) changed = true;
      }
    }
  }
}

/** Whether the process has an eligible member. */
function isEligible({ workspace, members }: RunContext, process: number): boolean {
  return at(workspace.count, members.leastLoaded(process)) < STALE_OFFSET;
}

/** Returns the eligible process with the lowest load after receiving one more task, or -1. */
function findLightestReceiver(run: RunContext): number {
  const { size, processTaskCount, processCapacity } = run.workspace;
  let lightest = -1;
  for (let p = 0; p < size.processes; p++) {
    const isLighter =
      lightest === -1 ||
      (at(processTaskCount, p) + 1) * at(processCapacity, lightest) <
        (at(processTaskCount, lightest) + 1) * at(processCapacity, p);
    if (isLighter && isEligible(run, p)) lightest = p;
  }
  return lightest;
}

function filterProcesses(
  { size }: WorkspaceInput,
  predicate: (process: number) => boolean,
): readonly number[] {
  const matches: number[] = [];
  for (let p = 0; p < size.processes; p++) if (predicate(p)) matches.push(p);
  return matches;
}

/** Moves standbys while doing so improves the balance. Returns whether any moved. */
function moveStandbys(workspace: Workspace, donor: number, receiver: number): boolean {
  const { size, standby, entry, entryStart, processTaskCount, tagGroup } = workspace;
  if (at(tagGroup, donor) !== at(tagGroup, receiver)) return false;
  let moved = false;
  for (let i = at(entryStart, donor); i < at(entryStart, donor + 1); i++) {
    if (!improvesBalance(workspace, donor, receiver)) break;
    const slot = at(entry, i);
    // The standby may already have moved to another receiver.
    if (decodeProcess(at(standby, slot)) !== donor) continue;
    if (hasReplicaOn(workspace, Math.floor(slot / size.standbysPerTask), receiver)) continue;
    standby[slot] = encodeProcess(receiver);
    processTaskCount[donor] = at(processTaskCount, donor) - 1;
    processTaskCount[receiver] = at(processTaskCount, receiver) + 1;
    moved = true;
  }
  return moved;
}

/** Whether the donor would still be at least as loaded as the receiver after moving one task. */
function improvesBalance(
  { processTaskCount, processCapacity }: Workspace,
  donor: number,
  receiver: number,
): boolean {
  const donorLoadAfter = (at(processTaskCount, donor) - 1) * at(processCapacity, receiver);
  return donorLoadAfter >= (at(processTaskCount, receiver) + 1) * at(processCapacity, donor);
}

function hasReplicaOn(workspace: InputAndResult, task: number, process: number): boolean {
  const { size, active, processOf, standby } = workspace;
  const owner = at(active, task);
  if (owner !== -1 && at(processOf, owner) === process) return true;
  for (let slot = task * size.standbysPerTask; slot < (task + 1) * size.standbysPerTask; slot++) {
    const slotValue = at(standby, slot);
    if (slotValue === -1) continue;
    if ((slotValue < -1 ? decodeProcess(slotValue) : at(processOf, slotValue)) === process) {
      return true;
    }
  }
  return false;
}
