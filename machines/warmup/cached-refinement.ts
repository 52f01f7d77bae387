/**
 * Caches a group's refinement (its warm-up plan) and recomputes it when reported offsets or changelog
 * sizes change. `refine.ts` defines the terms.
 */

import type { Group } from '../model/group.ts';
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { NONE, type RefinerMember } from '../model/movement-index.ts';
import { type Refinement, type RefinerLimits, UNREFINED } from '../model/refinement.ts';
import { drainWarmupsMaxOf, type GroupSettings } from '../model/settings.ts';
import { transactionalIdOf } from '../model/stream-thread.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import { flooredIntervalMs, INTERVALS } from '../model/timing.ts';
import type {
  CachedRefinement,
  GroupTransientState,
  MemberTransientState,
} from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses } from '../state/draining.ts';
import { hasUnloggedStore } from '../state/reported-stores.ts';
import { subtopologiesWithOtherChangelogs } from '../topology/stale-members.ts';
import { findAffectedMembers } from './affected-members.ts';
import { deferralRemainingMs, deferStandbys } from './defer-replicas.ts';
import { movementOf } from './find-movements.ts';
import { pinnedTasks } from './interruptions.ts';
import { NOTHING_MOVES, type RefinerResult, refine } from './refine.ts';
import {
  changelogQuery,
  hasFreshSizes,
  isRemeasurementDue,
  taskEndLookup,
  taskSizeLookup,
  transactionLookup,
} from './task-sizes.ts';

/** The first StreamsGroupHeartbeat version in which clients report replica offsets. */
const MIN_VERSION_WITH_OFFSETS = 1;

/**
 * After a refinement, reports are collected for 1 ms for each of this many tasks that it covered.
 * The cost of a refinement grows with its tasks, so this bounds its share of the event loop's time.
 */
const TASKS_PER_MS_OF_DELAY = 20;

/** Notes that something other than a record has changed the input of the cached refinement. */
export function invalidateRefinement(builder: DecisionBuilder): void {
  const { cachedRefinement, restoringMembers, hasNewReports } = builder.transient;
  const dependsOnReports =
    cachedRefinement?.index !== undefined ||
    cachedRefinement?.refinement.deferredStandbys !== undefined ||
    restoringMembers.size > 0;
  if (dependsOnReports && !hasNewReports) builder.updateTransient({ hasNewReports: true });
}

/**
 * Returns an up-to-date refinement and requests any changelog sizes that it lacks. Every call
 * repeats the request, because requests are dropped while a measurement is in progress.
 */
export function currentRefinement(builder: DecisionBuilder): Refinement {
  const { refinement, query, lacksMeasurement } = updateCache(builder);
  if (query !== undefined && (lacksMeasurement || isRemeasurementDue(builder.context)))
    builder.addEffect({ type: 'measureChangelogs', query });
  return refinement;
}

/**
 * Returns the last refinement that was computed, for readers outside a decision. The cached one is
 * preferred, because its lags are newer than those saved with the intermediate assignment.
 */
export function latestRefinement(
  { targets, assignmentEpoch }: Group,
  { cachedRefinement, intermediate }: GroupTransientState,
): Pick<Refinement, 'slices' | 'moves' | 'keptStandbys' | 'deferredStandbys'> {
  if (cachedRefinement?.targets === targets) return cachedRefinement.refinement;
  return intermediate?.assignmentEpoch === assignmentEpoch ? intermediate.refinement : UNREFINED;
}

