/**
 * Decides for one moving task whether it goes to its target owner now ("granted") or keeps running
 * elsewhere while the owner warms up ("staged"). `refine.ts` defines the other terms.
 */

import type { TaskSize } from '../model/changelog-sizes.ts';
import { invariant } from '../model/errors.ts';
import { isLagAcceptable } from '../model/lag.ts';
import { type MovementIndex, NONE } from '../model/movement-index.ts';
import type {
  GrantReason,
  MovementOutcome,
  MovementPlan,
  OffsetSample,
  RefinerLimits,
  WarmupWait,
} from '../model/refinement.ts';
import { loadOf, membersOf, processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/** Builds a plan for a task with no replica on the target process. Such plans can be shared. */
const basicPlan = (
  outcome: MovementOutcome,
  overrides: Partial<MovementPlan> = {},
): MovementPlan => ({
  outcome,
  interimReplica: overrides.interimReplica ?? NONE,
  lag: undefined,
  wait: undefined,
  expiresAtMs: Number.POSITIVE_INFINITY,
  warming: overrides.warming ?? 'noRoom',
  standby: NONE,
  claim: overrides.claim ?? 'none',
});

const UNASSIGNED = basicPlan('unassigned');
const OWNER_GONE = basicPlan('staged', { warming: 'ownerGone' });
const AWAITING_HEARTBEAT = basicPlan('staged', { warming: 'unheard' });
const NEEDS_WARMUP = basicPlan('staged', { claim: 'new' });
const MEASURING = basicPlan('staged', { warming: 'measuring' });
const SAME_PROCESS = basicPlan('sameProcess');
const ON_DISK = basicPlan('onDisk');
const COLD = basicPlan('cold');
const NEVER_REPORTS = basicPlan('neverReports');

/**
 * Returns the plan for one movement. For a staged task, the plan also determines which member runs
 * it in the meantime and whether it needs a warm-up slot.
 *
 * @param before The warm-up progress that the previous refinement recorded for this task.
 */
export function planMovement(
  index: MovementIndex,
  reports: Reports,
  movement: number,
  before: WarmupWait | undefined,
  limits: RefinerLimits,
): MovementPlan {
  const holder = index.holders[movement] ?? NONE;
  const targetOwner = index.targetOwners[movement] ?? NONE;
  if (targetOwner === NONE) {
    if (holder !== NONE) return OWNER_GONE;
    const interimReplica = pickInterimReplica(index, reports, movement);
    return interimReplica === NONE
      ? UNASSIGNED
      : basicPlan('staged', { warming: 'ownerGone', interimReplica });
  }
  const process = processOf(index, targetOwner);
  const replicas = replicasOn(index, movement, process);
  if (holder !== NONE && processOf(index, holder) === process) {
    return replicas.length === 0
      ? SAME_PROCESS
      : grantedPlan('sameProcess', reports.minLagOf(replicas));
  }
  return replicas.length === 0
    ? planWithoutReplica(index, reports, movement)
    : planWithReplicas(index, reports, { movement, replicas, before }, limits);
}

/**
 * Adjusts a staged task's plan for the size of its changelogs. A small task is granted without a
 * warm-up. If the size has not been measured yet, a new warm-up is postponed until it has.
 *
 * @param size Undefined if changelogs cannot be measured.
 */
export function adjustForSize(plan: MovementPlan, size: TaskSize | undefined): MovementPlan {
  if (plan.outcome !== 'staged' || plan.warming === 'ownerGone') return plan;
  if (size === 'small') return grantedPlan('small', plan.lag, plan);
  if (size !== 'unmeasured' || plan.claim !== 'new' || plan.standby !== NONE) return plan;
  const { interimReplica } = plan;
  return interimReplica === NONE
    ? MEASURING
    : basicPlan('staged', { ...MEASURING, interimReplica });
}

/** Handles a target process that has no replica, although it may have state on disk. */
function planWithoutReplica(
  index: MovementIndex,
  reports: Reports,
  movement: number,
): MovementPlan {
  if (reports.isOnDisk(movement)) return ON_DISK;
  const holderIsRunning = reports.isHolderRunning(movement);
  const interimReplica = holderIsRunning ? NONE : pickInterimReplica(index, reports, movement);
  if (!holderIsRunning && interimReplica === NONE) return COLD;
  const reportsOffsets = index.members[index.targetOwners[movement] ?? NONE]?.reportsOffsets;
  if (reportsOffsets === 'no') return NEVER_REPORTS;
  const plan = reportsOffsets === 'unknown' ? AWAITING_HEARTBEAT : NEEDS_WARMUP;
  return holderIsRunning ? plan : basicPlan('staged', { ...plan, interimReplica });
}

/**
 * Handles a target process that has a replica. The task is staged until that replica catches up,
 * unless waiting cannot help or has timed out.
 */
function planWithReplicas(
  index: MovementIndex,
  reports: Reports,
  input: {
    readonly movement: number;
    /** The replicas on the target process. Never empty. */
    readonly replicas: readonly number[];
    readonly before: WarmupWait | undefined;
  },
  limits: RefinerLimits,
): MovementPlan {
  const { movement, replicas } = input;
  const ownerIndex = index.targetOwners[movement] ?? NONE;
  const targetOwner = index.members[ownerIndex];
  invariant(targetOwner !== undefined, 'the target owner of a movement is a member of the group');
  const sample = reports.sampleWithUnknownEnd(replicas);
  const lag = reports.minLagOf(replicas);
  const restoringLag = reports.restoringLagOf(ownerIndex);
  const { acceptableRecoveryLag } = reports;
  const progress = { lag, restoringLag, sample, acceptableRecoveryLag };
  const wait = updateWait(input.before, targetOwner.processId, progress, limits.nowMs);
  const idleAtMs = idleDeadlineMs(wait, progress, limits);
  const hasTimedOut = limits.waitMaxMs > 0 && limits.nowMs - wait.sinceMs >= limits.waitMaxMs;
  const isCaughtUp = isLagAcceptable(lag, acceptableRecoveryLag);
  if (isCaughtUp) return grantedPlan('caughtUp', lag, { wait });
  if (idleAtMs <= limits.nowMs) return grantedPlan('atRest', lag, { wait });
  const holderIsRunning = reports.isHolderRunning(movement);
  const interimReplica = holderIsRunning ? NONE : pickInterimReplica(index, reports, movement);
  if (!holderIsRunning && interimReplica === NONE)
    return grantedPlan('cold', lag, { wait, expiresAtMs: idleAtMs });
  if (targetOwner.reportsOffsets === 'no')
    return grantedPlan('neverReports', lag, { wait, expiresAtMs: idleAtMs });
  if (hasTimedOut) return grantedPlan('waited', lag, { wait, expiresAtMs: idleAtMs });
  const timeoutAtMs =
    limits.waitMaxMs === 0 ? Number.POSITIVE_INFINITY : wait.sinceMs + limits.waitMaxMs;
  const expiresAtMs = Math.min(idleAtMs, timeoutAtMs);
  return stagedPlan(index, reports, input, { interimReplica, lag, wait, expiresAtMs });
}

/**
 * Stages a task that has a replica on the target process. A warm-up claims its slot again. A
 * standby on the target owner needs no slot. A standby on another member of the process is replaced
 * by a warm-up on the target owner if a slot is free, and otherwise stays where it is.
 */
function stagedPlan(
  index: MovementIndex,
  reports: Reports,
  { movement, replicas }: { readonly movement: number; readonly replicas: readonly number[] },
  {
    interimReplica,
    lag,
    wait,
    expiresAtMs,
  }: Pick<MovementPlan, 'interimReplica' | 'lag' | 'wait' | 'expiresAtMs'>,
): MovementPlan {
  const { members, standbyCount } = index.replicas;
  const outcome = 'staged';
  if (replicas.some((replica) => replica >= standbyCount)) {
    const claim = replicas.some((replica) => reports.hasStarted(replica)) ? 'started' : 'existing';
    const [warming, standby] = ['noRoom', NONE] as const;
    return { outcome, interimReplica, lag, wait, expiresAtMs, warming, standby, claim };
  }
  const targetOwner = index.targetOwners[movement] ?? NONE;
  const ownStandby = replicas.find((replica) => members[replica] === targetOwner);
  // Do not start a warm-up until a heartbeat shows that the target owner reports offsets.
  const needsNoSlot =
    ownStandby !== undefined || index.members[targetOwner]?.reportsOffsets === 'unknown';
  const claim = needsNoSlot ? 'none' : 'new';
  const [warming, standby] = ['standby', ownStandby ?? replicas[0] ?? NONE] as const;
  return { outcome, interimReplica, lag, wait, expiresAtMs, warming, standby, claim };
}

function grantedPlan(
  outcome: GrantReason,
  lag: bigint | undefined,
  {
    wait,
    expiresAtMs = Number.POSITIVE_INFINITY,
  }: Partial<Pick<MovementPlan, 'wait' | 'expiresAtMs'>> = {},
): MovementPlan {
  return {
    outcome,
    interimReplica: NONE,
    lag,
    wait,
    expiresAtMs,
    warming: 'noRoom',
    standby: NONE,
    claim: 'none',
  };
}

/**
 * Picks a caught-up replica to run a staged task, or returns `NONE`. Prefers a replica that the
 * target does not keep as a standby, and then the least loaded process.
 */
function pickInterimReplica(index: MovementIndex, reports: Reports, movement: number): number {
  const { replicas } = index;
  let best = NONE;
  let bestRank: Rank | undefined;
  let standbyTargets: readonly number[] | undefined;
  for (
    let replica = replicas.heads[movement] ?? NONE;
    replica !== NONE;
    replica = replicas.next[replica] ?? NONE
  ) {
    if (!reports.isCaughtUp(replica)) continue;
    standbyTargets ??= membersOf(index.standbyTargets, movement);
    const member = replicas.members[replica] ?? NONE;
    const isTargetStandby = standbyTargets.includes(member);
    const rank: Rank = [isTargetStandby ? 1 : 0, loadOf(index, processOf(index, member))];
    // Replicas are sorted by member id, so the lowest id wins a tie.
    if (bestRank !== undefined && !isBefore(rank, bestRank)) continue;
    best = replica;
    bestRank = rank;
  }
  return best;
}

/** A sort key, with the most significant criterion first. */
type Rank = readonly number[];

/** Whether `a` is lexicographically less than `b`. Both must have the same length. */
function isBefore(a: Rank, b: Rank): boolean {
  for (let i = 0; i < a.length; i++) {
    const left = a[i] ?? 0;
    const right = b[i] ?? 0;
    if (left !== right) return left < right;
  }
  return false;
}

/** The latest reported progress of the replicas on the target process. */
type Progress = {
  readonly lag: bigint | undefined;
  /** The target owner's restoring lag. */
  readonly restoringLag: bigint;
  /** The offset of a replica whose end offset is unknown, if there is one. */
  readonly sample: OffsetSample | undefined;
  readonly acceptableRecoveryLag: bigint;
};

/**
 * Starts or updates the wait for a replica on the target process.
 *
 * The wait restarts on progress: a new low in the replica's lag or in the target owner's restoring
 * lag. The improvement must exceed the acceptable lag, so that a very slow replica still times out.
 * The wait also restarts if the target process changes or the clock moves backward.
 *
 * The passage of time alone never changes the result.
 */
function updateWait(
  before: WarmupWait | undefined,
  processId: string,
  { lag, restoringLag, sample, acceptableRecoveryLag: threshold }: Progress,
  nowMs: number,
): WarmupWait {
  const isBlocked = restoringLag > 0n;
  if (before === undefined || before.processId !== processId || before.sinceMs > nowMs) {
    const baseline = { offset: sample?.offset ?? 0n, atMs: isBlocked ? undefined : nowMs };
    return { processId, sinceMs: nowMs, minLag: lag, restoringLag, baseline };
  }
  const { minLag } = before;
  // Test for equality first, to skip bigint arithmetic in the common unchanged case.
  const lagImproved =
    lag !== undefined && lag !== minLag && (minLag === undefined || lag + threshold < minLag);
  const restoreImproved =
    restoringLag !== before.restoringLag && restoringLag + threshold < before.restoringLag;
  const baseline = isBlocked
    ? pauseBaseline(before.baseline)
    : advanceBaseline(before.baseline, sample, threshold, nowMs);
  if (!lagImproved && !restoreImproved && baseline === before.baseline) return before;
  return {
    processId,
    sinceMs: lagImproved || restoreImproved ? nowMs : before.sinceMs,
    minLag: lagImproved ? lag : minLag,
    restoringLag: restoreImproved ? restoringLag : before.restoringLag,
    baseline,
  };
}

/** Stops the idle timer, because a replica cannot advance while active tasks are being restored. */
function pauseBaseline(baseline: WarmupWait['baseline']): WarmupWait['baseline'] {
  return baseline.atMs === undefined ? baseline : { offset: baseline.offset, atMs: undefined };
}

/**
 * Updates the baseline, the offset and time from which a replica's idleness is measured. The sample
 * becomes the baseline if it is more than `threshold` ahead. Otherwise, a paused timer restarts.
 */
function advanceBaseline(
  baseline: WarmupWait['baseline'],
  sample: OffsetSample | undefined,
  threshold: bigint,
  nowMs: number,
): WarmupWait['baseline'] {
  if (sample !== undefined && sample.offset - baseline.offset > threshold) return sample;
  return baseline.atMs === undefined ? { offset: baseline.offset, atMs: nowMs } : baseline;
}

/**
 * A replica that is still restoring should advance by more than the acceptable lag in this time.
 */
const IDLE_MS = 10_000;

/**
 * Returns the time from which a replica with an unknown end offset counts as caught up, because it
 * advanced by no more than the acceptable lag in {@link IDLE_MS}.
 *
 * Kafka Streams clients never report an end offset while one of the task's changelogs is empty.
 * They also do not resend unchanged offsets, so silence for a report interval counts as idle.
 */
function idleDeadlineMs(
  { baseline }: WarmupWait,
  { sample, acceptableRecoveryLag }: Progress,
  { reportIntervalMs }: RefinerLimits,
): number {
  if (sample === undefined || baseline.atMs === undefined) return Number.POSITIVE_INFINITY;
  if (sample.offset - baseline.offset > acceptableRecoveryLag) return Number.POSITIVE_INFINITY;
  return sample.atMs - baseline.atMs >= IDLE_MS
    ? sample.atMs
    : baseline.atMs + IDLE_MS + reportIntervalMs;
}
