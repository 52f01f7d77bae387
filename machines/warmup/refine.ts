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
 * - Movement: a stateful task that needs a plan. It is not active on its target owner, or the target
 *   drops one of its replicas, or its holder is still restoring it.
 * - Replica: a standby or warm-up. It is caught up if its lag is at most `acceptable.recovery.lag`.
 * - Copy: a replica, or state on the disk of a process that does not hold the task.
 * - Granted: the task goes to its target owner now.
 * - Staged: the task is withheld from its target owner for now.
 * - Runner: the member that runs a staged task. This is the holder, unless there is none, or it is
 *   still restoring or being drained. Then a member with a better copy is the interim runner.
 * - Receiver: the member whose slice has an active task that another member holds.
 * - Slot: one of the warm-ups that the group may have at a time. Drains can have further slots.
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
 *    `GrantReason` lists the cases. A running task stays while a transaction would block its restoration.
 *    A task that is not processing goes to its most advanced copy (`pick-runner.ts`). If a task
 *    would lose its state by changing threads, steps 1 and 2 are repeated with a target that leads
 *    it through another process (`thread-moves.ts`).
 * 3. Allocate slots to staged tasks (`allocate-slots.ts`). A standby on the target process can
 *    serve as the warm-up without a slot. Other tasks wait for a slot to become free.
 * 4. Keep the current copies whose replacements have not caught up (`keep-standbys.ts`).
 * 5. Check that the number of active tasks is preserved.
 * 6. Build each slice when it is first read (`assemble.ts`, `slices.ts`). Stateless tasks always
 *    follow the target. A hold can still delay a granted task (`machines/handover/holds.ts`).
 *
 * A refinement takes O(tasks + reported offsets + slots * movements) time. Heartbeats reach it
 * through `intermediate.ts`, which decides when to start a new epoch, and `cached-refinement.ts`.
 */

import type { TaskEndLookup, TaskSizeLookup, TransactionLookup } from '../model/changelog-sizes.ts';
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
import { appendTask, type MutableTaskList, taskKey } from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import { allocateSlots } from './allocate-slots.ts';
import { buildState, findRunners, surplusOf } from './assemble.ts';
import { findMovements } from './find-movements.ts';
import { type KeptStandbys, keepStandbys, NONE_KEPT } from './keep-standbys.ts';
import {
  adjustForSize,
  awaitInterimRunner,
  awaitTransaction,
  deferWarmup,
  dependsOnSize,
  movesRunningTask,
  type Planner,
  planMovement,
} from './plan-movement.ts';
import { Reports } from './reports.ts';
import { LazySlices } from './slices.ts';
import { planDetours } from './thread-moves.ts';

/** The complete input of a refinement. */
export type RefinerInput = RefinerLimits &
  /** The progress that the previous refinement recorded, used to detect stalled replicas. */
  Pick<Refinement, 'waits' | 'standbyWaits' | 'trails'> & {
    /** Sorted by id in code-unit order. */
    readonly subtopologies: Subtopologies;
    /** In any order. */
    readonly members: readonly RefinerMember[];
    /**
     * Whether `members` omits unaffected members. If so, a task that no listed member holds or has in
     * its target is treated as not moving.
     */
    readonly isSubset: boolean;
    /** The lookups are absent if changelogs cannot be measured. */
    readonly sizeOf?: TaskSizeLookup | undefined;
    readonly measuredEndOf?: TaskEndLookup | undefined;
    readonly transactionOf?: TransactionLookup | undefined;
    /** The index of the previous refinement, whose unchanged rows are reused. */
    readonly previousIndex?: MovementIndex | undefined;
  };

export type RefinerResult = {
  readonly refinement: Refinement;
  /** Undefined if there are no movements. */
  readonly index: MovementIndex | undefined;
  /**
   * The tasks to measure if a plan lacks a size or depends on an end offset. The list includes tasks
   * that were already measured, because each result replaces the previous one.
   */
  readonly toMeasure: TaskList;
  /** Whether a plan is waiting for that measurement. Otherwise it only keeps the lags current. */
  readonly lacksMeasurement: boolean;
};

export const NOTHING_MOVES: RefinerResult = {
  refinement: UNREFINED,
  index: undefined,
  toMeasure: NO_TASKS,
  lacksMeasurement: false,
};

/**
 * Derives the intermediate assignment from a target. The result is deterministic.
 *
 * @returns Undefined if the result would lose or duplicate an active task. That indicates a bug in
 *   the refiner, and the caller should use the unrefined target.
 */
export function refine(input: RefinerInput): RefinerResult | undefined {
  if (input.members.length === 0) return NOTHING_MOVES;
  const directIndex = findMovements(input);
  if (directIndex.targetOwners.length === 0) return NOTHING_MOVES;
  const direct = planMovements(input, directIndex);
  const detours = planDetours(direct.planner, direct.plans);
  const { planner, plans, lacksSize } =
    detours === undefined
      ? direct
      : planMovements(
          input,
          findMovements({ ...input, members: detours.members, previousIndex: directIndex }),
        );
  const { index, reports } = planner;
  const { usesPlacementRules } = input;
  const { allocated, nextInLine } = allocateSlots(index, reports, plans, input);
  const runners = findRunners(index, plans);
  const kept = usesPlacementRules
    ? keepStandbys(planner, plans, runners, input.standbyWaits)
    : NONE_KEPT;
  const state = buildState(
    { index, plans, allocated, runners, detours },
    kept.standbys,
    usesPlacementRules,
  );
  if (sumSurplus(state) !== countOrphans(state)) return undefined;
  const lacksMeasurement = lacksSize || reports.lacksEnd;
  return {
    refinement: buildRefinement(state, nextInLine, kept, reports),
    index,
    toMeasure:
      lacksMeasurement || reports.withEnd.size > 0 ? listMeasured(state, reports) : NO_TASKS,
    lacksMeasurement,
  };
}

