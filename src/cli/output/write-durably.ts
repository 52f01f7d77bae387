/** Writes text that must survive a power loss, because the next step destroys the original. */

import { fstatSync, fsync, type Stats, writeFileSync } from 'node:fs';
import { type FileHandle, lstat, open, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { syncFolder } from '../../store/recovery/create-store.ts';

/** These errors mean that the file system or the user cannot sync at all, not that data was lost. */
const SYNC_UNAVAILABLE: ReadonlySet<unknown> = new Set(['EINVAL', 'ENOTSUP', 'EACCES', 'EPERM']);

/** Resolves once the text has left the process, and is synced if the stream leads to a file. */
export async function printDurably(
  stream: typeof process.stdout | typeof process.stderr,
  text: string,
): Promise<void> {
  if (fstatSync(stream.fd).isFile()) {
    writeFileSync(stream.fd, text);
    await promisify(fsync)(stream.fd).catch(ignoreUnavailableSync);
    return;
  }
  await new Promise<void>((resolve, reject) => {
    stream.write(text, (error) => (error ? reject(error) : resolve()));
  });
}

/**
 * Writes and syncs a file, unless it has other contents. A failure leaves no part of the text, which
 * could be mistaken for the whole and would block the next attempt.
 *
 * @returns False if the file has other contents.
 */
export async function saveDurably(path: string, text: string): Promise<boolean> {
  const existing = await stat(path).catch(() => undefined);
  if (existing !== undefined && !existing.isFile()) {
    await writeFile(path, text);
    return true;
  }
  if (existing !== undefined && receivesOutput(existing))
    throw new Error(
      "the command's output is redirected to it, and would overwrite it. Name another file",
    );
  if (existing !== undefined && existing.size > 0) {
    await using file = await open(path);
    if (existing.size !== Buffer.byteLength(text) || (await file.readFile('utf8')) !== text)
      return false;
    await syncFile(file, path);
    return true;
  }
  // An empty file or a link that the user has prepared stays in place.
  const isPrepared = (await lstat(path).catch(() => undefined)) !== undefined;
  await using file = await open(path, isPrepared ? 'w' : 'wx');
  try {
    await file.writeFile(text);
    await syncFile(file, path);
    return true;
  } catch (error) {
    await (isPrepared ? file.truncate() : rm(path));
    throw error;
  }
}

function receivesOutput(file: Stats): boolean {
  return [process.stdout, process.stderr]
    .map(({ fd }) => fstatSync(fd))
    .some(({ dev, ino }) => dev === file.dev && ino === file.ino);
}

async function syncFile(file: FileHandle, path: string): Promise<void> {
  await file.sync().catch(ignoreUnavailableSync);
  await syncFolder(dirname(path)).catch(ignoreUnavailableSync);
}

function ignoreUnavailableSync(error: NodeJS.ErrnoException): void {
  if (!SYNC_UNAVAILABLE.has(error.code)) throw error;
}
