/** Parses and validates problem files, which hold an assignor's input (docs/reference/assignors.md#problem-files). */

import type { Offsets, Partitions, ProblemFile, ProblemMember } from './problem-file.ts';
import {
  anyString,
  arrayOf,
  boolean,
  formatPath,
  formatValue,
  int64,
  integer,
  type JsonPath,
  nonEmptyString,
  objectOf,
  optional,
  ProblemFileError,
  recordOf,
} from './validators.ts';

/**
 * The maximum size of a problem file, checked before parsing. A group with 10,000 members and
 * 100,000 tasks needs about a tenth of this size.
 */
export const PROBLEM_BYTES_MAX = 64 * 1_024 * 1_024;
export const PROBLEM_MEMBERS_MAX = 100_000;
export const PROBLEM_TASKS_MAX = 1_000_000;
export const PROBLEM_STANDBYS_MAX = 100;
export const PROBLEM_TOTAL_STANDBYS_MAX = 2_000_000;
export const TAG_KEYS_MAX = 100;
const INT32_MAX = 2 ** 31 - 1;
/** Some editors add this at the start of a file. */
const BYTE_ORDER_MARK = /^\uFEFF/;

const partitionNumber = integer(0, PROBLEM_TASKS_MAX - 1);
const partitions = recordOf(arrayOf(partitionNumber, PROBLEM_TASKS_MAX));
const offsets = recordOf(recordOf(int64));
const epoch = integer(-1, INT32_MAX);
const tasksByRole = {
  active: optional(partitions),
  standby: optional(partitions),
  warmup: optional(partitions),
};

const memberSchema = objectOf<ProblemMember>({
  id: nonEmptyString,
  process: nonEmptyString,
  instance: optional(nonEmptyString),
  rack: optional(anyString),
  tags: optional(recordOf(anyString)),
  stale: optional(boolean),
  ...tasksByRole,
  offsets: optional(offsets),
  endOffsets: optional(offsets),
  target: optional(objectOf({ active: optional(partitions), standby: optional(partitions) })),
});

const problemSchema = objectOf<ProblemFile>({
  cell: anyString,
  assignor: optional(nonEmptyString),
  configs: optional(
    objectOf({
      numStandbyReplicas: optional(integer(0, PROBLEM_STANDBYS_MAX)),
      rackAwareAssignmentTags: optional(arrayOf(nonEmptyString, TAG_KEYS_MAX)),
      acceptableRecoveryLag: optional(int64),
      placeAsKafka: optional(boolean),
    }),
  ),
  topology: arrayOf(
    objectOf({
      id: nonEmptyString,
      tasks: integer(0, PROBLEM_TASKS_MAX),
      stateful: optional(boolean),
    }),
    PROBLEM_TASKS_MAX,
  ),
  members: arrayOf(memberSchema, PROBLEM_MEMBERS_MAX),
  previousBy: optional(anyString),
  departed: optional(
    arrayOf(
      objectOf({ id: nonEmptyString, process: nonEmptyString, ...tasksByRole }),
      PROBLEM_MEMBERS_MAX,
    ),
  ),
  group: optional(
    objectOf({
      id: nonEmptyString,
      epoch: optional(epoch),
      assignmentEpoch: optional(epoch),
      topologyEpoch: optional(epoch),
    }),
  ),
  dump: optional(
    objectOf({
      at: anyString,
      why: anyString,
      detail: optional(anyString),
      by: optional(anyString),
    }),
  ),
});

/**
 * Parses and validates a problem file. The rules are listed in docs/reference/assignors.md#problem-files.
 *
 * @throws {ProblemFileError} With the location and value of the first error.
 */
export function parseProblemFile(json: string): ProblemFile {
  if (json.length > PROBLEM_BYTES_MAX) {
    throw new ProblemFileError(
      `The input is ${json.length} characters long, expected at most ${PROBLEM_BYTES_MAX}`,
    );
  }
  let value: unknown;
  try {
    value = JSON.parse(json.replace(BYTE_ORDER_MARK, ''));
  } catch (error) {
    throw new ProblemFileError(
      `The input is not JSON: ${describeSyntaxError(String(error), json)}`,
    );
  }
  // The validator would quote the value, and a token can be a valid number or string.
  if (typeof value !== 'object')
    throw new ProblemFileError(`The input is a ${typeof value}, expected an object`);
  return readProblemFile(value);
}

/**
 * For some errors, the parser quotes the surrounding input instead of giving a position. The input
 * may be a secret's file that was named by mistake, so the excerpt is replaced by its line number.
 */
function describeSyntaxError(message: string, json: string): string {
  const excerpt = /(?:: |, |\.\.\.)"(.*)"(?:\.\.\.)? is not valid JSON$/s.exec(message)?.[1];
  if (excerpt === undefined) return message;
  const middle = json.indexOf(excerpt) + excerpt.length / 2;
  return `unexpected text near line ${json.slice(0, middle).split('\n').length}`;
}

