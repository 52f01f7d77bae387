import type { SeededRandom } from '../support/seeded-random.ts';
import { FairSchedule } from './fair-schedule.ts';
import { fingerprint } from './fingerprint.ts';
import { brokenLaw, brokenStepLaw } from './laws.ts';
import { type Move, movesOf, type Played, play } from './moves.ts';
import type { Setup } from './setup.ts';
import { startOf } from './start.ts';
import type { World } from './world.ts';

export type Walked = {
  /** How many times two states with the same fingerprint were compared. */
  readonly compared: number;
  /** Describes a violated invariant or an unsound fingerprint. */
  readonly broken: string | undefined;
  /** The moves of the last walk, which ended in `state`. */
  readonly path: readonly Move[];
  readonly world: World;
};

/**
 * Takes random walks far deeper than the exhaustive search can go. It checks the invariants at each
 * step and liveness at the end of each walk. It also checks that states with equal fingerprints
 * have successors with equal fingerprints.
 */
export function walk(
  setup: Setup,
  given: { readonly random: SeededRandom; readonly walks: number; readonly steps: number },
): Walked {
  const known = new Map<string, { readonly world: World; readonly next: string }>();
  const schedule = new FairSchedule(setup);
  const walked = { compared: 0, path: [] as Move[], world: startOf(setup).world };
  for (let each = 0; each < given.walks; each++) {
    walked.path = [];
    for (const { before, move, played } of randomSteps(setup, given.random, given.steps)) {
      const text = fingerprint(setup, before);
      const met = known.get(text);
      if (met?.world !== before) {
        const next = nextOf(setup, before);
        if (met === undefined) known.set(text, { world: before, next });
        else if (met.next === next) walked.compared++;
        else return { ...walked, broken: firstDifference(met.next, next) };
      }
      walked.path.push(move);
      walked.world = played.state;
      const broken = brokenStepLaw(before, played) ?? brokenLaw(setup, played.state);
      if (broken !== undefined) return { ...walked, broken };
    }
    const rest = schedule.follow(walked.world);
    if (typeof rest !== 'number') {
      return { ...walked, path: [...walked.path, ...rest.path], broken: rest.broken };
    }
  }
  return { ...walked, broken: undefined };
}

/** Yields the steps of one walk, choosing uniformly among the enabled moves. */
export function* randomSteps(
  setup: Setup,
  random: SeededRandom,
  steps: number,
): Generator<{ readonly before: World; readonly move: Move; readonly played: Played }> {
  let before = startOf(setup).world;
  for (let step = 0; step < steps; step++) {
    const moves = movesOf(setup, before);
    const move = moves[random.below(moves.length)];
    if (move === undefined) return;
    const played = play(setup, before, move);
    yield { before, move, played };
    before = played.state;
  }
}

function nextOf(setup: Setup, world: World): string {
  return movesOf(setup, world)
    .map((move) => `${move.kind} ${move.at} ${readable(setup, play(setup, world, move).state)}`)
    .join('\n');
}

function readable(setup: Setup, world: World): string {
  return [...fingerprint(setup, world)].map((each) => each.charCodeAt(0)).join('.');
}

function firstDifference(one: string, other: string): string {
  const others = other.split('\n');
  const lines = one.split('\n');
  const at = lines.findIndex((line, index) => line !== others[index]);
  return `States with the same fingerprint diverge: ${lines[at]} versus ${others[at]}`;
}