function updateCache(builder: DecisionBuilder): CachedRefinement {
  const { group, transient, context } = builder;
  const { cachedRefinement: cached, configured } = transient;
  const draining = drainingProcesses(group, context.behaviour);
  if (cached?.draining === draining && hasSameInputs(builder, cached) && !isDue(builder, cached))
    return cached;
  const limits = limitsOf(builder);
  const result = refineGroup(builder, limits, draining);
  if (result === undefined) {
    builder.explain(
      'Warm-ups were skipped because of an internal error: the plan would lose or duplicate an active task',
    );
  }
  const writerOf = (subtopologyId: string, partition: number): string | undefined => {
    const { index } = result ?? NOTHING_MOVES;
    const holder =
      index?.members[index.holders[movementOf(index, subtopologyId, partition)] ?? NONE];
    const member = group.members.get(holder?.memberId ?? '');
    return member && transactionalIdOf(group.groupId, member);
  };
  const refinement = result?.refinement ?? UNREFINED;
  const cachedRefinement: CachedRefinement = {
    refinement: limits.defersReplicas ? deferStandbys(builder, refinement) : refinement,
    index: result?.index,
    draining,
    members: group.members,
    targets: group.targets,
    configured,
    limits,
    changelogSizes: context.changelogSizes,
    hasFreshSizes: hasFreshSizes(context),
    query:
      result &&
      configured &&
      changelogQuery(result.toMeasure, configured, context.settings, writerOf),
    lacksMeasurement: result?.lacksMeasurement === true,
  };
  builder.updateTransient({ cachedRefinement, hasNewReports: false });
  return cachedRefinement;
}

function limitsOf(builder: DecisionBuilder): RefinerLimits {
  const { context } = builder;
  const { settings } = context;
  return {
    warmupsMax: settings.numWarmupReplicas,
    drainWarmupsMax: drainWarmupsMaxOf(settings),
    acceptableRecoveryLag: settings.acceptableRecoveryLag,
    nowMs: context.nowMs,
    targetAtMs: builder.group.assignmentTimestampMs,
    waitMaxMs: waitMaxMsOf(builder.transient, context),
    // Members send offsets in the first heartbeat after the task offset interval has elapsed.
    reportIntervalMs: settings.taskOffsetIntervalMs + settings.heartbeatIntervalMs,
    flooredIntervalMs: flooredIntervalMs(settings),
    usesPlacementRules: context.behaviour.usesPlacementRules,
    pinnedTasks: pinnedTasks(builder),
    keepsProcesses: hasUnloggedStore(builder.group, settings),
    defersReplicas: deferralRemainingMs(builder, context) > 0,
  };
}

/** A swap is optional, so a stalled warm-up must not force it and pause a healthy task. */
function waitMaxMsOf(transient: GroupTransientState, context: DecisionContext): number {
  return mayBeSwapping(transient, context.settings) ? 0 : context.coordinator.warmupWaitMaxMs;
}

/** The origin of a target is not stored, so after a load any target could be a swap. */
export function mayBeSwapping(
  { isSwapTarget }: GroupTransientState,
  { loadWindowMs }: Pick<GroupSettings, 'loadWindowMs'>,
): boolean {
  return isSwapTarget ?? loadWindowMs > 0;
}

/**
 * Whether the members, targets, topology, changelog sizes, settings and deferral are unchanged since the
 * refinement was cached, and the clock has not moved backward.
 */
function hasSameInputs(builder: DecisionBuilder, cached: CachedRefinement): boolean {
  const { group, transient, context } = builder;
  const { settings } = context;
  const { limits } = cached;
  return (
    cached.members === group.members &&
    cached.targets === group.targets &&
    cached.configured === transient.configured &&
    cached.changelogSizes === context.changelogSizes &&
    cached.hasFreshSizes === hasFreshSizes(context) &&
    limits.warmupsMax === settings.numWarmupReplicas &&
    limits.drainWarmupsMax === drainWarmupsMaxOf(settings) &&
    limits.acceptableRecoveryLag === settings.acceptableRecoveryLag &&
    limits.waitMaxMs === waitMaxMsOf(transient, context) &&
    limits.reportIntervalMs === settings.taskOffsetIntervalMs + settings.heartbeatIntervalMs &&
    limits.keepsProcesses === hasUnloggedStore(group, settings) &&
    limits.defersReplicas === deferralRemainingMs(builder, context) > 0 &&
    limits.nowMs <= context.nowMs
  );
}

