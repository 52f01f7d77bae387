import type { Excuses } from '../support/exceptions.ts';
import type { SeededRandom } from '../support/seeded-random.ts';
import { FairSchedule } from './fair-schedule.ts';
import { fingerprint } from './fingerprint.ts';
import { initialState } from './initial-state.ts';
import { checkState, checkTransition } from './invariants.ts';
import { applyMove, enabledMoves, isFair, type Move, type MoveKind } from './moves.ts';
import type { Step } from './promises.ts';
import type { Setup } from './setup.ts';
import type { ModelState } from './state.ts';
import { hasCurrentMember } from './update-invariants.ts';

export type WalkResult = {
  /** How many times two states with the same fingerprint were compared. */
  readonly compared: number;
  readonly excuses: Excuses;
  /** Describes a violated invariant or an unsound fingerprint. */
  readonly failure: string | undefined;
  /** The moves of the last walk, which ended in `state`. */
  readonly path: readonly Move[];
  readonly state: ModelState;
};

/**
 * Takes random walks far deeper than the exhaustive search can go. It checks the invariants at each
 * step and liveness at the end of each walk. Without a budget, it also checks that states with equal
 * fingerprints have successors with equal fingerprints.
 */
export function walk(
  setup: Setup,
  options: {
    readonly random: SeededRandom;
    readonly walks: number;
    readonly steps: number;
    readonly comparesFingerprints?: boolean;
    readonly onStep?: (step: Step) => void;
  },
): WalkResult {
  const { comparesFingerprints = setup.budget === undefined } = options;
  const known = new Map<string, { readonly state: ModelState; readonly next: string }>();
  const schedule = new FairSchedule(setup);
  const walked = { compared: 0, excuses: {}, path: [] as Move[], state: initialState(setup).state };
  const checkLiveness = (): WalkResult | undefined => {
    const liveness = schedule.follow(walked.state);
    if (typeof liveness === 'number') return undefined;
    return { ...walked, path: [...walked.path, ...liveness.path], failure: liveness.failure };
  };
  for (let round = 0; round < options.walks; round++) {
    walked.path = [];
    for (const step of randomSteps(setup, options.random, options.steps)) {
      const { before, move, transition } = step;
      const key = comparesFingerprints ? fingerprint(setup, before) : undefined;
      const seen = key === undefined ? undefined : known.get(key);
      if (key !== undefined && seen?.state !== before) {
        const next = describeSuccessors(setup, before);
        if (seen === undefined) known.set(key, { state: before, next });
        else if (seen.next === next) walked.compared++;
        else return { ...walked, failure: firstDifference(seen.next, next) };
      }
      options.onStep?.(step);
      walked.path.push(move);
      walked.state = transition.state;
      const failure =
        checkTransition(setup, step, walked.excuses) ?? checkState(setup, transition.state);
      if (failure !== undefined) return { ...walked, failure };
      // The next update would hide that a return never happens.
      const isAbandoned = hasCurrentMember(before) && !hasCurrentMember(transition.state);
      const stalled = setup.rollout && isAbandoned ? checkLiveness() : undefined;
      if (stalled !== undefined) return stalled;
    }
    const stalled = checkLiveness();
    if (stalled !== undefined) return stalled;
  }
  return { ...walked, failure: undefined };
}

const DEPARTURES = new Set<MoveKind>(['leave', 'leaveTemporarily', 'crash', 'sessionExpires']);

/** A return needs a member of an earlier version, and a replacement needs one that is still away. */
function preventsReturn({ faults }: Setup, { kind, index }: Move): boolean {
  if (kind === 'offlineSessionExpires') return faults.temporaryLeaves;
  return index === 0 && DEPARTURES.has(kind);
}

/**
 * Yields the steps of one walk, choosing uniformly among the enabled moves.
 * A budget would be spent at once that way, and the members of a rollout would go before they run a
 * task, so most steps then choose among the fair moves.
 */
export function* randomSteps(setup: Setup, random: SeededRandom, steps: number): Generator<Step> {
  let before = initialState(setup).state;
  for (let step = 0; step < steps; step++) {
    const all = enabledMoves(setup, before);
    const isSparing = setup.rollout !== undefined && random.below(8) > 0;
    const spared = isSparing ? all.filter((move) => !preventsReturn(setup, move)) : all;
    const enabled = spared.length > 0 ? spared : all;
    const odds = setup.budget ? 4 : setup.rollout ? 2 : 0;
    const prefersFair = odds > 0 && random.below(odds) > 0 && enabled.some(isFair);
    const moves = prefersFair ? enabled.filter(isFair) : enabled;
    const move = moves[random.below(moves.length)];
    if (move === undefined) return;
    const transition = applyMove(setup, before, move);
    yield { before, move, transition };
    before = transition.state;
  }
}

function describeSuccessors(setup: Setup, state: ModelState): string {
  return enabledMoves(setup, state)
    .map(
      (move) =>
        `${move.kind} ${move.index} ${formatFingerprint(setup, applyMove(setup, state, move).state)}`,
    )
    .join('\n');
}

function formatFingerprint(setup: Setup, state: ModelState): string {
  return [...fingerprint(setup, state)].map((char) => char.charCodeAt(0)).join('.');
}

function firstDifference(first: string, second: string): string {
  const others = second.split('\n');
  const lines = first.split('\n');
  const mismatch = lines.findIndex((line, index) => line !== others[index]);
  return `States with the same fingerprint diverge: ${lines[mismatch]} versus ${others[mismatch]}`;
}
