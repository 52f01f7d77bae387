/**
 * Reproduces the ordering of Java 17's HashMap and PriorityQueue, which decides ties in Apache
 * Kafka's sticky assignor. The differential tests check the result against Kafka itself.
 */

const DEFAULT_CAPACITY = 16;
const LOAD_FACTOR = 0.75;

/**
 * Returns the iteration order of a default HashMap after calling `put` with each key. Java converts
 * large bins to trees, which is not modelled here.
 */
export function hashMapOrder(keys: readonly string[]): string[] {
  const table = new HashTable(DEFAULT_CAPACITY);
  for (const key of keys) {
    if (table.has(key)) continue;
    table.append(key);
    if (table.isOverfull()) table.double();
  }
  return table.keys();
}

/**
 * Returns the iteration order of `new HashMap(keys.length)` after calling `computeIfAbsent` with
 * each key. Unlike `put`, that method resizes before inserting and inserts at the head of a bin.
 */
export function computeIfAbsentOrder(keys: readonly string[]): string[] {
  const table = new HashTable(nextPowerOfTwo(keys.length));
  for (const key of keys) {
    if (table.isOverfull()) table.double();
    if (!table.has(key)) table.prepend(key);
  }
  return table.keys();
}

class HashTable {
  #bins: string[][];
  readonly #keys = new Set<string>();

  constructor(capacity: number) {
    this.#bins = emptyBins(capacity);
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  append(key: string): void {
    this.#keys.add(key);
    this.#binOf(key).push(key);
  }

  prepend(key: string): void {
    this.#keys.add(key);
    this.#binOf(key).unshift(key);
  }

  isOverfull(): boolean {
    return this.#keys.size > Math.floor(this.#bins.length * LOAD_FACTOR);
  }

  /** Doubles the capacity. Keys that still share a bin keep their relative order. */
  double(): void {
    const keys = this.keys();
    this.#bins = emptyBins(2 * this.#bins.length);
    for (const key of keys) this.#binOf(key).push(key);
  }

  keys(): string[] {
    return this.#bins.flat();
  }

  #binOf(key: string): string[] {
    const hash = stringHash(key);
    // The capacity is a power of two, so the mask selects a bin.
    return this.#bins[(hash ^ (hash >>> 16)) & (this.#bins.length - 1)] as string[];
  }
}

function emptyBins(count: number): string[][] {
  return Array.from({ length: count }, () => []);
}

function nextPowerOfTwo(min: number): number {
  let capacity = 1;
  while (capacity < min) capacity *= 2;
  return capacity;
}

function stringHash(text: string): number {
  let hash = 0;
  for (let i = 0; i < text.length; i++) hash = (Math.imul(31, hash) + text.charCodeAt(i)) | 0;
  return hash;
}

/** A binary min-heap that breaks ties exactly as java.util.PriorityQueue does. */
export class PriorityHeap {
  readonly #weight: (item: number) => number;
  readonly #items: number[] = [];

  /** @param weight The sort key. It must not change while the item is in the heap. */
  constructor(weight: (item: number) => number) {
    this.#weight = weight;
  }

  get size(): number {
    return this.#items.length;
  }

  add(item: number): void {
    const items = this.#items;
    let hole = items.length;
    while (hole > 0) {
      const parent = (hole - 1) >>> 1;
      const parentItem = items[parent] as number;
      if (this.#weight(item) >= this.#weight(parentItem)) break;
      items[hole] = parentItem;
      hole = parent;
    }
    items[hole] = item;
  }

  /** Removes and returns the smallest item, or undefined if the heap is empty. */
  poll(): number | undefined {
    const items = this.#items;
    const min = items[0];
    const moved = items.pop();
    if (moved === undefined || items.length === 0) return min;
    let hole = 0;
    for (let child = 1; child < items.length; child = 2 * hole + 1) {
      const right = child + 1;
      const rightIsLess =
        right < items.length &&
        this.#weight(items[child] as number) > this.#weight(items[right] as number);
      const lesser = rightIsLess ? right : child;
      if (this.#weight(moved) <= this.#weight(items[lesser] as number)) break;
      items[hole] = items[lesser] as number;
      hole = lesser;
    }
    items[hole] = moved;
    return min;
  }
}
