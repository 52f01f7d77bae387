/** Reads LevelDB's log format, which both the write-ahead log and the manifest use. */

import { Cursor, isZeroFilled, type KeyVersion, maskedCrc } from './encoding.ts';

const BLOCK_BYTES = 32 * 1024;
const SECTOR_BYTES = 512;
/** A fragment starts with a checksum (4 bytes), a length (2) and a type (1). */
const HEADER_BYTES = 7;
const LENGTH_OFFSET = 4;
const TYPE_OFFSET = 6;
const FRAGMENT = { full: 1, first: 2, middle: 3, last: 4 } as const;

export type LogFile = {
  /** The intact records, including those in blocks after any damage. */
  readonly records: readonly Buffer[];
  /** The offset at which the last intact record ends. */
  readonly end: number;
  /** The offset of the first damage. A torn last write is not damage. */
  readonly damagedAt: number | undefined;
};

export function readLogFile(file: Buffer): LogFile {
  const records: Buffer[] = [];
  let fragments: Buffer[] | undefined;
  let damagedAt: number | undefined;
  let end = 0;
  for (let block = 0; block < file.length; block += BLOCK_BYTES) {
    const blockEnd = Math.min(block + BLOCK_BYTES, file.length);
    for (
      let offset = block;
      offset + HEADER_BYTES <= blockEnd;
      offset = fragmentEnd(file, offset)
    ) {
      if (!isIntact(file, offset)) {
        if (isTornWrite(file, offset)) return { records, end, damagedAt };
        damagedAt ??= offset;
        fragments = undefined;
        break;
      }
      const type = file[offset + TYPE_OFFSET];
      const startsRecord = type === FRAGMENT.full || type === FRAGMENT.first;
      if (startsRecord !== (fragments === undefined)) damagedAt ??= offset;
      if (startsRecord) fragments = [];
      fragments?.push(file.subarray(offset + HEADER_BYTES, fragmentEnd(file, offset)));
      if (fragments !== undefined && (type === FRAGMENT.full || type === FRAGMENT.last)) {
        records.push(Buffer.concat(fragments));
        fragments = undefined;
        end = fragmentEnd(file, offset);
      }
    }
  }
  return { records, end, damagedAt };
}

/** Decodes one record of the write-ahead log. */
export function* readWriteBatch(record: Buffer): Generator<KeyVersion> {
  const cursor = new Cursor(record);
  let sequence = cursor.bytes(8).readBigUInt64LE();
  for (let remaining = cursor.uint(4); remaining > 0; remaining--) {
    const isPut = cursor.uint(1) === 1;
    const key = cursor.lengthPrefixed();
    yield { key, sequence: sequence++, value: isPut ? cursor.lengthPrefixed() : null };
  }
}

function fragmentEnd(file: Buffer, offset: number): number {
  return offset + HEADER_BYTES + file.readUInt16LE(offset + LENGTH_OFFSET);
}

function isIntact(file: Buffer, offset: number, end = fragmentEnd(file, offset)): boolean {
  const type = file.readUInt8(offset + TYPE_OFFSET);
  if (type < FRAGMENT.full || type > FRAGMENT.last || end > file.length) return false;
  return maskedCrc(file, offset + TYPE_OFFSET, end) === file.readUInt32LE(offset);
}

/**
 * Whether an invalid fragment is the result of a crash during the last write. Such a fragment is
 * cut short, or ends in zero-filled sectors that were never written.
 */
function isTornWrite(file: Buffer, offset: number): boolean {
  const end = fragmentEnd(file, offset);
  if (end <= file.length) {
    const lastSector = Math.floor((end - 1) / SECTOR_BYTES) * SECTOR_BYTES;
    return isZeroFilled(file.subarray(Math.max(offset, lastSector)));
  }
  // The fragment extends past the end of the file, which a corrupt length field could also cause.
  // It is corruption if the checksum matches the remaining bytes or an intact fragment follows.
  if (isIntact(file, offset, file.length)) return false;
  for (let next = offset + HEADER_BYTES; next + HEADER_BYTES <= file.length; next++) {
    if (isIntact(file, next)) return false;
  }
  return true;
}
