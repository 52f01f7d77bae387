/**
 * Removes a process that has been silent for the takeover timeout, if caught-up standbys can take over
 * its tasks. A failed host closes no connection, so silence is the only evidence. See docs/protocol.md#takeovers.
 *
 * A false removal is an outage. A process that was silent across a disturbance may still be
 * reconnecting, and clients return many seconds apart, so only its session counts until it is heard again.
 */

import type { GroupEntry } from '../model/group.ts';
import { NOTE } from '../model/line-facts.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { isTakeoverInEffect } from '../model/takeover.ts';
import {
  DISTURBING_DELAY_MS,
  flooredIntervalMs,
  INTERVALS,
  SUSPECT_CHECK_INTERVAL_MS,
} from '../model/timing.ts';
import type { DueRemoval, SilenceWatch, TakeoverObstacle } from '../model/transient-state.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { membersOfProcess } from '../state/process-members.ts';
import type { Reachability } from './closed-connections.ts';
import { isMigrating } from './migration-phase.ts';
import { findCosts, findHeirs, removeProcess } from './remove-process.ts';

type OverdueProcess = {
  readonly processId: string;
  readonly members: readonly Member[];
  /** The time until no session of its members has been extended for the timeout. */
  readonly remainingMs: number;
  /** Whether it would have been removed by now without a doubt or a cost. */
  readonly isDue: boolean;
  /** Why the process may be alive. */
  readonly doubt: string | undefined;
};

const NO_RESPONSE = { kind: 'response', value: undefined } as const;
const NONE_OVERDUE = { overdueIds: new Set<string>(), msUntilOverdue: 0 };
const LAPSE = 'Headgate stalled or its clock was set';
const NO_OBSTACLES: SilenceWatch['obstacles'] = new Map();
/** While no process is about to be overdue, checks are skipped for up to this long. */
const IDLE_CHECK_INTERVAL_MS = 2_000;
/** The periods of two checks overlap by this much, because they are measured on another clock. */
const OVERLAP_MS = 100;

/**
 * Records an accepted heartbeat, and starts the checks if they are not running. The session timer
 * keeps its time, so an idle heartbeat changes no state.
 */
export function recordAcceptance(builder: DecisionBuilder, memberId: string): void {
  const period = currentWatch(builder)?.period;
  if (period === undefined) return;
  const { lastHeartbeatPeriod, extendedAtMs } = builder.transientOf(memberId);
  if (lastHeartbeatPeriod !== period || extendedAtMs !== undefined)
    builder.updateMemberTransient(memberId, { lastHeartbeatPeriod: period, extendedAtMs: undefined });
}

/** Exempts every process until its next heartbeat. `disturbance` is a clause that follows "since". */
export function recordDisturbance(builder: DecisionBuilder, disturbance: string): void {
  const watch = builder.transient.silenceWatch;
  if (watch !== undefined) builder.updateTransient({ silenceWatch: disturb(watch, disturbance) });
}

/** Removes the processes whose deadline has passed, explains the others, and schedules the next check. */
export function decideSilenceCheck(
  entry: GroupEntry | undefined,
  reachability: Reachability,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry?.group === undefined || entry.transient.silenceWatch === undefined) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const current = currentWatch(builder);
  if (current !== entry.transient.silenceWatch) return builder.build(NO_RESPONSE);
  // The heartbeats of classic members follow their own interval, and are not recorded.
  const migration = isMigrating(entry.group) ? 'the group was migrating' : undefined;
  const { overdueIds, msUntilOverdue } = migration ? NONE_OVERDUE : findOverdue(builder, reachability);
  const disturbance = migration ?? findDisturbance(builder, current, overdueIds.size, reachability);
  const watch = disturbance === undefined ? current : disturb(current, disturbance);
  if (overdueIds.size === 0) {
    const skippedMs = disturbance === undefined ? msUntilOverdue : 0;
    schedule(builder, { ...watch, obstacles: NO_OBSTACLES, removal: undefined }, skippedMs);
    return builder.build(NO_RESPONSE);
  }
  const overdue = [...overdueIds].map((id) => examine(builder, id, watch, reachability));
  const suspects = overdue.filter(({ doubt }) => doubt === undefined);
  // This starts before the deadline, so that the changelogs are measured by then.
  const costs = findCosts(
    builder,
    suspects.map(({ members }) => members),
    (processId) => !overdueIds.has(processId) && !isOnlyExtended(builder, processId),
  );
  const costOf = new Map(suspects.map((suspect, index) => [suspect, costs[index]]));
  const obstacles = new Map<string, TakeoverObstacle>();
  const removedIds: string[] = [];
  for (const process of overdue) {
    const { processId, members, remainingMs, isDue, doubt } = process;
    const cost = costOf.get(process);
    if (doubt !== undefined) obstacles.set(processId, { text: doubt, isDue });
    else if (remainingMs > 0) continue;
    else if (cost !== undefined) obstacles.set(processId, { ...cost, isDue: true });
    else removedIds.push(...members.map(({ memberId }) => memberId));
  }
  explainObstacles(builder, obstacles, watch.obstacles);
  schedule(builder, { ...watch, obstacles, removal: nextRemoval(builder, suspects) });
  if (removedIds.length > 0)
    removeProcess(
      builder,
      removedIds,
      'SILENT',
      `its process was silent for ${watch.timeoutMs} ms`,
    );
  return builder.build(NO_RESPONSE);
}

