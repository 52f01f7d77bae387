/**
 * Connects the refiner (see `refine.ts`) to heartbeat handling. A group's transient state holds two
 * refinements:
 *
 * - `cachedRefinement` follows the latest reports and can change on any heartbeat.
 * - `intermediate` is the one that members reconcile to. It is frozen for an assignment epoch, so
 *   that all members act on the same plan. Replacing it requires a new epoch.
 */

import { explainDeferral } from '../explain/explain-deferral.ts';
import { explainKeptStandbys } from '../explain/explain-kept-standbys.ts';
import { explainRefinement } from '../explain/explain-refinement.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import { type Refinement, type TaskMove, UNREFINED } from '../model/refinement.ts';
import { drainWarmupsMaxOf } from '../model/settings.ts';
import {
  intersectTasks,
  isSubset,
  sameTasksByRole,
  subtractTasks,
  unionTasks,
} from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { hasPart, type IntermediateAssignment } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { forbidsReplicas, withoutForbiddenReplicas } from '../state/reported-stores.ts';
import { currentRefinement } from './cached-refinement.ts';
import { deferralRemainingMs, deferredTasks } from './defer-replicas.ts';
import { countInterruptions } from './interruptions.ts';
import { findParts } from './move-parts.ts';

/**
 * Returns the tasks that a member should reconcile to: its slice of the intermediate assignment.
 * The first call in an assignment epoch derives that assignment and freezes it.
 */
export function intermediateTarget(builder: DecisionBuilder, memberId: string): TasksByRole {
  const slice = plannedSlice(builder, memberId);
  const { group, context } = builder;
  const isOutdated = group.assignmentEpoch < group.groupEpoch;
  return isOutdated ? withoutForbiddenReplicas(group, context.settings, slice) : slice;
}

function plannedSlice(builder: DecisionBuilder, memberId: string): TasksByRole {
  const { group, context } = builder;
  const target = group.targets.get(memberId);
  // A member that joined after the target was computed gets no tasks, even if it is rejoining.
  if (target === undefined) return NO_TASKS_BY_ROLE;
  if (!context.behaviour.warmups) return target;
  const refinement =
    frozenAssignment(builder)?.refinement ?? freeze(builder, currentRefinement(builder));
  const slice = refinement.slices.get(memberId);
  if (slice !== undefined) return slice;
  // If the member's assigned tasks equal its target, return the assigned tasks object, so that
  // later comparisons can succeed by identity.
  return group.offTarget.has(memberId) ? target : builder.member(memberId).assigned;
}

/**
 * Starts a new epoch with the latest refinement if one is due. The assignor does not run, and the
 * target and its timestamp are unchanged. All members' slices change in the same epoch.
 *
 * If tasks were taken from a restoring member, bumps only the group epoch, so that the assignor runs.
 *
 * Call this only if the current heartbeat has not already bumped the group epoch.
 */
export function maybeAdvanceWarmups(builder: DecisionBuilder, memberId: string): void {
  const { group, context } = builder;
  if (!context.behaviour.warmups) return;
  if (group.state !== 'Stable' && group.state !== 'Reconciling') return;
  if (group.state === 'Stable' && frozenAssignment(builder)?.needsNewTarget === true) {
    // The assignor took the restoring member for the owner of the state, so its target is outdated.
    bumpGroupEpoch(builder, ['Tasks that were being restored moved to a better copy']);
    return;
  }
  const reason = reasonToAdvance(builder, memberId);
  if (reason === undefined) return;
  const refinement = currentRefinement(builder);
  const needsNewTarget = frozenAssignment(builder)?.needsNewTarget;
  advanceEpoch(builder, reason);
  freeze(builder, refinement, needsNewTarget);
}

/** Starts a new epoch with the same target. */
export function advanceEpoch(builder: DecisionBuilder, reason: string): void {
  const { groupId, assignmentTimestampMs } = builder.group;
  bumpGroupEpoch(builder, [reason]);
  const value = { assignmentEpoch: builder.group.groupEpoch, assignmentTimestampMs };
  builder.write({ type: 'targetMetadata', groupId, value });
}

/**
 * Returns the reason to start a new epoch, or undefined if there is none. While a group is
 * reconciling, most heartbeats invalidate the cached refinement. Cheap checks therefore come first,
 * to avoid recomputing the refinement on each heartbeat.
 */
