/**
 * Chooses the member that runs a task while its target owner is not ready. `refine.ts` defines the
 * terms.
 */

import { isLagAcceptable } from '../model/lag.ts';
import { type MovementIndex, NONE } from '../model/movement-index.ts';
import type { Interim, RefinerLimits } from '../model/refinement.ts';
import { hasTask, taskKey } from '../model/task-list.ts';
import {
  loadOf,
  membersIn,
  membersOf,
  processOf,
  replicasOf,
  replicasOn,
  taskOf,
} from './find-movements.ts';
import type { Reports } from './reports.ts';

/** `targetOwner` means that no other member would get the task processing sooner. */
export type Runner = Interim | 'holder' | 'targetOwner';

/** A copy outside the holder's and the target process. */
type Copy = Interim & { readonly position: bigint; readonly lag: bigint | undefined };

/** Returns the runner of a movement whose target process has no caught-up replica. */
export function pickRunner(
  index: MovementIndex,
  reports: Reports,
  movement: number,
  { usesPlacementRules, pinnedTasks, keepsProcesses }: RefinerLimits,
): Runner {
  if (reports.isHolderRunning(movement)) {
    const isDraining = index.members[index.holders[movement] ?? NONE]?.isDraining === true;
    const replica = isDraining ? findCaughtUpReplica(index, reports, movement) : undefined;
    return replica === undefined ? 'holder' : { member: replica.member, reason: 'drain' };
  }
  if (!usesPlacementRules) return findCaughtUpReplica(index, reports, movement) ?? 'targetOwner';
  const runner = pickBestCopy(index, reports, movement);
  if (typeof runner === 'string' || index.holders[movement] === NONE) return runner;
  const { subtopologyId, partition } = taskOf(index, movement);
  const isPinned = keepsProcesses || pinnedTasks?.has(taskKey(subtopologyId, partition));
  return isPinned ? 'holder' : runner;
}

/**
 * Picks the most advanced copy of a task that is not processing. The holder keeps the task unless
 * another copy is clearly ahead, and the target owner gets it unless it is clearly behind. A task
 * therefore gains progress with every interim runner, and cannot move back and forth.
 */
function pickBestCopy(index: MovementIndex, reports: Reports, movement: number): Runner {
  const { acceptableRecoveryLag } = reports;
  const hasHolder = index.holders[movement] !== NONE;
  const targetOffset = targetOffsetOf(index, reports, movement);
  const drained = hasHolder ? undefined : findDrainedCopy(index, reports, movement);
  if (targetOffset === 'unreported') return drained ?? 'targetOwner';
  if (
    targetOffset > 0n &&
    isLagAcceptable(reports.lagAt(movement, targetOffset), acceptableRecoveryLag)
  )
    return 'targetOwner';
  const caughtUp =
    findCaughtUpReplica(index, reports, movement) ??
    findCaughtUpReplica(index, reports, movement, { onDrainingProcess: true });
  if (caughtUp === undefined && drained !== undefined) return drained;
  const best = caughtUp ?? findMostAdvanced(index, reports, movement);
  if (best === undefined && !hasHolder) return 'targetOwner';
  const holder = reports.positionOf(movement, reports.comparableOffsetOf(movement) ?? 0n);
  const target = reports.positionOf(movement, targetOffset);
  if (best !== undefined && (!hasHolder || isWorthInterrupting(reports, movement, best, holder))) {
    // The offset of a caught-up replica can be a minute old, so it is not compared.
    const isAhead = best.reason === 'replica' || best.position - target > acceptableRecoveryLag;
    return isAhead ? { member: best.member, reason: best.reason } : 'targetOwner';
  }
  return hasHolder && holder - target > acceptableRecoveryLag ? 'holder' : 'targetOwner';
}

/**
 * Returns the draining member that has kept a copy of the task, while some replica is unreported.
 * A drain may hand a task to any caught-up replica, and which one is forgotten when the group is
 * loaded. The target owner's replica may then be far behind.
 */
function findDrainedCopy(
  index: MovementIndex,
  reports: Reports,
  movement: number,
): Interim | undefined {
  const memberOf = (replica: number): number => index.replicas.members[replica] ?? NONE;
  const isUnreported = (replica: number): boolean =>
    index.members[memberOf(replica)]?.reportedAtMs === undefined;
  if (!replicasOf(index, movement).some(isUnreported)) return undefined;
  if (candidateReplicas(index, movement).length === 0) return undefined;
  const { subtopologyId, partition } = taskOf(index, movement);
  const kept = candidateReplicas(index, movement, true).find((replica) => {
    const { revokedActives = [] } = index.members[memberOf(replica)] ?? {};
    if (isUnreported(replica) || hasTask(revokedActives, subtopologyId, partition)) return true;
    const lag = reports.lagOf(movement, replica) ?? 0n;
    return (reports.offsetOf(replica) ?? 0n) > 0n && lag <= reports.acceptableRecoveryLag;
  });
  return kept === undefined ? undefined : { member: memberOf(kept), reason: 'replica' };
}

