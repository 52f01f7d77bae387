/** Sizes in one bucket differ by less than 10%. */
const BUCKETS_PER_DOUBLING = 8;

/**
 * Tracks how much of the journal each group uses. A bucket queue finds one of the largest groups
 * without visiting all of them.
 */
export class GroupSizes {
  readonly #sizes = new Map<string, number>();
  readonly #buckets: (Set<string> | undefined)[] = [];

  of(groupId: string): number {
    return this.#sizes.get(groupId) ?? 0;
  }

  /** Changes a group's size. A group whose size reaches zero is forgotten. */
  add(groupId: string, delta: number): void {
    const size = this.of(groupId) + delta;
    if (this.#sizes.has(groupId)) this.#bucket(this.of(groupId)).delete(groupId);
    if (size > 0) {
      this.#sizes.set(groupId, size);
      this.#bucket(size).add(groupId);
    } else this.#sizes.delete(groupId);
  }

  /** Returns the group in the highest bucket whose size has been unchanged for the longest time. */
  largest(): string | undefined {
    return this.#buckets
      .findLast((bucket) => bucket?.size)
      ?.values()
      .next().value;
  }

  #bucket(size: number): Set<string> {
    const index = Math.floor(Math.log2(size) * BUCKETS_PER_DOUBLING);
    this.#buckets[index] ??= new Set();
    return this.#buckets[index];
  }
}
