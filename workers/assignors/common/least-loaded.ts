import { at } from '../../buffer/layout.ts';
import { sortByKey } from './counting-sort.ts';
import { LoadQueue, type LoadQueueScratch } from './load-queue.ts';

/** The items (usually processes) that {@link LeastLoaded} orders. Arrays are indexed by item. */
export type LeastLoadedItems = {
  /** The task count. The caller may increase it at any time but must never decrease it. */
  readonly count: Int32Array;
  /** The group, or -1 to exclude the item. By default all items are in group 0. */
  readonly group?: Int32Array | undefined;
  readonly groupCount: number;
  /**
   * An item's load is `count / capacity`. If two loads are equal, the item with the lower `tie /
   * capacity` comes first. Every capacity is 1 by default.
   */
  readonly capacity?: Int32Array | undefined;
  readonly tie: Int32Array;
  /**
   * A non-negative key that stands in for `tie` among items of equal capacity and count. It must
   * put those items in the same order as `tie`, but unlike `tie` it must never change.
   */
  readonly order: Int32Array;
};

/** Uninitialized storage. Passing it to a new {@link LeastLoaded} invalidates the previous one. */
export type LeastLoadedScratch = LoadQueueScratch;

/**
 * A priority queue that finds the least loaded item of a group. Ties are broken by `tie`, then by
 * item number.
 *
 * It keeps one {@link LoadQueue} per group and capacity. There are few distinct capacities, so a
 * lookup simply compares the heads of the group's queues.
 */
export class LeastLoaded {
  readonly #count: Int32Array;
  readonly #capacity: Int32Array | undefined;
  readonly #tie: Int32Array;
  readonly #dropped: Uint8Array;
  readonly #drops = { count: 0 };
  readonly #queuesByGroup: readonly LoadQueue[][];
  /** The output of {@link nextRound}. */
  readonly round: Int32Array;
  roundFrom = 0;
  roundTo = 0;

  constructor(items: LeastLoadedItems, scratch: LeastLoadedScratch) {
    const { count, group, groupCount, capacity, tie, order } = items;
    this.#count = count;
    this.#capacity = capacity;
    this.#tie = tie;
    this.#dropped = scratch.dropped;
    this.round = scratch.window;
    scratch.dropped.fill(0);
    scratch.isSkipped.fill(0);
    const { item } = scratch;
    const itemCount = count.length;
    let length = 0;
    for (let i = 0; i < itemCount; i++) {
      if (group === undefined || group[i] !== -1) item[length++] = i;
    }
    const hasMixedCapacities =
      capacity !== undefined && sortByKey(item, 0, length, capacity, scratch);
    const isGrouped = group !== undefined && sortByKey(item, 0, length, group, scratch);
    const queueItems = { count, order, drops: this.#drops };
    if (!hasMixedCapacities && !isGrouped && groupCount === 1) {
      this.#queuesByGroup = [length === 0 ? [] : [new LoadQueue(queueItems, scratch, 0, length)]];
      return;
    }
    const groupOf = (i: number): number => (group === undefined ? 0 : at(group, at(item, i)));
    const capacityOf = (i: number): number =>
      capacity === undefined ? 1 : at(capacity, at(item, i));
    const queuesByGroup: LoadQueue[][] = Array.from({ length: groupCount }, () => []);
    for (let from = 0, to = 0; from < length; from = to) {
      to = from + 1;
      while (to < length && groupOf(to) === groupOf(from) && capacityOf(to) === capacityOf(from)) {
        to++;
      }
      queuesByGroup[groupOf(from)]?.push(new LoadQueue(queueItems, scratch, from, to));
    }
    this.#queuesByGroup = queuesByGroup;
  }

  /** The underlying queue, if there is only one. Querying it directly is equivalent and faster. */
  get singleQueue(): LoadQueue | undefined {
    const [queues] = this.#queuesByGroup;
    return this.#queuesByGroup.length === 1 && queues?.length === 1 ? queues[0] : undefined;
  }

  /** Returns the least loaded item of the group, or -1. */
  first(group = 0): number {
    return this.#firstQueue(this.#queuesByGroup[group] as LoadQueue[])?.first() ?? -1;
  }

  /**
   * Finds the next round: a run of least loaded items that can each receive one task, in order. The
   * items are the range [roundFrom, roundTo) of `round`. Before the next call, the caller must
   * increment the count of each item or drop it. Rounds must not be mixed with other queries.
   *
   * @returns False if no items remain.
   */
  nextRound(group: number): boolean {
    const queues = this.#queuesByGroup[group] as LoadQueue[];
    const best = this.#firstQueue(queues);
    if (best === undefined || !best.nextRound()) return false;
    this.roundFrom = best.head;
    this.roundTo = best.end;
    const last = at(this.round, this.roundTo - 1);
    for (let i = 0; i < queues.length && queues.length > 1; i++) {
      const other = queues[i] as LoadQueue;
      // Return a single item if the head of another queue belongs inside this round.
      if (other !== best && !this.precedes(last, other.first())) this.roundTo = this.roundFrom + 1;
    }
    return true;
  }

  /** Returns the queue that holds the least loaded item. */
  #firstQueue(queues: LoadQueue[]): LoadQueue | undefined {
    if (queues.length < 2) return queues[0];
    let best: LoadQueue | undefined;
    let least = -1;
    for (let i = queues.length - 1; i >= 0; i--) {
      const queue = queues[i] as LoadQueue;
      const item = queue.first();
      if (item === -1) {
        // Dropped items never return, so an empty queue can be discarded.
        queues.splice(i, 1);
      } else if (least === -1 || this.precedes(item, least)) {
        least = item;
        best = queue;
      }
    }
    return best;
  }

  /** Returns the least loaded item of the group whose `marks` entry differs from `mark`, or -1. */
  firstUnmarked(mark: number, group = 0): number {
    const queues = this.#queuesByGroup[group] as readonly LoadQueue[];
    let best = -1;
    for (let i = 0; i < queues.length; i++) {
      const item = (queues[i] as LoadQueue).firstUnmarked(mark);
      if (best === -1 || (item !== -1 && this.precedes(item, best))) best = item;
    }
    return best;
  }

  /** Removes the item permanently. */
  drop(item: number): void {
    this.#dropped[item] = 1;
    this.#drops.count++;
  }

  /** Whether `a` comes before `b`. Cross-multiplication avoids rounding errors. */
  precedes(a: number, b: number): boolean {
    const capacityA = this.#capacity === undefined ? 1 : at(this.#capacity, a);
    const capacityB = this.#capacity === undefined ? 1 : at(this.#capacity, b);
    const load = at(this.#count, a) * capacityB - at(this.#count, b) * capacityA;
    if (load !== 0) return load < 0;
    const tie = at(this.#tie, a) * capacityB - at(this.#tie, b) * capacityA;
    return tie !== 0 ? tie < 0 : a < b;
  }
}
