/**
 * The refiner moves stateful tasks without pausing them for a long state restoration (KIP-1071).
 *
 * The assignor's target says where each task should end up. Applying it at once would stop a moved
 * task until its new owner had replayed the changelog. The refiner therefore derives an
 * intermediate assignment, in which the task keeps running elsewhere while the new owner warms up.
 * Members reconcile to a series of these, one per epoch, until the target is reached. For example,
 * if the target moves task 0_1 from A to B:
 *
 *     epoch 5   A: active 0_1   B: warm-up 0_1   (staged: B restores and reports its offsets)
 *     epoch 6   A: -            B: active 0_1    (granted: B has caught up)
 *
 * ## Terms
 *
 * - Holder: the member that currently has the active task.
 * - Target owner: the member that has the active task in the target. Its process is the target
 *   process.
 * - Movement: a stateful task that is not active on its target owner.
 * - Replica: a standby or warm-up. It is caught up if its lag is at most `acceptable.recovery.lag`.
 * - Granted: the task goes to its target owner now.
 * - Staged: the task is withheld from its target owner for now.
 * - Runner: the member that runs a staged task. This is the holder, unless there is none or it is
 *   still restoring; then a caught-up replica, the interim replica, is promoted.
 * - Slot: one of the `num.warmup.replicas` warm-ups that the group may have at a time.
 * - Report: the task offsets and end offsets in a member's heartbeat.
 * - Restoring lag: how much a member has left to restore for its active tasks. Clients restore
 *   those first, so the member's replicas make no progress until it is 0.
 * - Slice: one member's part of the intermediate assignment.
 *
 * ## Algorithm
 *
 * 1. Index the movements and their replicas (`find-movements.ts`).
 * 2. Grant or stage each movement independently (`plan-movement.ts`). A task is granted if the
 *    target process is ready, if the task is small (`task-sizes.ts`) or if waiting would not help;
 *    `GrantReason` lists the cases.
 * 3. Allocate slots to staged tasks (`allocate-slots.ts`). A standby on the target process can
 *    serve as the warm-up without a slot. Other tasks wait for a slot to become free.
 * 4. Check that the number of active tasks is preserved.
 * 5. Build each slice when it is first read (`assemble.ts`, `slices.ts`). Stateless tasks always
 *    follow the target, and so do standbys unless they conflict with a staged task.
 *
 * A refinement takes O(tasks + reported offsets + slots * movements) time. Heartbeats reach it
 * through `intermediate.ts`, which decides when to start a new epoch, and `cached-refinement.ts`.
 */

import type { TaskSize, TaskSizeLookup } from '../model/changelog-sizes.ts';
import { type MovementIndex, NONE, type RefinerMember } from '../model/movement-index.ts';
import {
  type MovementPlan,
  type Refinement,
  type RefinerLimits,
  type RefinerState,
  type TaskMove,
  UNREFINED,
  type WarmupWait,
  type WarmupWaits,
} from '../model/refinement.ts';
import type { Subtopologies } from '../model/task-index.ts';
import { forEachTask } from '../model/task-list.ts';
import { allocateSlots } from './allocate-slots.ts';
import { buildState, surplusOf } from './assemble.ts';
import { findMovements, membersOf, movementOf } from './find-movements.ts';
import { adjustForSize, planMovement } from './plan-movement.ts';
import { Reports } from './reports.ts';
import { LazySlices } from './slices.ts';

/** The complete input of a refinement. */
export type RefinerInput = RefinerLimits & {
  /** Sorted by id in code-unit order. */
  readonly subtopologies: Subtopologies;
  /** In any order. */
  readonly members: readonly RefinerMember[];
  /**
   * Whether `members` omits unaffected members. If so, a task that no listed member holds or has in
   * its target is treated as not moving.
   */
  readonly isSubset: boolean;
  /** The warm-up progress recorded by the previous refinement, used to detect stalled warm-ups. */
  readonly waits: WarmupWaits;
  /** Absent if changelogs cannot be measured. */
  readonly sizeOf?: TaskSizeLookup | undefined;
  /** The index of the previous refinement, whose unchanged rows are reused. */
  readonly previousIndex?: MovementIndex | undefined;
};

/** A refinement and the state needed to update it incrementally. */
export type RefinerResult = {
  readonly refinement: Refinement;
  /** Undefined if there are no movements, in which case reports cannot change the result. */
  readonly state: RefinerState | undefined;
};