function planMovements(
  input: RefinerInput,
  index: MovementIndex,
): { readonly planner: Planner; readonly plans: MovementPlan[]; readonly lacksSize: boolean } {
  const { waits, sizeOf, measuredEndOf, transactionOf, usesPlacementRules, trails } = input;
  const ends = { estimatesEnds: usesPlacementRules, measuredEndOf, trails };
  const reports = new Reports(index, input.acceptableRecoveryLag, ends);
  const planner = { index, reports, limits: input };
  const plans: MovementPlan[] = new Array(index.targetOwners.length);
  let lacksSize = false;
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const wait = waits.size === 0 ? undefined : waits.get(subtopologyId)?.[partition];
    const plan = planMovement(planner, movement, wait);
    const size = dependsOnSize(plan) ? sizeOf?.(subtopologyId, partition) : undefined;
    lacksSize ||= size === 'unmeasured';
    const sized = adjustForSize(planner, movement, plan, wait, size);
    const paced = awaitInterimRunner(planner, movement, sized, wait);
    const isChecked = transactionOf !== undefined && movesRunningTask(planner, movement, paced);
    const transaction = isChecked ? transactionOf(subtopologyId, partition) : undefined;
    if (isChecked) reports.withEnd.add(movement);
    lacksSize ||= transaction === 'unmeasured';
    const checked = isChecked ? awaitTransaction(planner, movement, paced, transaction) : paced;
    plans[movement] = deferWarmup(planner, movement, checked);
  });
  return { planner, plans, lacksSize };
}

function listMeasured({ index, plans }: RefinerState, { withEnd }: Reports): TaskList {
  const tasks: MutableTaskList = [];
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const plan = plans[movement] as MovementPlan;
    if (dependsOnSize(plan) || plan.outcome === 'small' || withEnd.has(movement))
      appendTask(tasks, subtopologyId, partition);
  });
  return tasks;
}

function buildRefinement(
  state: RefinerState,
  nextInLine: Refinement['nextInLine'],
  kept: KeptStandbys,
  { trails }: Reports,
): Refinement {
  let { expiresAtMs } = kept;
  for (const plan of state.plans)
    if (plan.expiresAtMs < expiresAtMs) expiresAtMs = plan.expiresAtMs;
  let moves: readonly TaskMove[] | undefined;
  let waits: WarmupWaits | undefined;
  // Most callers read only one slice, so moves and waits are computed lazily.
  return {
    slices: new LazySlices(state),
    nextInLine,
    get moves() {
      moves ??= collectMoves(state);
      return moves;
    },
    get waits() {
      waits ??= collectWaits(state);
      return waits;
    },
    keptStandbys: kept.standbys,
    standbyWaits: kept.waits,
    trails: trails.size > 0 ? trails : undefined,
    expiresAtMs,
  };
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
function sumSurplus(state: RefinerState): number {
  let surplus = 0;
  for (const member of state.index.members.keys()) surplus += surplusOf(state, member);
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
    waits.getOrInsert(subtopologyId, [])[partition] = wait;
  });
  return waits;
}

/** Lists the outcome of every movement that is granted or staged. */
function collectMoves(state: RefinerState): readonly TaskMove[] {
  const { index, plans, allocated, runners, detours } = state;
  const { members } = index;
  const moves: TaskMove[] = [];
  forEachMovement(index, (movement, subtopologyId, partition) => {
    const plan = plans[movement];
    if (plan === undefined || plan.outcome === 'unassigned' || plan.outcome === 'stays') return;
    const { outcome, lag } = plan;
    const holder = members[index.holders[movement] ?? NONE]?.memberId;
    const owner = members[index.targetOwners[movement] ?? NONE]?.memberId;
    const finalOwner = detours?.finalOwners.get(taskKey(subtopologyId, partition));
    if (outcome === 'staged') {
      const runner = members[runners[movement] ?? NONE]?.memberId ?? '';
      const hasSlot = allocated.has(movement) && plan.warming !== 'handover';
      const warming = hasSlot ? 'warmup' : plan.warming;
      const interim = plan.interim?.reason;
      moves.push({
        subtopologyId,
        partition,
        holder,
        owner,
        lag,
        kind: outcome,
        runner,
        warming,
        interim,
      });
      const { transaction } = plan;
      if (transaction !== undefined) moves.push({ ...(moves.pop() as TaskMove), transaction });
    } else {
      const reason = outcome;
      moves.push({ subtopologyId, partition, holder, owner, lag, kind: 'granted', reason });
    }
    if (finalOwner !== undefined) moves.push({ ...(moves.pop() as TaskMove), finalOwner });
  });
  return moves;
}
