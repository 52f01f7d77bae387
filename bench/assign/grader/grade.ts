import type { ProblemFile } from '../../../src/problem/problem-file.ts';
import { type AssignorOutput, isAssignorAbsent } from '../cases.ts';
import { buildGroup } from './group.ts';
import { checkInvariants, type ReportViolation, recordAssignment } from './invariants.ts';
import { type Metrics, measureDiversity, measureQuality, minimumSpread } from './quality.ts';

/**
 * The validity and quality of one assignment. The property names are JSON keys in the output of
 * `test/oracle/cells.mjs grade --json`.
 */
export type Grade = {
  /**
   * `absent`: the implementation lacks the assignor. `refused`: it correctly rejected a group
   * without members. `failed`: it returned any other error.
   */
  readonly state: 'graded' | 'absent' | 'refused' | 'failed';
  /** The number of violations of each invariant. */
  readonly rules: Readonly<Record<string, number>>;
  /** The first violation of each invariant. */
  readonly examples: Readonly<Record<string, string>>;
  /** The quality metrics, under keys such as Q1 that docs/reference/assignors.md defines. */
  readonly q: Metrics;
  /** The best possible values of the balance metrics. */
  readonly best?: Metrics;
  /** Replica diversity by tag. */
  readonly diversity?: Metrics;
};

/**
 * Checks the invariants of any assignor's output and measures its quality.
 *
 * The grader deliberately shares no logic with the validation and analysis in workers/, so that
 * tests can compare the two.
 */
export function grade(problem: ProblemFile, output: AssignorOutput | undefined): Grade {
  const rules: Record<string, number> = {};
  const examples: Record<string, string> = {};
  const report: ReportViolation = (code, message) => {
    rules[code] = (rules[code] ?? 0) + 1;
    examples[code] ??= message;
  };
  const withoutMetrics = (state: Grade['state']): Grade => ({ state, rules, examples, q: {} });
  if (output === undefined || isAssignorAbsent(output)) return withoutMetrics('absent');

  const group = buildGroup(problem);
  const hasMembers = group.members.length > 0;
  if (output.error) {
    if (group.tasks.length > 0 && !hasMembers) return withoutMetrics('refused');
    report('ERROR', output.error);
    return withoutMetrics('failed');
  }

  recordAssignment(group, output.assignment ?? {}, report);
  checkInvariants(group, new Set(output.unassigned), report);
  const diversity = measureDiversity(group);
  const best = hasMembers
    ? {
        Q1: minimumSpread(group, group.statefulTasks),
        Q2: minimumSpread(group, group.tasks),
        Q3: 0,
      }
    : {};
  return { state: 'graded', rules, examples, q: measureQuality(group, diversity), best, diversity };
}
