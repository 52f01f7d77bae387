import { sameTasksByRole } from '../../machines/model/task-list.ts';
import { fingerprint, taskBits } from './fingerprint.ts';
import { isFair, type Move, movesOf, play } from './moves.ts';
import { MEMBERS, type Setup } from './setup.ts';
import { AWAY, type World } from './world.ts';

/** A violated property and the moves that lead to it. */
export type Violation = { readonly broken: string; readonly path: readonly Move[] };

/** A fair schedule that exceeds this many moves is treated as a livelock. */
export const FAIR_MOVES_MAX = 200;

/** Returns the first fair move that changes the state, or undefined if the state is quiescent. */
export function fairMove(
  setup: Setup,
  world: World,
): { readonly move: Move; readonly world: World; readonly text: string } | undefined {
  const before = fingerprint(setup, world);
  for (const move of movesOf(setup, world)) {
    if (!isFair(move)) break;
    const next = play(setup, world, move).state;
    const text = fingerprint(setup, next);
    if (text !== before) return { move, world: next, text };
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
  readonly #known = new Map<string, number>();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Returns the number of moves from `start` to quiescence, or a violation found on the way. */
  follow(start: World): number | Violation {
    const passed: string[] = [];
    const path: Move[] = [];
    let world = start;
    let text = fingerprint(this.#setup, world);
    let left = this.#known.get(text);
    while (left === undefined) {
      const next = fairMove(this.#setup, world);
      if (next === undefined) {
        const broken = brokenRest(this.#setup, world);
        if (broken !== undefined) return { broken, path };
        this.#known.set(text, 0);
        left = 0;
        break;
      }
      passed.push(text);
      path.push(next.move);
      if (path.length > FAIR_MOVES_MAX)
        return { broken: 'The fair schedule does not terminate', path };
      ({ world, text } = next);
      left = this.#known.get(text);
    }
    const moves = left + passed.length;
    for (const [at, each] of passed.entries()) this.#known.set(each, moves - at);
    return moves;
  }
}

/** Checks that a quiescent state has converged and that its heartbeats write no records. */
export function brokenRest(setup: Setup, world: World): string | undefined {
  const broken = unreached(setup, world);
  if (broken !== undefined) return `Quiescent, but ${broken}`;
  for (const move of movesOf(setup, world)) {
    const writes = move.kind === 'beat' && play(setup, world, move).records.length > 0;
    if (writes) return `Quiescent, but a heartbeat from ${MEMBERS[move.at]} writes records`;
  }
  return undefined;
}

/** Checks that the group is Empty, or Stable with every client running its target assignment. */
function unreached(setup: Setup, { clients, coordinator }: World): string | undefined {
  const { group } = coordinator.entry;
  const present = clients.flatMap((client, at) => (client.epoch === AWAY ? [] : [{ client, at }]));
  if (present.length === 0) {
    return group === undefined || group.state === 'Empty'
      ? undefined
      : `the group is ${group.state}`;
  }
  if (group?.state !== 'Stable') return `the group is ${group?.state ?? 'missing'}`;
  let owned = 0;
  for (const { client, at } of present) {
    const name = MEMBERS[at] ?? '';
    const target = group.targets.get(name);
    if (client.epoch !== group.assignmentEpoch) return `${name} is at epoch ${client.epoch}`;
    if (target === undefined || !sameTasksByRole(client.runs, target)) {
      return `${name} is not running its target assignment`;
    }
    owned |= taskBits(client.runs.active);
  }
  // Members with a stale topology get no new tasks, so if all are stale, tasks may be unassigned.
  const { epoch = 0 } = group.topology ?? {};
  if (present.every(({ client }) => client.topologyEpoch < epoch)) return undefined;
  if (owned !== allTaskBits(setup, epoch)) return 'a task has no owner';
  return undefined;
}

function allTaskBits({ tasks: [stateless, stateful] }: Setup, topologyEpoch: number): number {
  const upTo = (count: number) => Array.from({ length: count }, (_, partition) => partition);
  if (topologyEpoch === 1) return taskBits([{ subtopologyId: '0', partitions: upTo(stateful) }]);
  return taskBits([
    { subtopologyId: '0', partitions: upTo(stateless) },
    { subtopologyId: '1', partitions: upTo(stateful) },
  ]);
}
