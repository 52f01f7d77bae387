import type { Identified, Order } from './problem-view.ts';

/** A set ordered by id. Additions and removals are buffered and applied on the next read. */
export class OrderedSet<T extends Identified> {
  readonly #order: Order;
  #items: readonly T[] = [];
  #ids: readonly string[] | undefined = [];
  #added = new Set<T>();
  #removed = new Set<T>();

  constructor(order: Order) {
    this.#order = order;
  }

  add(item: T): void {
    this.#added.add(item);
  }

  remove(item: T): void {
    if (!this.#added.delete(item)) this.#removed.add(item);
  }

  /** An immutable snapshot. The same array is returned until the set changes. */
  get items(): readonly T[] {
    this.#applyChanges();
    return this.#items;
  }

  /** The ids of {@link items}, in the same order. */
  get ids(): readonly string[] {
    this.#applyChanges();
    this.#ids ??= this.#items.map(({ id }) => id);
    return this.#ids;
  }

  #applyChanges(): void {
    if (this.#added.size + this.#removed.size === 0) return;
    this.#items = this.#order(this.#items, [...this.#added], this.#removed);
    this.#ids = undefined;
    this.#added = new Set();
    this.#removed = new Set();
  }
}
