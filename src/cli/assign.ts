import { writeFileSync } from 'node:fs';
import type { AssignedRun } from '../../actors/ports.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import { toGroupProblem } from '../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../machines/model/assignors.ts';
import { countTasks } from '../../machines/model/task-list.ts';
import { findMissingTags, missingTagText } from '../../machines/state/client-tags.ts';
import { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { AssignorError, AssignorPool } from '../../workers/pool.ts';
import { type AssignorModule, modulesIn } from '../config/assignor-modules.ts';
import type { AssignorConfig } from '../config/config.ts';
import { resolveConfig } from '../config/resolve.ts';
import { editProblem, type ProblemEdits } from '../problem/edit-problem.ts';
import { contestedActives, findMoves } from '../problem/moves.ts';
import { type ProblemFile, problemFromFile } from '../problem/problem-file.ts';
import { ProblemFileError } from '../problem/shape.ts';
import { type Answer, answersText, headText, summaryOf } from './assign-text.ts';
import { CommandError, type CommandIo, WRONGLY_ASKED } from './command-io.ts';
import { whyUnwritable } from './file-reason.ts';
import { plainEntry } from './plain-text.ts';
import { type ProblemSource, readProblem } from './read-problem.ts';
import { jsonText } from './table.ts';

export type AssignOptions = {
  readonly from: ProblemSource;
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
  const modules = modulesIn('.', options.modules);
  const known = [...ASSIGNORS, ...modules.map(({ name }) => name)];
  refuseUnknown(options.assignors ?? [], known);
  const read = await readProblem(options.from, io);
  const cell = edited(read, options);
  if (options.write !== undefined) writeFile(options.write, cell);
  const asked = assignorsFor(options, cell, known);
  const able = asked.filter((name) => known.includes(name));
  const found = await ask(cell, able, { ...config.assignor, modules });
  const answers = asked.map(
    (assignor) =>
      found.find((answer) => answer.assignor === assignor) ?? {
        assignor,
        error: notHere(assignor),
      },
  );
  for (const { name } of modules.filter((module) => !asked.includes(module.name))) {
    io.err(`Skipping module "${name}": it is not selected by --assignor\n`);
  }
  warnOfLackedTags(cell, options.edits, io);
  warnOfContested(cell, io);
  if (options.json) io.out(jsonText({ problem: summaryOf(cell), answers }));
  else io.out(`${headText(cell)}\n${answersText(answers, options.limit)}`);
  const errors = found.flatMap((answer) => ('error' in answer ? [answer.error] : []));
  if (errors.length === 0) return;
  throw new CommandError(
    answers.length === 1
      ? `Assignor ${asked.join()} failed: ${errors.join()}`
      : `${errors.length} of ${answers.length} assignors failed`,
  );
}

/**
 * Selects the assignors to run. A comparison includes the problem's assignor even if it is not
 * loaded, so that the output can explain why it has no result.
 */
function assignorsFor(
  { assignors, compare, modules }: AssignOptions,
  { assignor = ASSIGNORS[0] }: ProblemFile,
  known: readonly string[],
): readonly string[] {
  if (assignors !== undefined) return [...new Set(assignors)];
  if (compare) return [...new Set([...known, assignor])];
  if (modules.length > 0) return modules.map(({ name }) => name);
  if (known.includes(assignor)) return [assignor];
  throw new CommandError(plainEntry(`Cannot run assignor "${assignor}": ${notHere(assignor)}`), {
    exitCode: WRONGLY_ASKED,
  });
}

function notHere(assignor: string): string {
  return `not a built-in assignor (${ASSIGNORS.join(', ')}). Load it with --module ${assignor}=PATH, or select another with --assignor.`;
}

function refuseUnknown(assignors: readonly string[], known: readonly string[]): void {
  const unknown = assignors.find((name) => !known.includes(name));
  if (unknown === undefined) return;
  throw new CommandError(
    `Unknown assignor "${unknown}". Use one of ${known.join(', ')}, or load it with --module ${unknown}=PATH.`,
    { exitCode: WRONGLY_ASKED },
  );
}

function edited(cell: ProblemFile, { edits, assignors = [] }: AssignOptions): ProblemFile {
  try {
    return editProblem(cell, {
      ...edits,
      ...(assignors.length === 1 && { assignor: assignors[0] }),
    });
  } catch (error) {
    if (!(error instanceof ProblemFileError)) throw error;
    throw new CommandError(error.message, { exitCode: WRONGLY_ASKED });
  }
}

function writeFile(file: string, cell: ProblemFile): void {
  try {
    writeFileSync(file, `${JSON.stringify(cell)}\n`);
  } catch (error) {
    throw new CommandError(`Cannot write ${file}: ${whyUnwritable(error)}`);
  }
}

/** Uses the worker pool, so that results are validated exactly as they are in a coordinator. */
async function ask(
  cell: ProblemFile,
  assignors: readonly string[],
  config: AssignorConfig,
): Promise<readonly Answer[]> {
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
    const answers: Answer[] = [];
    for (const assignor of assignors) {
      const problem = toGroupProblem({ ...problemFromFile(cell), assignor });
      const run = pool.assign(problem, { deadlineMs: RUN_DEADLINE_MS });
      answers.push(await run.then((found) => answerOf(cell, assignor, found), failureOf(assignor)));
    }
    return answers;
  } finally {
    await pool.close();
    await modules.close();
  }
}

