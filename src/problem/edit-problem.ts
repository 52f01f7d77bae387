import type { Offsets, Partitions, ProblemFile, ProblemMember } from './problem-file.ts';
import { readProblemFile } from './read-problem-file.ts';
import { ProblemFileError } from './validators.ts';

/**
 * Hypothetical changes that `headgate assign` makes to a saved assignor input (see
 * docs/reference/assignors.md#problem-files). They are applied in the order of these fields.
 */
export type ProblemEdits = {
  readonly assignor?: string | undefined;
  readonly standbys?: number | undefined;
  readonly tags?: readonly string[] | undefined;
  /** The acceptable recovery lag: an int64 as a number or a decimal string. */
  readonly lag?: number | string | undefined;
  /** New task counts by subtopology. Assignments and offsets of removed tasks are dropped. */
  readonly tasks?: readonly { readonly id: string; readonly tasks: number }[];
  readonly removeProcesses?: readonly string[];
  readonly removeMembers?: readonly string[];
  readonly addMembers?: readonly NewMember[];
};

/** A member to add. Missing ids are generated, and the tags default to those of its process. */
export type NewMember = {
  readonly id?: string | undefined;
  readonly process?: string | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
};

/**
 * Returns a copy of the problem with the edits applied. Removed members move to `departed`.
 *
 * @throws {ProblemFileError} If an edit refers to an unknown id, adds an existing member or makes
 *   the problem invalid.
 */
export function editProblem(problem: ProblemFile, edits: ProblemEdits): ProblemFile {
  const { assignor, standbys, tags, lag } = edits;
  let edited: ProblemFile = {
    ...problem,
    ...(assignor !== undefined && { assignor }),
    configs: {
      ...problem.configs,
      ...(standbys !== undefined && { numStandbyReplicas: standbys }),
      ...(tags !== undefined && { rackAwareAssignmentTags: tags }),
      ...(lag !== undefined && { acceptableRecoveryLag: lag }),
    },
  };
  for (const { id, tasks } of edits.tasks ?? []) edited = withTaskCount(edited, id, tasks);
  for (const process of edits.removeProcesses ?? []) {
    edited = withoutMembers(edited, (member) => member.process === process, `process "${process}"`);
  }
  for (const id of edits.removeMembers ?? []) {
    edited = withoutMembers(edited, (member) => member.id === id, `member "${id}"`);
  }
  for (const added of edits.addMembers ?? []) edited = withMember(edited, added);
  return readProblemFile(edited);
}

function withTaskCount(problem: ProblemFile, id: string, tasks: number): ProblemFile {
  if (!problem.topology.some((subtopology) => subtopology.id === id)) {
    throw new ProblemFileError(`Cannot change tasks: the problem has no subtopology "${id}"`);
  }
  const truncate = (member: ProblemMember): ProblemMember => withoutTasksFrom(member, id, tasks);
  return {
    ...problem,
    topology: problem.topology.map((subtopology) =>
      subtopology.id === id ? { ...subtopology, tasks } : subtopology,
    ),
    members: problem.members.map(truncate),
    ...(problem.departed !== undefined && { departed: problem.departed.map(truncate) }),
  };
}

/** Drops the member's tasks and offsets in subtopology `id` for partitions `from` and above. */
function withoutTasksFrom(member: ProblemMember, id: string, from: number): ProblemMember {
  const partitions = <K extends string>(holder: { readonly [F in K]?: Partitions }, key: K) =>
    holder[key] === undefined ? {} : { [key]: truncatePartitions(holder[key], id, from) };
  const sums = (key: 'offsets' | 'endOffsets') =>
    member[key] === undefined ? {} : { [key]: truncateOffsets(member[key], id, from) };
  const { target } = member;
  return {
    ...member,
    ...partitions(member, 'active'),
    ...partitions(member, 'standby'),
    ...partitions(member, 'warmup'),
    ...sums('offsets'),
    ...sums('endOffsets'),
    ...(target !== undefined && {
      target: { ...partitions(target, 'active'), ...partitions(target, 'standby') },
    }),
  };
}

function truncatePartitions(tasks: Partitions, id: string, from: number): Partitions {
  return mapField(tasks, id, (list) => list.filter((partition) => partition < from));
}

function truncateOffsets(offsets: Offsets, id: string, from: number): Offsets {
  return mapField(offsets, id, (sums) =>
    Object.fromEntries(Object.entries(sums).filter(([partition]) => Number(partition) < from)),
  );
}

function mapField<T>(
  record: Readonly<Record<string, T>>,
  id: string,
  change: (value: T) => T,
): Readonly<Record<string, T>> {
  return Object.fromEntries(
    Object.entries(record).map(([key, value]) => [key, key === id ? change(value) : value]),
  );
}

function withoutMembers(
  problem: ProblemFile,
  matches: (member: ProblemMember) => boolean,
  description: string,
): ProblemFile {
  const removed = problem.members.filter(matches);
  if (removed.length === 0)
    throw new ProblemFileError(`Cannot remove ${description}: it is not in the problem`);
  const departed = removed.map(({ id, process, active, standby, warmup }) => ({
    id,
    process,
    ...(active !== undefined && { active }),
    ...(standby !== undefined && { standby }),
    ...(warmup !== undefined && { warmup }),
  }));
  return {
    ...problem,
    members: problem.members.filter((member) => !matches(member)),
    departed: [...(problem.departed ?? []), ...departed],
  };
}

function withMember(
  problem: ProblemFile,
  { id, process, tags: explicitTags }: NewMember,
): ProblemFile {
  const { members } = problem;
  if (id !== undefined && members.some((member) => member.id === id)) {
    throw new ProblemFileError(`Cannot add member "${id}": it is already in the problem`);
  }
  const ids = new Set(members.map((member) => member.id));
  const processes = new Set(members.map((member) => member.process));
  const memberId = id ?? uniqueName('member-new', ids);
  const processId = process ?? uniqueName(`process-of-${memberId}`, processes);
  const tags = explicitTags ?? members.find((member) => member.process === processId)?.tags;
  const added: ProblemMember = {
    id: memberId,
    process: processId,
    ...(tags !== undefined && { tags }),
  };
  return { ...problem, members: [...members, added] };
}

/** Returns `name`, with a numeric suffix if the name is taken. */
function uniqueName(name: string, taken: ReadonlySet<string>): string {
  let candidate = name;
  for (let number = 2; taken.has(candidate); number++) candidate = `${name}-${number}`;
  return candidate;
}
