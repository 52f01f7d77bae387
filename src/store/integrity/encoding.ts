/** The primitives that LevelDB's file formats share. */

import { crc32c } from '../../wire/crc32c.ts';

/** Reads LevelDB's integers and strings. Methods throw `RangeError` at the end of the input. */
export class Cursor {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get hasMore(): boolean {
    return this.#offset < this.#bytes.length;
  }

  /** Reads a little-endian integer of up to six bytes. */
  uint(length: number): number {
    const value = this.#bytes.readUIntLE(this.#offset, length);
    this.#offset += length;
    return value;
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 64; shift += 7) {
      const byte = this.uint(1);
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    throw new RangeError('a varint is too long');
  }

  bytes(length: number): Buffer {
    const start = this.#offset;
    this.#offset += length;
    if (this.#offset > this.#bytes.length) throw new RangeError('a field is truncated');
    return this.#bytes.subarray(start, this.#offset);
  }

  lengthPrefixed(): Buffer {
    return this.bytes(this.varint());
  }
}

/** One version of a key. The highest sequence is current, and a null value is a deletion. */
export type KeyVersion = {
  readonly key: Buffer;
  readonly sequence: bigint;
  readonly value: Buffer | null;
};

/** Returns the checksum as LevelDB stores it: a rotated CRC-32C plus a constant. */
export function maskedCrc(bytes: Buffer, start: number, end: number): number {
  const crc = crc32c(bytes, start, end);
  return (((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0;
}

export function isZeroFilled(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0);
}

/**
 * Decompresses a raw Snappy block. The caller must have verified its checksum.
 *
 * Each element starts with a tag byte. Its low two bits are 0 for a literal, or 1, 2 or 3 for a
 * copy of earlier output whose distance has 11, 16 or 32 bits. The other bits encode the length.
 * For a literal, the values 60 to 63 mean that the length follows in 1 to 4 bytes.
 */
export function uncompress(compressed: Buffer): Buffer {
  const input = new Cursor(compressed);
  const output = Buffer.alloc(input.varint());
  let end = 0;
  while (input.hasMore) {
    const tag = input.uint(1);
    const [kind, size] = [tag & 3, tag >> 2];
    if (kind === 0) {
      end += input.bytes(1 + (size < 60 ? size : input.uint(size - 59))).copy(output, end);
      continue;
    }
    const length = kind === 1 ? 4 + (size & 7) : 1 + size;
    const distance =
      kind === 1 ? (size >> 3) * 256 + input.uint(1) : input.uint(kind === 2 ? 2 : 4);
    // A copy may overlap its own output, so it proceeds byte by byte.
    for (const stop = end + length; end < stop; end++)
      output[end] = output.readUInt8(end - distance);
  }
  return output;
}
