import { type Command, InvalidArgumentError } from 'commander';
import { type AssignorModule, parseModuleEntries } from '../../config/assignor-modules.ts';
import type { HostPort } from '../../lib/host-port.ts';
import type { NewMember, ProblemEdits } from '../../problem/edit-problem.ts';
import { PROBLEM_STANDBYS_MAX, TAG_KEYS_MAX } from '../../problem/read-problem-file.ts';
import { INT64_MAX } from '../../problem/validators.ts';
import type { CommandIo } from '../command-io.ts';
import {
  adminOption,
  boundedIntegerParser,
  listOption,
  parsePositiveInteger,
  RepeatableOption,
} from '../flags.ts';
import { assign } from './assign.ts';

type Flags = {
  readonly problem?: string;
  readonly group?: string;
  readonly admin: HostPort;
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
};

const DEFAULT_MOVES_LIMIT = 50;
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
export function addAssignCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('assign')
    .description('simulate an assignment and show which tasks would move')
    .option(
      '--problem <file|->',
      'read a problem file (JSON, optionally gzipped), or - for standard input',
    )
    .option('--group <id>', 'read a live group from the admin API')
    .addOption(adminOption())
    .addOption(listOption('--assignor <name>', 'run this assignor (repeatable)'))
    .addOption(repeatableOption('--module <name=path>', 'load a custom assignor', parseModule))
    .option('--compare', 'compare all assignors, or those given with --assignor')
    .option('--json', 'print JSON instead of tables')
    .option(
      '--limit <number>',
      'maximum number of moves to show; --json shows all',
      parsePositiveInteger,
      DEFAULT_MOVES_LIMIT,
    )
    .option('--write <file>', 'save the problem, including simulated changes');
  addEditOptions(command);
  command.addHelpText('after', EXAMPLES).action((flags: Flags) => {
    if (flags.problem !== undefined && flags.group !== undefined) {
      return command.error('error: --problem and --group cannot be used together');
    }
    if (flags.group === '') return command.error('error: --group requires a group id');
    if (flags.problem === undefined && flags.group === undefined) {
      return command.error('error: one of --problem or --group is required');
    }
    return run(flags, io);
  });
}

/** Adds the options that modify the problem, in the order in which they are applied. */
function addEditOptions(command: Command): void {
  command
    .optionsGroup('Simulated changes:')
    .option(
      '--standbys <number>',
      'set the number of standby replicas per stateful task',
      boundedIntegerParser(PROBLEM_STANDBYS_MAX),
    )
    .option('--tags <tag,..>', 'set the rack-aware assignment tags', parseTags)
    .option('--lag <number>', 'set the acceptable recovery lag', boundedIntegerParser(INT64_MAX))
    .addOption(
      repeatableOption(
        '--tasks <subtopology=number>',
        'set the task count of a subtopology',
        parseTaskCount,
      ),
    )
    .addOption(listOption('--remove-process <id>', 'remove a process and its members (repeatable)'))
    .addOption(listOption('--remove-member <id>', 'remove a member (repeatable)'))
    .addOption(
      repeatableOption(
        '--add-member [id@process,tag=value,..]',
        'add a member; the id, process and tags are optional',
        parseNewMember,
      ).preset(''),
    );
}

function repeatableOption<T>(
  flags: string,
  description: string,
  parse: (text: string, previous: T | undefined) => T,
): RepeatableOption {
  return new RepeatableOption(flags, `${description} (repeatable)`).argParser(parse);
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
      source: problem === undefined ? { group: group ?? '', admin } : { file: problem },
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

function parseTags(text: string): readonly string[] {
  if (text.trim() === '') return [];
  const tags = text.split(',').map((tag) => tag.trim());
  if (tags.includes('') || tags.length > TAG_KEYS_MAX || hasDuplicates(tags)) {
    throw new InvalidArgumentError(
      `Expected a comma-separated list of at most ${TAG_KEYS_MAX} unique, non-empty names.`,
    );
  }
  return tags;
}

function hasDuplicates(names: readonly string[]): boolean {
  return new Set(names).size < names.length;
}

function parseTaskCount(
  text: string,
  previous: NonNullable<ProblemEdits['tasks']> = [],
): NonNullable<ProblemEdits['tasks']> {
  const [, id, tasks] = /^(.+)=(\d{1,9})$/s.exec(text) ?? [];
  if (id === undefined) throw new InvalidArgumentError('Expected SUBTOPOLOGY=NUMBER.');
  return [...previous, { id, tasks: Number(tasks) }];
}

function parseNewMember(text: string, previous: readonly NewMember[] = []): readonly NewMember[] {
  const [name = '', ...tagTexts] = text.split(',');
  const tags = tagTexts.map((tag) => /^([^=]+)=(.*)$/s.exec(tag)?.slice(1) ?? []);
  const separator = name.lastIndexOf('@');
  const isProcessMissing = separator !== -1 && separator === name.length - 1;
  if (isProcessMissing || tags.some((pair) => pair.length === 0)) {
    throw new InvalidArgumentError('Expected [ID][@PROCESS][,TAG=VALUE,..].');
  }
  const [, tagLike] = /^(?:.*@)?(.*=.*)$/s.exec(name) ?? [];
  if (tagLike !== undefined) {
    throw new InvalidArgumentError(
      `Expected [ID][@PROCESS][,TAG=VALUE,..]. Put a comma before each tag, as in NAME,${tagLike}.`,
    );
  }
  if (hasDuplicates(tags.map(([tag = '']) => tag))) {
    throw new InvalidArgumentError('Each tag may be given only once.');
  }
  const [id, process] =
    separator === -1 ? [name, ''] : [name.slice(0, separator), name.slice(separator + 1)];
  const added = {
    id: id || undefined,
    process: process || undefined,
    tags: tags.length === 0 ? undefined : Object.fromEntries(tags),
  };
  return [...previous, added];
}

function parseModule(
  text: string,
  previous: readonly AssignorModule[] = [],
): readonly AssignorModule[] {
  const entries = [...previous.map(({ name, file }) => `${name}=${file}`), text];
  const { modules, error } = parseModuleEntries(entries);
  if (error !== undefined) throw new InvalidArgumentError(`${error}.`);
  return modules;
}
