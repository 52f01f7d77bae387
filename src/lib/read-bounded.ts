/**
 * Reads what users supply, up to a limit. A log or a device that is named by mistake is then
 * refused at once, instead of filling the memory.
 */

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const MIB = 1 << 20;
const CHUNK_BYTES = 1 << 16;

/** The limit of the files with settings, secrets, certificates, users or ACLs. */
export const FILE_BYTES_MAX = 16 * MIB;

/**
 * Reads a file, a pipe or a device.
 *
 * @throws {Error} The error of the file system, or one that names the limit but not the path.
 */
export function readBounded(path: string, bytesMax = FILE_BYTES_MAX): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    checkSize(fstatSync(descriptor).size, bytesMax);
    // Pipes and devices report no size, so the limit is also enforced while reading.
    const chunks: Buffer[] = [];
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let size = 0; ;) {
      const length = readSync(descriptor, buffer);
      if (length === 0) return Buffer.concat(chunks);
      size += length;
      checkSize(size, bytesMax);
      chunks.push(Buffer.copyBytesFrom(buffer, 0, length));
    }
  } finally {
    closeSync(descriptor);
  }
}

/** Like {@link readBounded}, for a stream. */
export async function collectBounded(
  source: AsyncIterable<Uint8Array>,
  bytesMax = FILE_BYTES_MAX,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of source) {
    size += chunk.length;
    checkSize(size, bytesMax);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** @throws {Error} If the size exceeds the limit. */
export function checkSize(size: number, bytesMax = FILE_BYTES_MAX): void {
  if (size <= bytesMax) return;
  const limit = bytesMax % MIB === 0 ? `${bytesMax / MIB} MiB` : `${bytesMax} bytes`;
  throw new Error(`it exceeds the limit of ${limit}. Check that it is the right file`);
}
