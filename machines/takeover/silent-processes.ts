/**
 * Removes a process that has been silent for the takeover timeout, so that its tasks move long
 * before its session ends. A failed host closes no connection, so silence is the only evidence. But a
 * live process can be silent too, and its removal is an outage. When in doubt, Headgate waits for the
 * session timeout.
 *
 * - A process is *heard* when a heartbeat of one of its members is accepted. It is *overdue* after two
 *   heartbeat intervals without one.
 * - A *disturbance* is anything that can silence a live process, such as an unreachable broker or a
 *   stall of Headgate. Further disturbances are a member's new connection, a migration, a load of the
 *   group, a failed write, a step of the clock, a change of the timeout or the interval, the silence of
 *   more than half of the processes, and those in `src/app/reachability.ts`. Every periodic *check* of
 *   the group looks for a disturbance.
 * - An *obstacle* is a reason why a process stays beyond the timeout. `takeover-obstacles.ts` lists the
 *   obstacles.
 * - An overdue process is *presumed dead* if its silence has no other explanation than a failure.
 * - The *heirs* of a process are the processes that have a replica of one of its active tasks.
 *
 * For example, the timeout is 4 s and the interval 1 s, and process A is last heard at 0 s. At 2 s it is
 * overdue and presumed dead, so its changelogs are measured and its heirs are asked for their offsets. At
 * 4 s the heirs have shown that they are caught up, and all members of A are removed in one epoch. If a
 * broker had been unreachable at 1 s, A might be reconnecting. It would then stay until the changelogs
 * showed that it had stopped working (`changelog-samples.ts`).
 */

import { isMigrating } from '../membership/migration-phase.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { NOTE } from '../model/line-facts.ts';
import type { Reachability } from '../model/reachability.ts';
import { DISTURBING_DELAY_MS, flooredIntervalMs, INTERVALS } from '../model/timing.ts';
import type { DueRemoval, SilenceFindings, SilenceWatch } from '../model/transient-state.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { updateSamples } from './changelog-samples.ts';
import { keepDoubledTimeouts, rememberRemovals } from './false-removals.ts';
import { measureSilence, msUntilOverdue, type ProcessSilence } from './process-silence.ts';
import { findHeirs, removeProcess } from './remove-process.ts';
import {
  currentWatch,
  NO_FINDINGS,
  recordDisturbance,
  STALL,
  scheduleCheck,
} from './silence-watch.ts';
import { findObstacle, isPresumedDead, type Obstacle } from './takeover-obstacles.ts';
import { examineTasks } from './task-protection.ts';

const NO_RESPONSE = { kind: 'response', value: undefined } as const;
/**
 * A check looks for disturbances in a period that starts this long before the previous check. The
 * server times disturbances with another clock, so periods without an overlap could leave a gap.
 */
const OVERLAP_MS = 100;

/**
 * Runs one check. It removes each process whose takeover timeout has passed, or journals the
 * obstacle that keeps the process in the group. It also schedules the next check.
 */
export function decideSilenceCheck(
  entry: GroupEntry | undefined,
  reachability: Reachability,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry?.group === undefined || entry.transient.silenceWatch === undefined) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const previous = entry.transient.silenceWatch;
  if (currentWatch(builder) !== previous) return builder.build(NO_RESPONSE);
  const { overdueIds, nextOverdueInMs } = findOverdue(builder, reachability);
  const disturbance = disturbanceSinceLastCheck(builder, previous, overdueIds.length, reachability);
  if (disturbance !== undefined) recordDisturbance(builder, disturbance);
  const { silenceWatch: watch = previous } = builder.transient;
  // No process is judged during a migration. The heartbeats of classic members are not recorded, so
  // these members always look overdue.
  if (overdueIds.length === 0 || isMigrating(entry.group)) {
    scheduleCheck(builder, watch, NO_FINDINGS, disturbance === undefined ? nextOverdueInMs : 0);
  } else {
    const overdue = overdueIds.map((id) => measureSilence(builder, id, reachability.silenceMs));
    keepDoubledTimeouts(
      builder,
      overdue.flatMap(({ members }) => members),
    );
    judgeOverdue(builder, gatherEvidence(builder, watch, overdue, reachability), overdue);
  }
  return builder.build(NO_RESPONSE);
}

