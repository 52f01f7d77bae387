/** The response of `/api/timeline`. The console imports this module, so it contains only types. */

export type Period = { readonly startMs: number; readonly endMs: number };

/** A bar in a task's row. It can reach beyond the timeline's period. */
export type TimelinePart = Period & {
  readonly kind: 'active' | 'warmup' | 'pause' | 'unknown';
  /** The process that had the active task or its warm-up. */
  readonly process?: string;
  /**
   * Absent if both times were observed. A `lowerBound` lacks only the client's time to close and open
   * the task, while an `incomplete` pause can lack a whole restoration. An `open` pause has yet to end.
   */
  readonly accuracy?: 'estimate' | 'lowerBound' | 'incomplete' | 'open' | undefined;
  /** Sentences. The first of a pause is its cause, which tasks that paused together share. */
  readonly reasons: readonly string[];
};

export type TimelineRow = { readonly task: string; readonly parts: readonly TimelinePart[] };

export type TimelineMark = {
  readonly atMs: number;
  readonly kind: 'join' | 'drain' | 'removal' | 'load';
  readonly text: string;
};

export type Timeline = Period & {
  /** Why there are no rows, if there are none. */
  readonly notice?: string;
  /** The number of rows on all pages. */
  readonly taskCount: number;
  readonly rows: readonly TimelineRow[];
  /** The latest of the period's `markCount` marks, oldest first. */
  readonly marks: readonly TimelineMark[];
  readonly markCount: number;
};
