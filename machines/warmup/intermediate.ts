/**
 * Connects the refiner (see `refine.ts`) to heartbeat handling. A group's transient state holds two
 * refinements:
 *
 * - `cachedRefinement` follows the latest reports and can change on any heartbeat.
 * - `intermediate` is the one that members reconcile to. It is frozen for an assignment epoch, so
 *   that all members act on the same plan. Replacing it requires a new epoch.
 */

import { explainRefinement } from '../explain/explain-refinement.ts';
import { PersistentMap } from '../lib/persistent-map.ts';
import { isLagAcceptable, lagBetween, offsetsByTask } from '../model/lag.ts';
import type { Member } from '../model/member.ts';
import type { RefinerMember } from '../model/movement-index.ts';
import {
  type Refinement,
  type RefinerLimits,
  type TaskMove,
  UNREFINED,
} from '../model/refinement.ts';
import { hasTask, sameTasksByRole, subtractTasks, unionTasks } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../model/tasks.ts';
import type { CachedRefinement, MemberTransientState } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { findAffectedMembers } from './affected-members.ts';
import { NOTHING_MOVES, type RefinerResult, refine, refineIncrementally } from './refine.ts';
import { isReportRelevant, type Reporter } from './relevant-reports.ts';

/** The first StreamsGroupHeartbeat version in which clients report replica offsets. */
const MIN_VERSION_WITH_OFFSETS = 1;

/**
 * Returns the tasks that a member should reconcile to: its slice of the intermediate assignment.
 * The first call in an assignment epoch derives that assignment and freezes it.
 */
export function intermediateTarget(builder: DecisionBuilder, memberId: string): TasksByRole {
  const { group, context } = builder;
  const target = group.targets.get(memberId);
  // A member that joined after the target was computed gets no tasks, even if it is rejoining.
  if (target === undefined) return NO_TASKS_BY_ROLE;
  if (!context.behaviour.warmups) return target;
  const { intermediate } = builder.transient;
  const refinement =
    intermediate?.assignmentEpoch === group.assignmentEpoch
      ? intermediate.refinement
      : freeze(builder, currentRefinement(builder).refinement);
  const slice = refinement.slices.get(memberId);
  if (slice !== undefined) return slice;
  // For an on-target member, return its own lists so that later comparisons succeed by identity.
  return group.offTarget.has(memberId) ? target : builder.member(memberId).assigned;
}

/**
 * Starts a new epoch with the latest refinement if the group is stable and this member's slice has
 * changed, for example because its warm-up caught up. The assignor does not run, and the target and
 * its timestamp are unchanged. Changes to other members' slices take effect in the same epoch.
 *
 * It also starts an epoch if the group was loaded in the middle of a move. Members that had already
 * reconciled to the lost intermediate assignment would ignore a new one in the same epoch, and
 * members waiting for their tasks would wait forever.
 *
 * Call this only if the current heartbeat has not already bumped the group epoch.
 */
export function maybeAdvanceWarmups(builder: DecisionBuilder, memberId: string): void {
  const { group, context } = builder;
  if (!context.behaviour.warmups) return;
  const wasLost = group.state === 'Reconciling' && isIntermediateLost(builder);
  if (group.state !== 'Stable' && !wasLost) return;
  const { refinement } = currentRefinement(builder);
  const slice = refinement.slices.get(memberId);
  const differsFromSlice =
    slice === undefined
      ? group.offTarget.has(memberId)
      : !sameTasksByRole(slice, builder.member(memberId).assigned);
  if (!(wasLost ? refinement.moves.length > 0 : differsFromSlice)) return;
  bumpGroupEpoch(builder, [
    wasLost ? 'Warm-ups were replanned after the group was loaded' : 'The warm-up plan changed',
  ]);
  builder.write({
    type: 'targetMetadata',
    groupId: group.groupId,
    value: {
      assignmentEpoch: builder.group.groupEpoch,
      assignmentTimestampMs: group.assignmentTimestampMs,
    },
  });
  freeze(builder, refinement);
}

