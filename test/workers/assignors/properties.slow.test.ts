import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../../support/assignors/assignment.ts';
import {
  byMember,
  countActives,
  spread,
  statefulMoves,
  subtopologyExcess,
  withActivesOnly,
} from '../../support/assignors/assignment-measures.ts';
import { forEachState } from '../../support/assignors/assignment-scenario.ts';
import { expectReferenceOrBetter } from '../../support/assignors/state-use.ts';
import { referenceBalanced } from '../../support/reference/balanced.ts';
import { referenceHighlyAvailable } from '../../support/reference/highly-available.ts';
import { isReplay, seeds } from '../../support/seeds.ts';

const SMALL = seeds(100);
const LARGE = seeds(2);

for (const assignor of ['balanced', 'highly_available'] as const) {
  describe(`${assignor} over random groups that change`, () => {
    const withAssignor = (problem: AssignmentProblem): AssignmentProblem => ({
      ...problem,
      assignor,
    });

    it('satisfies H1 to H6, converges and ignores input order', () => {
      for (const seed of SMALL) {
        forEachState(seed, 'small', (scenario) => {
          const problem = withAssignor(scenario.problem);
          const result = assignDirectly(problem);
          expect(byMember(withAssignor(scenario.shuffled())), 'P2').to.deep.equal(
            byMember(problem),
          );
          const rounds = roundsToConverge(problem, result);
          expect(rounds, 'P4: rounds to a fixed point').to.be.at.most(ROUNDS_MAX);
          return result;
        });
      }
    });

    it('is unaffected by order-preserving renames and unused tag keys', () => {
      for (const seed of SMALL) {
        forEachState(seed, 'small', (scenario) => {
          const problem = withAssignor(scenario.problem);
          const members = problem.members.map((m) => ({
            ...m,
            memberId: `é${m.memberId}`,
            processId: `\u{1f600}${m.processId}`,
          }));
          const result = assignDirectly(problem);
          expect(assignDirectly({ ...problem, members }), 'P3').to.deep.equal(result);
          const withoutTags = assignDirectly({ ...problem, rackAwareAssignmentTags: [] });
          const unknownTags = { ...problem, rackAwareAssignmentTags: ['nobody', 'has'] };
          expect(assignDirectly(unknownTags), 'P6').to.deep.equal(withoutTags);
          return result;
        });
      }
    });

    it('balances stateful and total active tasks optimally (Q1, Q2)', () => {
      for (const seed of SMALL) {
        forEachState(seed, 'small', (scenario) => {
          const owned = withActivesOnly(withAssignor(scenario.problem));
          const result = assignDirectly(owned);
          const memberCount = owned.members.length;
          const stateful = countActives(owned, result, true);
          const best = (counts: readonly number[]) =>
            counts.reduce((a, b) => a + b, 0) % memberCount === 0 ? 0 : 1;
          expect(spread(stateful), 'Q1').to.equal(best(stateful));
          // Within a process, `balanced` counts both roles together, so measure without standbys.
          const alone = { ...owned, numStandbyReplicas: 0 };
          const all = countActives(
            owned,
            assignor === 'balanced' ? assignDirectly(alone) : result,
            false,
          );
          expect(spread(all), 'Q2').to.equal(best(all));
          return assignDirectly(withAssignor(scenario.problem));
        });
      }
    });

    it('satisfies H1 to H6 and converges in large groups', () => {
      for (const seed of LARGE) {
        forEachState(seed, 'large', (scenario) => {
          const problem = withAssignor(scenario.problem);
          const result = assignDirectly(problem);
          expect(roundsToConverge(problem, result)).to.be.below(10);
          return result;
        });
      }
    }).timeout(60_000);
  });
}

for (const [assignor, reference] of [
  ['balanced', referenceBalanced],
  ['highly_available', referenceHighlyAvailable],
] as const) {
  describe(`${assignor} and its reference`, () => {
    it('agree on every group, unless a revision is better', () => {
      for (const seed of seeds(50)) {
        forEachState(seed, 'small', (scenario) => {
          const problem = { ...scenario.problem, assignor };
          const result = assignDirectly(problem);
          if (assignor === 'balanced')
            expect(result, `seed ${seed}`).to.deep.equal(reference(problem));
          else expectReferenceOrBetter(problem, reference, `seed ${seed}`);
          return result;
        });
      }
    });
  });
}

describe('highly_available compared with balanced', () => {
  it('balances at least as well and moves less than a tenth as many stateful tasks', () => {
    const moves = { balanced: 0, highly_available: 0 };
    const excess = { balanced: 0, highly_available: 0 };
    // The sums of Q3 are close, so 100 groups do not suffice to compare them.
    for (const seed of seeds(400)) {
      forEachState(seed, 'small', ({ problem }) => {
        const owned = withActivesOnly(problem);
        const measured = (['balanced', 'highly_available'] as const).map((assignor) => {
          const result = assignDirectly({ ...owned, assignor });
          moves[assignor] += statefulMoves(owned, result);
          excess[assignor] += subtopologyExcess(owned, result);
          return {
            Q1: spread(countActives(owned, result, true)),
            Q2: spread(countActives(owned, result, false)),
          };
        });
        const [theirs = NONE, ours = NONE] = measured;
        expect(ours.Q1, 'Q1').to.be.at.most(theirs.Q1);
        expect(ours.Q2, 'Q2').to.be.at.most(theirs.Q2);
        return assignDirectly({ ...problem, assignor: 'highly_available' });
      });
    }
    if (isReplay) return;
    expect(moves.highly_available / moves.balanced, 'moves').to.be.below(0.1);
    expect(excess.highly_available, 'Q3').to.be.at.most(excess.balanced);
  }).timeout(60_000);
});

describe('highly_available with a stale member that has no tasks', () => {
  it('moves nothing on a second run', () => {
    const problem = assignmentProblem({
      assignor: 'highly_available',
      subtopologies: [{ subtopologyId: '0', taskCount: 9, stateful: true }],
      members: [
        assignmentMember('a'),
        assignmentMember('b', { active: tasks({ 0: [1, 3] }) }),
        assignmentMember('c', { processId: 'P2', topologyEpoch: 0 }),
      ],
    });
    const first = assignDirectly(problem);
    expect(first).to.deep.equal({
      members: [
        { active: tasks({ 0: [0, 4, 6, 7, 8] }), standby: [] },
        { active: tasks({ 0: [1, 2, 3, 5] }), standby: [] },
        { active: [], standby: [] },
      ],
      unassigned: [],
    });
    expect(assignDirectly(applyResult(problem, first))).to.deep.equal(first);
    expect(first).to.deep.equal(referenceHighlyAvailable(problem));
  });
});

const NONE = { Q1: 0, Q2: 0 };
const ROUNDS_MAX = 4;

/** Reruns the assignor on its own result until it is stable, for at most 10 rounds. */
function roundsToConverge(problem: AssignmentProblem, first: AssignmentResult): number {
  let current = problem;
  let latest = first;
  for (let round = 1; ; round++) {
    current = applyResult(current, latest);
    const next = assignDirectly(current);
    if (round === 10 || JSON.stringify(next) === JSON.stringify(latest)) return round;
    latest = next;
  }
}
