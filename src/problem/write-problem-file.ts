/** Serializes an assignor's input as a problem file (docs/reference/assignors.md#problem-files). */

import {
  type AssignmentMember,
  type AssignmentRequest,
  type GroupProblem,
  listMembers,
} from '../../machines/model/assignment.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import type { TaskList, TaskOffset, TasksByRole } from '../../machines/model/tasks.ts';
import type { KeyValue } from '../../machines/model/topology.ts';
import type { ProblemFile, ProblemGroup, ProblemMember } from './problem-file.ts';

/** Information in a problem file that assignors do not use. */
export type ProblemMetadata = Pick<ProblemFile, 'dump'> & {
  readonly epoch?: number;
  readonly assignmentEpoch?: number;
  /** Returns a member's target assignment, or undefined if it is unknown. */
  readonly targetOf?: (memberId: string) => TasksByRole | undefined;
};

/**
 * Serializes a problem as one newline-terminated line of JSON. It yields one chunk per member, so
 * that the caller can avoid blocking the event loop.
 *
 * Data that assignors ignore is omitted: tasks and offsets outside the topology, and negative
 * offsets. A negative end offset is written as zero, which gives the same lag. Replaying the file
 * therefore produces the same assignment.
 */
export function* serializeProblem(
  problem: AssignmentRequest & { readonly members: Iterable<AssignmentMember> },
  metadata: ProblemMetadata = {},
): Generator<string> {
  const counts = new Map(
    problem.subtopologies.map(({ subtopologyId, taskCount }) => [subtopologyId, taskCount]),
  );
  const header = JSON.stringify(buildHeader(problem, metadata));
  yield `${header.slice(0, -1)},"members":[`;
  let separator = '';
  for (const member of problem.members) {
    const target = metadata.targetOf?.(member.memberId);
    yield separator + memberText(member, problem.topologyEpoch, { target, counts });
    separator = ',';
  }
  yield ']}\n';
}

/** Like {@link serializeProblem}, for a live group. Includes its epochs and target assignment. */
export function serializeGroupProblem(
  problem: GroupProblem,
  { dump }: Pick<ProblemFile, 'dump'>,
): Generator<string> {
  const { targets, group } = problem;
  const listed = { ...problem, members: listMembers(problem) };
  return serializeProblem(listed, {
    ...(dump !== undefined && { dump }),
    ...(group !== undefined && {
      epoch: group.groupEpoch,
      assignmentEpoch: group.assignmentEpoch,
    }),
    targetOf: (memberId) => targets.get(memberId),
  });
}

const YIELD_AFTER_CHARS = 16 * 1_024;

/** Concatenates the chunks, yielding to the event loop periodically. */
export async function joinChunks(chunks: Iterable<string>): Promise<string> {
  const collected: string[] = [];
  let length = 0;
  for (const chunk of chunks) {
    collected.push(chunk);
    length += chunk.length;
    if (length < YIELD_AFTER_CHARS) continue;
    length = 0;
    await new Promise((resolve) => setImmediate(resolve));
  }
  return collected.join('');
}

/** Allows undefined fields, which `JSON.stringify` omits. */
type WithUndefined<T> = { readonly [K in keyof T]: T[K] | undefined };

function buildHeader(
  problem: AssignmentRequest,
  { epoch, assignmentEpoch, dump }: ProblemMetadata,
): WithUndefined<Omit<ProblemFile, 'members' | 'group' | 'configs'>> &
  Record<'group' | 'configs', object> {
  const { groupId, assignor, topologyEpoch } = problem;
  const group: WithUndefined<ProblemGroup> = { id: groupId, epoch, assignmentEpoch, topologyEpoch };
  const configs: WithUndefined<ProblemFile['configs']> = {
    numStandbyReplicas: problem.numStandbyReplicas,
    rackAwareAssignmentTags: problem.rackAwareAssignmentTags,
    acceptableRecoveryLag: int64Json(problem.acceptableRecoveryLag),
    placeAsKafka: problem.placeAsKafka === true ? true : undefined,
  };
  const topology = problem.subtopologies.map(({ subtopologyId, taskCount, stateful }) => ({
    id: subtopologyId,
    tasks: taskCount,
    stateful,
  }));
  return { cell: groupId, assignor, dump, group, configs, topology };
}

