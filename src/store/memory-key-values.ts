import type { Change, Entry, KeyRange, KeyValues, ScanOptions } from './key-values.ts';
import { StoreError } from './store-error.ts';

const CHUNK_ENTRIES = 1000;

/** An in-memory {@link KeyValues} store for tests, simulations and `store=memory`. */
export class MemoryKeyValues implements KeyValues {
  /** Keys are decoded as latin1, so that string order equals byte order. */
  readonly #values = new Map<string, Buffer>();
  #closed = false;

  constructor(entries: readonly Entry[] = []) {
    for (const [key, value] of entries) this.#values.set(key.toString('latin1'), value);
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    this.#throwIfClosed();
    return this.#values.get(key.toString('latin1'));
  }

  async *scan(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<readonly Entry[]> {
    this.#throwIfClosed();
    const from = range.from.toString('latin1');
    const to = range.to.toString('latin1');
    const keys = [...this.#values.keys()].filter((key) => key >= from && key < to).sort();
    if (options.backwards === true) keys.reverse();
    const entries = keys
      .slice(0, options.limit ?? keys.length)
      .map((key): Entry => [Buffer.from(key, 'latin1'), this.#values.get(key) ?? Buffer.alloc(0)]);
    for (let index = 0; index < entries.length; index += CHUNK_ENTRIES) {
      yield entries.slice(index, index + CHUNK_ENTRIES);
    }
  }

  async write(changes: readonly Change[]): Promise<void> {
    this.#throwIfClosed();
    for (const change of changes) {
      const key = change.key.toString('latin1');
      if (change.type === 'put') this.#values.set(key, change.value);
      else this.#values.delete(key);
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  #throwIfClosed(): void {
    if (this.#closed) throw new StoreError('closed', 'The store is closed');
  }
}
