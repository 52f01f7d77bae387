import { fairMove } from './fair-schedule.ts';
import { applyMove, type Move } from './moves.ts';
import type { Setup } from './setup.ts';
import { emptyState, type ModelState } from './state.ts';

/** An initial state and the moves that produce it from the empty state. */
export type Start = { readonly state: ModelState; readonly path: readonly Move[] };

const starts = new WeakMap<Setup, Start>();

/** Returns the initial state of a setup: either no group or a stable group of all members. */
export function initialState(setup: Setup): Start {
  const known = starts.get(setup) ?? buildInitialState(setup);
  starts.set(setup, known);
  return known;
}

function buildInitialState(setup: Setup): Start {
  let state = emptyState(setup);
  const path: Move[] = [];
  if (!setup.startsStable) return { state, path };
  const step = (move: Move) => {
    path.push(move);
    state = applyMove(setup, state, move).state;
  };
  // A rollout leaves room for a canary.
  const members = setup.budget?.stableMembers ?? setup.processes.length - (setup.rollout ? 1 : 0);
  for (let index = 0; index < members; index++) step({ kind: 'join', index });
  for (;;) {
    const next = fairMove(setup, state);
    if (next === undefined) return { state: { ...state, used: {} }, path };
    step(next.move);
  }
}
