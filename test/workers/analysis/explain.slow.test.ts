import { expect } from 'chai';
import type { AssignmentProblem } from '../../../machines/model/assignment.ts';
import { assignAndAnalyze } from '../../support/assignors/analyze.ts';
import { withoutDuplicateClaims } from '../../support/assignors/assignment.ts';
import { forEachState } from '../../support/assignors/assignment-scenario.ts';
import { MovePredicates } from '../../support/assignors/move-predicates.ts';
import { isReplay, seeds } from '../../support/seeds.ts';

const SEEDS = seeds(40);

describe('explainMoves()', () => {
  for (const assignor of ['sticky', 'balanced', 'highly_available', "Kafka's sticky"] as const) {
    it(`reports the first applicable reason for exactly the moves of ${assignor}`, () => {
      const reported = { all: 0, assignor: 0 };
      for (const seed of SEEDS) {
        forEachState(seed, 'small', (scenario) => {
          const isKafka = assignor === "Kafka's sticky";
          const deduplicated = withoutDuplicateClaims(scenario.problem);
          const problem = isKafka ? toKafkaProblem(deduplicated) : { ...deduplicated, assignor };
          const { result, moves } = assignAndAnalyze(problem);
          const oracle = new MovePredicates(problem, result);
          const explained = moves.map(({ role, task, to }) => `${role} ${task} ${to}`).sort();
          expect(explained).to.deep.equal(oracle.expectedMoves());
          for (const move of moves) {
            expect(move.why, JSON.stringify(move)).to.deep.equal(oracle.reasonFor(move));
            reported.all += 2;
            for (const reason of Object.values(move.why))
              if (reason === 'assignor') reported.assignor++;
          }
          return result;
        });
      }
      // The catch-all reason `assignor` must be rare, or the specific reasons are incomplete.
      if (!isReplay) expect(reported.assignor / reported.all).to.be.below(0.03);
    });
  }
});

describe('analyzeAssignment()', () => {
  it('is independent of input order', () => {
    for (const seed of SEEDS) {
      forEachState(seed, 'small', (scenario) => {
        const { result, ...reported } = assignAndAnalyze(scenario.problem);
        const { result: _, ...again } = assignAndAnalyze(scenario.shuffled());
        expect(again).to.deep.equal(reported);
        return result;
      });
    }
  });
});

/** Makes all members eligible and removes warm-up tasks, as Kafka's algorithm requires. */
function toKafkaProblem(problem: AssignmentProblem): AssignmentProblem {
  const members = problem.members.map((member) => ({ ...member, topologyEpoch: 1, warmup: [] }));
  return { ...problem, members, placeAsKafka: true };
}
