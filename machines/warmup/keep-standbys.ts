/**
 * Moves standbys make-before-break. A process that the target relieves of a current copy keeps it as
 * a standby until the task has as many other caught-up replicas as the target has standbys.
 * `refine.ts` defines the terms.
 */

import { byCodeUnits } from '../model/ids.ts';
import { isLagAcceptable, lagBetween } from '../model/lag.ts';
import { NONE, type RefinerMember } from '../model/movement-index.ts';
import type { KeptStandby, MovementPlan, WarmupWait } from '../model/refinement.ts';
import { taskKey } from '../model/task-list.ts';
import {
  membersIn,
  membersOf,
  processOf,
  replicasOf,
  replicasOn,
  siblingWith,
  taskOf,
} from './find-movements.ts';
import type { Planner } from './plan-movement.ts';
import { mayLoseState, reportDeadlineMs } from './thread-moves.ts';
import { timeoutAtMs, updateWait } from './waits.ts';

export type KeptStandbys = {
  /** Sorted by task. */
  readonly standbys: readonly KeptStandby[];
  readonly waits: ReadonlyMap<string, WarmupWait>;
  readonly expiresAtMs: number;
};

export const NONE_KEPT: KeptStandbys = {
  standbys: [],
  waits: new Map(),
  expiresAtMs: Number.POSITIVE_INFINITY,
};

/** A copy that the target drops. */
type Dropped = {
  readonly member: number;
  /** Undefined for the holder, and for a replica that has not been reported. */
  readonly offset: bigint | undefined;
  /** False if the lag is unknown or was too large at the last report. */
  readonly isCaughtUp: boolean;
  readonly expiresAtMs: number;
  /** Whether no member has the copy, which is only on the disk of the member's process. */
  readonly isOnDisk?: true;
};

/** A member that is to have a replica, and the replica that its process has now, or `NONE`. */
type Replacement = { readonly member: number; readonly replica: number };

/**
 * @param runners The runner of each staged movement.
 * @param before The progress that the previous refinement recorded.
 */
export function keepStandbys(
  planner: Planner,
  plans: readonly MovementPlan[],
  runners: Int32Array,
  before: KeptStandbys['waits'],
): KeptStandbys {
  const { index, reports, limits } = planner;
  const standbys: KeptStandby[] = [];
  const waits = new Map<string, WarmupWait>();
  let expiresAtMs = Number.POSITIVE_INFINITY;
  plans.forEach((plan, movement) => {
    // A small task is restored at once wherever it goes.
    if (index.standbyTargets.heads[movement] === NONE || plan.outcome === 'small') return;
    const selected = selectCopies(planner, movement, plan, runners[movement] ?? NONE);
    if (selected === undefined) return;
    const { subtopologyId, partition } = taskOf(index, movement);
    const { member = NONE, replica = NONE } = selected.awaited ?? {};
    const lag = replica === NONE ? undefined : reports.lagOf(movement, replica);
    const replacement = index.members[member];
    let hasTimedOut = false;
    // A replacement that is deferred has not begun, so it cannot stall.
    if (replacement !== undefined && !(limits.defersReplicas && replica === NONE)) {
      const key = taskKey(subtopologyId, partition);
      const { acceptableRecoveryLag, nowMs } = limits;
      const restoringLag = reports.restoringLagOf(member);
      const offset = replica === NONE ? undefined : reports.offsetOf(replica);
      // Without an end offset, a replacement shows its progress by gaining on the kept copy. That copy
      // may be behind too, so a gap to it would hide all progress towards an end that is about to be measured.
      const gap =
        reports.gapOf(movement, replica, lag) ??
        (reports.isUnmeasured(movement) ? undefined : lagBetween(offset, selected.best.offset));
      const siblingId = siblingWith(index, replica, member);
      const progress = {
        lag: gap,
        restoringLag,
        sample: undefined,
        acceptableRecoveryLag,
        siblingId,
      };
      const wait = updateWait(before.get(key), replacement.processId, progress, nowMs);
      waits.set(key, wait);
      hasTimedOut = timeoutAtMs(wait, limits) <= nowMs;
      if (!hasTimedOut) expiresAtMs = Math.min(expiresAtMs, timeoutAtMs(wait, limits));
    }
    for (const copy of selected.kept) {
      const { memberId } = index.members[copy.member] as RefinerMember;
      standbys.push({
        subtopologyId,
        partition,
        memberId,
        replacement: replacement?.memberId,
        lag,
        hasTimedOut,
      });
      expiresAtMs = Math.min(expiresAtMs, copy.expiresAtMs);
    }
  });
  return { standbys, waits, expiresAtMs };
}

