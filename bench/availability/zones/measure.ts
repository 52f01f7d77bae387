export const TASKS = 6;
export const INSTANCES = ['a', 'b', 'c'] as const;
/** The instance of each application that is in the lost zone or on the lost node. */
export const LOST_INSTANCE = INSTANCES[0];
/** A task is current if it has processed an input record of at most this age. */
const CURRENT_AGE_MS = 3_000;

/** The result of the input record at `offset`, which was sent at `inputAtMs`. The probe read it at `atMs`. */
export type Output = {
  readonly task: number;
  readonly instance: string;
  readonly offset: number;
  readonly count: number;
  readonly inputAtMs: number;
  readonly atMs: number;
};

export type TaskResult = {
  /** The instance that processed the task last before the loss. */
  readonly owner: string | undefined;
  /** The longest time from sending a record until its result was readable. */
  readonly delayMs: number;
  /** The longest time between two new results. */
  readonly pauseMs: number;
  readonly isCurrent: boolean;
  /** The results that skip an input record, or whose count is too low. */
  readonly losses: number;
  /** The results that repeat an input record, or whose count is too high. */
  readonly duplicates: number;
};

/** Measures each task of a group. A task that has not resumed counts as waiting until `endMs`. */
export function measure(
  outputs: readonly Output[],
  lostAtMs: number,
  endMs: number,
): readonly TaskResult[] {
  return Array.from({ length: TASKS }, (_, task) =>
    measureTask(
      outputs.filter((output) => output.task === task && output.atMs <= endMs),
      lostAtMs,
      endMs,
    ),
  );
}

function measureTask(outputs: readonly Output[], lostAtMs: number, endMs: number): TaskResult {
  let latest = { offset: -1, inputAtMs: lostAtMs, atMs: lostAtMs };
  let owner: string | undefined;
  let [delayMs, pauseMs, losses, duplicates] = [0, 0, 0, 0];
  for (const output of outputs) {
    const { offset, count, atMs, inputAtMs } = output;
    if (offset > latest.offset + 1 || count <= offset) losses++;
    if (offset <= latest.offset || count > offset + 1) duplicates++;
    if (offset <= latest.offset) continue;
    if (atMs <= lostAtMs) owner = output.instance;
    else {
      delayMs = Math.max(delayMs, atMs - inputAtMs);
      pauseMs = Math.max(pauseMs, atMs - latest.atMs);
    }
    latest = output;
  }
  const isCurrent = outputs.length > 0 && endMs - latest.inputAtMs <= CURRENT_AGE_MS;
  if (!isCurrent) delayMs = Math.max(delayMs, endMs - latest.inputAtMs);
  pauseMs = Math.max(pauseMs, endMs - latest.atMs);
  return { owner, delayMs, pauseMs, isCurrent, losses, duplicates };
}

export function isFlowing(tasks: readonly TaskResult[]): boolean {
  return tasks.every(({ isCurrent }) => isCurrent);
}

export function isBalanced(tasks: readonly TaskResult[]): boolean {
  return INSTANCES.every(
    (name) => tasks.filter(({ owner }) => owner === name).length === TASKS / INSTANCES.length,
  );
}
