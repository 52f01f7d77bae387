/** The compression types of record batches. Headgate reads all of them, and writes only gzip. */

import { createRequire } from 'node:module';
import { gunzipSync, gzipSync } from 'node:zlib';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { Reader } from './reader.ts';
import { WireError } from './wire-error.ts';

export type Compression = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';

/** The limit per batch, which guards against decompression bombs. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

/** Java clients and brokers use the stream format of xerial's snappy-java. librdkafka does not. */
const XERIAL_MAGIC = Buffer.from('\x82SNAPPY\0', 'latin1');
/** The magic is followed by two version numbers. */
const XERIAL_HEADER_BYTES = 16;

const LZ4_MAGIC = 0x184d_2204;
const LZ4_FLAGS = {
  dictionaryId: 0x01,
  contentChecksum: 0x04,
  contentSize: 0x08,
  blockChecksum: 0x10,
};
/** The highest bit of a block's length says whether the block is compressed. */
const LZ4_LENGTH_MASK = 0x7fff_ffff;

const ZSTD_MAGIC = 0xfd2f_b528;
const ZSTD_FLAGS = { dictionaryId: 0x03, checksum: 0x04, singleSegment: 0x20 };
const ZSTD_SKIPPABLE_MAGIC = 0x184d_2a50;
const ZSTD_REPEATED_BYTE_BLOCK = 1;
const ZSTD_BLOCK_BYTES_MAX = 128 * 1024;
const ZSTD_WINDOW_LOG_MIN = 10;

const require = createRequire(import.meta.url);

/** Unlike a `WireError`, it says nothing about the batch, which a reader must therefore not skip. */
class MissingCodecError extends Error {}

const DECOMPRESSORS: Record<Compression, (block: Buffer) => Buffer> = {
  none: (block) => block,
  gzip: (block) => gunzipSync(block, { maxOutputLength: DECOMPRESSED_BYTES_MAX }),
  snappy: decompressSnappy,
  lz4: decompressLz4,
  zstd: decompressZstd,
};

/** @throws WireError if the bytes are malformed or may decompress to more than 64 MiB. */
export function decompress(compression: Compression, block: Buffer): Buffer {
  try {
    return DECOMPRESSORS[compression](block);
  } catch (cause) {
    if (cause instanceof MissingCodecError) throw cause;
    const reason = cause instanceof WireError ? cause.detail : errorMessage(cause);
    throw new WireError(`Cannot decompress a ${compression} record batch: ${reason}`, 0);
  }
}

/** @throws WireError for snappy, lz4 and zstd. */
export function compress(compression: Compression, block: Buffer): Buffer {
  if (compression === 'none') return block;
  if (compression === 'gzip') return gzipSync(block);
  throw new WireError(`Compression ${compression} is not supported, expected none or gzip`, 0);
}

/** The libraries load on first use, because most processes never see a batch that needs them. */
function load<T>(name: string): T {
  try {
    return require(name);
  } catch (cause) {
    const text = `Cannot load the package ${name}, which a compressed record batch needs. Install Headgate on this platform, without --omit=optional.`;
    throw new MissingCodecError(text, { cause });
  }
}

function checkSize(bytes: number): void {
  if (bytes > DECOMPRESSED_BYTES_MAX)
    throw new Error(`It may hold ${bytes} bytes, at most ${DECOMPRESSED_BYTES_MAX} are allowed`);
}

function decompressSnappy(bytes: Buffer): Buffer {
  const blocks = isXerialHeader(bytes) ? xerialBlocks(bytes) : [bytes];
  // Each block starts with its decompressed length.
  checkSize(blocks.reduce((sum, block) => sum + new Reader(block).uvarint(), 0));
  const { uncompressSync }: typeof import('snappy') = load('snappy');
  return Buffer.concat(blocks.map((block) => uncompressSync(block, { asBuffer: true }) as Buffer));
}

function isXerialHeader(bytes: Buffer): boolean {
  return bytes.subarray(0, XERIAL_MAGIC.length).equals(XERIAL_MAGIC);
}

/** Streams can be concatenated, so a header may precede any block. */
function xerialBlocks(bytes: Buffer): Buffer[] {
  const blocks: Buffer[] = [];
  for (const reader = new Reader(bytes); reader.remaining > 0;) {
    if (isXerialHeader(bytes.subarray(reader.offset))) reader.view(XERIAL_HEADER_BYTES);
    else blocks.push(reader.view(reader.i32()));
  }
  return blocks;
}

