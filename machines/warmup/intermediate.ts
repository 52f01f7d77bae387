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
import { type TasksByRole, NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { MemberTransientState, CachedRefinement } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { NOTHING_MOVES, refine, type RefinerResult, refineIncrementally } from './refine.ts';
import { type Reporter, isReportRelevant } from './relevant-reports.ts';
import { findAffectedMembers } from './affected-members.ts';

/** The version from which on heartbeats report how far copies are (OFS-4). */
const MIN_VERSION_WITH_OFFSETS = 1;

/**
 * What a member is to reconcile toward: its slice of the intermediate assignment of the installed target's epoch,
 * which is derived at the first need and stays as it is while the epoch does (WU-4).
 */
export function intermediateTarget(builder: DecisionBuilder, memberId: string): TasksByRole {
  const { group, context } = builder;
  const target = group.targets.get(memberId);
  // Whoever came since the target was made has nothing to reconcile toward, whatever it had in a former life.
  if (target === undefined) return NO_TASKS_BY_ROLE;
  if (!context.behaviour.warmups) return target;
  const { intermediate } = builder.transient;
  const refinement =
    intermediate?.assignmentEpoch === group.assignmentEpoch
      ? intermediate.refinement
      : freeze(builder, currentRefinement(builder).refinement);
  const slice = refinement.slices.get(memberId);
  if (slice !== undefined) return slice;
  // Its own lists say the same, and are known to be what it has without a look into them.
  return group.offTarget.has(memberId) ? target : builder.member(memberId).assigned;
}

/**
 * Step 8, the refinement step: in a group that is settled, a member whose slice of the intermediate assignment is no
 * longer what it has gets the group one epoch further, target and its time unchanged, without a run of the assignor.
 * Others whose slice differs ride along, or take a step of their own (WU-2, WU-3, GE-6).
 *
 * So does the first heartbeat after a load in the middle of a move, if members are through with an intermediate
 * assignment that was lost with the memory. Under the same epoch they would never look at the one that is derived now,
 * and who waits for their tasks would wait for ever (WU-4, REC-1).
 *
 * To be called only when nothing else raised the epoch in this heartbeat.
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
  bumpGroupEpoch(builder, [wasLost ? 'Warm-ups start over after a load' : 'Warm-ups move on']);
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

/** Members are through with the installed target, and yet nothing is known of the intermediate assignment of it. */
function isIntermediateLost(builder: DecisionBuilder): boolean {
  const { assignmentEpoch, stableMembersByEpoch } = builder.group;
  return !isIntermediateKnown(builder) && stableMembersByEpoch.has(String(assignmentEpoch));
}

/** The intermediate assignment of the installed target is there, or none is needed. */
export function isIntermediateKnown({ group, transient, context }: DecisionBuilder): boolean {
  const { warmups } = context.behaviour;
  return !warmups || transient.intermediate?.assignmentEpoch === group.assignmentEpoch;
}

/**
 * Whether a member has a caught-up copy of a task that is to be its own: it gets the task as soon as the present owner
 * lets go, and should hear of that at once (RSP-8, WU-17).
 */
export function isAboutToTakeOver(builder: DecisionBuilder, memberId: string): boolean {
  const { group, transient, context } = builder;
  // Whoever waits for a task has a slice of its own: without it nothing has to be looked at.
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

/** A static member's slice goes with its place to the member that took it (STAT-5). */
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
 * From now on this is the intermediate assignment of the installed target's epoch; says what is new about it. What is
 * kept of the moves is what waits: the first target of a large group grants every task.
 */
function freeze(builder: DecisionBuilder, refinement: Refinement): Refinement {
  const before = builder.transient.intermediate?.refinement.moves ?? [];
  const isStaged = ({ kind }: TaskMove) => kind === 'staged';
  // Most often it is all of them.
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
 * Takes note of what a member reports, and of the version in which it does: the refinement is found anew when that can
 * make a difference, so that one task that moves does not cost the work of the group at every report of everybody (WU-2).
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
 * Refines the target as the group is now; what was found last is found again as long as nothing it follows from changed,
 * and most of it where only a few members reported something.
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
    builder.explain('Staging would lose or double an active task: nothing is staged');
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
    // Members send their offsets when that interval is over, with the heartbeat that comes next.
    reportIntervalMs: settings.taskOffsetIntervalMs + settings.heartbeatIntervalMs,
  };
}

/** Members have and are to have the same tasks, and are held against the same. */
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

/** Time makes a difference only when a wait is over. */
function isUpToDate(
  { transient, context }: DecisionBuilder,
  { refinement }: CachedRefinement,
): boolean {
  return transient.changedReporters.size === 0 && context.nowMs < refinement.expiresAtMs;
}

/** Nothing is staged where warm-ups are off or the topology is not ready (WU-1). */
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
