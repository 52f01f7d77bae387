import { explainRefinement } from '../explain/explain-refinement.ts';
import { PersistentMap } from '../lib/persistent-map.ts';
import { isLagAcceptable, lagBetween, offsetsByTask } from '../model/lag.ts';
import type { Member } from '../model/member.ts';
import type { RefinerMember } from '../model/movement-index.ts';
import type { Refinement, RefinerLimits, TaskMove } from '../model/refinement.ts';
import { UNREFINED } from '../model/refinement.ts';
import { hasTask, sameTasksByRole, subtractTasks, unionTasks } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { DerivedRefinement, MemberTransientState } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { whoMatters } from './affected-members.ts';
import { NOTHING_MOVES, type Refined, refine, refineAgain } from './refine.ts';
import { makesDifference, type Reporter } from './relevant-reports.ts';

/** The version from which on heartbeats report how far copies are (OFS-4). */
const REPORTS_COPIES_SINCE = 1;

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
      : freeze(builder, derive(builder).refinement);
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
  const { refinement } = derive(builder);
  const slice = refinement.slices.get(memberId);
  const isOffSlice =
    slice === undefined
      ? group.offTarget.has(memberId)
      : !sameTasksByRole(slice, builder.member(memberId).assigned);
  if (!(wasLost ? refinement.moves.length > 0 : isOffSlice)) return;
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
  const wanted = subtractTasks(target.active, assigned.active);
  const copies = unionTasks(assigned.standby, assigned.warmup);
  const { taskOffsets, taskEndOffsets } = builder.transientOf(memberId);
  const isToBeOwn = (subtopologyId: string, partition: number) =>
    hasTask(wanted, subtopologyId, partition) && hasTask(copies, subtopologyId, partition);
  const offsets = offsetsByTask(taskOffsets, isToBeOwn);
  const { acceptableRecoveryLag } = context.settings;
  for (const [task, end] of offsetsByTask(taskEndOffsets, isToBeOwn)) {
    if (isLagAcceptable(lagBetween(offsets.get(task), end), acceptableRecoveryLag)) return true;
  }
  return false;
}

/** A static member's slice goes with its place to the member that took it (STAT-5). */
export function renameInIntermediate(
  builder: DecisionBuilder,
  before: string,
  after: string,
): void {
  const { intermediate } = builder.transient;
  const slice = intermediate?.refinement.slices.get(before);
  if (intermediate === undefined || slice === undefined) return;
  const slices = new Map(intermediate.refinement.slices);
  slices.delete(before);
  slices.set(after, slice);
  const refinement = { ...intermediate.refinement, slices };
  builder.updateTransient({ intermediate: { ...intermediate, refinement } });
}

/**
 * From now on this is the intermediate assignment of the installed target's epoch; says what is new about it. What is
 * kept of the moves is what waits: the first target of a large group grants every task.
 */
function freeze(builder: DecisionBuilder, refinement: Refinement): Refinement {
  const before = builder.transient.intermediate?.refinement.moves ?? [];
  const isWaiting = ({ kind }: TaskMove) => kind === 'staged';
  // Most often it is all of them.
  const moves = refinement.moves.every(isWaiting)
    ? refinement.moves
    : refinement.moves.filter(isWaiting);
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
  const { cachedRefinement: derived, changedReporters: reporters } = builder.transient;
  if (derived?.basis === undefined) return;
  const { acceptableRecoveryLag } = builder.context.settings;
  const { processId, assigned } = builder.member(memberId);
  const target = builder.group.targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  const reporter = (heard: MemberTransientState): Reporter => {
    const { taskOffsets, taskEndOffsets } = heard;
    return {
      processId,
      assigned,
      target,
      taskOffsets,
      taskEndOffsets,
      reportsCopies: reportsCopies(heard),
    };
  };
  const { survey } = derived.basis;
  if (!makesDifference(survey, reporter(before), reporter(after), acceptableRecoveryLag)) return;
  builder.updateTransient({ changedReporters: reporters.set(memberId, true) });
}

/**
 * Refines the target as the group is now; what was found last is found again as long as nothing it follows from changed,
 * and most of it where only a few members reported something.
 */
