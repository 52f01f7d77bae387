/** Reads LevelDB's table format. Functions throw `RangeError` if the file is damaged. */

import type { Entry } from '../key-values.ts';
import { Cursor, type KeyVersion, maskedCrc, uncompress } from './encoding.ts';

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from('57fb808b247547db', 'hex');
/** A block is followed by its compression type (1 byte) and checksum (4). */
const TRAILER_BYTES = 5;
/** A stored key ends with its type (1 byte) and sequence (7). */
const KEY_SUFFIX_BYTES = 8;

type Block = { readonly start: number; readonly end: number };

/** Verifies the footer and the checksum of every block. */
export function verifyTable(file: Buffer): void {
  if (!file.subarray(-MAGIC.length).equals(MAGIC)) throw new RangeError('invalid table footer');
  for (const index of Object.values(readFooter(file))) {
    for (const block of listBlocks(file, index)) verifyBlock(file, block);
  }
}

/** Yields the contents of the intact data blocks. It throws only if the index is damaged. */
export function* readIntactBlocks(file: Buffer): Generator<KeyVersion> {
  for (const block of listBlocks(file, readFooter(file).dataIndex)) {
    if (!isIntact(file, block)) continue;
    for (const [key, value] of readBlock(file, block)) {
      const suffix = key.readBigUInt64LE(key.length - KEY_SUFFIX_BYTES);
      yield {
        key: key.subarray(0, -KEY_SUFFIX_BYTES),
        sequence: suffix >> 8n,
        value: (suffix & 0xffn) === 1n ? value : null,
      };
    }
  }
}

function readFooter(file: Buffer): { filterIndex: Block; dataIndex: Block } {
  const cursor = new Cursor(file.subarray(-FOOTER_BYTES));
  return { filterIndex: readHandle(cursor), dataIndex: readHandle(cursor) };
}

function readHandle(cursor: Cursor): Block {
  const start = cursor.varint();
  return { start, end: start + cursor.varint() };
}

function listBlocks(file: Buffer, index: Block): Block[] {
  verifyBlock(file, index);
  return Array.from(readBlock(file, index), ([, handle]) => readHandle(new Cursor(handle)));
}

function isIntact(file: Buffer, { start, end }: Block): boolean {
  if (end + TRAILER_BYTES > file.length) return false;
  return maskedCrc(file, start, end + 1) === file.readUInt32LE(end + 1);
}

function verifyBlock(file: Buffer, block: Block): void {
  if (!isIntact(file, block)) throw new RangeError(`invalid block at byte ${block.start}`);
}

/**
 * Yields a block's entries. Each key is stored as the length of the prefix that it shares with the
 * previous key, plus the rest. The uint32 restart offsets and their count at the end are skipped.
 */
function* readBlock(file: Buffer, { start, end }: Block): Generator<Entry> {
  const stored = file.subarray(start, end);
  const contents = file[end] === 0 ? stored : uncompress(stored);
  const restartCount = contents.readUInt32LE(contents.length - 4);
  const cursor = new Cursor(contents.subarray(0, -4 * (restartCount + 1)));
  let key = Buffer.alloc(0);
  while (cursor.hasMore) {
    const [shared, unshared, valueLength] = [cursor.varint(), cursor.varint(), cursor.varint()];
    key = Buffer.concat([key.subarray(0, shared), cursor.bytes(unshared)]);
    yield [key, cursor.bytes(valueLength)];
  }
}
