import { writeFileSync } from 'node:fs';
import type { AssignedRun } from '../../../actors/ports.ts';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import { toGroupProblem } from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { countTasks } from '../../../machines/model/task-list.ts';
import { findMissingTags, missingTagText } from '../../../machines/state/client-tags.ts';
import { AssignorModules } from '../../../workers/plugins/assignor-modules.ts';
import { AssignorError, AssignorPool } from '../../../workers/pool.ts';
import { type AssignorModule, resolveModulePaths } from '../../config/assignor-modules.ts';
import type { AssignorConfig } from '../../config/config.ts';
import { resolveConfig } from '../../config/resolve.ts';
import { escapeLine } from '../../lib/escape.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { editProblem, type ProblemEdits } from '../../problem/edit-problem.ts';
import { contestedActives, findMoves } from '../../problem/moves.ts';
import { type ProblemFile, problemFromFile } from '../../problem/problem-file.ts';
import { ProblemFileError } from '../../problem/validators.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';
import { formatJson } from '../output/table.ts';
import { type ProblemSource, readProblem } from './read-problem.ts';
import {
  type AssignorResult,
  formatProblemHeader,
  formatResults,
  summarizeProblem,
} from './results.ts';

export type AssignOptions = {
  readonly source: ProblemSource;
  readonly edits: ProblemEdits;
  /** Defaults to `modules`, or to the problem's assignor if there are none. */
  readonly assignors?: readonly string[];
  /** Custom assignors. Paths are relative to the working directory. */
  readonly modules: readonly AssignorModule[];
  /** Runs all assignors, unless `assignors` is given. */
  readonly compare: boolean;
  /** The file in which to save the edited problem. */
  readonly write?: string | undefined;
  /** The maximum number of moves to show. */
  readonly limit: number;
  readonly json: boolean;
};

const RUN_DEADLINE_MS = 60_000;

/**
 * Runs `headgate assign`, which prints what each assignor would move without changing the group.
 */
export async function assign(options: AssignOptions, io: CommandIo): Promise<void> {
  const { config } = resolveConfig({});
  const modules = resolveModulePaths('.', options.modules);
  const known = [...ASSIGNORS, ...modules.map(({ name }) => name)];
  validateAssignorNames(options.assignors ?? [], known);
  const original = await readProblem(options.source, io);
  const problem = applyEdits(original, options);
  if (options.write !== undefined) writeFile(options.write, problem);
  const selected = selectAssignors(options, problem, known);
  const runnable = selected.filter((name) => known.includes(name));
  const completed = await runAssignors(problem, runnable, { ...config.assignor, modules });
  const results = selected.map(
    (assignor) =>
      completed.find((result) => result.assignor === assignor) ?? {
        assignor,
        error: notLoadedMessage(assignor),
      },
  );
  for (const { name } of modules.filter((module) => !selected.includes(module.name))) {
    io.err(`Skipping module "${name}": it is not selected by --assignor\n`);
  }
  warnAboutMissingTags(problem, options.edits, io);
  warnAboutDuplicateOwners(problem, io);
  if (options.json) io.out(formatJson({ problem: summarizeProblem(problem), answers: results }));
  else io.out(`${formatProblemHeader(problem)}\n${formatResults(problem, results, options.limit)}`);
  const errors = completed.flatMap((result) => ('error' in result ? [result.error] : []));
  if (errors.length === 0) return;
  throw new CommandError(
    results.length === 1
      ? `Assignor ${selected.join()} failed: ${errors.join()}`
      : `${errors.length} of ${results.length} assignors failed`,
  );
}

/**
 * Selects the assignors to run. A comparison includes the problem's assignor even if it is not
 * loaded, so that the output can explain why it has no result.
 */
function selectAssignors(
  { assignors, compare, modules }: AssignOptions,
  { assignor = ASSIGNORS[0] }: ProblemFile,
  known: readonly string[],
): readonly string[] {
  if (assignors !== undefined) return [...new Set(assignors)];
  if (compare) return [...new Set([...known, assignor])];
  if (modules.length > 0) return modules.map(({ name }) => name);
  if (known.includes(assignor)) return [assignor];
  throw new CommandError(
    escapeLine(`Cannot run assignor "${assignor}": ${notLoadedMessage(assignor)}`),
    {
      exitCode: EXIT_USAGE,
    },
  );
}

function notLoadedMessage(assignor: string): string {
  return `not a built-in assignor (${ASSIGNORS.join(', ')}). Load it with --module ${assignor}=PATH, or select another with --assignor.`;
}

function validateAssignorNames(assignors: readonly string[], known: readonly string[]): void {
  const unknown = assignors.find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new CommandError(
    `Unknown assignor "${unknown}". Use one of ${known.join(', ')}, or load it with --module ${unknown}=PATH.`,
    { exitCode: EXIT_USAGE },
  );
}

function applyEdits(problem: ProblemFile, { edits, assignors = [] }: AssignOptions): ProblemFile {
  try {
    return editProblem(problem, {
      ...edits,
      ...(assignors.length === 1 && { assignor: assignors[0] }),
    });
  } catch (error) {
    if (!(error instanceof ProblemFileError)) throw error;
    throw new CommandError(error.message, { exitCode: EXIT_USAGE });
  }
}

