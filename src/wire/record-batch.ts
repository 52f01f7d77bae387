/** Encodes and decodes Kafka record batches (message format v2). */

import { type Compression, compress, decompress } from './compression.ts';
import { crc32c } from './crc32c.ts';
import { Reader } from './reader.ts';
import { WireError, withPathPrefix } from './wire-error.ts';
import { Writer } from './writer.ts';

export type LogRecord = {
  readonly offset: bigint;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: bigint;
  readonly key: Buffer | null;
  /** Null for a tombstone. */
  readonly value: Buffer | null;
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[];
};

/** A record batch in Kafka's message format v2 (magic 2). */
export type RecordBatch = {
  readonly baseOffset: bigint;
  readonly partitionLeaderEpoch: number;
  readonly compression: Compression;
  /** With `append` every record has the batch's `maxTimestamp`. */
  readonly timestampType: 'create' | 'append';
  readonly transactional: boolean;
  /** A control batch holds a transaction marker instead of data. */
  readonly control: boolean;
  /** If true, `baseTimestamp` is the time after which compaction may remove tombstones. */
  readonly deleteHorizon: boolean;
  /** The offset of the last record relative to `baseOffset`, even if compaction has removed it. */
  readonly lastOffsetDelta: number;
  readonly baseTimestamp: bigint;
  readonly maxTimestamp: bigint;
  /** The producer id, producer epoch and base sequence are -1 when absent. */
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly records: readonly LogRecord[];
};

/** A batch to encode. Omitted fields default to those of a non-transactional producer. */
export type RecordBatchInput = Partial<RecordBatch> & Pick<RecordBatch, 'records'>;

const COMPRESSIONS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
const COMPRESSION_BITS = 0x07;
const APPEND_TIME_FLAG = 0x08;
export const TRANSACTIONAL_FLAG = 0x10;
export const CONTROL_FLAG = 0x20;
const DELETE_HORIZON_FLAG = 0x40;

const MAGIC = 2;
const LENGTH_OFFSET = 8;
/** The size of the base offset and length fields. */
const PREFIX_BYTES = 12;
/** The size of the header fields from the leader epoch through the record count. */
const FIXED_BYTES = 49;
/** The position in a batch of the attributes field, where the checksummed bytes begin. */
const CRC_START_OFFSET = 21;
const NO_ID = -1;

/**
 * Decodes the consecutive batches of a `records` field. Keys and values are not copied.
 *
 * @throws WireError if a batch is malformed, fails its checksum, decompresses to more than 64 MiB,
 *   or uses another magic value.
 */
export function decodeRecordBatches(bytes: Buffer): RecordBatch[] {
  const reader = new Reader(bytes);
  const batches: RecordBatch[] = [];
  try {
    while (reader.remaining > 0) batches.push(decodeBatch(reader));
  } catch (error) {
    throw withPathPrefix(error, `[${batches.length}]`);
  }
  return batches;
}

/**
 * Splits the records of a Fetch response into batches. It may end with an incomplete batch, which is
 * left out.
 *
 * @throws WireError if a batch is too short for its header.
 */
export function* splitBatches(bytes: Buffer): Generator<Buffer> {
  for (let start = 0; start + PREFIX_BYTES + FIXED_BYTES <= bytes.length;) {
    const length = bytes.readInt32BE(start + LENGTH_OFFSET);
    if (length < FIXED_BYTES) throw new WireError(tooShort(length), start);
    const end = start + PREFIX_BYTES + length;
    if (end > bytes.length) return;
    yield bytes.subarray(start, end);
    start = end;
  }
}

function tooShort(length: number): string {
  return `A batch declares ${length} bytes, expected at least ${FIXED_BYTES}`;
}

