/** Random and directed walks in which members bring the generated versions of an application. */

import { hasPatterns } from '../../machines/topology/resolve-topology.ts';
import { INPUTS, type Version } from '../support/rollouts/application.ts';
import {
  findMixedHarm,
  internalCounts,
  misfitsOf,
  type PartitionCounts,
} from '../support/rollouts/harms.ts';
import { VersionGenerator } from '../support/rollouts/version-generator.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { highlyAvailable, sticky } from './assignors.ts';
import { FairSchedule, fairMove } from './fair-schedule.ts';
import { initialState } from './initial-state.ts';
import { checkState, checkTransition } from './invariants.ts';
import { applyMove, enabledMoves, type Move } from './moves.ts';
import { setup } from './plans.ts';
import type { Step } from './promises.ts';
import { renderTrace } from './render-trace.ts';
import type { Setup } from './setup.ts';
import { hasCurrentMember } from './update-invariants.ts';
import { type WalkResult, walk } from './walks.ts';

/** Returns a stable group of version 0, and two later versions for each of epochs 1 and 2. */
export function rolloutSetup(seed: number): Setup {
  const random = new SeededRandom(seed);
  const generator = new VersionGenerator(random);
  const versions = [generator.first()];
  for (const epoch of [1, 1, 2, 2]) {
    const earlier = versions.filter(({ topology }) => topology.epoch < epoch);
    // A member that is alone can bring any version, so each must be harmless by itself.
    const isUsable = ({ topology }: Version) =>
      findMixedHarm([], topology) === undefined &&
      versions.every((other) => JSON.stringify(other.topology) !== JSON.stringify(topology));
    let next: Version;
    do next = generator.next(earlier[random.below(earlier.length)] as Version, epoch);
    while (!isUsable(next));
    versions.push(next);
  }
  // The first version that has an internal topic decides its size.
  const counts = versions.map(({ topology }) => internalCounts(topology, INPUTS));
  const topics: PartitionCounts = Object.assign({}, ...counts.reverse(), INPUTS);
  const isOn = () => random.below(2) === 0;
  const isStatic = isOn();
  const isReplacing = isStatic && isOn();
  // While a source topic is missing, the partition counts that an update needs are unknown.
  const allFit = versions.every(({ topology }) => misfitsOf(topology, topics).length === 0);
  return setup({
    name: `the rollout of seed ${seed}`,
    rollout: { versions, topics },
    processes: ['pA', 'pB', isReplacing ? 'pB' : 'pC'],
    instances: isStatic ? ['i', 'j', isReplacing ? 'j' : 'k'] : [null, null, null],
    startsStable: true,
    standbys: random.below(2),
    warmups: random.below(2),
    assignor: isOn() ? sticky : highlyAvailable,
    defersResponses: isOn(),
    // The fingerprint does not cover the interval between two pattern searches.
    assignmentInterval: isOn() && !versions.some(({ topology }) => hasPatterns(topology)),
    faults: {
      upgrades: true,
      leaves: !isStatic || isOn(),
      restarts: true,
      temporaryLeaves: isStatic,
      slowRuns: random.below(4) > 0,
      losses: random.below(4) === 0,
      timers: random.below(4) === 0,
      topics: random.below(4) === 0 && allFit,
    },
  });
}

/** How often the walks have reached each kind of event. */
export type Reached = Record<string, number>;

/** @throws Error with the path if the walk violates an invariant. */
export function walkRollout(seed: number, reached: Reached = {}): WalkResult {
  const rollout = rolloutSetup(seed);
  const walked = walk(rollout, {
    random: new SeededRandom(seed),
    walks: 2,
    steps: 60,
    // The comparison makes a walk ten times as slow.
    comparesFingerprints: seed % 20 === 2,
    onStep: countEvents(reached),
  });
  if (walked.failure !== undefined)
    throw new Error(renderTrace(rollout, walked.path, walked.failure));
  return walked;
}

const [B, C] = [1, 2];