function derive(builder: DecisionBuilder): DerivedRefinement {
  const { group, transient } = builder;
  const limits = limitsOf(builder);
  const known = isOfNow(builder, limits, transient.cachedRefinement)
    ? transient.cachedRefinement
    : undefined;
  if (known !== undefined && isUnchanged(builder, known)) return known;
  const refined =
    known?.basis === undefined
      ? refineAnew(builder, limits)
      : refineAgain({ ...known, basis: known.basis }, reportersOf(builder), limits);
  if (refined === undefined) {
    builder.explain('Staging would lose or double an active task: nothing is staged');
  }
  const derived: DerivedRefinement = {
    refinement: refined?.refinement ?? UNREFINED,
    basis: refined?.basis,
    members: group.members,
    targets: group.targets,
    configured: transient.configured,
    limits,
  };
  builder.updateTransient({ cachedRefinement: derived, changedReporters: PersistentMap.empty() });
  return derived;
}

function limitsOf({ context }: DecisionBuilder): RefinerLimits {
  const { settings, coordinator } = context;
  return {
    warmupsMax: settings.numWarmupReplicas,
    acceptableRecoveryLag: settings.acceptableRecoveryLag,
    nowMs: context.nowMs,
    waitMaxMs: coordinator.warmupWaitMaxMs,
    // Members send their offsets when that interval is over, with the heartbeat that comes next.
    silenceMs: settings.taskOffsetIntervalMs + settings.heartbeatIntervalMs,
  };
}

/** Members have and are to have the same tasks, and are held against the same. */
function isOfNow(
  { group, transient }: DecisionBuilder,
  limits: RefinerLimits,
  derived: DerivedRefinement | undefined,
): boolean {
  return (
    derived !== undefined &&
    derived.members === group.members &&
    derived.targets === group.targets &&
    derived.configured === transient.configured &&
    derived.limits.warmupsMax === limits.warmupsMax &&
    derived.limits.acceptableRecoveryLag === limits.acceptableRecoveryLag &&
    derived.limits.waitMaxMs === limits.waitMaxMs &&
    derived.limits.silenceMs === limits.silenceMs &&
    derived.limits.nowMs <= limits.nowMs
  );
}

/** Time makes a difference only when a wait is over. */
function isUnchanged(
  { transient, context }: DecisionBuilder,
  { refinement }: DerivedRefinement,
): boolean {
  return transient.changedReporters.size === 0 && context.nowMs < refinement.untilMs;
}

/** Nothing is staged where warm-ups are off or the topology is not ready (WU-1). */
function refineAnew(builder: DecisionBuilder, limits: RefinerLimits): Refined | undefined {
  const { group, transient } = builder;
  const { configured } = transient;
  if (limits.warmupsMax === 0 || configured === undefined || configured.problem !== undefined) {
    return NOTHING_MOVES;
  }
  const { members, isPart } = whoMatters(group, configured);
  return refine({
    ...limits,
    subtopologies: configured.subtopologies,
    members: members.map((member) => refinerMember(builder, member)),
    isPart,
    waits: transient.cachedRefinement?.refinement.waits ?? UNREFINED.waits,
    known: transient.cachedRefinement?.basis?.survey,
  });
}

function reportersOf(builder: DecisionBuilder): readonly RefinerMember[] {
  const { members } = builder.group;
  return Array.from(builder.transient.changedReporters.keys(), (memberId) => members.get(memberId))
    .filter((member) => member !== undefined)
    .map((member) => refinerMember(builder, member));
}

function refinerMember({ group, transient }: DecisionBuilder, member: Member): RefinerMember {
  const { memberId, processId, assigned, pendingRevocation } = member;
  const heard = transient.members.get(memberId);
  return {
    memberId,
    processId,
    assigned,
    revokedWarmups: pendingRevocation.warmup,
    target: group.targets.get(memberId) ?? NO_TASKS_BY_ROLE,
    taskOffsets: heard?.taskOffsets ?? [],
    taskEndOffsets: heard?.taskEndOffsets ?? [],
    reportedAtMs: heard?.reportedAtMs,
    reportsCopies: reportsCopies(heard),
  };
}

function reportsCopies(heard: MemberTransientState | undefined): 'yes' | 'no' | 'unknown' {
  if (heard?.heartbeatVersion === undefined) return 'unknown';
  return heard.heartbeatVersion >= REPORTS_COPIES_SINCE ? 'yes' : 'no';
}