function disturb(watch: SilenceWatch, disturbance: string): SilenceWatch {
  return { ...watch, period: { disturbance, startedAtMs: watch.period.startedAtMs } };
}

/** Returns the group's watch, after starting, restarting or ending it as necessary. */
function currentWatch(builder: DecisionBuilder): SilenceWatch | undefined {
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
  const { takeoverTimeoutMs: timeoutMs, heartbeatIntervalMs: intervalMs } = settings;
  const isUnchanged = watch?.timeoutMs === timeoutMs && watch.intervalMs === intervalMs;
  if (isUnchanged && nowMs - watch.checkAtMs <= DISTURBING_DELAY_MS) return watch;
  const disturbance = isUnchanged ? LAPSE : 'the takeover timeout took effect';
  schedule(builder, {
    timeoutMs,
    intervalMs,
    period: { disturbance, startedAtMs: nowMs },
    obstacles: NO_OBSTACLES,
    removal: undefined,
  });
  return builder.transient.silenceWatch;
}

/**
 * Regular checks fall on the same instants in all groups, so that they share one wake-up.
 *
 * @param skippedMs The time for which no check is needed.
 */
function schedule(
  builder: DecisionBuilder,
  watch: Omit<SilenceWatch, 'checkedAtMs' | 'checkAtMs'>,
  skippedMs = 0,
): void {
  const { nowMs } = builder.context;
  const earliestMs = Math.min(
    Math.floor(skippedMs),
    IDLE_CHECK_INTERVAL_MS - SUSPECT_CHECK_INTERVAL_MS,
  );
  const regularMs =
    earliestMs + SUSPECT_CHECK_INTERVAL_MS - ((nowMs + earliestMs) % SUSPECT_CHECK_INTERVAL_MS);
  const remainingMs = (watch.removal?.deadlineMs ?? nowMs) - nowMs;
  const delayMs = remainingMs > 0 ? Math.min(remainingMs, regularMs) : regularMs;
  builder.addEffect({ type: 'armSilenceCheck', delayMs });
  const { timeoutMs, intervalMs, period, obstacles, removal } = watch;
  const [checkedAtMs, checkAtMs] = [nowMs, nowMs + delayMs];
  builder.updateTransient({
    silenceWatch: {
      timeoutMs,
      intervalMs,
      checkedAtMs,
      checkAtMs,
      period,
      obstacles,
      removal,
    },
  });
}

/**
 * Returns the processes from which no heartbeat has been accepted lately, and the time until another
 * can be overdue. If anything else has extended a session, its member has one interval for a retry.
 */
function findOverdue(
  builder: DecisionBuilder,
  { silenceMs }: Reachability,
): { readonly overdueIds: ReadonlySet<string>; readonly msUntilOverdue: number } {
  const { nowMs, settings } = builder.context;
  const allowedMs = INTERVALS.overdue * settings.heartbeatIntervalMs;
  const overdueIds = new Set<string>();
  let msUntilOverdue = allowedMs;
  for (const [processId, memberIds] of builder.group.processMembers.entries()) {
    let remainingMs = 0;
    for (const memberId of memberIds) {
      const { lastHeartbeatPeriod, extendedAtMs } = builder.transientOf(memberId);
      if (lastHeartbeatPeriod === undefined) continue;
      const retryMs =
        extendedAtMs === undefined
          ? allowedMs
          : settings.heartbeatIntervalMs - Math.abs(nowMs - extendedAtMs);
      remainingMs = Math.max(remainingMs, Math.min(allowedMs - silenceMs(memberId), retryMs));
    }
    if (remainingMs === 0) overdueIds.add(processId);
    msUntilOverdue = Math.min(msUntilOverdue, remainingMs);
  }
  return { overdueIds, msUntilOverdue };
}

