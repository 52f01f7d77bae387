/** The compression types of record batches. Headgate reads all of them, and writes only gzip. */

import { createRequire } from 'node:module';
import { gunzipSync, gzipSync, zstdDecompressSync } from 'node:zlib';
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

const require = createRequire(import.meta.url);

/** Unlike a `WireError`, it says nothing about the batch, which a reader must therefore not skip. */
class MissingCodecError extends Error {}

const DECOMPRESSORS: Record<Compression, (block: Buffer) => Buffer> = {
  none: (block) => block,
  gzip: (block) => gunzipSync(block, { maxOutputLength: DECOMPRESSED_BYTES_MAX }),
  snappy: decompressSnappy,
  lz4: decompressLz4,
  zstd: (block) => zstdDecompressSync(block, { maxOutputLength: DECOMPRESSED_BYTES_MAX }),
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

function readLittleEndian(reader: Reader, length: number): number {
  return reader.view(length).readUIntLE(0, length);
}
