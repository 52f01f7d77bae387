import { at, isSet, type WorkspaceInput } from '../../buffer/layout.ts';

/** Even shares of something among processes, by how many fresh members they have. */
export type Shares = {
  /** Fresh members of each process. */
  readonly members: Int32Array;
  readonly memberCount: number;
};

export function computeShares({ size, procOf, isStale, stats }: WorkspaceInput): Shares {
  const members = new Int32Array(size.processes);
  for (let m = 0; m < size.members; m++) {
    const process = at(procOf, m);
    if (!isSet(isStale, m)) members[process] = at(members, process) + 1;
  }
  return { members, memberCount: size.members - stats.stale };
}

/**
 * How many of the tasks each process is to have: the whole part of its even share, and of what is left over one more for
 * those that cannot go below it, then for those that would else have to give one up, then for the largest remainders, then for
 * those that hold most, then in their order.
 *
 * @param least what each process has for certain.
 * @param held what each process holds now.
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