/**
 * Orders of events that random walks seldom take. A and B begin with version 0. Versions 1 and 2 have
 * epoch 1, and version 3 has epoch 2. The moves of an inner list follow each other without a heartbeat.
 */
const DIRECTED_WALKS: readonly (readonly (readonly Move[])[])[] = [
  // One heartbeat returns to epoch 0 and brings another topology for the withdrawn epoch.
  [
    [{ kind: 'joinVersion', index: C, version: 1 }],
    [
      { kind: 'leave', index: C },
      { kind: 'joinVersion', index: C, version: 2 },
    ],
  ],
  // The newest of three versions leaves.
  [
    [{ kind: 'joinVersion', index: C, version: 1 }],
    [
      { kind: 'leave', index: B },
      { kind: 'joinVersion', index: B, version: 3 },
    ],
    [{ kind: 'leave', index: B }],
  ],
];

/**
 * Takes each directed walk with the versions of a seed, and lets the group settle after each list of
 * moves. A move is skipped if it is not enabled, such as the leave of a member whose join was refused.
 *
 * @throws Error with the path if a walk violates an invariant.
 */
export function directRollout(seed: number): void {
  const generated = rolloutSetup(seed);
  const rollout: Setup = { ...generated, faults: { ...generated.faults, leaves: true } };
  const schedule = new FairSchedule(rollout);
  for (const stages of DIRECTED_WALKS) {
    let { state } = initialState(rollout);
    const path: Move[] = [];
    const take = (move: Move): void => {
      const step = { before: state, move, transition: applyMove(rollout, state, move) };
      path.push(move);
      state = step.transition.state;
      const failure = checkTransition(rollout, step, {}) ?? checkState(rollout, state);
      if (failure !== undefined) throw new Error(renderTrace(rollout, path, failure));
    };
    const isEnabled = ({ kind, index }: Move) =>
      enabledMoves(rollout, state).some((move) => move.kind === kind && move.index === index);
    for (const moves of stages) {
      for (const move of moves) if (isEnabled(move)) take(move);
      const liveness = schedule.follow(state);
      if (typeof liveness !== 'number')
        throw new Error(renderTrace(rollout, [...path, ...liveness.path], liveness.failure));
      for (let next = fairMove(rollout, state); next; next = fairMove(rollout, state))
        take(next.move);
    }
  }
}

function countEvents(reached: Reached): (step: Step) => void {
  const count = (event: string, hasHappened = true) => {
    if (hasHappened) reached[event] = (reached[event] ?? 0) + 1;
  };
  let [departure, hasLoaded] = ['', false];
  return ({ before, move: { kind }, transition: { state } }) => {
    const { coordinator } = before;
    const [old, next] = [coordinator.entry.group, state.coordinator.entry.group];
    if (old?.topology === undefined || next?.topology === undefined) return;
    if (hasCurrentMember(before))
      departure = kind === 'leave' ? 'a leave' : kind.endsWith('Expires') ? 'a timeout' : 'a join';
    hasLoaded ||= kind === 'restart';
    const hasStaleMember = [...next.members.keys()].some((id) => old.members.has(id));
    if (old.topology === next.topology || !hasStaleMember) return;
    const { epoch } = next.topology;
    if (epoch >= old.topology.epoch) {
      const isWithdrawn = old.otherTopologies?.some((other) => other.epoch === epoch) === true;
      hasLoaded = false;
      count('an update');
      count('an update that reuses a withdrawn epoch', isWithdrawn);
      count('an update that skips a withdrawn epoch', epoch > old.topology.epoch + 1);
      return;
    }
    const isReplaced = [...old.members.values()].some(
      ({ memberEpoch, topologyEpoch }) => memberEpoch < 0 && topologyEpoch > epoch,
    );
    count(`a return after ${isReplaced ? 'the replacement of a static member' : departure}`);
    count('a return after a load', hasLoaded);
    count('a return to patterns', hasPatterns(next.topology));
    count('a return to an epoch above 0', epoch > 0);
    count('a return during an assignor run', coordinator.entry.transient.run !== undefined);
  };
}
