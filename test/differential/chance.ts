import { SeededRandom } from '../support/seeded-random.ts';

/** Makes random choices that are reproducible from a seed. */
export class Chance {
  readonly seed: number;
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.seed = seed;
    this.#random = new SeededRandom(seed);
  }

  /** Returns an integer in the inclusive range. */
  between(min: number, max: number): number {
    return min + this.#random.below(max - min + 1);
  }

  /** Returns true with the given probability, in percent. */
  percent(probability: number): boolean {
    return this.#random.below(100) < probability;
  }

  /** Picks an item uniformly. Throws if the list is empty. */
  pick<T>(items: readonly T[]): T {
    const item = items[this.#random.below(Math.max(1, items.length))];
    if (item === undefined) throw new Error('Cannot pick from an empty list');
    return item;
  }

  /** Keeps each item with the given probability, in percent, preserving order. */
  some<T>(items: readonly T[], probability: number): readonly T[] {
    return items.filter(() => this.percent(probability));
  }

  /** Picks an item with a probability proportional to its weight. */
  weighted<T extends { readonly weight: number }>(items: readonly T[]): T {
    let remaining = this.#random.below(items.reduce((sum, { weight }) => sum + weight, 0));
    for (const item of items) {
      remaining -= item.weight;
      if (remaining < 0) return item;
    }
    throw new Error('Cannot pick an item: the total weight is zero');
  }
}
