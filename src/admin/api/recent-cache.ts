import { putLast } from '../../../machines/lib/put-last.ts';

/** Keeps the most recently used results of an asynchronous computation. Failures are not kept. */
export class RecentCache<T> {
  readonly #sizeMax: number;
  /** Ordered from least to most recently used. */
  readonly #results = new Map<string, Promise<T>>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get(key: string, compute: () => Promise<T>): Promise<T> {
    return this.update(key, (cached) => cached ?? compute());
  }

  update(key: string, compute: (cached: Promise<T> | undefined) => Promise<T>): Promise<T> {
    const result = compute(this.#results.get(key));
    putLast(this.#results, key, result, this.#sizeMax);
    result.catch(() => this.#results.get(key) === result && this.#results.delete(key));
    return result;
  }

  clear(): void {
    this.#results.clear();
  }
}
