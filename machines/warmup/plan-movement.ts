/**
 * Decides for one moving task whether it goes to its target owner now ("granted") or keeps running
 * elsewhere while the owner warms up ("staged"). `refine.ts` defines the other terms.
 */

import { handoverMachine } from '../charts/handover-machine.ts';
import { step } from '../charts/step.ts';
import type { TaskSize, TransactionLookup } from '../model/changelog-sizes.ts';
import type { HandoverState } from '../model/handover.ts';
import { indexedOffsets, isLagAcceptable } from '../model/lag.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import type {
  Approach,
  GrantReason,
  Interim,
  MovementOutcome,
  MovementPlan,
  RefinerLimits,
  WarmupWait,
} from '../model/refinement.ts';
import { hasTask, taskKey } from '../model/task-list.ts';
import { INTERVALS } from '../model/timing.ts';
import { isStateOffset } from './defer-replicas.ts';
import {
  membersIn,
  membersOf,
  processOf,
  replicasOn,
  siblingWith,
  taskOf,
} from './find-movements.ts';
import { pickRunner, type Runner } from './pick-runner.ts';
import type { Reports } from './reports.ts';
import { mayLoseState, reportDeadlineMs } from './thread-moves.ts';
import { idleDeadlineMs, timeoutAtMs, updateApproach, updateWait, withApproach } from './waits.ts';

/** Lists every field, so that all plans share one hidden class in V8. */
function plan(outcome: MovementOutcome, fields: Partial<MovementPlan> = {}): MovementPlan {
  return {
    outcome,
    interim: fields.interim,
    lag: fields.lag,
    wait: fields.wait,
    expiresAtMs: fields.expiresAtMs ?? Number.POSITIVE_INFINITY,
    warming: fields.warming ?? 'noRoom',
    standbyHost: fields.standbyHost ?? NONE,
    claim: fields.claim ?? 'none',
    transaction: fields.transaction,
  };
}

const UNASSIGNED = plan('unassigned');
const STAYS = plan('stays');
const OWNER_GONE = plan('staged', { warming: 'ownerGone' });
const AWAITING_HEARTBEAT = plan('staged', { warming: 'unheard' });
const NEEDS_WARMUP = plan('staged', { claim: 'new' });
const MEASURING = plan('staged', { warming: 'measuring' });
const REPLANNING = plan('staged', { warming: 'replanning' });
const RESTORING_ON_THREAD = plan('staged', { warming: 'sameThread' });
const ON_DISK = plan('onDisk');
const COLD = plan('cold');
const NEVER_REPORTS = plan('neverReports');

/** A lag of at most this fraction of the acceptable lag takes no noticeable time to restore. */
const NEGLIGIBLE_LAG_DIVISOR = 100n;

/** The progress of a wait that only measures time. */
const NO_PROGRESS = { lag: 0n, restoringLag: 0n, sample: undefined, acceptableRecoveryLag: 0n };

/** The inputs that all movements of a refinement share. */
export type Planner = {
  readonly index: MovementIndex;
  readonly reports: Reports;
  readonly limits: RefinerLimits;
};

/**
 * Returns the plan for one movement. For a staged task, the plan also determines which member runs
 * it in the meantime and whether it needs a warm-up slot.
 *
 * @param before The warm-up progress that the previous refinement recorded for this task.
 */
export function planMovement(
  planner: Planner,
  movement: number,
  before: WarmupWait | undefined,
): MovementPlan {
  const { index, reports, limits } = planner;
  const holder = index.holders[movement] ?? NONE;
  const targetOwner = index.targetOwners[movement] ?? NONE;
  if (targetOwner === NONE) {
    if (holder !== NONE) return OWNER_GONE;
    const interim = interimOf(pickRunner(index, reports, movement, limits));
    return interim === undefined ? UNASSIGNED : withInterim(OWNER_GONE, interim);
  }
  const process = processOf(index, targetOwner);
  if (processOf(index, holder) === process) return planWithinProcess(planner, movement, before);
  const replicas = replicasOn(index, movement, process);
  if (replicas.length === 0) return planWithoutReplica(planner, movement);
  return protectSibling(planner, movement, planWithReplicas(planner, movement, replicas, before));
}