/** Returns the copies to keep and the first replacement that is not ready, unless none is kept. */
function selectCopies(
  planner: Planner,
  movement: number,
  plan: MovementPlan,
  runner: number,
):
  | {
      readonly kept: readonly Dropped[];
      readonly best: Dropped;
      readonly awaited: Replacement | undefined;
    }
  | undefined {
  const { index } = planner;
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const standbyTargets = membersOf(index.standbyTargets, movement);
  // Nothing moves if the task stays and the target keeps every replica, whatever state is on disk.
  const isTarget = (replica: number): boolean =>
    standbyTargets.includes(index.replicas.members[replica] ?? NONE);
  if (plan.outcome === 'stays' && replicasOf(index, movement).every(isTarget)) return undefined;
  const remaining = [runner, targetOwner, ...standbyTargets].map((member) =>
    processOf(index, member),
  );
  const dropped = currentCopies(planner, movement, plan, remaining);
  if (dropped.length === 0) return undefined;
  const best = dropped.reduce((a, b) => (isAhead(b, a) ? b : a));
  const replacements = standbyTargets
    .filter((member) => processOf(index, member) !== processOf(index, runner))
    .map((member) => replacementOn(planner, movement, member));
  // Until the task is handed over, the replica on the target process protects it as well.
  const warmup = runner === NONE ? undefined : replacementOn(planner, movement, targetOwner);
  if (warmup !== undefined && warmup.replica !== NONE) replacements.push(warmup);
  const pending = replacements.filter((entry) => !isReady(planner, movement, entry, best));
  const missing = standbyTargets.length - (replacements.length - pending.length);
  if (missing <= 0) return undefined;
  // A copy that is not known to be caught up may be far behind, so it cannot stand in for another one.
  if (dropped[missing - 1]?.isCaughtUp !== true)
    return { kept: dropped, best, awaited: pending[0] };
  // Nor can state on disk until a member has it: a task without a dropped replica is not planned again.
  const held = dropped.filter(({ isCaughtUp, isOnDisk }) => isCaughtUp && !isOnDisk);
  const kept = [...new Set([...dropped.slice(0, missing), ...held.slice(0, missing)])];
  return { kept, best, awaited: pending[0] };
}

/** A copy without an offset is running or has yet to be reported, so it may be the most advanced. */
function isAhead({ offset }: Dropped, other: Dropped): boolean {
  return other.offset !== undefined && (offset === undefined || offset > other.offset);
}

function replacementOn({ index }: Planner, movement: number, member: number): Replacement {
  return { member, replica: replicasOn(index, movement, processOf(index, member))[0] ?? NONE };
}