/**
 * Stores the facts by which a process is judged after a disturbance: the changelog samples, how
 * long the cluster has been reachable, and since when most processes have been overdue. Returns the
 * updated watch.
 */
function gatherEvidence(
  builder: DecisionBuilder,
  watch: SilenceWatch,
  overdue: readonly ProcessSilence[],
  { clusterReachedForMs = 0 }: Reachability,
): SilenceWatch {
  const { group, context } = builder;
  const { findings } = watch;
  const majoritySinceMs = isMajority(overdue.length, group)
    ? (findings.majoritySinceMs ?? context.nowMs)
    : undefined;
  const evidence = context.changelogSizes && {
    samples: updateSamples(builder, overdue, findings.evidence?.samples ?? []),
    clusterReachedForMs,
  };
  const silenceWatch = { ...watch, findings: { ...findings, majoritySinceMs, evidence } };
  builder.updateTransient({ silenceWatch });
  return silenceWatch;
}

function isMajority(processCount: number, { processMembers }: Group): boolean {
  return 2 * processCount > processMembers.size;
}

function judgeOverdue(
  builder: DecisionBuilder,
  watch: SilenceWatch,
  overdue: readonly ProcessSilence[],
): void {
  const overdueIds = new Set(overdue.map(({ processId }) => processId));
  const presumedDead = new Set(overdue.filter((process) => isPresumedDead(process, builder)));
  // The tasks are examined before the deadline too, so that their changelogs are measured by then.
  const protection = examineTasks(
    builder,
    [...presumedDead].flatMap(({ members }) => members),
    (processId) => !overdueIds.has(processId) && !isOnlyExtended(builder, processId),
  );
  const obstacles = new Map<string, Obstacle>();
  const failed: ProcessSilence[] = [];
  for (const process of overdue) {
    const isDue = presumedDead.has(process)
      ? process.remainingMs <= 0
      : isLate(builder, watch, process);
    if (!isDue) continue;
    const obstacle = findObstacle(process, protection, builder);
    if (obstacle !== undefined) obstacles.set(process.processId, obstacle);
    else failed.push(process);
  }
  const journaled = explainObstacles(builder, obstacles, watch.findings.journaled);
  const removal = nextRemoval(builder, [...presumedDead]);
  scheduleCheck(builder, watch, { ...watch.findings, journaled, protection, removal });
  if (failed.length === 0) return;
  rememberRemovals(builder, failed);
  const causes = failed.flatMap((process) =>
    process.members.map(({ memberId }) => [memberId, causeOf(process)] as const),
  );
  removeProcess(builder, 'SILENT', new Map(causes));
}

function causeOf({ disturbance, timeoutMs }: ProcessSilence): string {
  const silence = `its process was silent for ${timeoutMs} ms`;
  return disturbance === undefined
    ? silence
    : `${silence}, and wrote nothing while the processes with its standbys did`;
}

/** Returns the overdue processes, and the time until any process can be overdue. */
function findOverdue(
  builder: DecisionBuilder,
  { silenceMs }: Reachability,
): { readonly overdueIds: readonly string[]; readonly nextOverdueInMs: number } {
  const overdueIds: string[] = [];
  let nextOverdueInMs = INTERVALS.overdue * builder.context.settings.heartbeatIntervalMs;
  for (const [processId, memberIds] of builder.group.processMembers.entries()) {
    const remainingMs = msUntilOverdue(builder, memberIds, silenceMs);
    if (remainingMs === 0) overdueIds.push(processId);
    nextOverdueInMs = Math.min(nextOverdueInMs, remainingMs);
  }
  return { overdueIds, nextOverdueInMs };
}

/**
 * Whether all sessions of the process were last extended without an accepted heartbeat. The process may
 * then be cut off too, so its standbys must not justify the removal of another process.
 */