/** Returns the offset of the copy on the target process, which is 0 if there is none. */
function targetOffsetOf(
  index: MovementIndex,
  reports: Reports,
  movement: number,
): bigint | 'unreported' {
  const process = processOf(index, index.targetOwners[movement] ?? NONE);
  if (process === NONE) return 0n;
  if (process === processOf(index, index.holders[movement] ?? NONE))
    return reports.comparableOffsetOf(movement) ?? 0n;
  const [replica] = replicasOn(index, movement, process);
  if (replica === undefined) {
    const offset = reports.diskOffsetOn(movement, process) ?? 0n;
    return offset > 0n && reports.isPlausible(movement, offset) ? offset : 0n;
  }
  // After a group is loaded, a standby is more likely to be current than any copy that was reported.
  const member = index.members[index.replicas.members[replica] ?? NONE];
  return (
    reports.comparableOffsetOf(movement, replica) ??
    (member?.reportedAtMs === undefined ? 'unreported' : 0n)
  );
}

/** Two copies that are both being restored would otherwise trade a task whenever one pulls ahead. */
function isWorthInterrupting(
  reports: Reports,
  movement: number,
  { position, lag }: Copy,
  holderPosition: bigint,
): boolean {
  const gain = position - holderPosition;
  // Only a measurement shows whether the holder lacks records or merely an emptied changelog.
  if (gain <= reports.acceptableRecoveryLag || reports.isUnmeasured(movement)) return false;
  return lag === undefined || lag <= gain;
}

/** Returns the replicas that may run the task, other than those on the target process. */
function candidateReplicas(index: MovementIndex, movement: number, isDraining = false): number[] {
  const targetProcess = processOf(index, index.targetOwners[movement] ?? NONE);
  return replicasOf(index, movement).filter((replica) => {
    const member = index.replicas.members[replica] ?? NONE;
    return (
      processOf(index, member) !== targetProcess && index.members[member]?.isDraining === isDraining
    );
  });
}

/**
 * Prefers a replica that the target does not keep as a standby, then the least loaded process, and
 * then the lowest member id. A draining process is the last resort for a task that is not processing.
 */
function findCaughtUpReplica(
  index: MovementIndex,
  reports: Reports,
  movement: number,
  { onDrainingProcess = false } = {},
): Copy | undefined {
  if (index.replicas.heads[movement] === NONE) return undefined;
  const standbyTargets = membersOf(index.standbyTargets, movement);
  const [best] = candidateReplicas(index, movement, onDrainingProcess)
    .filter((replica) => reports.isCaughtUp(movement, replica))
    .map((replica) => {
      const member = index.replicas.members[replica] ?? NONE;
      const load = loadOf(index, processOf(index, member));
      return { replica, member, isTargetStandby: Number(standbyTargets.includes(member)), load };
    })
    .sort((a, b) => a.isTargetStandby - b.isTargetStandby || a.load - b.load);
  if (best === undefined) return undefined;
  const offset = reports.comparableOffsetOf(movement, best.replica) ?? 0n;
  const position = reports.positionOf(movement, offset, best.replica);
  return { member: best.member, reason: 'replica', position, lag: 0n };
}

/** Returns the replica or state on disk with the highest offset. The lowest member id wins a tie. */
function findMostAdvanced(
  index: MovementIndex,
  reports: Reports,
  movement: number,
): Copy | undefined {
  let best: Copy | undefined;
  const idOf = (member: number): string => index.members[member]?.memberId ?? '';
  const consider = (member: number, offset: bigint, reason: Copy['reason']): void => {
    if (member === NONE || offset <= 0n || !reports.isPlausible(movement, offset)) return;
    const position = reports.positionOf(movement, offset);
    const isBetter =
      best === undefined ||
      position > best.position ||
      (position === best.position && idOf(member) < idOf(best.member));
    if (isBetter) best = { member, reason, position, lag: reports.lagAt(movement, offset) };
  };
  for (const replica of candidateReplicas(index, movement)) {
    const member = index.replicas.members[replica] ?? NONE;
    consider(member, reports.comparableOffsetOf(movement, replica) ?? 0n, 'mostAdvanced');
  }
  const targetProcess = processOf(index, index.targetOwners[movement] ?? NONE);
  for (const [process, offset] of reports.diskOffsetsOf(movement)) {
    if (process !== targetProcess) consider(pickMember(index, movement, process), offset, 'onDisk');
  }
  return best;
}

/** Spreads tasks over the members of a process. Returns `NONE` if none accepts new tasks. */
function pickMember(index: MovementIndex, movement: number, process: number): number {
  const memberIds = membersIn(index, process)
    .flatMap((member) => index.members[member] ?? [])
    .flatMap(({ memberId, acceptsNewTasks }) => (acceptsNewTasks ? [memberId] : []))
    .sort();
  const memberId = memberIds[(index.tasks[movement] ?? 0) % memberIds.length];
  return memberId === undefined ? NONE : (index.memberIndexById.get(memberId) ?? NONE);
}