async function answerOf(cell: ProblemFile, assignor: string, found: AssignedRun): Promise<Answer> {
  const { fallback, targets } = found;
  if (fallback !== undefined) {
    return { assignor, error: fallback.reason };
  }
  const analysis = await found.analysis;
  if (analysis === undefined) {
    return { assignor, error: `The analysis of the assignment by ${assignor} timed out` };
  }
  const { quality: figures } = analysis;
  const wanted = figures.statefulTasks * (cell.configs?.numStandbyReplicas ?? 0);
  const placed = [...targets].reduce((sum, { standby }) => sum + countTasks(standby), 0);
  const moves = findMoves(cell, found, analysis);
  const standbys = moves.filter(({ role, to }) => role === 'standby' && to !== null);
  const standbysUnowned = standbys.filter(({ from }) => from === null).length;
  return {
    assignor,
    moves,
    figures,
    activesUnowned: figures.tasks - figures.held,
    standbysMoved: standbys.length - standbysUnowned,
    standbysUnowned,
    standbysMissing: Math.max(0, wanted - placed),
  };
}

function failureOf(assignor: string): (error: unknown) => Answer {
  return (error) => {
    if (error instanceof AssignorError) return { assignor, error: error.message };
    throw error;
  };
}

/**
 * Warns about tasks that are active on several members. This is not an error, because a problem
 * saved from a group with an unresponsive member can contain such tasks.
 */
function warnOfContested(cell: ProblemFile, io: CommandIo): void {
  const contested = contestedActives(cell);
  if (contested.length === 0) return;
  const named = contested.map(({ task, memberIds }) => `${task} (${truncateList(memberIds)})`);
  const what = contested.length === 1 ? '1 task is' : `${contested.length} tasks are`;
  const isAsKafka = cell.configs?.placeAsKafka === true;
  const counts = `the first by id counts as the owner${isAsKafka ? `The member with the lowest id counts as the owner${isAsKafka ? " (Kafka-compatible sticky uses the last in Kafka's order)" : ''}.` : ''}`;
  const line = `${what} active on several members: ${truncateList(named)}. ${counts}`;
  io.err(`${plainEntry(line)}\n`);
}

/** Warns about members without a rack-aware tag, since assignors cannot tell where they run. */
function warnOfLackedTags(
  cell: ProblemFile,
  { addMembers = [] }: ProblemEdits,
  io: CommandIo,
): void {
  const members = cell.members.map(({ id, process, tags = {} }) => ({
    memberId: id,
    clientId: '',
    processId: process,
    clientTags: Object.entries(tags).map(([key, value]) => ({ key, value })),
  }));
  const lacked = findMissingTags(members, cell.configs?.rackAwareAssignmentTags ?? []);
  for (const each of lacked) io.err(`${plainEntry(missingTagText(each, members))}\n`);
  // A tag that no member has is probably misspelled, so do not suggest adding it.
  const had = lacked.filter(({ memberIds }) => memberIds.length < members.length);
  for (const { id } of addMembers.length === 0 ? [] : cell.members.slice(-addMembers.length)) {
    const missing = had.filter(({ memberIds }) => memberIds.includes(id)).map(({ tag }) => tag);
    if (missing.length === 0) continue;
    const example = missing.map((key) => `,${key}=VALUE`).join('');
    io.err(
      `Member "${id}" has no tag ${missing.join(', ')}: add it with --add-member ID@PROCESS${example}\n`,
    );
  }
}