/** The library has no output limit, so the block headers are checked first. */
function decompressLz4(bytes: Buffer): Buffer {
  const reader = new Reader(bytes);
  if (readLittleEndian(reader, 4) !== LZ4_MAGIC) throw new Error('It is not an LZ4 frame');
  const flags = reader.u8();
  const blockBytesMax = 2 ** (8 + 2 * ((reader.u8() >> 4) & 7));
  if (flags & LZ4_FLAGS.contentSize) reader.view(8);
  if (flags & LZ4_FLAGS.dictionaryId) reader.view(4);
  // The library verifies this header checksum, and the other checksums.
  reader.u8();
  let bound = 0;
  for (
    let header = readLittleEndian(reader, 4);
    header !== 0;
    header = readLittleEndian(reader, 4)
  ) {
    reader.view(header & LZ4_LENGTH_MASK);
    bound += blockBytesMax;
    if (flags & LZ4_FLAGS.blockChecksum) reader.view(4);
  }
  if (flags & LZ4_FLAGS.contentChecksum) reader.view(4);
  checkSize(bound);
  const { decompressFrameSync }: typeof import('lz4-napi') = load('lz4-napi');
  // Like Kafka, read one frame and ignore what follows it.
  return decompressFrameSync(bytes.subarray(0, reader.offset));
}

function decompressZstd(bytes: Buffer): Buffer {
  const frames: ZstdFrame[] = [];
  for (const reader = new Reader(bytes); reader.remaining > 0;) {
    const magic = readLittleEndian(reader, 4);
    if (magic === ZSTD_MAGIC) frames.push(readZstdFrame(reader));
    else if (magic >>> 4 === ZSTD_SKIPPABLE_MAGIC >>> 4) reader.view(readLittleEndian(reader, 4));
    else throw new Error('It is not a Zstandard frame');
  }
  checkSize(frames.reduce((sum, { bound }) => sum + bound, 0));
  const { decompress }: typeof import('fzstd') = load('fzstd');
  return Buffer.concat(frames.map((frame) => decompress(withBoundedWindow(frame))));
}

/** `bound` is the most that the blocks can decompress to. `window` is the window descriptor. */
type ZstdFrame = { readonly blocks: Buffer; readonly bound: number; readonly window: number };

/** Reads what follows the magic number of a frame, as defined in RFC 8878. */
function readZstdFrame(reader: Reader): ZstdFrame {
  const flags = reader.u8();
  if (flags & ZSTD_FLAGS.dictionaryId) throw new Error('It needs a dictionary');
  const isSingleSegment = (flags & ZSTD_FLAGS.singleSegment) !== 0;
  const window = isSingleSegment ? Number.POSITIVE_INFINITY : reader.u8();
  const contentSizeBytes = flags >> 6 === 0 ? Number(isSingleSegment) : 1 << (flags >> 6);
  reader.view(contentSizeBytes);
  const start = reader.offset;
  let bound = 0;
  for (let isLast = false; !isLast; bound += ZSTD_BLOCK_BYTES_MAX) {
    const header = readLittleEndian(reader, 3);
    const [type, size] = [(header >> 1) & 3, header >> 3];
    if (size > ZSTD_BLOCK_BYTES_MAX) throw new Error(`A block declares ${size} bytes`);
    reader.view(type === ZSTD_REPEATED_BYTE_BLOCK ? 1 : size);
    isLast = (header & 1) === 1;
  }
  const blocks = reader.buffer.subarray(start, reader.offset);
  // The batch has its own checksum.
  if (flags & ZSTD_FLAGS.checksum) reader.view(4);
  return { blocks, bound, window };
}

/**
 * The library allocates the window and the content size that a header declares, up to 2 GiB.
 * No match reaches further back than the content, so the new header declares no larger a window.
 */
function withBoundedWindow({ blocks, bound, window }: ZstdFrame): Buffer {
  const sufficient = (Math.ceil(Math.log2(bound)) - ZSTD_WINDOW_LOG_MIN) << 3;
  const header = Buffer.of(0, 0, 0, 0, 0, Math.min(window, sufficient));
  header.writeUInt32LE(ZSTD_MAGIC);
  return Buffer.concat([header, blocks]);
}

function readLittleEndian(reader: Reader, length: number): number {
  return reader.view(length).readUIntLE(0, length);
}
