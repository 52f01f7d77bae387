import { type Command, InvalidArgumentError, Option } from 'commander';
import { type AssignorModule, modulesOf } from '../config/assignor-modules.ts';
import type { HostPort } from '../config/host-port.ts';
import type { NewMember, ProblemEdits } from '../problem/edit-problem.ts';
import { PROBLEM_STANDBYS_MAX, TAG_KEYS_MAX } from '../problem/read-problem-file.ts';
import { INT64_MAX } from '../problem/shape.ts';
import { assign } from './assign.ts';
import { runAssignCells } from './bench.ts';
import type { CommandIo } from './command-io.ts';
import { adminOption, collecting, digitsUpTo, RepeatableOption, wholeNumber } from './flags.ts';

type Flags = {
  readonly problem?: string;
  readonly group?: string;
  readonly admin: HostPort;
  readonly cells?: true;
  readonly assignor?: readonly string[];
  readonly module?: readonly AssignorModule[];
  readonly compare?: true;
  readonly json?: true;
  readonly limit: number;
  readonly write?: string;
  readonly addMember?: readonly NewMember[];
  readonly removeMember?: readonly string[];
  readonly removeProcess?: readonly string[];
  readonly standbys?: string;
  readonly tags?: readonly string[];
  readonly lag?: string;
  readonly tasks?: NonNullable<ProblemEdits['tasks']>;
  readonly once?: true;
  readonly assignment?: true;
  readonly warm?: string;
  readonly measure?: string;
};

const MOVES_LIMIT = 50;
const NOT_WITH_CELLS: (keyof Flags)[] = [
  'problem',
  'group',
  'assignor',
  'module',
  'compare',
  'json',
  'write',
  'standbys',
  'tags',
  'lag',
  'tasks',
  'removeProcess',
  'removeMember',
  'addMember',
];
const ONLY_WITH_CELLS = ['once', 'assignment', 'warm', 'measure'] as const;
const EXAMPLES = `
Examples:
  Show what a rebalance would move now:
    headgate assign --group orders
  Add a member and compare all assignors:
    headgate assign --group orders --add-member --compare
  Remove a process and use two standby replicas:
    headgate assign --group orders --remove-process p1 --standbys 2
  Add member c in a new process p3 with a client tag:
    headgate assign --group orders --add-member c@p3,zone=a
  Run a custom assignor:
    headgate assign --group orders --module mine=./mine.mjs
  Replay a problem that was saved after an assignor failure:
    headgate assign --problem headgate-data/problems/FILE.json`;

/** Registers `headgate assign` and its options. */
export function addAssign(program: Command, io: CommandIo): void {
  const command = program
    .command('assign')
    .description('simulate an assignment and show which tasks would move')
    .option(
      '--problem <file>',
      'read a problem file (JSON, optionally gzipped), or - for standard input',
    )
    .option('--group <id>', 'read a live group from the admin API')
    .addOption(adminOption())
    .addOption(collecting('--assignor <name>', 'run this assignor (repeatable)'))
    .addOption(repeated('--module <name=path>', 'load a custom assignor', readModules))
    .option('--compare', 'compare all assignors, or those given with --assignor')
    .option('--json', 'print JSON instead of tables')
    .option(
      '--limit <number>',
      'maximum number of moves to show; --json shows all',
      wholeNumber,
      MOVES_LIMIT,
    )
    .option('--write <file>', 'save the problem, including simulated changes');
  addEdits(command);
  addCells(command);
  command.addHelpText('after', EXAMPLES).action((flags: Flags) => {
    if (flags.cells === true) return runCells(flags);
    const misplaced = ONLY_WITH_CELLS.find((flag) => flags[flag] !== undefined);
    if (misplaced !== undefined) {
      return command.error(`error: option '--${misplaced}' requires --cells`);
    }
    if (flags.problem !== undefined && flags.group !== undefined) {
      return command.error('error: --problem and --group cannot be used together');
    }
    if (flags.group === '') return command.error('error: --group requires a group id');
    if (flags.write === '-') return command.error('error: --write requires a file path');
    if (flags.problem === undefined && flags.group === undefined) {
      return command.error('error: one of --problem, --group or --cells is required');
    }
    return run(flags, io);
  });
}

/** Adds the options that modify the problem, in the order in which they are applied. */
function addEdits(command: Command): void {
  command
    .optionsGroup('Simulated changes:')
    .option(
      '--standbys <number>',
      'set the number of standby replicas per stateful task',
      digitsUpTo(PROBLEM_STANDBYS_MAX),
    )
    .option('--tags <tag,..>', 'set the rack-aware assignment tags', readTags)
    .option('--lag <number>', 'set the acceptable recovery lag', digitsUpTo(INT64_MAX))
    .addOption(
      repeated('--tasks <subtopology=number>', 'set the task count of a subtopology', readTasks),
    )
    .addOption(collecting('--remove-process <id>', 'remove a process and its members (repeatable)'))
    .addOption(collecting('--remove-member <id>', 'remove a member (repeatable)'))
    .addOption(
      repeated(
        '--add-member [id@process,tag=value,..]',
        'add a member; the id, process and tags are optional',
        readNewMember,
      ).preset(''),
    );
}

