import { at, isSet, type WorkspaceInput } from '../../buffer/layout.ts';

/** The weights by which tasks are divided among processes. */
export type Shares = {
  /** Per process: the number of its members that may receive new tasks. */
  readonly members: Int32Array;
  readonly memberCount: number;
};

export function computeShares({ size, processOf, isStale, stats }: WorkspaceInput): Shares {
  const members = new Int32Array(size.processes);
  for (let m = 0; m < size.members; m++) {
    const process = at(processOf, m);
    if (!isSet(isStale, m)) members[process] = at(members, process) + 1;
  }
  return { members, memberCount: size.members - stats.staleMembers };
}

/**
 * Returns the target task count of each process, using a variant of the largest remainder method.
 *
 * Each process gets its proportional share, rounded down. The leftover tasks go first to processes
 * that need one to reach their minimum, then to those that would otherwise lose a task. Ties are
 * broken by larger remainder, more current tasks and lower process number.
 *
 * @param minimum The tasks already placed on each process.
 * @param held The tasks already placed on each process, plus the unplaced ones that it now runs.
 */
export function apportionTasks(
  { members, memberCount }: Shares,
  taskCount: number,
  { minimum, held }: { readonly minimum: Int32Array; readonly held: Int32Array },
): Int32Array {
  const target = new Int32Array(members.length);
  if (memberCount === 0) return target;
  let leftover = taskCount;
  for (let p = 0; p < members.length; p++) {
    target[p] = Math.floor((taskCount * at(members, p)) / memberCount);
    leftover -= at(target, p);
  }
  if (leftover === 0) return target;
  const remainder = (p: number): number => (taskCount * at(members, p)) % memberCount;
  const needsExtra = (p: number): number => (at(minimum, p) > at(target, p) ? 1 : 0);
  const holdsExtra = (p: number): number => (at(held, p) > at(target, p) ? 1 : 0);
  const ranked = Array.from(members.keys()).filter((p) => remainder(p) > 0);
  ranked.sort(
    (a, b) =>
      needsExtra(b) - needsExtra(a) ||
      holdsExtra(b) - holdsExtra(a) ||
      remainder(b) - remainder(a) ||
      at(held, b) - at(held, a) ||
      a - b,
  );
  for (const p of ranked.slice(0, leftover)) target[p] = at(target, p) + 1;
  return target;
}
