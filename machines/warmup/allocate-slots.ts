/**
 * Chooses which waiting tasks get a warm-up. A group may run `num.warmup.replicas` warm-ups at a
 * time, and each occupies one "slot". `refine.ts` defines the other terms.
 *
 * A drain has a deadline, and a stop without one would restore all tasks at once too. Unless that
 * number was set explicitly, drains may therefore fill `max.warmup.replicas` slots. For example, the
 * six tasks of a draining process warm up together on six threads. Any other move then waits until
 * fewer than two warm-ups remain.
 *
 * The further slots go to further threads, because the warm-ups of a thread share its restoration
 * rate. Suppose that a thread restores 5,000 records per second, and that 12 tasks write 450 each.
 * Together they never catch up. Two at a time gain 4,100 records per second, and then become active.
 *
 * A warm-up whose task has been granted keeps its slot, but no longer counts toward its thread's limit.
 * Its handover waits for the polls of two threads, which are far apart during a backlog, and for good
 * if the holder hangs. The thread restores its next tasks meanwhile. If the granted task falls behind
 * and is staged again, the thread gives up its surplus, or none of its warm-ups might catch up.
 */

import { type MovementIndex, NONE } from '../model/movement-index.ts';
import type { MovementPlan, RefinerLimits } from '../model/refinement.ts';
import { processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/**
 * Allocates the group's warm-up slots to staged tasks, in the order given by {@link rankClaims}.
 * Tasks are picked one at a time, because each new warm-up adds load to its process and so affects
 * the next choice.
 *
 * @param plans The plan for each movement.
 * @returns The movements whose target owner gets or keeps a warm-up, and the ids of the members
 *   whose slot is still occupied.
 */
export function allocateSlots(
  index: MovementIndex,
  reports: Reports,
  plans: readonly MovementPlan[],
  { warmupsMax, drainWarmupsMax }: RefinerLimits,
): { readonly allocated: ReadonlySet<number>; readonly nextInLine: ReadonlySet<string> } {
  const nextInLine = new Set<string>();
  const allocated = new Set<number>();
  const loads = new ProcessLoads(index);
  const mustRestore = applyGrants(index, plans, loads);
  const ranks = rankClaims(index, reports, plans, mustRestore);
  // A warm-up keeps its slot until its promotion or revocation is complete.
  let occupied = index.warmupCount;
  let claimed = 0;
  const claimedOn = new Int32Array(index.members.length);
  // A caught-up warm-up is no surplus, because it would continue as a standby, which has no limit.
  const mayClaim = (movement: number): boolean =>
    plans[movement]?.warming === 'handover' ||
    (claimedOn[index.targetOwners[movement] ?? NONE] ?? 0) < warmupsMax;
  for (let rank = 1; rank <= RANKS; rank++) {
    const slots = mayUseDrainSlots(rank) ? drainWarmupsMax : warmupsMax;
    for (; claimed < slots || occupied < slots; claimed++) {
      const movement = findBest(index, plans, loads, { ranks, rank, mayClaim });
      if (movement === NONE) break;
      ranks[movement] = NO_CLAIM;
      const { claim, standbyHost } = plans[movement] ?? {};
      const targetOwner = index.targetOwners[movement] ?? NONE;
      claimedOn[targetOwner] = (claimedOn[targetOwner] ?? 0) + 1;
      // The load grows only if the target process has no replica of the task yet.
      if (claim === 'new' && standbyHost === NONE) loads.add(targetOwner, 1);
      if (claim === 'new' && occupied >= slots) {
        nextInLine.add(index.members[targetOwner]?.memberId ?? '');
        continue;
      }
      allocated.add(movement);
      if (claim === 'new') occupied++;
    }
  }
  return { allocated, nextInLine };
}

/** Tracks the load of each process during allocation. */
class ProcessLoads {
  readonly #processByMember: Int32Array;
  readonly #memberCounts: readonly number[];
  readonly #taskCounts: Float64Array;
  readonly #loads: Float64Array;

  constructor({ processes: { byMember, memberCounts, taskCounts } }: MovementIndex) {
    this.#processByMember = byMember;
    this.#memberCounts = memberCounts;
    this.#taskCounts = Float64Array.from(taskCounts);
    this.#loads = this.#taskCounts.map((count, process) => count / (memberCounts[process] ?? 1));
  }

  /** Returns the load of the member's process: its stateful tasks divided by its member count. */
  loadOf(member: number): number {
    return this.#loads[this.#processByMember[member] ?? NONE] ?? 0;
  }

  /** Changes the task count of the member's process. */
  add(member: number, delta: number): void {
    const process = this.#processByMember[member] ?? NONE;
    const count = (this.#taskCounts[process] ?? 0) + delta;
    this.#taskCounts[process] = count;
    this.#loads[process] = count / (this.#memberCounts[process] ?? 1);
  }
}

/**
 * Shifts the load of granted tasks to their target processes.
 *
 * @returns A flag for each member: 1 if it is granted a task that it must restore first.
 */
function applyGrants(
  index: MovementIndex,
  plans: readonly MovementPlan[],
  loads: ProcessLoads,
): Uint8Array {
  const mustRestore = new Uint8Array(index.members.length);
  plans.forEach(({ outcome }, movement) => {
    if (outcome === 'staged' || outcome === 'unassigned') return;
    if (outcome === 'stays' || outcome === 'sameProcess') return;
    const targetOwner = index.targetOwners[movement] ?? NONE;
    const holder = index.holders[movement] ?? NONE;
    if (replicasOn(index, movement, processOf(index, targetOwner)).length === 0)
      loads.add(targetOwner, 1);
    if (holder !== NONE) loads.add(holder, -1);
    if (outcome !== 'caughtUp' && outcome !== 'atRest' && outcome !== 'small')
      mustRestore[targetOwner] = 1;
  });
  return mustRestore;
}

const NO_CLAIM = 0;
const RANKS_PER_TIER = 4;
/** {@link rankClaims} lists the four tiers. */
const RANKS = 4 * RANKS_PER_TIER;

/**
 * Whether a rank is in the first tier or belongs to draining holders, whose ranks are odd. A warm-up
 * thus survives the end of its holder's drain, as when a standby relieves that holder. Revoking the
 * warm-up would discard its in-memory stores.
 */
function mayUseDrainSlots(rank: number): boolean {
  return rank <= RANKS_PER_TIER || rank % 2 === 1;
}

/**
 * Ranks each movement's claim to a slot, starting from 1 (the highest priority). A target owner is
 * blocked if it must restore active tasks first. The tiers are:
 *
 * 0. Existing warm-ups that have started restoring or whose target owner is not blocked.
 * 1. New warm-ups whose target owner is not blocked.
 * 2. Other existing warm-ups.
 * 3. Other new warm-ups.
 *
 * Within a tier, the tasks of a draining process rank first. Tasks with a standby on the target
 * process rank last, because they can warm up without a slot.
 */
function rankClaims(
  index: MovementIndex,
  reports: Reports,
  plans: readonly MovementPlan[],
  mustRestore: Uint8Array,
): Uint8Array {
  const ranks = new Uint8Array(plans.length);
  /** Memoizes `canProgress` for each member: 0 is not computed, 1 is true and 2 is false. */
  const progress = new Uint8Array(index.members.length);
  const canProgress = (targetOwner: number): boolean => {
    if (progress[targetOwner] === 0) {
      const isBlocked = mustRestore[targetOwner] === 1 || reports.restoringLagOf(targetOwner) > 0n;
      progress[targetOwner] = isBlocked ? 2 : 1;
    }
    return progress[targetOwner] === 1;
  };
  plans.forEach(({ claim, standbyHost }, movement) => {
    if (claim === 'none') return;
    const isPreferred = claim === 'started' || canProgress(index.targetOwners[movement] ?? NONE);
    const tier = claim === 'new' ? (isPreferred ? 1 : 3) : isPreferred ? 0 : 2;
    const isDraining = index.members[index.holders[movement] ?? NONE]?.isDraining === true;
    ranks[movement] =
      1 + RANKS_PER_TIER * tier + (standbyHost === NONE ? 0 : 2) + (isDraining ? 0 : 1);
  });
  return ranks;
}

type Candidates = {
  readonly ranks: Uint8Array;
  readonly rank: number;
  /** False if the target owner has claimed all the slots that a member may have. */
  readonly mayClaim: (movement: number) => boolean;
};

/**
 * Returns the next movement in `rank`, or `NONE`. The drain that began first is served first,
 * because its process is the nearest to being killed. Ties go to the least loaded target process,
 * then to the runner with the most loaded process, and then to the first task.
 */
function findBest(
  { members, holders, targetOwners }: MovementIndex,
  plans: readonly MovementPlan[],
  loads: ProcessLoads,
  { ranks, rank, mayClaim }: Candidates,
): number {
  let best = NONE;
  let bestExpiryMs = Number.POSITIVE_INFINITY;
  let bestOwnerLoad = Number.POSITIVE_INFINITY;
  let bestRunnerLoad = Number.NEGATIVE_INFINITY;
  for (let movement = 0; movement < ranks.length; movement++) {
    if (ranks[movement] !== rank || !mayClaim(movement)) continue;
    const expiryMs =
      members[holders[movement] ?? NONE]?.drainExpiresAtMs ?? Number.POSITIVE_INFINITY;
    if (expiryMs > bestExpiryMs) continue;
    const isTie = expiryMs === bestExpiryMs;
    const load = loads.loadOf(targetOwners[movement] ?? NONE);
    if (isTie && load > bestOwnerLoad) continue;
    const runner = plans[movement]?.interim?.member ?? holders[movement];
    const runnerLoad = loads.loadOf(runner ?? NONE);
    if (isTie && load === bestOwnerLoad && runnerLoad <= bestRunnerLoad) continue;
    best = movement;
    bestExpiryMs = expiryMs;
    bestOwnerLoad = load;
    bestRunnerLoad = runnerLoad;
  }
  return best;
}
