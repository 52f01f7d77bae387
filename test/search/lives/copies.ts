/**
 * Finds the restorations that a copy on disk should have saved. A disk has a *copy* of a task once an
 * instance has closed that task there. A later kill can set the copy back, but not below that state.
 */

import type { ExceptionId } from '../../support/exceptions.ts';

/** A restoration of a persistent store from the start of its changelog. */
export type Restoration = {
  readonly disk: string;
  /** The partition of the store's task, or `global`. */
  readonly task: string;
  readonly store: string;
};

type Copy = { readonly closedAtMs: number; isBehind: boolean; wasKilled: boolean };

/** Kafka deletes the copy of a task that has been elsewhere for `state.cleanup.delay.ms`. */
const CLEANUP_DELAY_MS = 600_000;

export class Copies {
  /** By disk, and then by task. */
  readonly #copies = new Map<string, Map<string, Copy>>();
  /** The disk on which each task has last run. */
  readonly #owners = new Map<string, string>();
  /** The disks that have been closed, and each DISK:TASK that has run. */
  readonly #used = new Set<string>();

  /** Notes that a task has begun to run on a disk. It *returns* if it has moved to a disk that may have an old copy. */
  open(disk: string, task: string): { readonly hasMoved: boolean; readonly returns: boolean } {
    const hasMoved = (this.#owners.get(task) ?? disk) !== disk;
    const returns = hasMoved && (this.#used.has(disk) || this.#used.has(`${disk}:${task}`));
    this.#used.add(`${disk}:${task}`);
    this.#owners.set(task, disk);
    for (const [other, copies] of this.#copies) {
      const copy = copies.get(task);
      // Whatever the copy was, the task now keeps it current.
      if (copy !== undefined) copy.isBehind = other !== disk;
    }
    return { hasMoved, returns };
  }

  close(disk: string): void {
    const owned = [...this.#owners].filter(([, owner]) => owner === disk).map(([task]) => task);
    const copies = this.#copies.getOrInsert(disk, new Map());
    for (const task of [...owned, 'global'])
      copies.set(task, { closedAtMs: Date.now(), isBehind: false, wasKilled: false });
    this.#used.add(disk);
  }

  /** @param wipes Whether Kafka wipes the tasks of a killed instance, as under exactly-once. */
  kill(disk: string, wipes: boolean): void {
    if (wipes) this.#copies.delete(disk);
    for (const copy of this.#copies.get(disk)?.values() ?? []) copy.wasKilled = true;
  }

  /** Notes that a row of the global table has been overwritten while these disks were in use. */
  overwriteGlobal(running: readonly string[]): void {
    for (const [disk, copies] of this.#copies) {
      const copy = copies.get('global');
      if (copy !== undefined && !running.includes(disk)) copy.isBehind = true;
    }
  }

  /** Forgets all copies, because their stores or changelogs have changed. */
  clear(): void {
    this.#copies.clear();
  }

  /**
   * Returns undefined if no copy could have saved the restoration, and otherwise the exceptions that cover it.
   *
   * @param isDiscarded Whether the library has logged that it discards this copy.
   */
  judge(
    { disk, task }: Restoration,
    isDiscarded: boolean,
  ): { readonly excuses?: readonly ExceptionId[] } | undefined {
    const copy = this.#copies.get(disk)?.get(task);
    if (copy === undefined) return undefined;
    if (copy.isBehind && isDiscarded) return { excuses: ['discardedCopy'] };
    if (copy.isBehind && Date.now() - copy.closedAtMs > CLEANUP_DELAY_MS) return undefined;
    return copy.wasKilled && task === 'global' && isDiscarded
      ? { excuses: ['unflushedStore'] }
      : {};
  }
}
