import { fairMove } from './fair-schedule.ts';
import { type Move, play } from './moves.ts';
import type { Setup } from './setup.ts';
import { emptyWorld, type World } from './world.ts';

/** An initial state and the moves that produce it from the empty state. */
export type Start = { readonly world: World; readonly path: readonly Move[] };

const starts = new WeakMap<Setup, Start>();

/** Returns the initial state of a setup: either no group or a stable group of all members. */
export function startOf(setup: Setup): Start {
  const known = starts.get(setup) ?? begin(setup);
  starts.set(setup, known);
  return known;
}

function begin(setup: Setup): Start {
  let world = emptyWorld(setup);
  const path: Move[] = [];
  if (!setup.startsSettled) return { world, path };
  const go = (move: Move) => {
    path.push(move);
    world = play(setup, world, move).state;
  };
  for (const at of setup.processes.keys()) go({ kind: 'join', at });
  for (;;) {
    const next = fairMove(setup, world);
    if (next === undefined) return { world, path };
    go(next.move);
  }
}
