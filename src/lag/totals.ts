import type { Lag, Progress, ProgressCounts } from './types.ts';

export const NO_LAG: Lag = {
  records: 0,
  workRecords: 0,
  blockedRecords: 0,
  inputRate: 0,
  processingRate: 0,
  behindMs: 0,
  catchUpMs: 0,
  committedAtMs: null,
  unknownReason: null,
};

export function unknownLag(unknownReason: string): Lag {
  return {
    records: null,
    workRecords: null,
    blockedRecords: null,
    inputRate: null,
    processingRate: null,
    behindMs: null,
    catchUpMs: null,
    committedAtMs: null,
    unknownReason,
  };
}

/**
 * Adds a task to a total. Counts and rates add up, times are those of the worst task, and a total
 * with an unknown part is unknown. Records that a task may never read do not affect the times.
 */
export function addLag(total: Lag, task: Lag, progress: Progress): Lag {
  const times = progress === 'neverCommitted' ? NO_LAG : task;
  const lag = {
    records: sum(total.records, task.records),
    workRecords: sum(total.workRecords, task.workRecords),
    blockedRecords: sum(total.blockedRecords, task.blockedRecords),
    inputRate: sum(total.inputRate, task.inputRate),
    processingRate: sum(total.processingRate, task.processingRate),
    behindMs: max(total.behindMs, times.behindMs),
    catchUpMs: max(total.catchUpMs, times.catchUpMs),
    committedAtMs:
      max(total.committedAtMs, task.committedAtMs) ?? total.committedAtMs ?? task.committedAtMs,
    unknownReason: total.unknownReason ?? task.unknownReason,
  };
  // A task whose age is only a lower bound may be the worst one.
  const isBound = total.isBehindMsLowerBound || times.isBehindMsLowerBound;
  return withAgeFlags(lag, isBound, total.hasOldBacklog || task.hasOldBacklog);
}

/** Adds the keys that qualify `behindMs`, which are present only if they are true. */
export function withAgeFlags(lag: Lag, isBound = false, hasOldBacklog = false): Lag {
  const bounded: Lag =
    isBound && lag.behindMs !== null ? { ...lag, isBehindMsLowerBound: true } : lag;
  return hasOldBacklog && lag.records !== null ? { ...bounded, hasOldBacklog } : bounded;
}

/** Until a group is seen to commit, nothing shows that it skips the old records of its tasks. */
export function completeTotal(total: Lag, { neverCommitted = 0 }: ProgressCounts): Lag {
  const isUnknown = neverCommitted > 0 && total.committedAtMs === null && total.behindMs === 0;
  return isUnknown ? { ...total, behindMs: null, catchUpMs: null } : total;
}

function sum(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : a + b;
}

function max(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.max(a, b);
}
