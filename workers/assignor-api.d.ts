/**
 * A custom assignor: the default export of a module listed in `assignors.modules`. It runs in a
 * separate process, and its result is validated before use. See docs/reference/assignors.md#custom-assignors.
 */
export type Assignor = (problem: Problem) => Assignment | Promise<Assignment>;

/** A subtopology id and a partition, such as `0_3`. */
export type TaskId = string;

/** Tasks by member id. Omitted members get no tasks. */
export type Assignment = ReadonlyMap<string, MemberTasks> | Readonly<Record<string, MemberTasks>>;

export type MemberTasks = {
  readonly active?: readonly TaskId[];
  readonly standby?: readonly TaskId[];
};

/** A snapshot of the group to assign. Modifying it does not affect the coordinator. */
export type Problem = {
  readonly groupId: string;
  /** Sorted by subtopology id, then by partition. */
  readonly tasks: readonly Task[];
  /** Sorted by member id. */
  readonly members: readonly Member[];
  /** Sorted by process id. */
  readonly processes: readonly Process[];
  /**
   * The configured number of standbys, capped at the number of processes minus one. If all members
   * take new tasks, every stateful task must have exactly this many.
   */
  readonly standbysPerTask: number;
  /** The client tag keys across which replicas should be spread, most important first. */
  readonly rackAwareAssignmentTags: readonly string[];
};

export type Task = {
  readonly taskId: TaskId;
  readonly subtopologyId: string;
  readonly partition: number;
  /** Whether the task has a changelog. Only stateful tasks can have standbys. */
  readonly stateful: boolean;
  /** The id of the member that currently runs the task, or null if there is none. */
  readonly activeOn: string | null;
  /**
   * The other members that have the task's state, best first. For a stateless task, only the role
   * `active` can occur.
   */
  readonly copies: readonly Copy[];
};

/** A member's replica of a task's state, either running or left on disk. */
export type Copy = {
  readonly memberId: string;
  readonly processId: string;
  /**
   * `disk` is state left over from an earlier assignment. `active` means that this member also
   * claims to run the task, in addition to `activeOn`.
   */
  readonly role: 'standby' | 'warmup' | 'disk' | 'active';
  /** Whether the lag is within `acceptable.recovery.lag`. */
  readonly caughtUp: boolean;
  /**
   * The sum of the changelog offsets reached, rounded above 2^53. It is 0 if restoration has not
   * started, and null if the member has not reported it.
   */
  readonly offset: number | null;
};

export type Member = {
  readonly memberId: string;
  readonly processId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientTags: Readonly<Record<string, string>>;
  /**
   * False if the member's topology is stale. It may then keep its current tasks in the same roles,
   * but must not receive others.
   */
  readonly takesNewTasks: boolean;
  readonly active: readonly TaskId[];
  readonly standby: readonly TaskId[];
};

/**
 * A Kafka Streams instance. Its members share local state, so at most one of them may have a given
 * task.
 */
export type Process = {
  readonly processId: string;
  /** Sorted by member id. */
  readonly memberIds: readonly string[];
};
