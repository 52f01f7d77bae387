/**
 * Connects the refiner (see `refine.ts`) to heartbeat handling. A group's transient state holds two
 * refinements:
 *
 * - `cachedRefinement` follows the latest reports and can change on any heartbeat.
 * - `intermediate` is the one that members reconcile to. It is frozen for an assignment epoch, so
 *   that all members act on the same plan. Replacing it requires a new epoch.
 */

import { explainRefinement } from '../explain/explain-refinement.ts';
import { isLagAcceptable, lagBetween, offsetsByTask } from '../model/lag.ts';
import type { Refinement, TaskMove } from '../model/refinement.ts';
import { hasTask, sameTasksByRole, subtractTasks, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TasksByRole } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { currentRefinement } from './cached-refinement.ts';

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
 * Call this only if the current heartbeat has not already bumped the group epoch.
 */
export function maybeAdvanceWarmups(builder: DecisionBuilder, memberId: string): void {
  const { group, context } = builder;
  if (!context.behaviour.warmups) return;
  if (group.state !== 'Stable' && group.state !== 'Reconciling') return;
  const reason = reasonToAdvance(builder, memberId);
  if (reason === undefined) return;
  const refinement = currentRefinement(builder);
  bumpGroupEpoch(builder, [reason]);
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

/**
 * Returns the reason to start a new epoch, or undefined if there is none. While a group is
 * reconciling, most heartbeats invalidate the cached refinement. Cheap checks therefore come first,
 * to avoid recomputing the refinement on each heartbeat.
 */
function reasonToAdvance(builder: DecisionBuilder, memberId: string): string | undefined {
  if (haveSizesArrived(builder)) return 'The changelogs of the moving tasks were measured';
  if (builder.group.state === 'Stable') {
    return hasSliceChanged(builder, memberId) ? 'The warm-up plan changed' : undefined;
  }
  // The intermediate assignment is not persisted, so it is recomputed after the group is loaded.
  // Without a new epoch, members that have already reconciled would ignore the result, and might
  // never release tasks that other members are waiting for.
  if (isIntermediateLost(builder) && currentRefinement(builder).moves.length > 0) {
    return 'Warm-ups were replanned after the group was loaded';
  }
  return canStartWarmup(builder, memberId)
    ? `A warm-up slot became free for ${memberId}`
    : undefined;
}

function haveSizesArrived(builder: DecisionBuilder): boolean {
  const frozen = frozenAssignment(builder);
  if (frozen === undefined || frozen.awaitingSizes.size === 0) return false;
  return frozen.changelogSizes !== builder.context.changelogSizes;
}

function hasSliceChanged(builder: DecisionBuilder, memberId: string): boolean {
  const slice = currentRefinement(builder).slices.get(memberId);
  return slice === undefined
    ? builder.group.offTarget.has(memberId)
    : !sameTasksByRole(slice, builder.member(memberId).assigned);
}

/** Whether the member was next in line for a slot that has been released since. */
function canStartWarmup(builder: DecisionBuilder, memberId: string): boolean {
  const frozen = frozenAssignment(builder)?.refinement;
  if (frozen?.nextInLine.has(memberId) !== true) return false;
  if (builder.group.holders.warmup.size >= builder.context.settings.numWarmupReplicas) return false;
  const before = frozen.slices.get(memberId)?.warmup ?? NO_TASKS;
  const after = currentRefinement(builder).slices.get(memberId)?.warmup ?? NO_TASKS;
  return subtractTasks(after, before).length > 0;
}

/** Returns the current epoch's intermediate assignment, if it has been derived. */
function frozenAssignment({ group, transient: { intermediate } }: DecisionBuilder) {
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

/**
 * Whether a member should heartbeat at the short interval because its tasks are about to change. It
 * may be waiting for changelog sizes, for a warm-up slot or for a replica's promotion.
 */
export function expectsTasksSoon(builder: DecisionBuilder, memberId: string): boolean {
  const frozen = frozenAssignment(builder);
  if (frozen?.awaitingSizes.has(memberId) || frozen?.refinement.nextInLine.has(memberId))
    return true;
  return isAboutToTakeOver(builder, memberId);
}

/** Whether a member has a caught-up replica of a task that is moving to it. */
function isAboutToTakeOver(builder: DecisionBuilder, memberId: string): boolean {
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
 * Granted moves are dropped to save memory, because there can be one for every task in the group.
 */
function freeze(builder: DecisionBuilder, refinement: Refinement): Refinement {
  const before = builder.transient.intermediate?.refinement.moves ?? [];
  const isStaged = ({ kind }: TaskMove) => kind === 'staged';
  // Usually every move is staged, so avoid the copy.
  const moves = refinement.moves.every(isStaged)
    ? refinement.moves
    : refinement.moves.filter(isStaged);
  const { assignmentEpoch } = builder.group;
  const { slices, nextInLine } = refinement;
  const { changelogSizes } = builder.context;
  const awaitingSizes = new Set<string>();
  for (const move of moves) {
    if (move.kind === 'staged' && move.warming === 'measuring') awaitingSizes.add(move.owner ?? '');
  }
  builder.updateTransient({
    intermediate: {
      assignmentEpoch,
      refinement: { slices, moves, nextInLine },
      awaitingSizes,
      changelogSizes,
    },
  });
  explainRefinement(builder, before, refinement.moves);
  return refinement;
}
