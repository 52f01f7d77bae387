/**
 * Caches a group's refinement (its warm-up plan) and updates it when reported offsets or changelog
 * sizes change. `refine.ts` defines the terms.
 */

import { PersistentMap } from '../lib/persistent-map.ts';
import type { Member } from '../model/member.ts';
import type { RefinerMember } from '../model/movement-index.ts';
import { type Refinement, type RefinerLimits, UNREFINED } from '../model/refinement.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { CachedRefinement, MemberTransientState } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { findAffectedMembers } from './affected-members.ts';
import { NOTHING_MOVES, type RefinerResult, refine, refineIncrementally } from './refine.ts';
import { isReportRelevant, type Reporter } from './relevant-reports.ts';
import { changelogQuery, hasFreshSizes, taskSizeLookup } from './task-sizes.ts';

/** The first StreamsGroupHeartbeat version in which clients report replica offsets. */
const MIN_VERSION_WITH_OFFSETS = 1;

/**
 * Stores a member's reported offsets and heartbeat version. Most reports cannot affect the
 * refinement, so the cache is marked stale only for those that can.
 */
export function recordReport(
  builder: DecisionBuilder,
  memberId: string,
  report: Partial<MemberTransientState>,
): void {
  const before = builder.transientOf(memberId);
  builder.updateMemberTransient(memberId, report);
  const after = builder.transientOf(memberId);
  const { cachedRefinement, changedReporters } = builder.transient;
  if (cachedRefinement?.state === undefined) return;
  const { acceptableRecoveryLag } = builder.context.settings;
  const { processId, assigned } = builder.member(memberId);
  const target = builder.group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  const reporter = (memberState: MemberTransientState): Reporter => {
    const { taskOffsets, taskEndOffsets } = memberState;
    return {
      processId,
      assigned,
      target,
      taskOffsets,
      taskEndOffsets,
      reportsOffsets: reportsOffsets(memberState),
    };
  };
  const { index } = cachedRefinement.state;
  if (!isReportRelevant(index, reporter(before), reporter(after), acceptableRecoveryLag)) return;
  builder.updateTransient({ changedReporters: changedReporters.set(memberId, true) });
}

/**
 * Returns an up-to-date refinement and requests any changelog sizes that it lacks. Every call
 * repeats the request, because requests are dropped while a measurement is in progress.
 */
export function currentRefinement(builder: DecisionBuilder): Refinement {
  const { refinement, query } = updateCache(builder);
  if (query !== undefined) builder.addEffect({ type: 'measureChangelogs', query });
  return refinement;
}

/**
 * Reuses the cached refinement if nothing changed, updates it incrementally if only reports or the
 * time changed, and otherwise recomputes it.
 */
function updateCache(builder: DecisionBuilder): CachedRefinement {
  const { group, transient, context } = builder;
  const limits = limitsOf(builder);
  const cached = hasSameInputs(builder, limits, transient.cachedRefinement)
    ? transient.cachedRefinement
    : undefined;
  if (cached !== undefined && isUpToDate(builder, cached)) return cached;
  const result =
    cached?.state === undefined
      ? refineFromScratch(builder, limits)
      : refineIncrementally({ ...cached, state: cached.state }, reportersOf(builder), limits);
  if (result === undefined) {
    builder.explain(
      'Warm-ups were skipped because of an internal error: the plan would lose or duplicate an active task',
    );
  }
  const cachedRefinement: CachedRefinement = {
    refinement: result?.refinement ?? UNREFINED,
    state: result?.state,
    members: group.members,
    targets: group.targets,
    configured: transient.configured,
    limits,
    changelogSizes: context.changelogSizes,
    hasFreshSizes: hasFreshSizes(context),
    query:
      result &&
      transient.configured &&
      changelogQuery(result, transient.configured, context.settings),
  };
  builder.updateTransient({ cachedRefinement, changedReporters: PersistentMap.empty() });
  return cachedRefinement;
}

