// The cases of `bench assign --members ... --tasks ...`.

import type { Command } from 'commander';
import { SUBTOPOLOGIES_MAX } from '../../machines/topology/topology-size.ts';
import { integerParser, listParser } from '../../src/cli/flags.ts';
import { limitSettings } from '../../src/config/settings/limits.ts';
import { formatCount, formatNumber } from '../../src/lib/format.ts';
import {
  PROBLEM_MEMBERS_MAX,
  PROBLEM_STANDBYS_MAX,
  PROBLEM_TOTAL_STANDBYS_MAX,
} from '../../src/problem/read-problem-file.ts';
import { UsageError } from '../lib/run-bench.ts';
import { type CaseShape, createCase } from './cases.ts';
import type { SizeAxis } from './chart.ts';
import type { Workload } from './grids.ts';

export const TASKS_MAX = limitSettings['group.tasks.max'].defaultFor('kip');
const TASKS_PER_MEMBER = 10;
const DEFAULT_SUBTOPOLOGIES = 10;

export function addSizeOptions(command: Command): Command {
  return command
    .option(
      '--members <count,..>',
      'members (stream threads)',
      listParser(integerParser(1, PROBLEM_MEMBERS_MAX)),
    )
    .option('--tasks <count,..>', 'active tasks', listParser(integerParser(1, TASKS_MAX)))
    .option(
      '--members-per-process <count>',
      'num.stream.threads',
      integerParser(1, PROBLEM_MEMBERS_MAX),
    )
    .option(
      '--subtopologies <count>',
      'subtopologies that share the tasks',
      integerParser(1, SUBTOPOLOGIES_MAX),
    )
    .option(
      '--standbys <count>',
      'standbys per stateful task',
      integerParser(0, PROBLEM_STANDBYS_MAX),
    )
    .option('--rack-aware', 'spread replicas across two rack-aware tags');
}

export const SIZE_NOTES = `Sizes default to ${TASKS_PER_MEMBER} tasks per member, 1 member per process, 1 standby and ${DEFAULT_SUBTOPOLOGIES} subtopologies, of
which every second one is stateful. Lists in --members and --tasks are paired in order. Without
either, the group has 1,000 members, and --chart measures 10, 100, 1,000 and 10,000.
The limit of ${formatNumber(TASKS_MAX)} tasks is the default of group.tasks.max. A problem file can be larger.`;

export type SizeFlags = {
  readonly members?: readonly number[];
  readonly tasks?: readonly number[];
  readonly membersPerProcess?: number;
  readonly subtopologies?: number;
  readonly standbys?: number;
  readonly rackAware?: boolean;
};

export type Size = Readonly<Record<SizeAxis, number>>;

/** Pairs `--members` with `--tasks`, and derives one from the other if it is missing. */
export function listSizes(
  { members, tasks }: Pick<SizeFlags, 'members' | 'tasks'>,
  isCharted: boolean,
): Size[] {
  const memberCounts =
    members ??
    tasks?.map((count) => Math.ceil(count / TASKS_PER_MEMBER)) ??
    (isCharted ? [10, 100, 1_000, 10_000] : [1_000]);
  const taskCounts =
    tasks ?? memberCounts.map((count) => Math.min(TASKS_MAX, count * TASKS_PER_MEMBER));
  const length = Math.max(memberCounts.length, taskCounts.length);
  if ([memberCounts, taskCounts].some((list) => list.length !== 1 && list.length !== length)) {
    throw new UsageError(
      `Cannot pair ${memberCounts.length} values of --members with ${taskCounts.length} of --tasks: expected lists of the same length, or one value in either`,
    );
  }
  const valueAt = (list: readonly number[], index: number) => list[index % list.length] as number;
  return Array.from({ length }, (_, index) => ({
    members: valueAt(memberCounts, index),
    tasks: valueAt(taskCounts, index),
  }));
}

/** A size with idle members is valid, but it is more often a list that was meant as one number. */
export function sizeWarnings(sizes: readonly Size[]): string[] {
  return sizes
    .filter(({ members, tasks }) => tasks < members)
    .map(
      ({ members, tasks }) =>
        `Warning: one size has ${formatCount(members, 'member')} but only ${formatCount(tasks, 'task')}. A comma separates sizes, so write numbers without a thousands separator.`,
    );
}

/** @throws {UsageError} If neither the tasks nor the members tell all sizes apart. */
export function selectAxis(sizes: readonly Size[]): SizeAxis {
  const axis = (['tasks', 'members'] as const).find(
    (key) => sizes.length > 1 && new Set(sizes.map((size) => size[key])).size === sizes.length,
  );
  if (axis !== undefined) return axis;
  throw new UsageError(
    'Cannot draw --chart: expected two or more sizes that all differ in tasks or in members, such as --members 10,100,1000',
  );
}

/** @throws {UsageError} If a size exceeds the limits of a group. */
export function sizesWorkload(
  sizes: readonly Size[],
  flags: SizeFlags,
  assignors: readonly string[],
): Workload {
  const { membersPerProcess = 1, standbys = 1, rackAware: tags = false } = flags;
  const fewestTasks = Math.min(...sizes.map(({ tasks }) => tasks));
  const { subtopologies = Math.min(DEFAULT_SUBTOPOLOGIES, fewestTasks) } = flags;
  if (subtopologies > fewestTasks) {
    throw new UsageError(
      `Cannot divide ${formatCount(fewestTasks, 'task')} among ${subtopologies} subtopologies: expected at least one task in each`,
    );
  }
  const shapes = sizes.flatMap(({ members, tasks }) => {
    // A joining member has a process of its own, in addition to these.
    const otherProcesses = Math.ceil((members - 1) / membersPerProcess);
    const total = tasks * Math.min(standbys, otherProcesses);
    if (total > PROBLEM_TOTAL_STANDBYS_MAX) {
      throw new UsageError(
        `Cannot use --standbys ${standbys} with ${tasks} tasks: that is up to ${total} standbys, expected at most ${PROBLEM_TOTAL_STANDBYS_MAX}`,
      );
    }
    const shape = {
      memberCount: members,
      membersPerProcess,
      subtopologies,
      partitions: Math.floor(tasks / subtopologies),
      extraTasks: tasks % subtopologies,
      standbys,
      offsets: true,
      tags,
    };
    // A group's only member has no assigned group to join.
    const scenarios = members > 1 ? (['full', 'incremental'] as const) : (['full'] as const);
    return assignors.flatMap((assignor) =>
      scenarios.map((scenario): CaseShape => ({ ...shape, assignor, scenario })),
    );
  });
  return {
    name: 'sizes',
    description: [
      `${formatCount(membersPerProcess, 'member')} per process`,
      `${formatCount(subtopologies, 'subtopology', 'subtopologies')} (${formatNumber(Math.ceil(subtopologies / 2))} stateful)`,
      formatCount(standbys, 'standby'),
      ...(tags ? ['rack-aware'] : []),
    ].join(', '),
    caseCount: shapes.length,
    async *generateCases(assign) {
      for (const shape of shapes) yield createCase(shape, assign);
    },
  };
}
