import { STRING_BYTES_MAX } from './reader.ts';
import { WireError } from './wire-error.ts';

const INITIAL_BYTES = 512;
/** ASCII strings up to this length are written byte by byte, which avoids a native call. */
const SHORT_STRING = 64;
const UUID_CHARACTERS = 22;
const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;
const SAFE_INTEGER_MAX = BigInt(Number.MAX_SAFE_INTEGER);

/**
 * Writes Kafka protocol primitives to a growable buffer.
 *
 * A value that does not fit its type, such as an out-of-range number, an oversized string or an
 * unexpected null, throws {@link WireError}. The output must then be discarded.
 */
export class Writer {
  private buffer: Buffer;
  offset = 0;

  constructor(initialBytes: number = INITIAL_BYTES) {
    this.buffer = Buffer.allocUnsafe(initialBytes);
  }

  /** Discards the output and reuses the buffer. */
  reset(): void {
    this.offset = 0;
  }

  /** Returns a view of the output that is valid until the writer is used again. */
  finish(): Buffer {
    return this.buffer.subarray(0, this.offset);
  }

  /** Returns a copy of the output. */
  copy(): Buffer {
    const copy = Buffer.allocUnsafe(this.offset);
    this.buffer.copy(copy, 0, 0, this.offset);
    return copy;
  }

  error(detail: string): WireError {
    return new WireError(detail, this.offset);
  }

  /** Advances by `count` bytes, growing the buffer if necessary, and returns their start offset. */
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

  /** Reserves four bytes for {@link patchI32} and returns their offset. */
  reserveI32(): number {
    return this.reserve(4);
  }

  /** Overwrites an int32, typically a length or checksum that was not known earlier. */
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
    // Reserve before reading `this.buffer`, because growing replaces it.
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
      // For safe integers, converting to a double is exact and faster than shifting bigints.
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

  /** Writes an unsigned varint of up to 32 bits. */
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
    // Assume that a short string is ASCII, so that its byte length is known, and rewind if not.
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

  /** Writes a string without a length prefix and returns its length in bytes. */
  private text(value: string): number {
    if (value.length <= SHORT_STRING && this.ascii(value)) return value.length;
    const length = Buffer.byteLength(value);
    if (length > STRING_BYTES_MAX) {
      throw this.error(`A string has ${length} bytes, at most ${STRING_BYTES_MAX} are allowed`);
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

  /** Writes bytes without a length prefix. */
  raw(value: Uint8Array): void {
    const position = this.reserve(value.length);
    this.buffer.set(value, position);
  }

  /** Writes the length of a non-nullable array. */
  count(items: readonly unknown[]): void {
    if (items === null) throw this.invalidValue('array', items);
    this.i32(items.length);
  }

  compactCount(items: readonly unknown[]): void {
    if (items === null) throw this.invalidValue('array', items);
    this.uvarint(items.length + 1);
  }

  /** Begins a tagged field. After writing the value, pass the result to {@link closeTag}. */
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
    // The size needs more than the one reserved byte, so shift the value to make space.
    const extra = Math.floor(Math.log2(size) / 7);
    this.reserve(extra);
    this.buffer.copyWithin(start + extra, start, start + size);
    const end = this.offset;
    this.offset = sizeOffset;
    this.uvarint(size);
    this.offset = end;
  }

  private invalidValue(type: string, value: unknown): WireError {
    return this.error(`Expected a value of type ${type}, found ${String(value)}`);
  }
}

function isUuid(value: string): boolean {
  return typeof value === 'string' && value.length === UUID_CHARACTERS && /^[\w-]+$/.test(value);
}
