/** The fields of a step, request or response, named as in a recorded trace. */
export type Fields = Readonly<Record<string, unknown>>;

/** A step in the format described in `test/recorded/README.md`. */
export type Step = Fields & { readonly do: string; readonly as?: string };

/** The fields of a recorded trace other than its steps. */
export type HistoryHeader = {
  readonly name: string;
  readonly title: string;
  readonly rules: readonly string[];
  readonly seed: number;
  /** After MISSING_INTERNAL_TOPICS, the runner waits until the topics exist. */
  readonly awaitInternalTopics: true;
  readonly topics: Readonly<Record<string, number>>;
  readonly topologies: Readonly<Record<string, Fields>>;
  readonly members: Readonly<Record<string, Fields>>;
  readonly groupConfigs: Fields;
};

/** A task list in trace format: partitions by subtopology id. */
export type ShortTasks = Readonly<Record<string, readonly number[]>>;
export type OwnedTasks = {
  readonly activeTasks: ShortTasks;
  readonly standbyTasks: ShortTasks;
  readonly warmupTasks: ShortTasks;
};

export const NO_TASKS: OwnedTasks = { activeTasks: {}, standbyTasks: {}, warmupTasks: {} };
export const TASK_LISTS = ['activeTasks', 'standbyTasks', 'warmupTasks'] as const;
