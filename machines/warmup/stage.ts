import { invariant } from '../model/errors.ts';
import { isLagAcceptable } from '../model/lag.ts';
import { type MovementIndex, NONE } from '../model/movement-index.ts';
import type {
  RefinerLimits,
  WarmupWait,
  GrantReason,
  MovementOutcome,
  MovementPlan,
  OffsetSample,
} from '../model/refinement.ts';
import { loadOf, membersOf, processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/** Of a task without a copy on its owner's process there is nothing else to find: one value for all that are found alike. */
const planWithoutReplica = (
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

const UNASSIGNED = planWithoutReplica('unassigned');
const OWNER_GONE = planWithoutReplica('staged', { warming: 'ownerGone' });
const AWAITING_HEARTBEAT = planWithoutReplica('staged', { warming: 'unheard' });
const NEEDS_WARMUP = planWithoutReplica('staged', { claim: 'new' });
const SAME_PROCESS = planWithoutReplica('sameProcess');
const ON_DISK = planWithoutReplica('onDisk');
const COLD = planWithoutReplica('cold');
const NEVER_REPORTS = planWithoutReplica('neverReports');

/**
 * Decides for one task whether it goes to its target owner now, or who runs it until a copy there is caught up, and what
 * may warm that copy.
 *
 * @param before the wait for that copy so far.
 *
 * Source: WU-9, WU-11, WU-16.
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
      : planWithoutReplica('staged', { warming: 'ownerGone', interimReplica });
  }
  const process = processOf(index, targetOwner);
  const replicas = replicasOn(index, movement, process);
  if (holder !== NONE && processOf(index, holder) === process) {
    return replicas.length === 0
      ? SAME_PROCESS
      : grantedPlan('sameProcess', reports.minLagOf(replicas));
  }
  return replicas.length === 0
    ? decideWithoutReplica(index, reports, movement)
    : decideWithReplicas(index, reports, { movement, replicas, before }, limits);
}

/** There is nothing of the task on its owner's process, but perhaps on its disk. */
function decideWithoutReplica(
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
  return holderIsRunning ? plan : planWithoutReplica('staged', { ...plan, interimReplica });
}

function decideWithReplicas(
  index: MovementIndex,
  reports: Reports,
  input: {
    readonly movement: number;
    /** Those on the process of the owner: at least one. */
    readonly replicas: readonly number[];
    readonly before: WarmupWait | undefined;
  },
  limits: RefinerLimits,
): MovementPlan {
  const { movement, replicas } = input;
  const ownerIndex = index.targetOwners[movement] ?? NONE;
  const targetOwner = index.members[ownerIndex];
  invariant(targetOwner !== undefined, 'who waits for a copy is a member');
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

/** The task waits for a copy there: a warm-up, a standby that warms it for free, or one that would move over (WU-11). */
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
  // Nobody knows whether an owner that was not heard would ever report a warm-up (WU-16).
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

/** The copy that is to run the task meanwhile: caught up, rather not a standby of the target (WU-10); or `NONE`. */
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
    // Copies come by member id: of equals the first stays.
    if (bestRank !== undefined && !isBefore(rank, bestRank)) continue;
    best = replica;
    bestRank = rank;
  }
  return best;
}

/** What decides between candidates, the weightiest first; both sides have as many places. */
export type Rank = readonly number[];

/** Whether `a` comes first; of equals neither does. */
export function isBefore(a: Rank, b: Rank): boolean {
  for (let i = 0; i < a.length; i++) {
    const left = a[i] ?? 0;
    const right = b[i] ?? 0;
    if (left !== right) return left < right;
  }
  return false;
}

/** What is known of the copies on an owner's process by now. */
type Progress = {
  readonly lag: bigint | undefined;
  /** How much the owner has left to restore of its active tasks. */
  readonly restoringLag: bigint;
  /** Where a copy is whose end nobody can tell. */
  readonly sample: OffsetSample | undefined;
  readonly acceptableRecoveryLag: bigint;
};

/**
 * The wait for a copy on the owner's process: it begins with the copy, begins anew with every sign of progress, and is
 * no more when the copy is gone. Progress is a copy closer than it ever was, or an owner with less left to restore of
 * its active tasks than it ever had, since those go first; each by more than the acceptable lag, so that whoever creeps
 * does not wait for ever. A clock that went back begins the wait anew.
 *
 * As long as nothing else is reported it stays the same, whatever the time.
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
  // What is as it was, as most is, is found so without sums.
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

/** One that active tasks keep from going stays where it is. */
function pauseBaseline(baseline: WarmupWait['baseline']): WarmupWait['baseline'] {
  return baseline.atMs === undefined ? baseline : { offset: baseline.offset, atMs: undefined };
}

/** Measures anew from where a copy is that went on its way, and from now on where one may go again. */
function advanceBaseline(
  baseline: WarmupWait['baseline'],
  sample: OffsetSample | undefined,
  threshold: bigint,
  nowMs: number,
): WarmupWait['baseline'] {
  if (sample !== undefined && sample.offset - baseline.offset > threshold) return sample;
  return baseline.atMs === undefined ? { offset: baseline.offset, atMs: nowMs } : baseline;
}

/** A copy that restores gets further than the acceptable lag in less. */
const IDLE_MS = 10_000;

/**
 * When a copy without a known end counts as at rest, and so as caught up: it went no further than the acceptable lag in
 * {@link IDLE_MS}. Released clients never tell an end while one of the task's changelogs is empty, and do not repeat an
 * offset that stays the same.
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