/** Like {@link parseProblemFile}, for JSON that has already been parsed. */
export function readProblemFile(value: unknown): ProblemFile {
  const problem = problemSchema(value, undefined);
  const taskCounts = countTasks(problem);
  validateStandbyCount(problem, taskCounts);
  rejectDuplicateIds('members', problem.members);
  validateStaleMembers(problem);
  const validateMembers = (list: 'members' | 'departed') =>
    problem[list]?.forEach((member, index) => {
      validateMemberTasks(
        member,
        { key: index, parent: { key: list, parent: undefined } },
        taskCounts,
      );
    });
  validateMembers('members');
  validateMembers('departed');
  return problem;
}

function countTasks({ topology }: ProblemFile): ReadonlyMap<string, number> {
  rejectDuplicateIds('topology', topology);
  let total = 0;
  topology.forEach(({ tasks }, index) => {
    total += tasks;
    if (total > PROBLEM_TASKS_MAX) {
      throw new ProblemFileError(
        `topology[${index}] brings the total to ${total} tasks, expected at most ${PROBLEM_TASKS_MAX}`,
      );
    }
  });
  return new Map(topology.map(({ id, tasks }) => [id, tasks]));
}

function validateStandbyCount(
  { configs, members }: ProblemFile,
  taskCounts: ReadonlyMap<string, number>,
): void {
  const processes = new Set(members.map(({ process }) => process)).size;
  const standbysPerTask = Math.max(0, Math.min(configs?.numStandbyReplicas ?? 0, processes - 1));
  const total = [...taskCounts.values()].reduce((sum, count) => sum + count * standbysPerTask, 0);
  if (total > PROBLEM_TOTAL_STANDBYS_MAX) {
    throw new ProblemFileError(
      `configs.numStandbyReplicas requires up to ${total} standbys, expected at most ${PROBLEM_TOTAL_STANDBYS_MAX}`,
    );
  }
}

function rejectDuplicateIds(list: string, entries: readonly { readonly id: string }[]): void {
  const seen = new Map<string, number>();
  entries.forEach(({ id }, index) => {
    const firstIndex = seen.get(id);
    if (firstIndex !== undefined) {
      throw new ProblemFileError(
        `${list}[${index}].id is ${formatValue(id)}, which duplicates ${list}[${firstIndex}].id`,
      );
    }
    seen.set(id, index);
  });
}

/**
 * Rejects stale members if `placeAsKafka` is set. Kafka's algorithm would give them new tasks, and
 * the result would then fail validation.
 */
function validateStaleMembers({ configs, members }: ProblemFile): void {
  const stale = configs?.placeAsKafka === true ? members.findIndex((member) => member.stale) : -1;
  if (stale === -1) return;
  throw new ProblemFileError(
    `members[${stale}].stale cannot be true when configs.placeAsKafka is true`,
  );
}

function validateMemberTasks(
  {
    active,
    standby,
    warmup,
    offsets: sums,
    endOffsets,
    target,
  }: Omit<ProblemMember, 'id' | 'process'>,
  path: JsonPath,
  taskCounts: ReadonlyMap<string, number>,
): void {
  const pathTo = (key: string): JsonPath => ({ key, parent: path });
  const lists = { active, standby, warmup };
  for (const [role, tasks] of Object.entries(lists))
    validatePartitions(tasks, pathTo(role), taskCounts);
  validateOffsets(sums, pathTo('offsets'), taskCounts);
  validateOffsets(endOffsets, pathTo('endOffsets'), taskCounts);
  for (const role of ['active', 'standby'] as const) {
    validatePartitions(target?.[role], { key: role, parent: pathTo('target') }, taskCounts);
  }
}

function validatePartitions(
  tasks: Partitions | undefined,
  path: JsonPath,
  taskCounts: ReadonlyMap<string, number>,
): void {
  for (const [id, list] of Object.entries(tasks ?? {})) {
    const count = taskCountOf(id, path, taskCounts);
    const seen = new Set<number>();
    list.forEach((partition, index) => {
      const location = () => formatPath({ key: index, parent: { key: id, parent: path } });
      if (partition >= count) throw outOfRange(location(), partition, count);
      if (seen.has(partition))
        throw new ProblemFileError(`${location()} repeats partition ${partition}`);
      seen.add(partition);
    });
  }
}

const PARTITION = /^(0|[1-9]\d{0,8})$/;

function validateOffsets(
  reports: Offsets | undefined,
  path: JsonPath,
  taskCounts: ReadonlyMap<string, number>,
): void {
  for (const [id, sums] of Object.entries(reports ?? {})) {
    const count = taskCountOf(id, path, taskCounts);
    for (const key of Object.keys(sums)) {
      if (PARTITION.test(key) && Number(key) < count) continue;
      throw outOfRange(formatPath({ key: id, parent: path }), formatValue(key), count);
    }
  }
}

function taskCountOf(id: string, path: JsonPath, taskCounts: ReadonlyMap<string, number>): number {
  const count = taskCounts.get(id);
  if (count === undefined) {
    throw new ProblemFileError(`${formatPath(path)} has unknown subtopology ${formatValue(id)}`);
  }
  return count;
}

function outOfRange(path: string, partition: number | string, count: number): ProblemFileError {
  return new ProblemFileError(`${path} has partition ${partition}, expected 0 to ${count - 1}`);
}
