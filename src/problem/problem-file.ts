import type {
  AssignmentMember,
  AssignmentProblem,
  AssignmentResult,
} from '../../machines/model/assignment.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { taskKey, toTaskList } from '../../machines/model/task-list.ts';
import type { TaskList, TaskOffset } from '../../machines/model/tasks.ts';

/** Distinct partitions by subtopology id. */
export type Partitions = Readonly<Record<string, readonly number[]>>;

/**
 * The sum of each task's changelog offsets, by subtopology id and partition. Values of 2^53 and
 * above are decimal strings.
 */
export type Offsets = Readonly<Record<string, Readonly<Record<string, number | string>>>>;

/** A member with its current tasks and reported offsets. */
export type ProblemMember = {
  readonly id: string;
  readonly process: string;
  readonly instance?: string;
  readonly rack?: string;
  readonly tags?: Readonly<Record<string, string>>;
  /** Whether the member has a stale topology epoch, and so must not receive new tasks. */
  readonly stale?: boolean;
  readonly active?: Partitions;
  readonly standby?: Partitions;
  readonly warmup?: Partitions;
  readonly offsets?: Offsets;
  readonly endOffsets?: Offsets;
  /** The member's target assignment when the file was saved. Assignors ignore it. */
  readonly target?: { readonly active?: Partitions; readonly standby?: Partitions };
};

/**
 * The complete input of an assignor as JSON; see docs/reference/assignors.md#problem-files. The field names are a
 * public format, which the benchmark cases also use.
 */
export type ProblemFile = {
  /** The name of the problem: a group id, or the name of a case (a cell) in a benchmark grid. */
  readonly cell: string;
  /** Defaults to `sticky`. */
  readonly assignor?: string;
  readonly configs?: {
    readonly numStandbyReplicas?: number;
    readonly rackAwareAssignmentTags?: readonly string[];
    /** An int64, as a number or a decimal string. */
    readonly acceptableRecoveryLag?: number | string;
    /** Whether `sticky` breaks ties exactly as Kafka's sticky assignor does. */
    readonly placeAsKafka?: boolean;
  };
  readonly topology: readonly {
    readonly id: string;
    readonly tasks: number;
    readonly stateful?: boolean;
  }[];
  readonly members: readonly ProblemMember[];
  /** In a benchmark case, the assignor that produced the members' current tasks. */
  readonly previousBy?: string;
  /**
   * Members that have just left. Assignors ignore them; they are used to report and grade moves.
   */
  readonly departed?: readonly Pick<
    ProblemMember,
    'id' | 'process' | 'active' | 'standby' | 'warmup'
  >[];
  /** The group from which the problem was taken. */
  readonly group?: ProblemGroup;
  /** When and why the file was saved. */
  readonly dump?: ProblemDump;
};

export type ProblemGroup = {
  readonly id: string;
  readonly epoch?: number;
  readonly assignmentEpoch?: number;
  readonly topologyEpoch?: number;
};

export type ProblemDump = {
  /** An ISO 8601 timestamp in UTC. */
  readonly at: string;
  /** The fault code of the failed run, or `asked` if a user requested the file. */
  readonly why: string;
  readonly detail?: string;
  /** The name and version of the program that wrote the file. */
  readonly by?: string;
};

/** The default of `group.streams.acceptable.recovery.lag`. */
const DEFAULT_RECOVERY_LAG = 10_000;

/** Converts a problem file to an assignor's input, with lists sorted as in the coordinator. */
export function problemFromFile(file: ProblemFile): AssignmentProblem {
  const { assignor = 'sticky', configs = {}, topology, members, group } = file;
  const topologyEpoch = group?.topologyEpoch ?? 1;
  return {
    groupId: group?.id ?? file.cell,
    assignor,
    topologyEpoch,
    subtopologies: topology
      .map(({ id, tasks, stateful = false }) => ({ subtopologyId: id, taskCount: tasks, stateful }))
      .sort((a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId)),
    members: members
      .map(
        (member): AssignmentMember => ({
          memberId: member.id,
          instanceId: member.instance ?? null,
          rackId: member.rack ?? null,
          processId: member.process,
          clientTags: Object.entries(member.tags ?? {})
            .map(([key, value]) => ({ key, value }))
            .sort((a, b) => byCodeUnits(a.key, b.key)),
          topologyEpoch: member.stale === true ? topologyEpoch - 1 : topologyEpoch,
          active: taskListOf(member.active),
          standby: taskListOf(member.standby),
          warmup: taskListOf(member.warmup),
          taskOffsets: offsetsOf(member.offsets),
          taskEndOffsets: offsetsOf(member.endOffsets),
        }),
      )
      .sort((a, b) => byCodeUnits(a.memberId, b.memberId)),
    numStandbyReplicas: configs.numStandbyReplicas ?? 0,
    acceptableRecoveryLag: BigInt(configs.acceptableRecoveryLag ?? DEFAULT_RECOVERY_LAG),
    rackAwareAssignmentTags: configs.rackAwareAssignmentTags ?? [],
    placeAsKafka: configs.placeAsKafka ?? false,
  };
}

/** Converts an assignment to JSON: the tasks of each member, and any unassigned tasks. */
export function describeResult(
  problem: AssignmentProblem,
  { members, unassigned }: AssignmentResult,
): object {
  const assignment = Object.fromEntries(
    problem.members.map(({ memberId }, m) => [
      memberId,
      {
        active: partitionsOf(members[m]?.active ?? []),
        standby: partitionsOf(members[m]?.standby ?? []),
      },
    ]),
  );
  return { assignment, ...(unassigned.length > 0 && { unassigned: taskNames(unassigned) }) };
}

/** Converts a task list to its JSON form. */
export function partitionsOf(list: TaskList): Partitions {
  return Object.fromEntries(list.map((entry) => [entry.subtopologyId, entry.partitions]));
}

/** The inverse of {@link partitionsOf}. */
export function taskListOf(tasks: Partitions | undefined): TaskList {
  return toTaskList(
    Object.entries(tasks ?? {}).map(([subtopologyId, partitions]) => ({
      subtopologyId,
      partitions,
    })),
  );
}

function offsetsOf(offsets: Offsets | undefined): TaskOffset[] {
  return Object.entries(offsets ?? {})
    .sort(([a], [b]) => byCodeUnits(a, b))
    .flatMap(([subtopologyId, byPartition]) =>
      Object.entries(byPartition).map(([partition, offset]) => ({
        subtopologyId,
        partition: Number(partition),
        offset: BigInt(offset),
      })),
    );
}

function taskNames(list: TaskList): string[] {
  return list.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => taskKey(subtopologyId, partition)),
  );
}
