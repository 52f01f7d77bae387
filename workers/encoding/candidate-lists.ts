import { at, type Workspace } from '../buffer/layout.ts';

/**
 * The candidates of every task (the members that may have its state), in the layout of
 * {@link Workspace}. The per-candidate arrays may have unused capacity at the end.
 */
export type CandidateLists = Pick<
  Workspace,
  | 'candidateStart'
  | 'candidateDiskStart'
  | 'candidateMember'
  | 'candidateRole'
  | 'candidateCaughtUp'
  | 'candidateOffset'
>;

/**
 * Capacities are rounded up in geometric steps, so that arrays can be reused after small changes.
 */
const CAPACITY_GROWTH = 1.25;
const CAPACITY_MIN = 16;

/** Returns the capacity to allocate for `count` elements. */
export function capacityFor(count: number): number {
  if (count === 0) return 0;
  const steps = Math.ceil(Math.log(count / CAPACITY_MIN) / Math.log(CAPACITY_GROWTH));
  return Math.max(count, Math.ceil(CAPACITY_MIN * CAPACITY_GROWTH ** Math.max(0, steps)));
}

/** Allocates empty lists with capacity for `count` candidates in total. */
export function allocateCandidateLists(taskCount: number, count: number): CandidateLists {
  const capacity = capacityFor(count);
  return {
    candidateStart: new Int32Array(taskCount + 1),
    candidateDiskStart: new Int32Array(taskCount),
    candidateMember: new Int32Array(capacity),
    candidateOffset: new Float64Array(capacity),
    candidateRole: new Uint8Array(capacity),
    candidateCaughtUp: new Uint8Array(capacity),
  };
}

/**
 * Copies the lists of tasks `fromTask` to `toTask` (exclusive) from `old` to `lists`. The caller
 * must have set `lists.candidateStart[fromTask]`.
 */
export function copyLists(
  old: CandidateLists,
  lists: CandidateLists,
  fromTask: number,
  toTask: number,
  renumbered: Int32Array | undefined,
): void {
  const from = at(old.candidateStart, fromTask);
  const to = at(old.candidateStart, toTask);
  const start = at(lists.candidateStart, fromTask);
  const shift = start - from;
  for (let t = fromTask; t < toTask; t++) {
    lists.candidateDiskStart[t] = at(old.candidateDiskStart, t) + shift;
    lists.candidateStart[t + 1] = at(old.candidateStart, t + 1) + shift;
  }
  if (from === to) return;
  if (renumbered === undefined) {
    lists.candidateMember.set(old.candidateMember.subarray(from, to), start);
  } else {
    renumber(
      old.candidateMember.subarray(from, to),
      lists.candidateMember,
      renumbered,
      start,
      to - from,
    );
  }
  lists.candidateOffset.set(old.candidateOffset.subarray(from, to), start);
  lists.candidateRole.set(old.candidateRole.subarray(from, to), start);
  lists.candidateCaughtUp.set(old.candidateCaughtUp.subarray(from, to), start);
}

/**
 * Maps `count` member numbers through `renumbered` and writes them to `target`, beginning at
 * `start`. The value -1 (no member) is preserved.
 */
export function renumber(
  members: Int32Array,
  target: Int32Array,
  renumbered: Int32Array,
  start: number,
  count: number,
): void {
  for (let i = 0; i < count; i++) {
    const number = at(members, i);
    target[start + i] = number === -1 ? -1 : at(renumbered, number);
  }
}
