import { sameTasksByRole } from '../../machines/model/task-list.ts';
import { drainProgress } from '../support/machines/drain-progress.ts';
import { misfitsOf } from '../support/rollouts/harms.ts';
import { contextOf } from './coordinator.ts';
import { fingerprint, taskBits } from './fingerprint.ts';
import { applyMove, enabledMoves, isFair, type Move } from './moves.ts';
import { MEMBERS, partitionCounts, type Setup, topologyOf } from './setup.ts';
import { type ModelState, OFFLINE } from './state.ts';
import { tasksOf } from './update-invariants.ts';

/** A violated property and the moves that lead to it. */
export type Violation = { readonly failure: string; readonly path: readonly Move[] };

/** A fair schedule that exceeds this many moves is treated as a livelock. */
export const FAIR_MOVES_MAX = 200;

/** Returns the first fair move that changes the state, or undefined if the state is quiescent. */
export function fairMove(
  setup: Setup,
  state: ModelState,
): { readonly move: Move; readonly state: ModelState; readonly key: string } | undefined {
  const before = fingerprint(setup, state);
  for (const move of enabledMoves(setup, state)) {
    if (!isFair(move)) break;
    const next = applyMove(setup, state, move).state;
    const key = fingerprint(setup, next);
    if (key !== before) return { move, state: next, key };
  }
  return undefined;
}

/**
 * Checks liveness by running the model without further faults: every message is delivered and every
 * client follows its assignment. Results are cached for the states visited.
 */
export class FairSchedule {
  readonly #setup: Setup;
  /** The number of moves to quiescence, by fingerprint. */
  readonly #distances = new Map<string, number>();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Returns the number of moves from `start` to quiescence, or a violation found on the way. */
  follow(start: ModelState): number | Violation {
    const visited: string[] = [];
    const path: Move[] = [];
    let state = start;
    let key = fingerprint(this.#setup, state);
    let remaining = this.#distances.get(key);
    while (remaining === undefined) {
      const next = fairMove(this.#setup, state);
      if (next === undefined) {
        const failure = checkQuiescent(this.#setup, state);
        if (failure !== undefined) return { failure, path };
        this.#distances.set(key, 0);
        remaining = 0;
        break;
      }
      visited.push(key);
      path.push(next.move);
      if (path.length > FAIR_MOVES_MAX)
        return { failure: 'The fair schedule does not terminate', path };
      ({ state, key } = next);
      remaining = this.#distances.get(key);
    }
    const moves = remaining + visited.length;
    for (const [index, visitedKey] of visited.entries())
      this.#distances.set(visitedKey, moves - index);
    return moves;
  }
}

/** Checks that a quiescent state has converged and that its heartbeats write no records. */
export function checkQuiescent(setup: Setup, state: ModelState): string | undefined {
  const failure = checkConverged(setup, state);
  if (failure !== undefined) return `Quiescent, but ${failure}`;
  for (const move of enabledMoves(setup, state)) {
    const writes = move.kind === 'heartbeat' && applyMove(setup, state, move).records.length > 0;
    if (writes) return `Quiescent, but a heartbeat from ${MEMBERS[move.index]} writes records`;
  }
  return undefined;
}

/**
 * Checks that the group is Empty, or Stable at the newest topology that a client has, with every
 * client running its target assignment.
 */
function checkConverged(setup: Setup, { clients, coordinator }: ModelState): string | undefined {
  const { group } = coordinator.entry;
  const present = clients.flatMap((client, index) =>
    client.epoch === OFFLINE ? [] : [{ client, index }],
  );
  if (present.length === 0) {
    return group === undefined || group.state === 'Empty'
      ? undefined
      : `the group is ${group.state}`;
  }
  const newest = present
    .map(({ client }) => topologyOf(setup, client.version))
    .reduce((a, b) => (b.epoch > a.epoch ? b : a));
  // A member that was alone may have brought a topology that does not fit the topics.
  if (setup.rollout !== undefined && misfitsOf(newest, partitionCounts(setup)).length > 0)
    return undefined;
  if (group?.topology?.epoch !== newest.epoch)
    return `the group has not returned to topology epoch ${newest.epoch}`;
  if (group.state !== 'Stable') return `the group is ${group.state}`;
  let owned = 0;
  for (const { client, index } of present) {
    const name = MEMBERS[index] ?? '';
    const target = group.targets.get(name);
    if (client.epoch !== group.assignmentEpoch) return `${name} is at epoch ${client.epoch}`;
    if (target === undefined || !sameTasksByRole(client.running, target)) {
      return `${name} is not running its target assignment`;
    }
    owned |= taskBits(client.running.active);
  }
  const { transient } = coordinator.entry;
  const { processes } = drainProgress({ group, transient }, {}, contextOf(setup, coordinator));
  if (processes.some(({ state }) => state === 'draining')) return 'a drain has not finished';
  if (owned !== taskBits(tasksOf(setup, newest))) return 'a task has no owner';
  return undefined;
}
