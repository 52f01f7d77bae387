import { type MovementIndex, NONE } from '../model/movement-index.ts';
import type { MovementPlan } from '../model/refinement.ts';
import { processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/**
 * Shares the budget of warm-ups among the staged tasks (WU-11, WU-12, WU-16).
 *
 * Picked one at a time, since each plant makes its process heavier: a warm-up in flight that can progress or has
 * restored something first, then new ones where they can progress, and at last those on members that must restore an
 * active task before.
 *
 * @param plans by mover.
 * @param warmupsMax how many warm-ups the group may have.
 * @returns the movers that get, or keep, a warm-up on their owner.
 */
export function allocateSlots(
  index: MovementIndex,
  reports: Reports,
  plans: readonly MovementPlan[],
  warmupsMax: number,
): ReadonlySet<number> {
  const allocated = new Set<number>();
  const loads = new ProcessLoads(index);
  const mustRestore = applyGrants(index, plans, loads);
  const ranks = rankClaims(index, reports, plans, mustRestore);
  // A warm-up that is to be promoted, or to go, is there until its member says so: until then its place is taken.
  let freeSlots = warmupsMax - index.warmupCount;
  let remaining = warmupsMax;
  for (let rank = 1; rank <= RANKS; rank++) {
    for (; remaining > 0; remaining--) {
      const movement = findBest(index, plans, loads, { ranks, rank });
      if (movement === NONE) break;
      ranks[movement] = NO_CLAIM;
      const { claim, standby } = plans[movement] ?? {};
      // Any other has a copy on its process already.
      if (claim === 'new' && standby === NONE) loads.add(index.targetOwners[movement] ?? NONE, 1);
      if (claim !== 'new' || freeSlots-- > 0) allocated.add(movement);
    }
  }
  return allocated;
}

/** How loaded the processes of members are while tasks are given to them. */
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

  /** Stateful tasks per member of the member's process, in all roles (WU-7). */
  loadOf(member: number): number {
    return this.#loads[this.#processByMember[member] ?? NONE] ?? 0;
  }

  /** From now on the member's process has so many tasks more, or less. */
  add(member: number, delta: number): void {
    const process = this.#processByMember[member] ?? NONE;
    const count = (this.#taskCounts[process] ?? 0) + delta;
    this.#taskCounts[process] = count;
    this.#loads[process] = count / (this.#memberCounts[process] ?? 1);
  }
}

/**
 * Moves the tasks granted now from process to process.
 *
 * @returns by member: 1 = it gets a task that it must restore first.
 */
function applyGrants(
  index: MovementIndex,
  plans: readonly MovementPlan[],
  loads: ProcessLoads,
): Uint8Array {
  const mustRestore = new Uint8Array(index.members.length);
  plans.forEach(({ outcome }, movement) => {
    if (outcome === 'staged' || outcome === 'unassigned' || outcome === 'sameProcess') return;
    const targetOwner = index.targetOwners[movement] ?? NONE;
    const holder = index.holders[movement] ?? NONE;
    if (replicasOn(index, movement, processOf(index, targetOwner)).length === 0)
      loads.add(targetOwner, 1);
    if (holder !== NONE) loads.add(holder, -1);
    if (outcome !== 'caughtUp' && outcome !== 'atRest') mustRestore[targetOwner] = 1;
  });
  return mustRestore;
}

const NO_CLAIM = 0;
/** Tiers, and in each whether a standby of another member of the process would move over (WU-12). */
const RANKS = 8;

/**
 * By mover, in which rank it claims a place of the budget, from 1: by what it claims and whether its owner can progress;
 * where a standby would move over, which can as well stay where it is, comes behind.
 */
function rankClaims(
  index: MovementIndex,
  reports: Reports,
  plans: readonly MovementPlan[],
  mustRestore: Uint8Array,
): Uint8Array {
  const ranks = new Uint8Array(plans.length);
  /** By member: 1 = it can progress, 2 = it cannot. */
  const progress = new Uint8Array(index.members.length);
  const canProgress = (targetOwner: number): boolean => {
    if (progress[targetOwner] === 0) {
      const isBlocked = mustRestore[targetOwner] === 1 || reports.restoringLagOf(targetOwner) > 0n;
      progress[targetOwner] = isBlocked ? 2 : 1;
    }
    return progress[targetOwner] === 1;
  };
  plans.forEach(({ claim, standby }, movement) => {
    if (claim === 'none') return;
    const isPreferred = claim === 'started' || canProgress(index.targetOwners[movement] ?? NONE);
    const tier = claim === 'new' ? (isPreferred ? 1 : 3) : isPreferred ? 0 : 2;
    ranks[movement] = 1 + 2 * tier + (standby === NONE ? 0 : 1);
  });
  return ranks;
}

/**
 * Of the movers of a rank the one whose owner's process has least to do; then whose runner's process has most; of equals
 * the first. `NONE`: there are none.
 */
function findBest(
  { holders, targetOwners, replicas }: MovementIndex,
  plans: readonly MovementPlan[],
  loads: ProcessLoads,
  { ranks, rank }: { readonly ranks: Uint8Array; readonly rank: number },
): number {
  let best = NONE;
  let bestOwnerLoad = Number.POSITIVE_INFINITY;
  let bestRunnerLoad = Number.NEGATIVE_INFINITY;
  for (let movement = 0; movement < ranks.length; movement++) {
    if (ranks[movement] !== rank) continue;
    const load = loads.loadOf(targetOwners[movement] ?? NONE);
    if (load > bestOwnerLoad) continue;
    const replica = plans[movement]?.interimReplica ?? NONE;
    const runner = replica === NONE ? holders[movement] : replicas.members[replica];
    const runnerLoad = loads.loadOf(runner ?? NONE);
    if (load === bestOwnerLoad && runnerLoad <= bestRunnerLoad) continue;
    best = movement;
    bestOwnerLoad = load;
    bestRunnerLoad = runnerLoad;
  }
  return best;
}
