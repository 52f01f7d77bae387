/** The sums and the longest single pauses that `PauseTracker` keeps for a rebalance. */

import type {
  LongestPauses,
  Pause,
  PauseGap,
  RebalanceId,
  TaskPause,
} from '../../machines/explain/events.ts';

/** The pauses that began in one rebalance, or between two. */
export type Account = {
  rebalance: RebalanceId | null;
  isStart: boolean;
  taskMs: number;
  restorationMs: number;
  tasks: number;
  openTasks: number;
  readonly gaps: PauseGap[];
  /** The longest pauses that have ended. */
  ended: TaskPause[];
  /** Every task whose pause has ended, so that `tasks` does not count it again. */
  readonly endedTasks: Set<string>;
  /** Whether the account is in the total of incomplete pauses. A late report can reopen it. */
  isCountedIncomplete: boolean;
  /** When the journal next gets the figure so far, if tasks are still being restored then. */
  progressDueAtMs?: number;
};

export type PausedTask = {
  readonly account: Account;
  readonly task: string;
  readonly startMs: number;
  countedUntilMs: number;
  isEstimate: boolean;
  gap?: PauseGap;
  /** Whether a member that stays in the group has revoked the task. */
  isRevoked?: boolean;
  followsLoad?: boolean;
};

/** Bounds the list of an event to about 20 KB. */
export const LONGEST_PAUSES_MAX = 200;

export function newAccount(): Account {
  return {
    rebalance: null,
    isStart: false,
    taskMs: 0,
    restorationMs: 0,
    tasks: 0,
    openTasks: 0,
    gaps: [],
    ended: [],
    endedTasks: new Set(),
    isCountedIncomplete: false,
  };
}

export function addGap({ gaps }: Account, gap: PauseGap): void {
  if (!gaps.includes(gap)) gaps.push(gap);
}

/** Adds a gap to a task and its account. A task keeps one gap, and `handover` hides the least time. */
export function addTaskGap(paused: PausedTask, gap: PauseGap): void {
  addGap(paused.account, gap);
  if (paused.gap === undefined || gap !== 'handover') paused.gap = gap;
}

/** Counts a task whose pause begins. A task that pauses twice in one account is one of its `tasks`. */
export function openPause(account: Account, task: string): void {
  if (!account.endedTasks.has(task)) account.tasks++;
  account.openTasks++;
}

/** Ends a task's pause at the time until which it has been counted. */
export function closePause(paused: PausedTask): void {
  const { account } = paused;
  account.openTasks--;
  account.endedTasks.add(paused.task);
  // The list may grow to twice its limit, so that few additions need a sort.
  if (account.ended.push(taskPauseOf(paused, false)) >= 2 * LONGEST_PAUSES_MAX)
    account.ended = keepLongest(account.ended);
}

/** Every planned move has the gap `handover`, so counting it would hide the other gaps. */
export function isIncomplete({ gaps }: Account): boolean {
  return gaps.some((gap) => gap !== 'handover');
}

export function pauseOf({
  taskMs,
  restorationMs,
  tasks,
  openTasks,
  isStart,
  gaps,
}: Account): Pause {
  return { taskMs, restorationMs, tasks, openTasks, isStart, gaps: [...gaps] };
}

export function taskPauseOf(
  { task, startMs, countedUntilMs, isEstimate, followsLoad, gap }: PausedTask,
  isOpen: boolean,
): TaskPause {
  const pause: { -readonly [Key in keyof TaskPause]: TaskPause[Key] } = {
    task,
    startMs,
    endMs: countedUntilMs,
  };
  if (isEstimate) pause.isEstimate = true;
  if (isOpen) pause.isOpen = true;
  if (followsLoad) pause.followsLoad = true;
  if (gap !== undefined) pause.gap = gap;
  return pause;
}

export function longestOf(pauses: readonly TaskPause[]): LongestPauses {
  return pauses.length === 0 ? {} : { longestPauses: keepLongest(pauses) };
}

function keepLongest(pauses: readonly TaskPause[]): TaskPause[] {
  return pauses
    .toSorted((a, b) => b.endMs - b.startMs - (a.endMs - a.startMs))
    .slice(0, LONGEST_PAUSES_MAX);
}
