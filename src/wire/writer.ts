import { STRING_BYTES_MAX } from './reader.ts';
import { WireError } from './wire-error.ts';

const INITIAL_BYTES = 512;
/** Up to this length a string is written character by character while it is ASCII. */
const SHORT_STRING = 64;
const UUID_CHARACTERS = 22;
const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;
const SAFE_INTEGER_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Writes the primitive types of the protocol into a buffer that grows.
 *
 * A value that its type cannot hold (a number out of range or not whole, a string of more than 32767 bytes, null
 * where the plain form is asked for) throws {@link WireError}; what was written so far is then of no use.
 *
 * Source: wire.md 1.3, 1.4.
 */
export class Writer {
  private buffer: Buffer;
  offset = 0;

  constructor(initialBytes: number = INITIAL_BYTES) {
    this.buffer = Buffer.allocUnsafe(initialBytes);
  }

  /** Starts again at the front, in the same buffer. */
  reset(): void {
    this.offset = 0;
  }

  /** What was written, as a view; valid until the writer is used again. */
  finish(): Buffer {
    return this.buffer.subarray(0, this.offset);
  }

  /** What was written, in a buffer of its own. */
  copy(): Buffer {
    const copy = Buffer.allocUnsafe(this.offset);
    this.buffer.copy(copy, 0, 0, this.offset);
    return copy;
  }

  error(detail: string): WireError {
    return new WireError(detail, this.offset);
  }

  /** Makes room for `count` bytes, counts them as written and returns where they start. */
  private reserve(count: number): number {
    const position = this.offset;
    if (position + count > this.buffer.length) this.grow(position + count);
    this.offset = position + count;
    return position;
  }

  private grow(required: number): void {
    const grown = Buffer.allocUnsafe(Math.max(required, this.buffer.length * 2));
    this.buffer.copy(grown, 0, 0, this.offset);
    this.buffer = grown;
  }

  /** Leaves four bytes for a length or checksum and returns where they are. */
  reserveI32(): number {
    return this.reserve(4);
  }

  /** Writes an int32 over bytes written before. */
  patchI32(position: number, value: number): void {
    this.buffer.writeInt32BE(value, position);
  }

  bool(value: boolean): void {
    this.put8(value ? 1 : 0);
  }

  i8(value: number): void {
    if ((value << 24) >> 24 !== value) throw this.invalidValue('int8', value);
    this.put8(value);
  }

  i16(value: number): void {
    if ((value << 16) >> 16 !== value) throw this.invalidValue('int16', value);
    this.put16(value);
  }

  u16(value: number): void {
    if ((value & 0xffff) !== value) throw this.invalidValue('uint16', value);
    this.put16(value);
  }

  private put8(value: number): void {
    // The room first: growing replaces the buffer.
    const position = this.reserve(1);
    this.buffer[position] = value;
  }

  private put16(value: number): void {
    const position = this.reserve(2);
    const { buffer } = this;
    buffer[position] = value >> 8;
    buffer[position + 1] = value;
  }

  i32(value: number): void {
    if ((value | 0) !== value) throw this.invalidValue('int32', value);
    this.put32(value);
  }

  u32(value: number): void {
    if (value >>> 0 !== value) throw this.invalidValue('uint32', value);
    this.put32(value);
  }

  private put32(value: number): void {
    const position = this.reserve(4);
    const { buffer } = this;
    buffer[position] = value >> 24;
    buffer[position + 1] = value >> 16;
    buffer[position + 2] = value >> 8;
    buffer[position + 3] = value;
  }

  i64(value: bigint): void {
    if (typeof value !== 'bigint') throw this.invalidValue('int64', value);
    if (value >= -SAFE_INTEGER_MAX && value <= SAFE_INTEGER_MAX) {
      // Small values go through a double: exact, and cheaper than shifting bigints.
      const asNumber = Number(value);
      const high = Math.floor(asNumber / 0x1_0000_0000);
      this.put32(high);
      this.put32(asNumber - high * 0x1_0000_0000);
      return;
    }
    if (value < INT64_MIN || value > INT64_MAX) throw this.invalidValue('int64', value);
    const position = this.reserve(8);
    this.buffer.writeBigInt64BE(value, position);
  }

  f64(value: number): void {
    const position = this.reserve(8);
    this.buffer.writeDoubleBE(value, position);
  }

  /** 0 to 2^32 - 1. */
  uvarint(value: number): void {
    if (value >>> 0 !== value) throw this.invalidValue('uvarint', value);
    let left = value;
    while (left > 0x7f) {
      this.put8((left & 0x7f) | 0x80);
      left >>>= 7;
    }
    this.put8(left);
  }