/**
 * Adjusts a staged task's plan for the size of its changelogs. A small task is granted without a
 * warm-up, once its target owner can take it over promptly. If the size has not been measured yet, a
 * new warm-up is postponed until it has.
 *
 * @param original The plan that disregards the size.
 * @param before The wait that the previous refinement recorded for this task.
 * @param size Undefined if changelogs cannot be measured.
 */
export function adjustForSize(
  planner: Planner,
  movement: number,
  original: MovementPlan,
  before: WarmupWait | undefined,
  size: TaskSize | undefined,
): MovementPlan {
  if (!dependsOnSize(original)) return original;
  const { lag, wait, expiresAtMs, claim, standbyHost, interim } = original;
  if (size === 'small') {
    const canRun = interim?.reason === 'replica' || planner.reports.isHolderRunning(movement);
    const staged = canRun && wait === undefined ? awaitOwner(planner, movement, before) : undefined;
    if (staged?.outcome === 'staged') return withInterim(staged, interim);
    return plan('small', { lag, wait: wait ?? staged?.wait, expiresAtMs });
  }
  if (size !== 'unmeasured' || claim !== 'new' || standbyHost !== NONE) return original;
  // A repeated measurement must not restart the wait for the target owner.
  return withInterim(before ? plan('staged', { ...MEASURING, wait: before }) : MEASURING, interim);
}

/** Whether the task waits for a restoration that it would skip if it were small. */
export function dependsOnSize({ outcome, warming }: MovementPlan): boolean {
  if (outcome !== 'staged') return false;
  return warming !== 'ownerGone' && warming !== 'handover' && warming !== 'replanning';
}

/**
 * Keeps a task on its draining holder until the replica that would relieve it is near the end of its
 * changelogs, as {@link planHandover} does for a target owner. In a rollout that replica is often
 * still restoring. It becomes acceptable 10,000 records before the end, for which the task would pause.
 *
 * @param before The wait that the previous refinement recorded for this task.
 */
export function awaitInterimRunner(
  { index, reports, limits }: Planner,
  movement: number,
  original: MovementPlan,
  before: WarmupWait | undefined,
): MovementPlan {
  const { interim } = original;
  if (interim?.reason !== 'drain' && before?.relief === undefined) return original;
  const holder = index.members[index.holders[movement] ?? NONE];
  if (holder?.isDraining !== true || !limits.usesPlacementRules) return original;
  const earlier = before?.relief?.holderId === holder.memberId ? before.relief.approach : undefined;
  const withRelief = (approach: Approach, changes: Partial<MovementPlan> = {}): MovementPlan => {
    const wait = original.wait ?? updateWait(before, holder.processId, NO_PROGRESS, limits.nowMs);
    const relief = { holderId: holder.memberId, approach };
    return plan(original.outcome, { ...original, ...changes, wait: { ...wait, relief } });
  };
  // A replica that the target drops could be revoked during the wait, so it takes the task at once.
  const isAwaited =
    interim?.reason === 'drain' &&
    membersOf(index.standbyTargets, movement).includes(interim.member);
  // A busy replica may be caught up only now and then, which must not restart the deadline.
  if (!isAwaited) return earlier === undefined ? original : withRelief(earlier);
  const [replica = NONE] = replicasOn(index, movement, processOf(index, interim.member));
  const lag = reports.lagOf(movement, replica) ?? 0n;
  const approach = updateApproach(earlier, reports.offsetOf(replica) ?? 0n, lag, limits.nowMs);
  if (isNearEnd(lag, approach, limits)) return withRelief({ ...approach, hasLevelledOff: true });
  const deadlineMs = handoverDeadlineMs(approach.sinceMs, limits);
  if (deadlineMs <= limits.nowMs) return withRelief(approach);
  const expiresAtMs = Math.min(original.expiresAtMs, deadlineMs);
  return withRelief(approach, { interim: undefined, expiresAtMs });
}

