import { join } from 'node:path';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { describeResult, type ProblemFile } from '../../../src/problem/problem-file.ts';
import { stringifyProblem } from '../../../src/problem/write-problem-file.ts';
import { projectRoot } from '../oracle.ts';

/** The grader's verdict on an assignment. Metrics that do not apply are null. */
export type Grade = {
  readonly rules: Readonly<Record<string, number>>;
  readonly q: Readonly<Record<string, number | null>>;
  readonly diversity: Readonly<Record<string, number | null>>;
};

type Grader = { grade(problemFile: ProblemFile, result: object): Grade };

/** Loads the independent grader in test/oracle and returns a function that grades a result. */
export async function openGrader(): Promise<
  (problem: AssignmentProblem, result: AssignmentResult) => Grade
> {
  const { grade } = (await import(join(projectRoot, 'test/oracle/cells.mjs'))) as Grader;
  return (problem, result) =>
    grade(JSON.parse(stringifyProblem(problem)), describeResult(problem, result));
}
