import { expect } from 'chai';
import { type Grade, grade } from '../../../bench/assign/grader/grade.ts';
import type { QualityMetrics } from '../../../machines/model/assignment-analysis.ts';
import { describeResult } from '../../../src/problem/problem-file.ts';
import { assignAndAnalyze } from '../../support/assignors/analyze.ts';
import { withoutDuplicateClaims } from '../../support/assignors/assignment.ts';
import { forEachState } from '../../support/assignors/assignment-scenario.ts';
import { stringifyProblem } from '../../support/assignors/stringify-problem.ts';
import { seeds } from '../../support/seeds.ts';

const SEEDS = seeds(40);

describe('computeQualityMetrics()', () => {
  for (const assignor of ['sticky', 'balanced', 'highly_available'] as const) {
    it(`matches the independent grader for ${assignor} on random groups`, () => {
      for (const seed of SEEDS) {
        forEachState(seed, 'small', (scenario) => {
          // The grader counts tasks with two owners or two roles differently.
          const problem = withoutDuplicateClaims({ ...scenario.problem, assignor });
          const { result, quality } = assignAndAnalyze(problem);
          const graded = grade(
            JSON.parse(stringifyProblem(problem)),
            describeResult(problem, result),
          );
          expect(toGraderMetrics(quality)).to.deep.equal(measured(graded));
          expect(quality.unassigned).to.equal(
            result.unassigned.reduce((count, { partitions }) => count + partitions.length, 0),
          );
          return result;
        });
      }
    });
  }
});

function toGraderMetrics(metrics: QualityMetrics): Record<string, unknown> {
  const share = (part: number, whole: number) => (whole > 0 ? rounded(part / whole) : null);
  return {
    Q1: metrics.statefulSpread,
    Q2: metrics.activeSpread,
    Q4b: rounded(metrics.loadSpread),
    moved: metrics.moved,
    movedx: metrics.moved - metrics.leastMoved,
    Q7x: metrics.statefulMoved - metrics.leastStatefulMoved,
    Q5: share(metrics.held - metrics.moved, metrics.held),
    Q8sm: share(metrics.statefulHeld - metrics.statefulMoved, metrics.statefulHeld),
    Q8bp: share(metrics.copiesKept, metrics.copiesHeld),
    built: metrics.copiesBuilt,
    Q9: share(metrics.statesReused, metrics.statesOnDisk),
    diversity: Object.fromEntries(
      metrics.tagDiversity
        .filter(({ diversity }) => diversity !== null)
        .map(({ tag, diversity }) => [tag, rounded(diversity)]),
    ),
  };
}

function measured({ q, diversity }: Grade): Record<string, unknown> {
  const names = ['Q1', 'Q2', 'Q4b', 'moved', 'movedx', 'Q7x', 'Q5', 'Q8sm', 'Q8bp', 'built', 'Q9'];
  return {
    ...Object.fromEntries(names.map((name) => [name, rounded(q[name])])),
    diversity: Object.fromEntries(
      Object.entries(diversity ?? {})
        .filter(([, value]) => value !== null)
        .map(([tag, value]) => [tag, rounded(value)]),
    ),
  };
}

/** Rounds away floating-point differences caused by the order of summation. */
function rounded(value: number | null | undefined): number | null {
  return value === null || value === undefined ? null : Number(value.toFixed(9));
}