function repeated<T>(
  flags: string,
  about: string,
  read: (text: string, before: T | undefined) => T,
): RepeatableOption {
  return new RepeatableOption(flags, `${about} (repeatable)`).argParser(read);
}

function addCells(command: Command): void {
  command
    .optionsGroup('Batch timing:')
    .addOption(
      new Option(
        '--cells',
        'read one JSON problem per line from standard input and print timings',
      ).conflicts(NOT_WITH_CELLS),
    )
    .option('--once', 'with --cells, print each assignment without timing it')
    .option('--assignment', 'with --cells, print the assignment as well as the timings')
    .option('--warm <seconds>', 'with --cells, CPU time to warm up before each measurement')
    .option('--measure <seconds>', 'with --cells, CPU time for each measurement');
}

function run(flags: Flags, io: CommandIo): Promise<void> {
  const { problem, group, admin, assignor, standbys } = flags;
  const edits: ProblemEdits = {
    standbys: standbys === undefined ? undefined : Number(standbys),
    tags: flags.tags,
    lag: flags.lag,
    tasks: flags.tasks ?? [],
    removeProcesses: flags.removeProcess ?? [],
    removeMembers: flags.removeMember ?? [],
    addMembers: flags.addMember ?? [],
  };
  return assign(
    {
      from: problem === undefined ? { group: group ?? '', admin } : { file: problem },
      edits,
      ...(assignor !== undefined && { assignors: assignor }),
      modules: flags.module ?? [],
      compare: flags.compare === true,
      write: flags.write,
      limit: flags.limit,
      json: flags.json === true,
    },
    io,
  );
}

function runCells({ once, assignment, warm, measure }: Flags): Promise<void> {
  return runAssignCells([
    ...(once === true ? ['--once'] : []),
    ...(assignment === true ? ['--assignment'] : []),
    ...(warm === undefined ? [] : ['--warm', warm]),
    ...(measure === undefined ? [] : ['--measure', measure]),
  ]);
}

function readTags(text: string): readonly string[] {
  if (text.trim() === '') return [];
  const tags = text.split(',').map((tag) => tag.trim());
  if (tags.includes('') || tags.length > TAG_KEYS_MAX || hasRepeats(tags)) {
    throw new InvalidArgumentError(
      `Expected a comma-separated list of at most ${TAG_KEYS_MAX} unique, non-empty names.`,
    );
  }
  return tags;
}

function hasRepeats(names: readonly string[]): boolean {
  return new Set(names).size < names.length;
}

function readTasks(
  text: string,
  before: NonNullable<ProblemEdits['tasks']> = [],
): NonNullable<ProblemEdits['tasks']> {
  const [, id, tasks] = /^(.+)=(\d{1,9})$/s.exec(text) ?? [];
  if (id === undefined) throw new InvalidArgumentError('Expected SUBTOPOLOGY=NUMBER.');
  return [...before, { id, tasks: Number(tasks) }];
}

function readNewMember(text: string, before: readonly NewMember[] = []): readonly NewMember[] {
  const [name = '', ...tagTexts] = text.split(',');
  const tags = tagTexts.map((tag) => /^([^=]+)=(.*)$/s.exec(tag)?.slice(1) ?? []);
  const at = name.lastIndexOf('@');
  const isProcessMissing = at !== -1 && at === name.length - 1;
  if (isProcessMissing || tags.some((parts) => parts.length === 0)) {
    throw new InvalidArgumentError('Expected [ID][@PROCESS][,TAG=VALUE,..].');
  }
  const [, tagLike] = /^(?:.*@)?(.*=.*)$/s.exec(name) ?? [];
  if (tagLike !== undefined) {
    throw new InvalidArgumentError(
      `Expected [ID][@PROCESS][,TAG=VALUE,..]. Put a comma before each tag, as in NAME,${tagLike}.`,
    );
  }
  if (hasRepeats(tags.map(([tag = '']) => tag))) {
    throw new InvalidArgumentError('Each tag may be given only once.');
  }
  const [id, process] = at === -1 ? [name, ''] : [name.slice(0, at), name.slice(at + 1)];
  const added = {
    id: id || undefined,
    process: process || undefined,
    tags: tags.length === 0 ? undefined : Object.fromEntries(tags),
  };
  return [...before, added];
}

function readModules(
  text: string,
  before: readonly AssignorModule[] = [],
): readonly AssignorModule[] {
  const entries = [...before.map(({ name, file }) => `${name}=${file}`), text];
  const { modules, fault } = modulesOf(entries);
  if (fault !== undefined) throw new InvalidArgumentError(`${fault}.`);
  return modules;
}
