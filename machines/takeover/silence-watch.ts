/**
 * Starts, schedules and ends a group's checks for silent processes, and records which members have been
 * heard since the last disturbance. `silent-processes.ts` runs the checks and defines the terms.
 *
 * Each disturbance begins a new *calm period*, which lasts until the next disturbance. Each accepted
 * heartbeat stamps its member with the current period. A member with an earlier stamp has not been
 * heard since the disturbance.
 */

import { DISTURBING_DELAY_MS, SUSPECT_CHECK_INTERVAL_MS } from '../model/timing.ts';
import type { CalmPeriod, SilenceFindings, SilenceWatch } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { groupTimeoutOf, isTakeoverInEffect } from '../state/takeover-timeout.ts';
import { UNEXAMINED } from './task-protection.ts';

/** The disturbance that is recorded when a check runs much later or earlier than scheduled. */
export const STALL = 'Headgate stalled or its clock was set';
/** The findings of a check at which no process is overdue. */
export const NO_FINDINGS: SilenceFindings = {
  journaled: new Map(),
  majoritySinceMs: undefined,
  evidence: undefined,
  protection: UNEXAMINED,
  removal: undefined,
};
/** While no process is about to be overdue, checks are skipped for up to this long. */
const IDLE_CHECK_INTERVAL_MS = 2_000;

/**
 * Stamps the member of an accepted heartbeat with the current calm period, and starts the checks if
 * they are not running. The heartbeat's time is not stored, because the checks get it from the
 * session timer. Further heartbeats in the same calm period therefore normally change no state.
 */
export function recordAcceptance(builder: DecisionBuilder, memberId: string): void {
  const period = currentWatch(builder)?.period;
  if (period === undefined) return;
  const { lastHeartbeatPeriod, extendedAtMs } = builder.transientOf(memberId);
  if (lastHeartbeatPeriod !== period || extendedAtMs !== undefined)
    builder.updateMemberTransient(memberId, {
      lastHeartbeatPeriod: period,
      extendedAtMs: undefined,
    });
}

/**
 * Begins a new calm period, in which no process has been heard yet.
 *
 * @param disturbance A clause that follows "since".
 */
export function recordDisturbance(builder: DecisionBuilder, disturbance: string): void {
  const watch = builder.transient.silenceWatch;
  if (watch === undefined) return;
  const period = nextPeriod(builder, watch, disturbance);
  builder.updateTransient({ silenceWatch: { ...watch, period } });
}

/**
 * Returns the calm period that a disturbance begins. Clients get one takeover timeout to reconnect.
 * If most processes have been overdue for longer, say for 10 s, clients get another 10 s instead,
 * because a client doubles its backoff after each failed attempt.
 */
function nextPeriod(
  { context: { nowMs, settings } }: DecisionBuilder,
  { timeoutMs, period, findings }: SilenceWatch,
  disturbance: string,
): CalmPeriod {
  const cutOffMs = nowMs - (findings.majoritySinceMs ?? nowMs);
  const waitMs = Math.max(timeoutMs, cutOffMs, period.recoveryEndMs - nowMs);
  // Wait for at most one session timeout. Otherwise a step of the wall clock could suspend
  // takeovers after a disturbance for a long time.
  const recoveryEndMs = nowMs + Math.min(waitMs, settings.sessionTimeoutMs);
  return { disturbance, startedAtMs: period.startedAtMs, recoveryEndMs };
}

/** Returns the state of the group's checks, after starting, restarting or ending them as necessary. */
export function currentWatch(builder: DecisionBuilder): SilenceWatch | undefined {
  const { group, transient, context } = builder;
  const { settings, nowMs } = context;
  const watch = transient.silenceWatch;
  const isWatched =
    isTakeoverInEffect(group, settings) &&
    transient.configured !== undefined &&
    transient.configured.problem === undefined;
  if (!isWatched) {
    if (watch !== undefined) builder.updateTransient({ silenceWatch: undefined });
    return undefined;
  }
  const timeoutMs = groupTimeoutOf(group, settings);
  const intervalMs = settings.heartbeatIntervalMs;
  if (watch?.timeoutMs === timeoutMs && watch.intervalMs === intervalMs) {
    if (nowMs - watch.checkAtMs <= DISTURBING_DELAY_MS && !watch.isRolledBack) return watch;
    const period = nextPeriod(builder, watch, watch.isRolledBack ? 'a write failed' : STALL);
    const { majoritySinceMs } = watch.findings;
    scheduleCheck(builder, { ...watch, period }, { ...NO_FINDINGS, majoritySinceMs });
  } else {
    const isLoaded = [...group.members.keys()].some(
      (memberId) => builder.transientOf(memberId).heartbeatVersion === undefined,
    );
    const disturbance = isLoaded ? 'the group was loaded' : 'the takeover timeout took effect';
    const period = { disturbance, startedAtMs: nowMs, recoveryEndMs: nowMs + timeoutMs };
    scheduleCheck(builder, { timeoutMs, intervalMs, period }, NO_FINDINGS);
  }
  return builder.transient.silenceWatch;
}

/**
 * Stores the findings of a check, and schedules the next check: at the next removal's deadline, or at a
 * multiple of `SUSPECT_CHECK_INTERVAL_MS`, whichever comes first. These multiples are the same in all
 * groups, so that the groups share one wake-up.
 *
 * @param skippedMs The time for which no check is needed.
 */
export function scheduleCheck(
  builder: DecisionBuilder,
  { timeoutMs, intervalMs, period }: Pick<SilenceWatch, 'timeoutMs' | 'intervalMs' | 'period'>,
  findings: SilenceFindings,
  skippedMs = 0,
): void {
  const { nowMs } = builder.context;
  const earliestMs = Math.min(
    Math.floor(skippedMs),
    IDLE_CHECK_INTERVAL_MS - SUSPECT_CHECK_INTERVAL_MS,
  );
  const regularMs =
    earliestMs + SUSPECT_CHECK_INTERVAL_MS - ((nowMs + earliestMs) % SUSPECT_CHECK_INTERVAL_MS);
  const remainingMs = (findings.removal?.deadlineMs ?? nowMs) - nowMs;
  const delayMs = remainingMs > 0 ? Math.min(remainingMs, regularMs) : regularMs;
  builder.addEffect({ type: 'armSilenceCheck', delayMs });
  const [checkedAtMs, checkAtMs] = [nowMs, nowMs + delayMs];
  builder.updateTransient({
    silenceWatch: { timeoutMs, intervalMs, checkedAtMs, checkAtMs, period, findings },
  });
}