/** Whether a replica has nothing noticeable left to restore, or is getting no closer to the end. */
function isNearEnd(lag: bigint, approach: Approach, limits: RefinerLimits): boolean {
  return lag <= limits.acceptableRecoveryLag / NEGLIGIBLE_LAG_DIVISOR || approach.hasLevelledOff;
}

/** Whether a plan takes a task from a holder that is processing it. */
export function movesRunningTask(
  { limits, reports }: Planner,
  movement: number,
  { outcome, interim }: MovementPlan,
): boolean {
  const moves = outcome === 'staged' ? interim !== undefined : outcome !== 'stays';
  return moves && limits.usesPlacementRules && reports.isHolderRunning(movement);
}

/**
 * Keeps a running task with its holder, without a time limit, unless its changelogs are known to have
 * no transaction that would block its restoration. A replica continues as a standby, which frees its slot.
 */
export function awaitTransaction(
  { index }: Planner,
  movement: number,
  moving: MovementPlan,
  found: ReturnType<TransactionLookup>,
): MovementPlan {
  const event = { type: 'PLANNED', plan: 'granted', isTransactionOpen: found !== undefined };
  if (step<HandoverState>(handoverMachine, 'staged', event) === 'granted') return moving;
  const transaction = found === 'unmeasured' ? undefined : found;
  if (moving.outcome === 'staged')
    return plan('staged', { ...moving, interim: undefined, transaction });
  const process = processOf(index, index.targetOwners[movement] ?? NONE);
  const [replica = NONE] = replicasOn(index, movement, process);
  const standbyHost = index.replicas.members[replica] ?? NONE;
  const warming = transaction === undefined ? 'measuring' : 'handover';
  return plan('staged', { lag: moving.lag, wait: moving.wait, warming, standbyHost, transaction });
}

/** Postpones a warm-up on a process without a copy. It claims no slot, which leaves those to the others. */
export function deferWarmup(
  { index, reports, limits }: Planner,
  movement: number,
  original: MovementPlan,
): MovementPlan {
  if (!limits.defersReplicas || original.claim !== 'new' || original.standbyHost !== NONE)
    return original;
  const process = processOf(index, index.targetOwners[movement] ?? NONE);
  return isStateOffset(reports.diskOffsetOn(movement, process))
    ? original
    : plan('staged', { ...original, warming: 'deferred', claim: 'none' });
}

function interimOf(runner: Runner): Interim | undefined {
  return typeof runner === 'string' ? undefined : runner;
}

function withInterim(staged: MovementPlan, interim: Interim | undefined): MovementPlan {
  return interim === undefined ? staged : plan('staged', { ...staged, interim });
}

function ownerOf({ index }: Planner, movement: number): RefinerMember {
  return index.members[index.targetOwners[movement] ?? NONE] as RefinerMember;
}

/** Handles a task whose holder is on the target process. */
function planWithinProcess(
  planner: Planner,
  movement: number,
  before: WarmupWait | undefined,
): MovementPlan {
  const { index, reports, limits } = planner;
  const isRunning = reports.isHolderRunning(movement);
  if (!isRunning && limits.usesPlacementRules) {
    const interim = interimOf(pickRunner(index, reports, movement, limits));
    if (interim !== undefined) return withInterim(REPLANNING, interim);
  }
  const targetOwner = index.targetOwners[movement] ?? NONE;
  if (index.holders[movement] === targetOwner) return STAYS;
  const replicas = replicasOn(index, movement, processOf(index, targetOwner));
  const lag = reports.minLagOf(movement, replicas);
  if (mayLoseState(planner, movement, isRunning ? undefined : reports.holderOffsetOf(movement)))
    return keepOnThread(planner, isRunning);
  const staged = isRunning ? awaitOwner(planner, movement, before) : undefined;
  return staged?.outcome === 'staged' ? staged : plan('sameProcess', { lag, wait: staged?.wait });
}

