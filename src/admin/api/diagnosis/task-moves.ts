/** Tracks when active tasks were assigned and how their restorations advance, which can excuse a stall. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { TaskLag } from '../../../lag/types.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { ongoingRestorations } from './restoring-tasks.ts';

/** The time that a new owner gets for its first commit. It is twice the default commit interval. */
export const MOVE_GRACE_MS = 60_000;
/** The longest pause in a crash loop. Kubernetes waits up to five minutes before a restart. */
const LOOP_PAUSE_MS = 360_000;
const LOOP_ASSIGNMENTS = 3;
/** A client that finds its state corrupted wipes it and starts again, which is normal once. */
const LOOP_RESTARTS = 2;

/** The course of a task's restoration on its present owner. */
type Restoration = {
  /** Infinite once the restoration has ended, so that another one counts as a restart. */
  readonly offset: number;
  readonly advancedAtMs: number;
  readonly restarts: number;
  readonly restartedAtMs: number;
};

/** The recent assignments of an active task. They are kept for as long as the task is stalled. */
export type Move = {
  readonly count: number;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
  /** When the task was last assigned or seen restoring. */
  readonly startedAtMs: number;
  readonly restoration?: Restoration | undefined;
};

/** The map is absent while a group has no recent moves, which saves memory. */
export type RecentMoves = { moves?: Map<string, Move> | undefined };

export function recordMove(tracked: RecentMoves, task: string, atMs: number): void {
  tracked.moves ??= new Map();
  const { count = 0, firstAtMs = atMs } = tracked.moves.get(task) ?? {};
  tracked.moves.set(task, { count: count + 1, firstAtMs, lastAtMs: atMs, startedAtMs: atMs });
}

/** Summarizes the times at which a classic group assigned a task, since just before its records began to wait. */
export function classicMove(
  timesMs: readonly number[],
  { progressSinceMs }: TaskLag,
): Move | undefined {
  const recent = timesMs.filter((atMs) => atMs >= progressSinceMs - MOVE_GRACE_MS);
  const [firstAtMs, lastAtMs] = [recent[0], recent.at(-1)];
  if (firstAtMs === undefined || lastAtMs === undefined) return undefined;
  return { count: recent.length, firstAtMs, lastAtMs, startedAtMs: lastAtMs };
}

export function keepsRestarting(restoration: Restoration | undefined, nowMs: number): boolean {
  const { restarts = 0, restartedAtMs = 0 } = restoration ?? {};
  return restarts >= LOOP_RESTARTS && nowMs - restartedAtMs < LOOP_PAUSE_MS;
}

/** A task that fails at every start has always just moved or has no owner, which must not excuse it. */
export function isRestartLoop(
  { count, firstAtMs, lastAtMs }: Move,
  hasOwner: boolean,
  nowMs: number,
): boolean {
  return (
    count >= LOOP_ASSIGNMENTS &&
    lastAtMs - firstAtMs >= MOVE_GRACE_MS &&
    nowMs - lastAtMs < (hasOwner ? MOVE_GRACE_MS : LOOP_PAUSE_MS)
  );
}

/** Drops the moves that no longer matter, and follows the tasks that are being restored. */
export function* updateMoves(
  view: GroupView,
  tracked: RecentMoves,
  tasks: readonly TaskLag[],
  nowMs: number,
): Work<void> {
  const stalled = new Set(
    tasks
      .filter(({ progress }) => progress === 'stalled' || progress === 'neverCommitted')
      .map(({ task }) => task),
  );
  const restoring = yield* ongoingRestorations(view);
  if (tracked.moves === undefined && restoring.size === 0) return;
  tracked.moves ??= new Map();
  const { moves } = tracked;
  for (const [task, { startedAtMs }] of moves) {
    if (nowMs - startedAtMs > MOVE_GRACE_MS && !stalled.has(task)) moves.delete(task);
    yield;
  }
  for (const task of new Set([...moves.keys(), ...restoring.keys()])) {
    const [move, report] = [moves.get(task), restoring.get(task)];
    if (report !== undefined) {
      const restoration = follow(move?.restoration, report.offset, nowMs);
      const assigned = move ?? { count: 0, firstAtMs: nowMs, lastAtMs: nowMs };
      moves.set(task, { ...assigned, startedAtMs: nowMs, restoration });
    } else if (move?.restoration !== undefined) {
      const ended = { ...move.restoration, offset: Number.POSITIVE_INFINITY };
      moves.set(task, { ...move, restoration: ended });
    }
    yield;
  }
  if (moves.size === 0) tracked.moves = undefined;
}

function follow(last: Restoration | undefined, offset: number, nowMs: number): Restoration {
  if (last === undefined) return { offset, advancedAtMs: nowMs, restarts: 0, restartedAtMs: 0 };
  if (offset === last.offset) return last;
  if (offset > last.offset) return { ...last, offset, advancedAtMs: nowMs };
  return { offset, advancedAtMs: nowMs, restarts: last.restarts + 1, restartedAtMs: nowMs };
}
