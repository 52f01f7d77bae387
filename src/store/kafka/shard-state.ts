import { crc32c } from '../../wire/crc32c.ts';
import type { StoredRecord } from './format.ts';

/** An entry is the key length and the value length (both uint32), the key and the value. */
const LENGTHS_BYTES = 8;
const BUFFER_BYTES_MIN = 16 * 1024;

/**
 * The latest value of each key of a shard, as stored in the state topic. The bytes share one buffer
 * outside the JavaScript heap, because an owner keeps them in addition to the decoded groups.
 */
export class ShardState {
  /** The position of each key's entry. Keys are decoded as latin1, which preserves byte order. */
  readonly #positions = new Map<string, number>();
  #buffer = Buffer.alloc(0);
  #usedBytes = 0;
  #liveBytes = 0;
  /** It is computed on first use, so that a load does not hash superseded records. */
  #checksum: number | undefined;

  get count(): number {
    return this.#positions.size;
  }

  get bytes(): number {
    return this.#buffer.length;
  }

  /** The sum of the CRC-32C of all entries, modulo 2^32. It is part of the stored format. */
  get checksum(): number {
    this.#checksum ??= [...this.#positions.values()].reduce(
      (sum, position) => (sum + this.#hashAt(position)) >>> 0,
      0,
    );
    return this.#checksum;
  }

  has(key: Buffer): boolean {
    return this.#positions.has(key.toString('latin1'));
  }

  /** Stores a copy of the value. A null value deletes the key. */
  set(key: Buffer, value: Buffer | null): void {
    const name = key.toString('latin1');
    const size = value === null ? 0 : LENGTHS_BYTES + key.length + value.length;
    if (this.#usedBytes + size > this.#buffer.length) this.#repack(size);
    const previous = this.#positions.get(name);
    if (previous !== undefined) this.#account(previous, -1);
    if (value === null) {
      this.#positions.delete(name);
      return;
    }
    const position = this.#usedBytes;
    this.#buffer.writeUInt32BE(key.length, position);
    this.#buffer.writeUInt32BE(value.length, position + 4);
    this.#buffer.set(key, position + LENGTHS_BYTES);
    this.#buffer.set(value, position + LENGTHS_BYTES + key.length);
    this.#usedBytes += size;
    this.#positions.set(name, position);
    this.#account(position, 1);
  }

  /** Returns copies of the records whose key starts with the prefix, in key order. */
  records(prefix: Buffer = Buffer.alloc(0)): (StoredRecord & { readonly value: Buffer })[] {
    const start = prefix.toString('latin1');
    return [...this.#positions]
      .filter(([name]) => name.startsWith(start))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, position]) => {
        const entry = Buffer.from(
          this.#buffer.subarray(position + LENGTHS_BYTES, this.#endOf(position)),
        );
        return { key: entry.subarray(0, name.length), value: entry.subarray(name.length) };
      });
  }

  #account(position: number, sign: 1 | -1): void {
    this.#liveBytes += sign * (this.#endOf(position) - position);
    if (this.#checksum !== undefined)
      this.#checksum = (this.#checksum + sign * this.#hashAt(position)) >>> 0;
  }

  #endOf(position: number): number {
    const bytes = this.#buffer.readUInt32BE(position) + this.#buffer.readUInt32BE(position + 4);
    return position + LENGTHS_BYTES + bytes;
  }

  #hashAt(position: number): number {
    return crc32c(this.#buffer, position, this.#endOf(position));
  }

  /** Moves the live entries to a new buffer, of which they and the next entry fill half. */
  #repack(nextBytes: number): void {
    const buffer = Buffer.alloc(Math.max(BUFFER_BYTES_MIN, 2 * (this.#liveBytes + nextBytes)));
    this.#usedBytes = 0;
    for (const [name, position] of this.#positions) {
      this.#positions.set(name, this.#usedBytes);
      this.#usedBytes += this.#buffer.copy(
        buffer,
        this.#usedBytes,
        position,
        this.#endOf(position),
      );
    }
    this.#buffer = buffer;
  }
}
