/** The roles in which a member can hold a task. */
export const ROLES = ['active', 'standby', 'warmup'] as const;
export type Role = (typeof ROLES)[number];

/** The tasks of one subtopology. In a {@link TaskList}, partitions are ascending and unique. */
export type TaskIds = {
  readonly subtopologyId: string;
  readonly partitions: readonly number[];
};

/**
 * A set of tasks in canonical order: sorted by subtopology id (code units), with no empty entries.
 * Responses and records use this value directly, so equal assignments encode to equal bytes.
 */
export type TaskList = readonly TaskIds[];

/** {@link TaskIds} with the epoch at which each task was assigned, parallel to `partitions`. */
export type ActiveTaskIds = TaskIds & { readonly assignmentEpochs: readonly number[] };
export type ActiveTaskList = readonly ActiveTaskIds[];

/** Tasks by role, as a target or as a member reports them. */
export type TasksByRole = {
  readonly active: TaskList;
  readonly standby: TaskList;
  readonly warmup: TaskList;
};

/** The tasks that a member holds. Active tasks carry epochs, to fence zombie offset commits. */
export type HeldTasks = {
  readonly active: ActiveTaskList;
  readonly standby: TaskList;
  readonly warmup: TaskList;
};

/** A reported position of a task: the sum of its changelog offsets (int64). */
export type TaskOffset = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly offset: bigint;
};

export const NO_TASKS: TaskList = [];
export const NO_TASKS_BY_ROLE: TasksByRole = { active: [], standby: [], warmup: [] };
export const NO_HELD_TASKS: HeldTasks = { active: [], standby: [], warmup: [] };