/** `planDetours` overrides this plan if another process can run the task in between. */
function keepOnThread(planner: Planner, isRunning: boolean): MovementPlan {
  const { targetAtMs = 0, waitMaxMs, nowMs } = planner.limits;
  const timeoutMs = waitMaxMs === 0 ? Number.POSITIVE_INFINITY : targetAtMs + waitMaxMs;
  if (timeoutMs <= nowMs) return isRunning ? plan('noDetour') : RESTORING_ON_THREAD;
  const reportMs = reportDeadlineMs(planner);
  const expiresAtMs = reportMs > nowMs ? Math.min(reportMs, timeoutMs) : timeoutMs;
  return plan('staged', { warming: 'sameThread', expiresAtMs });
}

/**
 * Withholds a task that was granted for a replica on another member of the target process, if the
 * target owner could not reuse that state, or a running task would stand still until that member
 * had released it. The task waits for a replica on the target owner. If its holder is clearly
 * behind, it goes to the member that has the replica meanwhile.
 */
function protectSibling(planner: Planner, movement: number, granted: MovementPlan): MovementPlan {
  const { index, reports } = planner;
  const { outcome, lag, wait } = granted;
  if (outcome !== 'caughtUp' && outcome !== 'atRest' && outcome !== 'cold') return granted;
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const [replica = NONE] = replicasOn(index, movement, processOf(index, targetOwner));
  const member = index.replicas.members[replica] ?? NONE;
  if (member === targetOwner) return granted;
  const onTargetOwner = plan('staged', { lag, wait, warming: 'standby', standbyHost: targetOwner });
  const isRunning = reports.isHolderRunning(movement);
  if (isRunning && outcome === 'atRest' && planner.limits.usesPlacementRules) return onTargetOwner;
  if (!mayLoseState(planner, movement, reports.offsetOf(replica))) return granted;
  // A holder that has just taken over still reports its standby, whose end offset may be unknown.
  const holderOffset = reports.holderOffsetOf(movement);
  const gain = (reports.offsetOf(replica) ?? 0n) - holderOffset;
  if (isRunning || (holderOffset > 0n && gain <= reports.acceptableRecoveryLag))
    return onTargetOwner;
  const { acceptsNewTasks, reportedAtMs } = index.members[member] as RefinerMember;
  // After a group is loaded, a replica that has not been reported is likely to be current.
  const hasState = reportedAtMs === undefined || reports.offsetOf(replica) !== undefined;
  if (!acceptsNewTasks || !hasState || !planner.limits.usesPlacementRules) return granted;
  return withInterim(REPLANNING, {
    member,
    reason: outcome === 'cold' ? 'mostAdvanced' : 'replica',
  });
}

/**
 * Keeps a task that needs no restoration running until its target owner is on the handover interval.
 * Returns undefined if there is nothing to wait for, and a plan that is not staged after the deadline.
 */
function awaitOwner(
  planner: Planner,
  movement: number,
  before: WarmupWait | undefined,
): MovementPlan | undefined {
  const { limits } = planner;
  const { processId, isAttentive } = ownerOf(planner, movement);
  if (!limits.usesPlacementRules || isAttentive) return undefined;
  const wait = updateWait(before, processId, NO_PROGRESS, limits.nowMs);
  const expiresAtMs = handoverDeadlineMs(wait.sinceMs, limits);
  return expiresAtMs <= limits.nowMs
    ? plan('waited', { wait })
    : plan('staged', { warming: 'handover', wait, expiresAtMs });
}

/**
 * Whether another member of the target process is revoking the task, and had it running. That member
 * reports the state on disk only once the task is closed.
 */
function isBeingClosedBySibling(planner: Planner, movement: number): boolean {
  const { index } = planner;
  const { subtopologyId, partition } = taskOf(index, movement);
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const sibling = membersIn(index, processOf(index, targetOwner)).find(
    (member) =>
      member !== targetOwner &&
      hasTask(index.members[member]?.revokedActives ?? [], subtopologyId, partition),
  );
  if (sibling === undefined) return false;
  const ends = indexedOffsets((index.members[sibling] as RefinerMember).taskEndOffsets);
  return (
    !ends.has(taskKey(subtopologyId, partition)) && !mayLoseState(planner, movement, undefined)
  );
}