export const NOTHING_MOVES: RefinerResult = { refinement: UNREFINED, state: undefined };

/**
 * Derives the intermediate assignment from a target. The result is deterministic.
 *
 * @returns Undefined if the result would lose or duplicate an active task. That indicates a bug in
 *   the refiner, and the caller should use the unrefined target.
 */
export function refine(input: RefinerInput): RefinerResult | undefined {
  if (input.members.length === 0) return NOTHING_MOVES;
  const index = findMovements(input);
  if (index.targetOwners.length === 0) return NOTHING_MOVES;
  const reports = new Reports(index, input.acceptableRecoveryLag);
  const { waits, sizeOf } = input;
  const sizes: TaskSize[] = [];
  const plans: MovementPlan[] = new Array(index.targetOwners.length);
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const wait = waits.size === 0 ? undefined : waits.get(subtopologyId)?.[partition];
    if (sizeOf !== undefined) sizes.push(sizeOf(subtopologyId, partition));
    const plan = planMovement(index, reports, movement, wait, input);
    plans[movement] = adjustForSize(plan, sizes[movement]);
  });
  const { allocated, nextInLine } = allocateSlots(index, reports, plans, input.warmupsMax);
  const state = buildState(index, reports, { plans, sizes, allocated });
  if (sumSurplus(state, index.members.keys()) !== countOrphans(state)) return undefined;
  return buildResult(state, nextInLine, new LazySlices(state));
}

/**
 * Updates a refinement after new reports or the passage of time. Returns the same result as
 * {@link refine}, but replans only the movements that the reports affect or whose plan has expired.
 *
 * @param before The previous result. Assignments, targets, sizes and settings must be unchanged
 *   since then, and the clock must not have moved backward.
 * @param reporters The current state of the members that sent a relevant report.
 */
export function refineIncrementally(
  before: { readonly refinement: Refinement; readonly state: RefinerState },
  reporters: readonly RefinerMember[],
  limits: RefinerLimits,
): RefinerResult | undefined {
  const { state, refinement } = before;
  const members = state.index.members.slice();
  const restoringLags = state.restoringLags.slice();
  const stale = findExpiredMovements(state, limits.nowMs);
  for (const reporter of reporters) {
    const member = state.index.memberIndexById.get(reporter.memberId);
    // A member outside the index cannot affect any movement.
    if (member === undefined) continue;
    markStale(stale, state.index, members[member], reporter);
    members[member] = reporter;
    restoringLags[member] = undefined;
  }
  const index = { ...state.index, members };
  const reports = new Reports(index, limits.acceptableRecoveryLag, restoringLags);
  const plans = state.plans.slice();
  for (const movement of stale) {
    const plan = planMovement(index, reports, movement, plans[movement]?.wait, limits);
    plans[movement] = adjustForSize(plan, state.sizes[movement]);
  }
  const { allocated, nextInLine } = allocateSlots(index, reports, plans, limits.warmupsMax);
  const after = buildState(index, reports, { plans, sizes: state.sizes, allocated });
  const affected = findChangedMembers(state, after);
  const surplusChange = sumSurplus(after, affected) - sumSurplus(state, affected);
  if (surplusChange !== countOrphans(after) - countOrphans(state)) return undefined;
  const { slices } = refinement;
  const isLazy = slices instanceof LazySlices;
  return buildResult(
    after,
    nextInLine,
    isLazy ? slices.with(after, affected) : new LazySlices(after),
  );
}

function findExpiredMovements({ plans }: RefinerState, nowMs: number): Set<number> {
  const expired = new Set<number>();
  plans.forEach(({ expiresAtMs }, movement) => {
    if (expiresAtMs <= nowMs) expired.add(movement);
  });
  return expired;
}

/** Marks for replanning every moving task in the member's old report, new report or target. */
function markStale(
  stale: Set<number>,
  index: MovementIndex,
  before: RefinerMember | undefined,
  after: RefinerMember,
): void {
  const mark = (subtopologyId: string, partition: number): void => {
    const movement = movementOf(index, subtopologyId, partition);
    if (movement !== NONE) stale.add(movement);
  };
  // End offsets need no scan, because they are ignored without a matching offset.
  for (const offsets of [before?.taskOffsets ?? [], after.taskOffsets]) {
    for (const { subtopologyId, partition } of offsets) mark(subtopologyId, partition);
  }
  forEachTask(after.target.active, mark);
}

