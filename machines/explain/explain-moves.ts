import { runToCompletion } from '../lib/run-to-completion.ts';
import {
  type AssignmentAnalysis,
  MOVED_TASKS_MAX,
  type MovedTasks,
  type PendingExplanation,
  type TargetChange,
  type TargetReport,
} from '../model/assignment-analysis.ts';
import { countTasks, hasTask, taskKeys, formatTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { findMoves, type MoveGroup, type ReasonLookup } from './moves.ts';
import { reasonText } from './reason-text.ts';

/** Lines of one target in the journal; a count stands for the rest. */
export const LINES_MAX = 20;
/** Tasks named in one line; a count stands for the rest. */
const TASKS_PER_LINE = 20;

/** What a run that a target comes from says of it, and whose it was. */
export type AnalyzedRun = { readonly assignor: string; readonly analysis: AssignmentAnalysis };

/** What the journal is told of a target. */
export type TargetExplanation = {
  readonly because: readonly string[];
  readonly report: TargetReport | undefined;
};

/** Tells of a target, with reasons if there are any; stops now and then, as {@link findMoves}. */
export function* explainTarget(
  { assignor, changes, group }: PendingExplanation,
  analysis: AssignmentAnalysis | undefined,
): Generator<void, TargetExplanation> {
  const because: string[] = [];
  const collector = { group, explain: (line: string) => void because.push(line) };
  const report = yield* explainMoves(collector, changes, analysis && { assignor, analysis });
  return { because, report };
}

/** Says in one go what moves; for a target whose run nobody looks back on. */
export function explainTargetChanges(
  builder: DecisionBuilder,
  changes: readonly TargetChange[],
): void {
  runToCompletion(explainMoves(builder, changes, undefined));
}

/**
 * Says which active tasks got another owner, which lost theirs, where copies are to be, and why: one line for all tasks
 * that go the same way for the same reason. Of a told run the figures, and the moves one by one, come
 * back for the journal.
 */
export function* explainMoves(
  builder: Pick<DecisionBuilder, 'group' | 'explain'>,
  changes: readonly TargetChange[],
  run: AnalyzedRun | undefined,
): Generator<void, TargetReport | undefined> {
  const prefix = `Target of epoch ${builder.group.assignmentEpoch}`;
  const limits = { groups: LINES_MAX, tasks: MOVED_TASKS_MAX };
  const { groups, taskCount } = yield* findMoves(changes, reasonLookupFor(builder, run), limits);
  const lines = groups.map(
    (moveGroup): JournalLine => ({
      tasks: moveGroup.tasks,
      phrase: (isSingular) => movePhrase(moveGroup, isSingular, run),
    }),
  );
  if (taskCount === 0) builder.explain(`${prefix}: nothing moves`);
  writeLines(builder, prefix, lines, taskCount - countLineTasks(lines));
  return run && buildReport(run, groups, taskCount);
}

/**
 * Says one line for each way, at most {@link LINES_MAX}; a count stands for the rest.
 *
 * @param unlistedTasks how many tasks there are beside those of `moves`.
 */
export function writeLines(
  builder: Pick<DecisionBuilder, 'explain'>,
  prefix: string,
  lines: readonly JournalLine[],
  unlistedTasks = 0,
): void {
  for (const { tasks, phrase } of lines.slice(0, LINES_MAX)) {
    const [before, after] = phrase(countTasks(tasks) === 1);
    builder.explain(`${prefix}: ${before}${formatTasks(tasks, TASKS_PER_LINE)} ${after}`);
  }
  const omitted = countLineTasks(lines.slice(LINES_MAX)) + unlistedTasks;
  if (omitted > 0)
    builder.explain(`${prefix}: and ${omitted} more ${omitted === 1 ? 'move' : 'moves'}`);
}

/** Tasks that go the same way, and the words before and after them. */
export type JournalLine = {
  readonly tasks: TaskList;
  readonly phrase: (isSingular: boolean) => readonly [string, string];
};

/** What the run says of a task that is new to its member; where it is not new, whether the member has it. */
function reasonLookupFor(
  { group }: Pick<DecisionBuilder, 'group'>,
  run: AnalyzedRun | undefined,
): ReasonLookup {
  if (run === undefined) return () => () => undefined;
  const { reasons } = run.analysis;
  return (memberId, role, subtopologyId) => {
    const held = group.members.get(memberId)?.assigned[role] ?? NO_TASKS;
    const reasonOf =
      role === 'active'
        ? reasons.forActives(subtopologyId)
        : reasons.forStandbys(memberId, subtopologyId);
    return (partition) =>
      reasonOf(partition) ?? (hasTask(held, subtopologyId, partition) ? 'held' : undefined);
  };
}

/** The words before and after the names of the tasks. */
function movePhrase(
  moveGroup: MoveGroup,
  isSingular: boolean,
  run: AnalyzedRun | undefined,
): readonly [string, string] {
  const { role, from, to } = moveGroup;
  const suffix = reasonSuffix(moveGroup, isSingular, run);
  const rolePrefix = role === 'active' ? '' : isSingular ? 'standby of ' : 'standbys of ';
  if (to === undefined)
    return [rolePrefix, `${isSingular ? 'is' : 'are'} taken from ${from}${suffix}`];
  if (from === undefined) return [rolePrefix, `${isSingular ? 'goes' : 'go'} to ${to}${suffix}`];
  return [rolePrefix, `${isSingular ? 'moves' : 'move'} from ${from} to ${to}${suffix}`];
}

function reasonSuffix(
  { role, to, reason }: MoveGroup,
  isSingular: boolean,
  run: AnalyzedRun | undefined,
): string {
  if (to === undefined) return role === 'standby' ? ': there are to be fewer' : '';
  if (reason === undefined || run === undefined) return '';
  if (reason === 'held') return `: ${to} has ${isSingular ? 'it' : 'them'} already`;
  const { tasks, statefulTasks, sharers } = run.analysis.quality;
  const shares = { statefulShare: statefulTasks / sharers, activeShare: tasks / sharers };
  return `: ${reasonText(reason, { assignor: run.assignor, to, isSingular, ...shares })}`;
}

function buildReport(
  run: AnalyzedRun,
  groups: readonly MoveGroup[],
  taskCount: number,
): TargetReport {
  const moves: MovedTasks[] = [];
  let remaining = MOVED_TASKS_MAX;
  for (const moveGroup of groups) {
    if (remaining === 0) break;
    const { role, from = null, to = null, reason: why } = moveGroup;
    const tasks = taskKeys(moveGroup.tasks, remaining);
    remaining -= tasks.length;
    const reason = why === undefined || why === 'held' ? null : why;
    moves.push({ role, from, to, reason, said: movePhrase(moveGroup, true, run)[1], tasks });
  }
  return {
    assignor: run.assignor,
    figures: run.analysis.quality,
    moves,
    movesLeftOut: taskCount - (MOVED_TASKS_MAX - remaining),
  };
}

function countLineTasks(lines: readonly JournalLine[]): number {
  return lines.reduce((sum, { tasks }) => sum + countTasks(tasks), 0);
}