/** Such a process may be cut off, so it is no heir even if it is not overdue yet. */
function isOnlyExtended(builder: DecisionBuilder, processId: string): boolean {
  const memberIds = builder.group.processMembers.get(processId) ?? [];
  return memberIds.every((memberId) => builder.transientOf(memberId).extendedAtMs !== undefined);
}

/** Returns a disturbance since the previous check. */
function findDisturbance(
  { group, context }: DecisionBuilder,
  { checkedAtMs, checkAtMs }: SilenceWatch,
  overdueCount: number,
  reachability: Reachability,
): string | undefined {
  if (checkAtMs - context.nowMs > DISTURBING_DELAY_MS) return LAPSE;
  const periodMs = Math.max(context.nowMs, checkAtMs) - checkedAtMs + OVERLAP_MS;
  if (reachability.msSinceOutage <= periodMs) return 'a broker was unreachable';
  if ((context.ownDelayMs?.(periodMs) ?? 0) > DISTURBING_DELAY_MS)
    return 'Headgate kept its clients waiting';
  const isMajority = 2 * overdueCount > group.processMembers.size;
  return (
    reachability.findDisturbance?.(periodMs) ??
    (isMajority ? 'most processes were overdue' : undefined)
  );
}

function examine(
  builder: DecisionBuilder,
  processId: string,
  { timeoutMs, period }: SilenceWatch,
  { silenceMs }: Reachability,
): OverdueProcess {
  const { nowMs, settings } = builder.context;
  const members = membersOfProcess(builder.group, processId);
  const states = members.map(({ memberId }) => builder.transientOf(memberId));
  const sessionSilenceMs = Math.min(...members.map(({ memberId }) => silenceMs(memberId)));
  const remainingMs = timeoutMs - Math.ceil(sessionSilenceMs);
  const isHeard = states.some(({ lastHeartbeatPeriod }) => lastHeartbeatPeriod === period);
  const isExtended =
    remainingMs > 0 && states.some(({ extendedAtMs = nowMs }) => nowMs - extendedAtMs >= timeoutMs);
  // A process that has not been heard yet may still be on a longer heartbeat interval.
  const mayBeIdle =
    !states.some(({ lastHeartbeatPeriod }) => lastHeartbeatPeriod?.startedAtMs === period.startedAtMs) &&
    nowMs - period.startedAtMs < timeoutMs + flooredIntervalMs(settings);
  const isDue = (remainingMs <= 0 || isExtended) && !mayBeIdle;
  const findDoubt = (): string | undefined => {
    if (!isHeard) return `it has not been heard since ${period.disturbance}`;
    if (!states.every(isJavaClient)) return 'it has a member that is not a Java client';
    if (states.some(({ connection }) => connection?.state === 'lost'))
      return 'it has lost a connection and may be reconnecting';
    // A rejected heartbeat extends the session, as does the outage of a group in direct mode.
    if (isExtended && remainingMs > INTERVALS.overdue * settings.heartbeatIntervalMs)
      return 'its session has been extended';
    return undefined;
  };
  return { processId, members, remainingMs, isDue, doubt: findDoubt() };
}

/** A deadline that has just passed still counts, because a late report may complete the evidence. */
function nextRemoval(
  { group, context }: DecisionBuilder,
  suspects: readonly OverdueProcess[],
): DueRemoval | undefined {
  if (suspects.length === 0) return undefined;
  const upcoming = suspects.filter(({ remainingMs }) => remainingMs > 0);
  const remainingMs =
    upcoming.length > 0
      ? Math.min(...upcoming.map((process) => process.remainingMs))
      : Math.max(...suspects.map((process) => process.remainingMs));
  const members = suspects.flatMap((process) => process.members);
  return { deadlineMs: context.nowMs + remainingMs, heirProcessIds: findHeirs(group, members) };
}

/** Journals each process once. Those that stay for the same reason share a line. */
function explainObstacles(
  builder: DecisionBuilder,
  obstacles: SilenceWatch['obstacles'],
  previous: SilenceWatch['obstacles'],
): void {
  const lines = new Map<string, TakeoverObstacle & { readonly processIds: string[] }>();
  for (const [processId, obstacle] of obstacles) {
    if (!obstacle.isDue || previous.get(processId)?.isDue) continue;
    const line = lines.get(obstacle.text) ?? { ...obstacle, processIds: [] };
    lines.set(obstacle.text, line);
    line.processIds.push(processId);
  }
  for (const { text, task, processIds } of lines.values()) {
    const others =
      processIds.length > 1 ? `; the same holds for ${processIds.length - 1} more` : '';
    builder.explain(
      `Process ${processIds[0]} is overdue but stays, because ${text}${others}`,
      task === undefined ? NOTE : { kind: 'note', tasks: [task] },
    );
  }
}