/** Returns the members involved in a movement whose plan or slot changed. */
function findChangedMembers(before: RefinerState, after: RefinerState): ReadonlySet<number> {
  const { holders, targetOwners, replicas, standbyTargets } = after.index;
  const changed: number[] = [];
  after.plans.forEach((plan, movement) => {
    if (plan !== before.plans[movement]) changed.push(movement);
  });
  for (const movement of before.allocated)
    if (!after.allocated.has(movement)) changed.push(movement);
  for (const movement of after.allocated)
    if (!before.allocated.has(movement)) changed.push(movement);
  const members = new Set<number>();
  for (const movement of changed) {
    members.add(holders[movement] ?? NONE).add(targetOwners[movement] ?? NONE);
    for (const member of membersOf(replicas, movement)) members.add(member);
    for (const member of membersOf(standbyTargets, movement)) members.add(member);
  }
  members.delete(NONE);
  return members;
}

function buildResult(
  state: RefinerState,
  nextInLine: Refinement['nextInLine'],
  slices: Refinement['slices'],
): RefinerResult {
  let expiresAtMs = Number.POSITIVE_INFINITY;
  for (const plan of state.plans)
    if (plan.expiresAtMs < expiresAtMs) expiresAtMs = plan.expiresAtMs;
  let moves: readonly TaskMove[] | undefined;
  let waits: WarmupWaits | undefined;
  // Most callers read only one slice, so moves and waits are computed lazily.
  const refinement: Refinement = {
    slices,
    nextInLine,
    get moves() {
      moves ??= collectMoves(state);
      return moves;
    },
    get waits() {
      waits ??= collectWaits(state);
      return waits;
    },
    expiresAtMs,
  };
  return { refinement, state };
}

/** Counts the tasks that keep running although they have no target owner. */
function countOrphans({ index, plans }: RefinerState): number {
  let count = 0;
  plans.forEach(({ outcome }, movement) => {
    if (outcome === 'staged' && index.targetOwners[movement] === NONE) count++;
  });
  return count;
}

/**
 * Counts the active tasks in the members' slices minus those in their targets. Over all members,
 * this must equal {@link countOrphans}; otherwise a task was lost or duplicated.
 */
function sumSurplus(state: RefinerState, members: Iterable<number>): number {
  let surplus = 0;
  for (const member of members) surplus += surplusOf(state, member);
  return surplus;
}

function forEachMovement(
  { taskIndex, movementByTask }: MovementIndex,
  visit: (movement: number, subtopologyId: string, partition: number) => void,
): void {
  for (const { subtopologyId, first, taskCount } of taskIndex.ranges) {
    for (let partition = 0; partition < taskCount; partition++) {
      const movement = movementByTask[first + partition] ?? NONE;
      if (movement !== NONE) visit(movement, subtopologyId, partition);
    }
  }
}

function collectWaits({ index, plans }: RefinerState): WarmupWaits {
  const waits = new Map<string, (WarmupWait | undefined)[]>();
  if (plans.every(({ wait }) => wait === undefined)) return waits;
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const wait = plans[movement]?.wait;
    if (wait === undefined) return;
    const byPartition = waits.get(subtopologyId) ?? [];
    byPartition[partition] = wait;
    waits.set(subtopologyId, byPartition);
  });
  return waits;
}

/** Lists the outcome of every movement that is granted or staged. */
function collectMoves({ index, plans, allocated, runners }: RefinerState): readonly TaskMove[] {
  const { members } = index;
  const moves: TaskMove[] = [];
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const plan = plans[movement];
    if (plan === undefined || plan.outcome === 'unassigned') return;
    const { outcome, lag } = plan;
    const holder = members[index.holders[movement] ?? NONE]?.memberId;
    const owner = members[index.targetOwners[movement] ?? NONE]?.memberId;
    if (outcome === 'staged') {
      const runner = members[runners[movement] ?? NONE]?.memberId ?? '';
      const warming = allocated.has(movement) ? 'warmup' : plan.warming;
      moves.push({ subtopologyId, partition, holder, owner, lag, kind: outcome, runner, warming });
    } else {
      const reason = outcome;
      moves.push({ subtopologyId, partition, holder, owner, lag, kind: 'granted', reason });
    }
  });
  return moves;
}