function writeFile(file: string, problem: ProblemFile): void {
  try {
    writeFileSync(file, `${JSON.stringify(problem)}\n`);
  } catch (error) {
    throw new CommandError(`Cannot write ${file}: ${describeFileError(error)}`);
  }
}

/** Uses the worker pool, so that results are validated exactly as they are in a coordinator. */
async function runAssignors(
  problem: ProblemFile,
  assignors: readonly string[],
  config: AssignorConfig,
): Promise<readonly AssignorResult[]> {
  // Discard the log: failures and missing standbys already appear in the results.
  const log = { warn() {}, info() {} };
  const modules = await AssignorModules.open({
    modules: config.modules.filter(({ name }) => assignors.includes(name)),
    timeoutMs: config.moduleTimeoutMs,
    memoryMaxBytes: config.moduleMemoryMaxBytes,
    log,
  });
  const pool = new AssignorPool({ threads: 1, queueMax: 1, log, modules });
  try {
    const results: AssignorResult[] = [];
    for (const assignor of assignors) {
      const input = toGroupProblem({ ...problemFromFile(problem), assignor });
      const run = pool.assign(input, { deadlineMs: RUN_DEADLINE_MS });
      results.push(
        await run.then((output) => toResult(problem, assignor, output), failureHandler(assignor)),
      );
    }
    return results;
  } finally {
    await pool.close();
    await modules.close();
  }
}

async function toResult(
  problem: ProblemFile,
  assignor: string,
  run: AssignedRun,
): Promise<AssignorResult> {
  const { fallback, targets } = run;
  if (fallback !== undefined) {
    return { assignor, error: fallback.reason };
  }
  const analysis = await run.analysis;
  if (analysis === undefined) {
    return { assignor, error: `The analysis of the assignment by ${assignor} timed out` };
  }
  const { quality } = analysis;
  const required = quality.statefulTasks * (problem.configs?.numStandbyReplicas ?? 0);
  const placed = [...targets].reduce((sum, { standby }) => sum + countTasks(standby), 0);
  const moves = findMoves(problem, run, analysis);
  const standbys = moves.filter(({ role, to }) => role === 'standby' && to !== null);
  const standbysUnowned = standbys.filter(({ from }) => from === null).length;
  return {
    assignor,
    moves,
    figures: quality,
    activesUnowned: quality.tasks - quality.held,
    standbysMoved: standbys.length - standbysUnowned,
    standbysUnowned,
    standbysMissing: Math.max(0, required - placed),
  };
}

function failureHandler(assignor: string): (error: unknown) => AssignorResult {
  return (error) => {
    if (error instanceof AssignorError) return { assignor, error: error.message };
    throw error;
  };
}

/**
 * Warns about tasks that are active on several members. This is not an error, because a problem
 * saved from a group with an unresponsive member can contain such tasks.
 */
function warnAboutDuplicateOwners(problem: ProblemFile, io: CommandIo): void {
  const contested = contestedActives(problem);
  if (contested.length === 0) return;
  const descriptions = contested.map(
    ({ task, memberIds }) => `${task} (${truncateList(memberIds)})`,
  );
  const subject = contested.length === 1 ? '1 task is' : `${contested.length} tasks are`;
  const isKafkaCompatible = problem.configs?.placeAsKafka === true;
  const exception = isKafkaCompatible
    ? " (Kafka-compatible sticky uses the last in Kafka's order)"
    : '';
  const ownerRule = `The member with the lowest id counts as the owner${exception}.`;
  const line = `${subject} active on several members: ${truncateList(descriptions)}. ${ownerRule}`;
  io.err(`${escapeLine(line)}\n`);
}

/** Warns about members without a rack-aware tag, since assignors cannot tell where they run. */
function warnAboutMissingTags(
  problem: ProblemFile,
  { addMembers = [] }: ProblemEdits,
  io: CommandIo,
): void {
  const members = problem.members.map(({ id, process, tags = {} }) => ({
    memberId: id,
    clientId: '',
    processId: process,
    clientTags: Object.entries(tags).map(([key, value]) => ({ key, value })),
  }));
  const missingTags = findMissingTags(members, problem.configs?.rackAwareAssignmentTags ?? []);
  for (const missingTag of missingTags)
    io.err(`${escapeLine(missingTagText(missingTag, members))}\n`);
  // A tag that no member has is probably misspelled, so do not suggest adding it.
  const tagsInUse = missingTags.filter(({ memberIds }) => memberIds.length < members.length);
  for (const { id } of addMembers.length === 0 ? [] : problem.members.slice(-addMembers.length)) {
    const missing = tagsInUse
      .filter(({ memberIds }) => memberIds.includes(id))
      .map(({ tag }) => tag);
    if (missing.length === 0) continue;
    const example = missing.map((key) => `,${key}=VALUE`).join('');
    io.err(
      `Member "${id}" has no tag ${missing.join(', ')}: add it with --add-member ID@PROCESS${example}\n`,
    );
  }
}