function isOnlyExtended(builder: DecisionBuilder, processId: string): boolean {
  const memberIds = builder.group.processMembers.get(processId) ?? [];
  return memberIds.every((memberId) => builder.transientOf(memberId).extendedAtMs !== undefined);
}

/** Returns a disturbance since the previous check, as a clause that follows "since". */
function disturbanceSinceLastCheck(
  { group, context }: DecisionBuilder,
  { checkedAtMs, checkAtMs }: SilenceWatch,
  overdueCount: number,
  reachability: Reachability,
): string | undefined {
  if (isMigrating(group)) return 'the group was migrating';
  if (checkAtMs - context.nowMs > DISTURBING_DELAY_MS) return STALL;
  const periodMs = Math.max(context.nowMs, checkAtMs) - checkedAtMs + OVERLAP_MS;
  const { msSinceAllBrokersDown = Number.POSITIVE_INFINITY, msSinceAnyBrokerDown } = reachability;
  // An outage of all brokers is checked first. A slow request may or may not have marked a single
  // broker as unreachable too, and the reason must not depend on that.
  if (msSinceAllBrokersDown <= periodMs) return 'no broker was reachable';
  if (msSinceAnyBrokerDown <= periodMs) return 'a broker was unreachable';
  if ((context.ownDelayMs?.(periodMs) ?? 0) > DISTURBING_DELAY_MS)
    return 'Headgate kept its clients waiting';
  return (
    reachability.findDisturbance?.(periodMs) ??
    (isMajority(overdueCount, group) ? 'most processes were overdue' : undefined)
  );
}

/**
 * Whether a process has been unheard for so long that the journal should say why it stays. A process
 * that has not been heard since the checks started gets more time, because it may still have the longer
 * heartbeat interval of a group without a takeover timeout.
 */
function isLate(
  { context }: DecisionBuilder,
  { period, timeoutMs }: SilenceWatch,
  { knowsInterval, remainingMs, isExtended }: ProcessSilence,
): boolean {
  const mayBeIdle =
    !knowsInterval &&
    context.nowMs - period.startedAtMs < timeoutMs + flooredIntervalMs(context.settings);
  return (remainingMs <= 0 || isExtended) && !mayBeIdle;
}

/**
 * Returns the earliest upcoming deadline of the processes, and the heirs of all of them. If all
 * deadlines have passed, the latest is returned, because a late offset report from an heir may
 * still allow that removal.
 */
function nextRemoval(
  { group, context }: DecisionBuilder,
  presumedDead: readonly ProcessSilence[],
): DueRemoval | undefined {
  if (presumedDead.length === 0) return undefined;
  const upcoming = presumedDead.filter(({ remainingMs }) => remainingMs > 0);
  const remainingMs =
    upcoming.length > 0
      ? Math.min(...upcoming.map((process) => process.remainingMs))
      : Math.max(...presumedDead.map((process) => process.remainingMs));
  const members = presumedDead.flatMap((process) => process.members);
  return { deadlineMs: context.nowMs + remainingMs, heirProcessIds: findHeirs(group, members) };
}

/**
 * Journals why each process stays. While a process is silent, it gets one line for each rule that keeps
 * it. Processes with the same reason share a line. Returns the new value of `SilenceFindings.journaled`.
 */
function explainObstacles(
  builder: DecisionBuilder,
  obstacles: ReadonlyMap<string, Obstacle>,
  previous: SilenceFindings['journaled'],
): SilenceFindings['journaled'] {
  const journaled = new Map<string, readonly string[]>();
  const lines = new Map<string, Obstacle & { readonly processIds: string[] }>();
  for (const [processId, obstacle] of obstacles) {
    const ids = previous.get(processId) ?? [];
    const isNew = !ids.includes(obstacle.id);
    journaled.set(processId, isNew ? [...ids, obstacle.id] : ids);
    // A temporary leave already has its own line.
    if (!isNew || obstacle.id === 'temporarilyLeft') continue;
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
  return journaled;
}