function reasonToAdvance(builder: DecisionBuilder, memberId: string): string | undefined {
  if (areWarmupsForbidden(builder)) return 'Warm-ups ended because a custom store was reported';
  if (haveSizesArrived(builder)) return 'The changelogs of the moving tasks were measured';
  if (builder.group.state === 'Stable') {
    const hasChanged = hasSliceChanged(builder, memberId) || hasReleasedStandby(builder);
    if (!hasChanged) return undefined;
    return hasDeferralEnded(builder)
      ? 'New replicas no longer wait for a process to return'
      : 'The warm-up plan changed';
  }
  // The intermediate assignment is not persisted, so it is recomputed after the group is loaded.
  // Without a new epoch, members that have already reconciled would ignore the result, and might
  // never release tasks that other members are waiting for.
  if (isIntermediateLost(builder)) {
    const { moves, keptStandbys } = currentRefinement(builder);
    if (moves.length + keptStandbys.length > 0)
      return 'Warm-ups were replanned after the group was loaded';
  }
  if (hasReceiverRestarted(builder, memberId))
    return `${memberId} restarted and may have lost the state of a task that was about to move to it`;
  if (isMoveOutdated(builder, memberId))
    return `${memberId} made progress in restoring a task that was about to move`;
  return canStartWarmup(builder, memberId)
    ? `A warm-up slot became free for ${memberId}`
    : undefined;
}

/** A restoration beside the running task corrupts a shared store, so this does not wait for a stable group. */
function areWarmupsForbidden(builder: DecisionBuilder): boolean {
  const { moves } = frozenAssignment(builder)?.refinement ?? UNREFINED;
  return moves.length > 0 && forbidsReplicas(builder.group, builder.context.settings);
}

function haveSizesArrived(builder: DecisionBuilder): boolean {
  const frozen = frozenAssignment(builder);
  if (frozen?.partCounts.awaitingSizes === undefined) return false;
  return frozen.changelogSizes !== builder.context.changelogSizes;
}

function hasDeferralEnded(builder: DecisionBuilder): boolean {
  const frozen = frozenAssignment(builder)?.refinement ?? UNREFINED;
  return deferredTasks(frozen).length > 0 && deferralRemainingMs(builder, builder.context) === 0;
}

function hasSliceChanged(builder: DecisionBuilder, memberId: string): boolean {
  const slice = currentRefinement(builder).slices.get(memberId);
  return slice === undefined
    ? builder.group.offTarget.has(memberId)
    : !sameTasksByRole(slice, builder.member(memberId).assigned);
}

/**
 * A replacement for a busy changelog may be caught up only when it reports. The release of the kept
 * standby therefore cannot wait for the heartbeat of the member that has it.
 */
function hasReleasedStandby(builder: DecisionBuilder): boolean {
  const kept = frozenAssignment(builder)?.refinement.keptStandbys.length ?? 0;
  return kept > 0 && currentRefinement(builder).keptStandbys.length < kept;
}

/** A static member inherits the slice of its previous run, but not the stores that were in memory. */
function hasReceiverRestarted(builder: DecisionBuilder, memberId: string): boolean {
  const { memberEpoch, assigned } = builder.member(memberId);
  if (memberEpoch > JOIN_EPOCH || !builder.context.behaviour.usesPlacementRules) return false;
  const [frozen, target] = [frozenAssignment(builder), builder.group.targets.get(memberId)];
  if (frozen === undefined || target === undefined) return false;
  const activeIn = ({ slices }: Pick<Refinement, 'slices'>) =>
    (slices.get(memberId) ?? target).active;
  const incoming = subtractTasks(activeIn(frozen.refinement), assigned.active);
  return incoming.length > 0 && !isSubset(incoming, activeIn(currentRefinement(builder)));
}

/** Whether a new plan would let a restoring member keep a task that the frozen plan takes away. */
function isMoveOutdated(builder: DecisionBuilder, memberId: string): boolean {
  const frozen = frozenAssignment(builder);
  if (frozen === undefined || !hasPart(frozen, memberId, 'restoringHolder')) return false;
  if (!builder.context.behaviour.usesPlacementRules) return false;
  const activeIn = ({ slices }: Pick<Refinement, 'slices'>): TaskList =>
    (slices.get(memberId) ?? builder.group.targets.get(memberId))?.active ?? NO_TASKS;
  const { active } = builder.member(memberId).assigned;
  const leaving = subtractTasks(active, activeIn(frozen.refinement));
  if (leaving.length === 0) return false;
  return intersectTasks(leaving, activeIn(currentRefinement(builder))).length > 0;
}