/** Handles a target process that has no replica, although it may have state on disk. */
function planWithoutReplica(planner: Planner, movement: number): MovementPlan {
  const { index, reports, limits } = planner;
  const { usesPlacementRules } = limits;
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const hasHolder = index.holders[movement] !== NONE;
  if (!hasHolder && usesPlacementRules && isBeingClosedBySibling(planner, movement)) return ON_DISK;
  const diskOffset =
    usesPlacementRules || !hasHolder
      ? reports.diskOffsetOn(movement, processOf(index, targetOwner))
      : undefined;
  if (diskOffset !== undefined && !usesPlacementRules) return ON_DISK;
  const runner = pickRunner(index, reports, movement, limits);
  if (runner === 'targetOwner') return diskOffset === undefined ? COLD : ON_DISK;
  const { reportsOffsets } = ownerOf(planner, movement);
  if (reportsOffsets === 'no') return NEVER_REPORTS;
  const interim = interimOf(runner);
  if (reportsOffsets === 'unknown') return withInterim(AWAITING_HEARTBEAT, interim);
  const lag = reports.lagAt(movement, diskOffset);
  // Opening a store takes time, so current state is opened as a standby while the task keeps running.
  if (isLagAcceptable(lag, limits.acceptableRecoveryLag) && diskOffset !== 0n) {
    const opening = plan('staged', { lag, warming: 'standby', standbyHost: targetOwner });
    // A drain waits for that, because a move to an interim runner would pause the task twice.
    return interim?.reason === 'drain' ? opening : withInterim(opening, interim);
  }
  const isRescued =
    usesPlacementRules &&
    interim !== undefined &&
    (hasHolder ? interim.reason !== 'drain' : interim.reason === 'onDisk');
  return withInterim(isRescued ? REPLANNING : NEEDS_WARMUP, interim);
}

/**
 * Handles a target process that has a replica. The task is staged until that replica catches up,
 * unless waiting cannot help or has timed out. A drain never times out.
 *
 * @param replicas The replicas on the target process. Never empty.
 */
function planWithReplicas(
  planner: Planner,
  movement: number,
  replicas: readonly number[],
  before: WarmupWait | undefined,
): MovementPlan {
  const { index, reports, limits } = planner;
  const { acceptableRecoveryLag, nowMs } = limits;
  const { processId, reportsOffsets } = ownerOf(planner, movement);
  const lag = reports.minLagOf(movement, replicas);
  const isUnknown = lag === undefined && !reports.awaitsMeasurement(movement);
  const sample = isUnknown ? reports.sampleWithUnknownEnd(replicas) : undefined;
  const restoringLag = reports.restoringLagOf(index.targetOwners[movement] ?? NONE);
  const siblingId = siblingWith(index, replicas[0] ?? NONE, index.targetOwners[movement] ?? NONE);
  const gap = reports.gapOf(movement, replicas[0] ?? NONE, lag);
  const progress = { lag: gap, restoringLag, sample, acceptableRecoveryLag, siblingId };
  const wait = updateWait(before, processId, progress, nowMs);
  if (lag !== undefined && lag <= acceptableRecoveryLag) {
    // A slow thread's lag is acceptable only just after each poll, which must not restart the deadline.
    const approach = before?.processId === processId ? before.approach : undefined;
    return planHandover(planner, movement, replicas, lag, withApproach(wait, approach));
  }
  const idleAtMs = idleDeadlineMs(wait, progress, limits);
  if (idleAtMs <= nowMs) return plan('atRest', { lag, wait });
  const grant = (reason: GrantReason) => plan(reason, { lag, wait, expiresAtMs: idleAtMs });
  const runner = pickRunner(index, reports, movement, limits);
  if (runner === 'targetOwner') return grant('cold');
  if (reportsOffsets === 'no') return grant('neverReports');
  const isDraining = index.members[index.holders[movement] ?? NONE]?.isDraining === true;
  const deadlineMs = isDraining ? Number.POSITIVE_INFINITY : timeoutAtMs(wait, limits);
  if (deadlineMs <= nowMs) return grant('waited');
  const { warming, standbyHost, claim } = warmupOf(planner, movement, replicas);
  const interim = interimOf(runner);
  const expiresAtMs = Math.min(idleAtMs, deadlineMs);
  // The wait starts again on the interim runner, or the end of the drain would force the task on.
  const continued = interim?.reason === 'drain' ? undefined : wait;
  return plan('staged', {
    interim,
    lag,
    wait: continued,
    expiresAtMs,
    warming,
    standbyHost,
    claim,
  });
}