/** Returns the copies outside the `remaining` processes that may be current, the best first. */
function currentCopies(
  planner: Planner,
  movement: number,
  { outcome }: MovementPlan,
  remaining: readonly number[],
): Dropped[] {
  const { index, reports, limits } = planner;
  const never = Number.POSITIVE_INFINITY;
  const copies: Dropped[] = [];
  const isDropped = (member: number): boolean =>
    !remaining.includes(processOf(index, member)) && index.members[member]?.reportsOffsets !== 'no';
  for (const replica of replicasOf(index, movement)) {
    const member = index.replicas.members[replica] ?? NONE;
    if (!isDropped(member)) continue;
    const offset = reports.offsetOf(replica);
    const isCaughtUp = reports.isCaughtUp(movement, replica);
    const { reportDueAtMs, reportedAtMs = 0 } = index.members[member] as RefinerMember;
    // A replica that its member does not report has no state, or its client reports no progress.
    let expiresAtMs = offset === undefined ? reportDueAtMs : never;
    // A replica may have caught up if it was more than halfway, or its report predates the target.
    if (!isCaughtUp && (reports.lagOf(movement, replica) ?? 0n) > (offset ?? 0n))
      expiresAtMs = reportedAtMs < (limits.targetAtMs ?? 0) ? reportDeadlineMs(planner) : 0;
    if (expiresAtMs > limits.nowMs) copies.push({ member, offset, isCaughtUp, expiresAtMs });
  }
  const holder = index.holders[movement] ?? NONE;
  if (outcome !== 'neverReports' && isDropped(holder)) {
    // A holder that has just taken over still reports the offset of its replica.
    const offset = reports.isHolderRunning(movement) ? undefined : reports.holderOffsetOf(movement);
    const isCaughtUp =
      offset === undefined ||
      (offset > 0n &&
        isLagAcceptable(reports.lagAt(movement, offset), limits.acceptableRecoveryLag));
    if (isCaughtUp) copies.push({ member: holder, offset, isCaughtUp, expiresAtMs: never });
  }
  // A standby that is on its way between two threads is only on their disk, where it falls behind.
  const byId = (a: number, b: number): number =>
    byCodeUnits(index.members[a]?.memberId ?? '', index.members[b]?.memberId ?? '');
  const onDisk: Dropped[] = [];
  for (const [process, offset] of reports.diskOffsetsOf(movement)) {
    const lag = offset > 0n ? reports.lagAt(movement, offset) : undefined;
    const isCaughtUp = isLagAcceptable(lag, limits.acceptableRecoveryLag);
    if (!isCaughtUp) continue;
    const [member] = membersIn(index, process)
      .filter((entry) => index.members[entry]?.acceptsNewTasks === true && isDropped(entry))
      .sort(byId);
    if (member !== undefined)
      onDisk.push({ member, offset, isCaughtUp, expiresAtMs: never, isOnDisk: true });
  }
  onDisk.sort((a, b) => Number(isAhead(b, a)) - Number(isAhead(a, b)) || byId(a.member, b.member));
  copies.push(...onDisk);
  const rank = ({ member, isCaughtUp }: Dropped): number =>
    (isCaughtUp ? 0 : 2) + Number(index.members[member]?.isDraining);
  return copies.sort((a, b) => rank(a) - rank(b));
}

/** Whether a replacement protects the task as well as the `best` dropped copy does. */
function isReady(
  planner: Planner,
  movement: number,
  { member, replica }: Replacement,
  best: Dropped,
): boolean {
  const { index, reports } = planner;
  if (index.members[member]?.reportsOffsets === 'no') return true;
  if (processOf(index, member) === processOf(index, index.holders[movement] ?? NONE))
    return reports.isHolderRunning(movement);
  if (replica === NONE) return false;
  // A replica that has yet to move to the target owner's thread will start again if it is in memory.
  const changesThread =
    member === index.targetOwners[movement] && index.replicas.members[replica] !== member;
  if (changesThread && mayLoseState(planner, movement, reports.offsetOf(replica))) return false;
  if (reports.lagOf(movement, replica) !== undefined) return reports.isCaughtUp(movement, replica);
  if (reports.awaitsMeasurement(movement)) return false;
  // Without an end offset, as for an empty changelog, the two copies can still be compared.
  const offset = reports.offsetOf(replica);
  if (offset === undefined || best.offset === undefined) return false;
  return best.offset - offset <= reports.acceptableRecoveryLag;
}