function limitsOf({ context }: DecisionBuilder): RefinerLimits {
  const { settings, coordinator } = context;
  return {
    warmupsMax: settings.numWarmupReplicas,
    acceptableRecoveryLag: settings.acceptableRecoveryLag,
    nowMs: context.nowMs,
    waitMaxMs: coordinator.warmupWaitMaxMs,
    // Members send offsets in the first heartbeat after the task offset interval has elapsed.
    reportIntervalMs: settings.taskOffsetIntervalMs + settings.heartbeatIntervalMs,
  };
}

/**
 * Whether the members, targets, topology, changelog sizes and settings are unchanged since the
 * refinement was cached, and the clock has not moved backward.
 */
function hasSameInputs(
  { group, transient, context }: DecisionBuilder,
  limits: RefinerLimits,
  cachedRefinement: CachedRefinement | undefined,
): boolean {
  return (
    cachedRefinement !== undefined &&
    cachedRefinement.members === group.members &&
    cachedRefinement.targets === group.targets &&
    cachedRefinement.configured === transient.configured &&
    cachedRefinement.changelogSizes === context.changelogSizes &&
    cachedRefinement.hasFreshSizes === hasFreshSizes(context) &&
    cachedRefinement.limits.warmupsMax === limits.warmupsMax &&
    cachedRefinement.limits.acceptableRecoveryLag === limits.acceptableRecoveryLag &&
    cachedRefinement.limits.waitMaxMs === limits.waitMaxMs &&
    cachedRefinement.limits.reportIntervalMs === limits.reportIntervalMs &&
    cachedRefinement.limits.nowMs <= limits.nowMs
  );
}

/** Whether no relevant report has arrived and no plan has expired. */
function isUpToDate(
  { transient, context }: DecisionBuilder,
  { refinement }: CachedRefinement,
): boolean {
  return transient.changedReporters.size === 0 && context.nowMs < refinement.expiresAtMs;
}

/** Runs a full refinement. Nothing is staged if warm-ups are off or the topology is not ready. */
function refineFromScratch(
  builder: DecisionBuilder,
  limits: RefinerLimits,
): RefinerResult | undefined {
  const { group, transient } = builder;
  const { configured } = transient;
  if (limits.warmupsMax === 0 || configured === undefined || configured.problem !== undefined) {
    return NOTHING_MOVES;
  }
  const { members, isSubset } = findAffectedMembers(group, configured);
  return refine({
    ...limits,
    subtopologies: configured.subtopologies,
    members: members.map((member) => toRefinerMember(builder, member)),
    isSubset,
    sizeOf: taskSizeLookup(configured, builder.context),
    waits: transient.cachedRefinement?.refinement.waits ?? UNREFINED.waits,
    previousIndex: transient.cachedRefinement?.state?.index,
  });
}

function reportersOf(builder: DecisionBuilder): readonly RefinerMember[] {
  const { members } = builder.group;
  return Array.from(builder.transient.changedReporters.keys(), (memberId) => members.get(memberId))
    .filter((member) => member !== undefined)
    .map((member) => toRefinerMember(builder, member));
}

function toRefinerMember({ group, transient }: DecisionBuilder, member: Member): RefinerMember {
  const { memberId, processId, assigned, pendingRevocation } = member;
  const memberState = transient.members.get(memberId);
  return {
    memberId,
    processId,
    assigned,
    revokedWarmups: pendingRevocation.warmup,
    target: group.targets.get(memberId) ?? NO_TASKS_BY_ROLE,
    taskOffsets: memberState?.taskOffsets ?? [],
    taskEndOffsets: memberState?.taskEndOffsets ?? [],
    reportedAtMs: memberState?.reportedAtMs,
    reportsOffsets: reportsOffsets(memberState),
  };
}

function reportsOffsets(memberState: MemberTransientState | undefined): 'yes' | 'no' | 'unknown' {
  if (memberState?.heartbeatVersion === undefined) return 'unknown';
  return memberState.heartbeatVersion >= MIN_VERSION_WITH_OFFSETS ? 'yes' : 'no';
}