function decodeBatch(reader: Reader): RecordBatch {
  const start = reader.offset;
  const baseOffset = reader.i64();
  const length = reader.i32();
  if (length < FIXED_BYTES) throw reader.error(tooShort(length));
  const end = reader.offset + length;
  if (length > reader.remaining) {
    throw reader.error(`A batch declares ${length} bytes, ${reader.remaining} are left`);
  }
  const partitionLeaderEpoch = reader.i32();
  const magic = reader.i8();
  if (magic !== MAGIC) throw reader.error(`A batch has magic ${magic}, expected ${MAGIC}`);
  const expected = reader.u32();
  const actual = crc32c(reader.buffer, start + CRC_START_OFFSET, end);
  if (expected !== actual)
    throw reader.error(`A batch has checksum ${actual}, expected ${expected}`);
  const attributes = reader.i16();
  const header = {
    baseOffset,
    partitionLeaderEpoch,
    compression: compressionOf(attributes, reader),
    timestampType: attributes & APPEND_TIME_FLAG ? ('append' as const) : ('create' as const),
    transactional: (attributes & TRANSACTIONAL_FLAG) !== 0,
    control: (attributes & CONTROL_FLAG) !== 0,
    deleteHorizon: (attributes & DELETE_HORIZON_FLAG) !== 0,
    lastOffsetDelta: reader.i32(),
    baseTimestamp: reader.i64(),
    maxTimestamp: reader.i64(),
    producerId: reader.i64(),
    producerEpoch: reader.i16(),
    baseSequence: reader.i32(),
  };
  const count = reader.i32();
  const block = reader.view(end - reader.offset);
  const records = decodeRecords(decompress(header.compression, block), count, header);
  // Copying the header with a spread takes longer than decoding a small batch.
  return Object.assign(header, { records });
}

function compressionOf(attributes: number, reader: Reader): Compression {
  const compression = COMPRESSIONS[attributes & COMPRESSION_BITS];
  if (compression === undefined) {
    throw reader.error(`A batch has unknown compression type ${attributes & COMPRESSION_BITS}`);
  }
  return compression;
}

function decodeRecords(
  block: Buffer,
  count: number,
  batch: Omit<RecordBatch, 'records'>,
): LogRecord[] {
  const reader = new Reader(block);
  // Every record takes several bytes, so the count cannot exceed the remaining bytes.
  if (count < 0 || count > reader.remaining) {
    throw reader.error(`A batch declares ${count} records in ${reader.remaining} bytes`);
  }
  const records: LogRecord[] = [];
  try {
    while (records.length < count) records.push(decodeRecord(reader, batch));
  } catch (error) {
    throw withPathPrefix(error, `records[${records.length}]`);
  }
  if (reader.remaining > 0)
    throw reader.error(`${reader.remaining} bytes are left after the records`);
  return records;
}

function decodeRecord(reader: Reader, batch: Omit<RecordBatch, 'records'>): LogRecord {
  const length = reader.varint();
  if (length < 0 || length > reader.remaining) {
    throw reader.error(`A record declares ${length} bytes, ${reader.remaining} are left`);
  }
  const end = reader.offset + length;
  // Skip the record attributes, which Kafka does not use.
  reader.i8();
  const timestampDelta = reader.varlong();
  const offsetDelta = reader.varint();
  const key = readNullableBytes(reader);
  const value = readNullableBytes(reader);
  const headers = decodeHeaders(reader);
  if (reader.offset !== end) throw reader.error(`A record should end at byte ${end}`);
  const { baseOffset, baseTimestamp, maxTimestamp, timestampType } = batch;
  return {
    offset: BigInt.asIntN(64, baseOffset + BigInt(offsetDelta)),
    timestamp:
      timestampType === 'append' ? maxTimestamp : BigInt.asIntN(64, baseTimestamp + timestampDelta),
    key,
    value,
    headers,
  };
}

function readNullableBytes(reader: Reader): Buffer | null {
  const length = reader.varint();
  if (length < -1) throw reader.error(`Invalid length ${length}, expected at least -1`);
  return length === -1 ? null : reader.view(length);
}

