/** Sizes in one bucket differ by less than 10%. */
const BUCKETS_PER_DOUBLING = 8;

/** A bucket queue that finds one of the largest groups without visiting all groups. */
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

  /** Among groups of similar size, returns the one that has been unchanged for the longest. */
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