/** Whether the member was next in line for a slot that has been released since, or has room again in a drain. */
function canStartWarmup(builder: DecisionBuilder, memberId: string): boolean {
  const frozen = frozenAssignment(builder)?.refinement;
  if (frozen === undefined) return false;
  const before = frozen.slices.get(memberId)?.warmup ?? NO_TASKS;
  const { drainMarks, holders } = builder.group;
  // A grant makes room only on a member with warm-ups. The others must not compute a plan.
  const mayHaveRoom = frozen.nextInLine.has(memberId) || (before.length > 0 && drainMarks.size > 0);
  if (!mayHaveRoom) return false;
  const { settings } = builder.context;
  const slots = drainMarks.size > 0 ? drainWarmupsMaxOf(settings) : settings.numWarmupReplicas;
  if (holders.warmup.size >= slots) return false;
  const after = currentRefinement(builder).slices.get(memberId)?.warmup ?? NO_TASKS;
  // A granted task that has fallen behind is no reason. Its grant would be withdrawn and repeated for good.
  const running = unionTasks(before, builder.member(memberId).assigned.warmup);
  return subtractTasks(after, running).length > 0;
}

/** Returns the current epoch's intermediate assignment, if it has been derived. */
export function frozenAssignment({
  group,
  transient: { intermediate },
}: Pick<DecisionBuilder, 'group' | 'transient'>): IntermediateAssignment | undefined {
  return intermediate?.assignmentEpoch === group.assignmentEpoch ? intermediate : undefined;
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
  const nextInLine = new Set(intermediate.refinement.nextInLine);
  if (nextInLine.has(oldMemberId)) nextInLine.add(newMemberId);
  const parts = new Map(intermediate.parts);
  parts.set(newMemberId, parts.get(oldMemberId) ?? new Set());
  const refinement = { ...intermediate.refinement, slices, nextInLine };
  builder.updateTransient({ intermediate: { ...intermediate, refinement, parts } });
}

/**
 * Makes a refinement the intermediate assignment of the current epoch and journals the changes.
 * Granted moves are dropped to save memory, because there can be one for every task in the group.
 *
 * @param isTargetOutdated Whether an earlier refinement has found that the assignor must run again.
 */
function freeze(
  builder: DecisionBuilder,
  refinement: Refinement,
  isTargetOutdated = false,
): Refinement {
  const before = builder.transient.intermediate?.refinement ?? UNREFINED;
  const isStaged = ({ kind }: TaskMove) => kind === 'staged';
  // Usually every move is staged, so avoid the copy.
  const moves = refinement.moves.every(isStaged)
    ? refinement.moves
    : refinement.moves.filter(isStaged);
  const { assignmentEpoch } = builder.group;
  const { slices, keptStandbys, nextInLine, deferredStandbys } = refinement;
  const { changelogSizes, nowMs } = builder.context;
  let needsNewTarget = isTargetOutdated;
  for (const move of moves) {
    // A warm-up may have begun before the holder reported that it is restoring.
    if (move.kind === 'staged' && (move.warming === 'replanning' || move.interim === 'onDisk'))
      needsNewTarget = true;
  }
  builder.updateTransient({
    intermediate: {
      assignmentEpoch,
      firstEpoch: assignmentEpoch,
      frozenAtMs: nowMs,
      refinement: { slices, moves, keptStandbys, nextInLine, deferredStandbys },
      ...findParts(builder, refinement.moves),
      needsNewTarget,
      interruptions: countInterruptions(builder, refinement.moves),
      changelogSizes,
    },
  });
  explainRefinement(builder, before.moves, refinement.moves);
  explainKeptStandbys(builder, before.keptStandbys, keptStandbys);
  const deferralMs = deferralRemainingMs(builder, builder.context);
  if (deferralMs > 0) {
    const tasks = subtractTasks(deferredTasks(refinement), deferredTasks(before));
    explainDeferral(builder, tasks, deferralMs);
  }
  return refinement;
}