  varint(value: number): void {
    if ((value | 0) !== value) throw this.invalidValue('varint', value);
    this.uvarint(((value << 1) ^ (value >> 31)) >>> 0);
  }

  varlong(value: bigint): void {
    if (value < INT64_MIN || value > INT64_MAX) throw this.invalidValue('varlong', value);
    let left = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n));
    while (left > 0x7fn) {
      this.put8(Number(left & 0x7fn) | 0x80);
      left >>= 7n;
    }
    this.put8(Number(left));
  }

  uuid(value: string): void {
    const position = this.reserve(16);
    const written = isUuid(value) ? this.buffer.write(value, position, 'base64url') : 0;
    if (written !== 16) throw this.invalidValue('uuid', value);
  }

  str(value: string): void {
    if (typeof value !== 'string') throw this.invalidValue('string', value);
    const start = this.reserve(2);
    const length = this.text(value);
    this.buffer.writeInt16BE(length, start);
  }

  nullableStr(value: string | null): void {
    if (value === null) this.i16(-1);
    else this.str(value);
  }

  compactStr(value: string): void {
    if (typeof value !== 'string') throw this.invalidValue('string', value);
    const start = this.offset;
    // While the text is short and ASCII its length is known before it is looked at.
    if (value.length <= SHORT_STRING) {
      this.uvarint(value.length + 1);
      if (this.ascii(value)) return;
      this.offset = start;
    }
    const length = Buffer.byteLength(value);
    this.uvarint(length + 1);
    this.text(value);
  }

  compactNullableStr(value: string | null): void {
    if (value === null) this.uvarint(0);
    else this.compactStr(value);
  }

  /** Writes the text alone and returns its length in bytes. */
  private text(value: string): number {
    if (value.length <= SHORT_STRING && this.ascii(value)) return value.length;
    const length = Buffer.byteLength(value);
    if (length > STRING_BYTES_MAX) {
      throw this.error(`A string of ${length} bytes, at most ${STRING_BYTES_MAX} are allowed`);
    }
    const position = this.reserve(length);
    this.buffer.write(value, position, length, 'utf8');
    return length;
  }

  /** Writes the text if it is ASCII; otherwise writes nothing and returns false. */
  private ascii(value: string): boolean {
    const position = this.reserve(value.length);
    const { buffer } = this;
    for (let next = 0; next < value.length; next++) {
      const code = value.charCodeAt(next);
      if (code > 0x7f) {
        this.offset = position;
        return false;
      }
      buffer[position + next] = code;
    }
    return true;
  }

  bytes(value: Uint8Array): void {
    if (value === null) throw this.invalidValue('byte array', value);
    this.i32(value.length);
    this.raw(value);
  }

  nullableBytes(value: Uint8Array | null): void {
    if (value === null) this.i32(-1);
    else this.bytes(value);
  }

  compactBytes(value: Uint8Array): void {
    if (value === null) throw this.invalidValue('byte array', value);
    this.uvarint(value.length + 1);
    this.raw(value);
  }

  compactNullableBytes(value: Uint8Array | null): void {
    if (value === null) this.uvarint(0);
    else this.compactBytes(value);
  }

  /** Bytes as they are, without a length. */
  raw(value: Uint8Array): void {
    const position = this.reserve(value.length);
    this.buffer.set(value, position);
  }

  /** The count of an array; `null` is refused. */
  count(items: readonly unknown[]): void {
    if (items === null) throw this.invalidValue('array', items);
    this.i32(items.length);
  }

  compactCount(items: readonly unknown[]): void {
    if (items === null) throw this.invalidValue('array', items);
    this.uvarint(items.length + 1);
  }

  /** Begins a tagged field; give what it returns to {@link closeTag} after the value. */
  openTag(tag: number): number {
    this.uvarint(tag);
    return this.reserve(1);
  }

  /** Writes the size of a tagged field whose value has just been written. */
  closeTag(sizeOffset: number): void {
    const start = sizeOffset + 1;
    const size = this.offset - start;
    if (size <= 0x7f) {
      this.buffer[sizeOffset] = size;
      return;
    }
    // The size takes more than the one byte kept for it: move the value up.
    const extra = Math.floor(Math.log2(size) / 7);
    this.reserve(extra);
    this.buffer.copyWithin(start + extra, start, start + size);
    const end = this.offset;
    this.offset = sizeOffset;
    this.uvarint(size);
    this.offset = end;
  }

  private invalidValue(type: string, value: unknown): WireError {
    return this.error(`Not a value of type ${type}: ${String(value)}`);
  }
}

function isUuid(value: string): boolean {
  return typeof value === 'string' && value.length === UUID_CHARACTERS && /^[\w-]+$/.test(value);
}