/**
 * Handles a target process whose replica has an acceptable lag. A running task pauses from its
 * revocation until the new owner has heard of it, opened the store and restored the rest. It
 * therefore waits, for a limited time, until none of those steps remains.
 */
function planHandover(
  planner: Planner,
  movement: number,
  replicas: readonly number[],
  lag: bigint,
  before: WarmupWait,
): MovementPlan {
  const { index, reports, limits } = planner;
  const { isAttentive, reportsOffsets } = ownerOf(planner, movement);
  if (!limits.usesPlacementRules || reportsOffsets === 'no' || !reports.isHolderRunning(movement))
    return plan('caughtUp', { lag, wait: before });
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const own = replicas.find((replica) => index.replicas.members[replica] === targetOwner);
  if (own === undefined) {
    // The store is open on another member of the process, so the standby moves first.
    return plan('staged', { lag, wait: before, warming: 'standby', standbyHost: targetOwner });
  }
  const approach = updateApproach(before.approach, reports.offsetOf(own) ?? 0n, lag, limits.nowMs);
  const wait = withApproach(before, approach);
  const expiresAtMs = handoverDeadlineMs(approach.sinceMs, limits);
  if (
    (isAttentive && isNearEnd(lag, approach, limits) && reports.isOpen(own)) ||
    expiresAtMs <= limits.nowMs
  )
    return plan('caughtUp', { lag, wait });
  // A caught-up warm-up that loses its slot continues as a standby.
  const standbyHost = targetOwner;
  const { claim } = warmupOf(planner, movement, replicas);
  return plan('staged', { lag, wait, expiresAtMs, warming: 'handover', standbyHost, claim });
}

/** The target owner hears of a handover within one heartbeat interval, and gets another to finish. */
function handoverDeadlineMs(sinceMs: number, { flooredIntervalMs }: RefinerLimits): number {
  return sinceMs + INTERVALS.response * flooredIntervalMs;
}

/**
 * Decides how a replica on the target process continues. A warm-up claims its slot again. A standby
 * on the target owner needs no slot. A standby on another member of the process is replaced by a
 * warm-up on the target owner if a slot is free, and otherwise stays where it is.
 */
function warmupOf(
  planner: Planner,
  movement: number,
  replicas: readonly number[],
): Pick<MovementPlan, 'warming' | 'standbyHost' | 'claim'> {
  const { index, reports } = planner;
  const { members, standbyCount } = index.replicas;
  if (replicas.some((replica) => replica >= standbyCount)) {
    const hasStarted = replicas.some((replica) => reports.offsetOf(replica) !== undefined);
    return { warming: 'noRoom', standbyHost: NONE, claim: hasStarted ? 'started' : 'existing' };
  }
  const targetOwner = index.targetOwners[movement] ?? NONE;
  if (replicas.some((replica) => members[replica] === targetOwner))
    return { warming: 'standby', standbyHost: targetOwner, claim: 'none' };
  // Do not start a warm-up until a heartbeat shows that the target owner reports offsets.
  const claim = ownerOf(planner, movement).reportsOffsets === 'unknown' ? 'none' : 'new';
  return { warming: 'standby', standbyHost: members[replicas[0] ?? NONE] ?? NONE, claim };
}