function decodeHeaders(reader: Reader): LogRecord['headers'] {
  const count = reader.varint();
  if (count < 0 || count > reader.remaining) {
    throw reader.error(`A record declares ${count} headers, ${reader.remaining} bytes are left`);
  }
  const headers: { key: string; value: Buffer | null }[] = [];
  while (headers.length < count) {
    const key = reader.view(reader.varint()).toString('utf8');
    headers.push({ key, value: readNullableBytes(reader) });
  }
  return headers;
}

/**
 * Encodes consecutive batches, in the format of a `records` field or a log segment.
 *
 * @throws WireError for snappy, lz4 and zstd compression.
 */
export function encodeRecordBatches(batches: readonly RecordBatchInput[]): Buffer {
  const writer = new Writer();
  for (const batch of batches) encodeBatch(writer, batch);
  return writer.finish();
}

function encodeBatch(writer: Writer, input: RecordBatchInput): void {
  const batch = withDefaults(input);
  const start = writer.offset;
  writer.i64(batch.baseOffset);
  const lengthOffset = writer.reserveI32();
  writer.i32(batch.partitionLeaderEpoch);
  writer.i8(MAGIC);
  const checksumOffset = writer.reserveI32();
  writer.i16(attributesOf(batch));
  writer.i32(batch.lastOffsetDelta);
  writer.i64(batch.baseTimestamp);
  writer.i64(batch.maxTimestamp);
  writer.i64(batch.producerId);
  writer.i16(batch.producerEpoch);
  writer.i32(batch.baseSequence);
  writer.i32(batch.records.length);
  writer.raw(compress(batch.compression, encodeRecords(batch)));
  writer.patchI32(lengthOffset, writer.offset - start - PREFIX_BYTES);
  // `| 0` reinterprets the unsigned checksum as the int32 with the same bytes.
  writer.patchI32(checksumOffset, crc32c(writer.finish(), start + CRC_START_OFFSET) | 0);
}

function withDefaults(input: RecordBatchInput): RecordBatch {
  const { records, baseOffset = records[0]?.offset ?? 0n } = input;
  const last = records.at(-1);
  return {
    baseOffset,
    partitionLeaderEpoch: NO_ID,
    compression: 'none',
    timestampType: 'create',
    transactional: false,
    control: false,
    deleteHorizon: false,
    lastOffsetDelta: last === undefined ? 0 : Number(last.offset - baseOffset),
    baseTimestamp: records[0]?.timestamp ?? -1n,
    maxTimestamp: maxTimestampOf(records),
    producerId: BigInt(NO_ID),
    producerEpoch: NO_ID,
    baseSequence: NO_ID,
    ...input,
  };
}

function maxTimestampOf(records: readonly LogRecord[]): bigint {
  let latest = -1n;
  for (const { timestamp } of records) if (timestamp > latest) latest = timestamp;
  return latest;
}

function attributesOf(batch: RecordBatch): number {
  return (
    COMPRESSIONS.indexOf(batch.compression) |
    (batch.timestampType === 'append' ? APPEND_TIME_FLAG : 0) |
    (batch.transactional ? TRANSACTIONAL_FLAG : 0) |
    (batch.control ? CONTROL_FLAG : 0) |
    (batch.deleteHorizon ? DELETE_HORIZON_FLAG : 0)
  );
}

function encodeRecords(batch: RecordBatch): Buffer {
  const writer = new Writer();
  const body = new Writer();
  for (const record of batch.records) {
    body.reset();
    // The record attributes are unused and always zero.
    body.i8(0);
    body.varlong(record.timestamp - batch.baseTimestamp);
    body.varint(Number(record.offset - batch.baseOffset));
    writeNullableBytes(body, record.key);
    writeNullableBytes(body, record.value);
    body.varint(record.headers.length);
    for (const { key, value } of record.headers) {
      writeNullableBytes(body, Buffer.from(key));
      writeNullableBytes(body, value);
    }
    writer.varint(body.offset);
    writer.raw(body.finish());
  }
  return writer.finish();
}

function writeNullableBytes(writer: Writer, bytes: Buffer | null): void {
  writer.varint(bytes === null ? -1 : bytes.length);
  if (bytes !== null) writer.raw(bytes);
}