type TaskCounts = ReadonlyMap<string, number>;

/**
 * Serializes a {@link ProblemMember}. The text is built directly, because V8 would store an object
 * keyed by partition as an array with a slot for every lower partition.
 */
function memberText(
  member: AssignmentMember,
  topologyEpoch: number,
  { target, counts }: { readonly target: TasksByRole | undefined; readonly counts: TaskCounts },
): string {
  const { instanceId, rackId } = member;
  const fields: Readonly<Record<keyof ProblemMember, string | undefined>> = {
    id: JSON.stringify(member.memberId),
    process: JSON.stringify(member.processId),
    instance: instanceId === null ? undefined : JSON.stringify(instanceId),
    rack: rackId === null ? undefined : JSON.stringify(rackId),
    tags: objectText(tagFields(member.clientTags)),
    stale: member.topologyEpoch === topologyEpoch ? undefined : 'true',
    active: tasksText(member.active, counts),
    standby: tasksText(member.standby, counts),
    warmup: tasksText(member.warmup, counts),
    offsets: reportsText(member.taskOffsets, counts, 'omit'),
    endOffsets: reportsText(member.taskEndOffsets, counts, 'clamp'),
    target:
      target &&
      objectText([
        ['active', tasksText(target.active, counts)],
        ['standby', tasksText(target.standby, counts)],
      ]),
  };
  return objectText(Object.entries(fields)) ?? '{}';
}

type Field = readonly [key: string, text: string | undefined];

/** Builds a JSON object from serialized values, or returns undefined if it would be empty. */
function objectText(fields: readonly Field[]): string | undefined {
  const written = fields
    .filter(([, text]) => text !== undefined)
    .map(([key, text]) => `${JSON.stringify(key)}:${text}`);
  return written.length === 0 ? undefined : `{${written.join(',')}}`;
}

/** Sorts tags by key. If a key is repeated, its first value wins. */
function tagFields(tags: readonly KeyValue[]): Field[] {
  return tags
    .filter(({ key }, index) => tags.findIndex((other) => other.key === key) === index)
    .map(({ key, value }) => [key, JSON.stringify(value)] as const)
    .sort(([a], [b]) => byCodeUnits(a, b));
}

function tasksText(list: TaskList, counts: TaskCounts): string | undefined {
  const fields = list.map(({ subtopologyId, partitions }): Field => {
    const count = counts.get(subtopologyId) ?? 0;
    const validPartitions = partitions.filter((partition) => partition >= 0 && partition < count);
    return [
      subtopologyId,
      validPartitions.length === 0 ? undefined : `[${validPartitions.join(',')}]`,
    ];
  });
  return objectText(fields);
}

/** @param negatives How to write negative sums, such as the end offset of an empty store. */
function reportsText(
  reports: readonly TaskOffset[],
  counts: TaskCounts,
  negatives: 'omit' | 'clamp',
): string | undefined {
  const bySubtopology = new Map<string, TaskOffset[]>();
  for (const report of reports) {
    const { subtopologyId, partition, offset } = report;
    if (partition < 0 || partition >= (counts.get(subtopologyId) ?? 0)) continue;
    if (offset < 0n && negatives === 'omit') continue;
    const subtopologyReports = bySubtopology.get(subtopologyId);
    if (subtopologyReports === undefined) bySubtopology.set(subtopologyId, [report]);
    else subtopologyReports.push(report);
  }
  const fields = [...bySubtopology].map(
    ([id, subtopologyReports]): Field => [id, sumsText(subtopologyReports)],
  );
  return objectText(fields.sort(([a], [b]) => byCodeUnits(a, b)));
}

function sumsText(reports: TaskOffset[]): string | undefined {
  const fields = reports
    .sort((a, b) => a.partition - b.partition)
    .map(({ partition, offset }): Field => {
      return [String(partition), JSON.stringify(int64Json(offset < 0n ? 0n : offset))];
    });
  return objectText(fields);
}

function int64Json(value: bigint): number | string {
  return value <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(value) : String(value);
}
