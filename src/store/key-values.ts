export type Entry = readonly [key: Buffer, value: Buffer];

/** One operation of a write. Deleting a missing key has no effect. */
export type Change =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer };

/** Returns the combined size of the key and value in bytes. */
export function sizeOf(change: Change): number {
  return change.key.length + (change.type === 'put' ? change.value.length : 0);
}

/** The keys from `from` (inclusive) to `to` (exclusive), compared as unsigned bytes. */
export type KeyRange = { readonly from: Buffer; readonly to: Buffer };

export type ScanOptions = { readonly backwards?: boolean; readonly limit?: number };

/** The ordered key-value store behind all persistent state. Methods reject with `StoreError`. */
export interface KeyValues {
  get(key: Buffer): Promise<Buffer | undefined>;
  /** Iterates over a snapshot of the range in key order, in chunks of bounded size. */
  scan(range: KeyRange, options?: ScanOptions): AsyncIterable<readonly Entry[]>;
  /**
   * Applies the changes atomically and in order. Writes take effect in call order, and a rejected
   * write has no effect. With `sync`, a resolved write survives power loss; without it, only a
   * process crash.
   */
  write(changes: readonly Change[], options: { readonly sync: boolean }): Promise<void>;
  /** Waits for pending writes. Later calls reject with fault `closed`. */
  close(): Promise<void>;
}

/** Returns the range of all keys that start with `prefix`. */
export function keysUnder(prefix: Buffer): KeyRange {
  const to = Buffer.from(prefix);
  for (let index = to.length - 1; index >= 0; index--) {
    const byte = to[index] ?? 0;
    if (byte < 0xff) {
      to[index] = byte + 1;
      return { from: prefix, to: to.subarray(0, index + 1) };
    }
  }
  throw new RangeError(`Key prefix ${prefix.toString('hex')} has no upper bound`);
}