/** Whether a report has arrived or a plan has expired, and the refinement is not too recent. */
function isDue(
  { group, transient, context: { nowMs } }: DecisionBuilder,
  { refinement, limits, index }: CachedRefinement,
): boolean {
  if (!transient.hasNewReports && nowMs < refinement.expiresAtMs) return false;
  // Finding the affected members reads the reports of the whole group, even if few tasks move.
  const size = Math.max(index?.assignedRows.tasks.length ?? 0, group.members.size);
  return nowMs - limits.nowMs >= Math.floor(size / TASKS_PER_MS_OF_DELAY);
}

/** Nothing is staged if warm-ups are off or the topology is not ready. */
function refineGroup(
  builder: DecisionBuilder,
  limits: RefinerLimits,
  draining: ReadonlySet<string>,
): RefinerResult | undefined {
  const { group, transient, context } = builder;
  const { configured, cachedRefinement } = transient;
  if (limits.warmupsMax === 0 || configured === undefined || configured.problem !== undefined) {
    return NOTHING_MOVES;
  }
  const { members, isSubset } = findAffectedMembers(
    group,
    configured,
    transient,
    limits.usesPlacementRules,
  );
  if (members.length === 0) return NOTHING_MOVES;
  const { waits, standbyWaits, trails } = cachedRefinement?.refinement ?? UNREFINED;
  // Each change costs a classic member a rebalance, and it reports offsets only when it rejoins.
  const isMixed = members.some(({ classic }) => classic !== undefined);
  return refine({
    ...limits,
    usesPlacementRules: limits.usesPlacementRules && !isMixed,
    subtopologies: configured.subtopologies,
    members: members.map((member) => toRefinerMember(builder, member, draining)),
    isSubset,
    sizeOf: taskSizeLookup(configured, context),
    measuredEndOf: taskEndLookup(configured, context),
    transactionOf: transactionLookup(configured, context),
    waits,
    standbyWaits,
    trails,
    previousIndex: cachedRefinement?.index,
  });
}

function toRefinerMember(
  { group, transient, context }: DecisionBuilder,
  member: Member,
  draining: ReadonlySet<string>,
): RefinerMember {
  const { memberId, memberEpoch, processId, assigned, pendingRevocation } = member;
  const state = transient.members.get(memberId);
  const isDraining = draining.has(processId);
  // A static member that has left for now cannot run a task, whatever state it has.
  const isAway = memberEpoch === STATIC_LEAVE_EPOCH;
  const isStale = member.topologyEpoch < (group.topology?.epoch ?? 0);
  const reportDelayMs = INTERVALS.report * flooredIntervalMs(context.settings);
  return {
    memberId,
    processId,
    clientId: member.clientId,
    assigned,
    revokedActives: pendingRevocation.active,
    revokedWarmups: pendingRevocation.warmup,
    target: group.targets.get(memberId) ?? NO_TASKS_BY_ROLE,
    taskOffsets: isAway ? [] : (state?.taskOffsets ?? []),
    taskEndOffsets: isAway ? [] : (state?.taskEndOffsets ?? []),
    otherChangelogs: isStale ? subtopologiesWithOtherChangelogs(group, member) : undefined,
    reportedAtMs: state?.reportedAtMs,
    reportsOffsets: reportsOffsets(state),
    reportDueAtMs:
      state?.reportedAtMs === undefined
        ? Number.POSITIVE_INFINITY
        : (state.tasksChangedAtMs ?? Number.NEGATIVE_INFINITY) + reportDelayMs,
    isDraining,
    drainExpiresAtMs: isDraining ? group.drainMarks.get(memberId)?.expiresAtMs : undefined,
    acceptsNewTasks: !isDraining && !isAway && !isStale && group.targets.has(memberId),
    isAttentive:
      state?.onShortInterval === true ||
      memberEpoch === JOIN_EPOCH ||
      context.coordinator.handoverHeartbeatIntervalMs === 0,
  };
}

function reportsOffsets(memberState: MemberTransientState | undefined): 'yes' | 'no' | 'unknown' {
  if (memberState?.heartbeatVersion === undefined) return 'unknown';
  return memberState.heartbeatVersion >= MIN_VERSION_WITH_OFFSETS ? 'yes' : 'no';
}
