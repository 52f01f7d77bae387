import { at, type Workspace } from '../buffer/layout.ts';

/**
 * The candidates of every task, in the layout of {@link Workspace}. The per-candidate arrays may
 * have unused capacity at the end.
 */
export type CandidateLists = Pick<
  Workspace,
  'candStart' | 'candDisk' | 'candMember' | 'candRole' | 'candCaughtUp'
> & {
  /**
   * The offset sum, rounded above 2^53. It is -1 if unreported and Infinity if restoration has not
   * started. The lists are ranked by the exact sums.
   */
  readonly candOffset: Float64Array;
};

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
    candStart: new Int32Array(taskCount + 1),
    candDisk: new Int32Array(taskCount),
    candMember: new Int32Array(capacity),
    candOffset: new Float64Array(capacity),
    candRole: new Uint8Array(capacity),
    candCaughtUp: new Uint8Array(capacity),
  };
}

/**
 * Copies the lists of tasks `fromTask` to `toTask` (exclusive) from `old` to `lists`. The caller
 * must have set `lists.candStart[fromTask]`.
 */
export function copyLists(
  old: CandidateLists,
  lists: CandidateLists,
  fromTask: number,
  toTask: number,
  renumbered: Int32Array | undefined,
): void {
  const from = at(old.candStart, fromTask);
  const to = at(old.candStart, toTask);
  const start = at(lists.candStart, fromTask);
  const shift = start - from;
  for (let t = fromTask; t < toTask; t++) {
    lists.candDisk[t] = at(old.candDisk, t) + shift;
    lists.candStart[t + 1] = at(old.candStart, t + 1) + shift;
  }
  if (from === to) return;
  if (renumbered === undefined) {
    lists.candMember.set(old.candMember.subarray(from, to), start);
  } else {
    renumber(old.candMember.subarray(from, to), lists.candMember, renumbered, start, to - from);
  }
  lists.candOffset.set(old.candOffset.subarray(from, to), start);
  lists.candRole.set(old.candRole.subarray(from, to), start);
  lists.candCaughtUp.set(old.candCaughtUp.subarray(from, to), start);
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