/** Whether some member has reconciled to an intermediate assignment that is no longer in memory. */
function isIntermediateLost(builder: DecisionBuilder): boolean {
  const { assignmentEpoch, stableMembersByEpoch } = builder.group;
  return !isIntermediateKnown(builder) && stableMembersByEpoch.has(String(assignmentEpoch));
}

/** Whether the current epoch's intermediate assignment is available or not needed. */
export function isIntermediateKnown({ group, transient, context }: DecisionBuilder): boolean {
  const { warmups } = context.behaviour;
  return !warmups || transient.intermediate?.assignmentEpoch === group.assignmentEpoch;
}

/**
 * Whether a member has a caught-up replica of a task that is moving to it. Such a member should
 * heartbeat at the short interval, to receive the task soon after the holder revokes it.
 */
export function isAboutToTakeOver(builder: DecisionBuilder, memberId: string): boolean {
  const { group, transient, context } = builder;
  // A member that is waiting for a staged task always has a slice.
  if (transient.intermediate?.refinement.slices.has(memberId) !== true) return false;
  const { assigned } = builder.member(memberId);
  const target = group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  const incoming = subtractTasks(target.active, assigned.active);
  const replicas = unionTasks(assigned.standby, assigned.warmup);
  const { taskOffsets, taskEndOffsets } = builder.transientOf(memberId);
  const isIncomingReplica = (subtopologyId: string, partition: number) =>
    hasTask(incoming, subtopologyId, partition) && hasTask(replicas, subtopologyId, partition);
  const offsets = offsetsByTask(taskOffsets, isIncomingReplica);
  const { acceptableRecoveryLag } = context.settings;
  for (const [task, end] of offsetsByTask(taskEndOffsets, isIncomingReplica)) {
    if (isLagAcceptable(lagBetween(offsets.get(task), end), acceptableRecoveryLag)) return true;
  }
  return false;
}

/** Transfers a static member's slice to the member id that replaces it. */
export function renameInIntermediate(
  builder: DecisionBuilder,
  oldMemberId: string,
  newMemberId: string,
): void {
  const { intermediate } = builder.transient;
  const slice = intermediate?.refinement.slices.get(oldMemberId);
  if (intermediate === undefined || slice === undefined) return;
  const slices = new Map(intermediate.refinement.slices);
  slices.delete(oldMemberId);
  slices.set(newMemberId, slice);
  const refinement = { ...intermediate.refinement, slices };
  builder.updateTransient({ intermediate: { ...intermediate, refinement } });
}

/**
 * Makes a refinement the intermediate assignment of the current epoch and journals the changes.
 * Only staged moves are retained, because a target can grant every task of a large group.
 */
function freeze(builder: DecisionBuilder, refinement: Refinement): Refinement {
  const before = builder.transient.intermediate?.refinement.moves ?? [];
  const isStaged = ({ kind }: TaskMove) => kind === 'staged';
  // Usually every move is staged, so avoid the copy.
  const moves = refinement.moves.every(isStaged)
    ? refinement.moves
    : refinement.moves.filter(isStaged);
  const { assignmentEpoch } = builder.group;
  const { slices } = refinement;
  builder.updateTransient({ intermediate: { assignmentEpoch, refinement: { slices, moves } } });
  explainRefinement(builder, before, refinement.moves);
  return refinement;
}

/**
 * Stores a member's reported offsets and heartbeat version. The cached refinement is marked for an
 * update only if the report can change it, which few reports in a large group do.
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
 * Returns an up-to-date refinement. The cached one is reused if nothing changed, updated
 * incrementally if only reports or the time changed, and otherwise recomputed.
 */
function currentRefinement(builder: DecisionBuilder): CachedRefinement {
  const { group, transient } = builder;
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
 * Whether members, targets, topology and settings are unchanged and the clock has not gone back.
 */
function hasSameInputs(
  { group, transient }: DecisionBuilder,
  limits: RefinerLimits,
  cachedRefinement: CachedRefinement | undefined,
): boolean {
  return (
    cachedRefinement !== undefined &&
    cachedRefinement.members === group.members &&
    cachedRefinement.targets === group.targets &&
    cachedRefinement.configured === transient.configured &&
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
