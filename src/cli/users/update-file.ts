import { existsSync } from 'node:fs';
import { open, realpath, rename, rm, stat } from 'node:fs/promises';
import { FILE_BYTES_MAX, readBounded } from '../../lib/read-bounded.ts';

const OWNER_ONLY = 0o600;

/**
 * Replaces a file atomically and keeps its owner and permissions. A missing file is treated as empty.
 * The temporary file is also a lock, so that concurrent commands cannot undo each other's changes.
 */
export async function updateFile(path: string, update: (bytes: Buffer) => Buffer): Promise<void> {
  const target = existsSync(path) ? await realpath(path) : path;
  const lock = `${target}.lock`;
  const handle = await open(lock, 'wx', OWNER_ONLY).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error;
    throw new Error(`another command is changing it. If none is running, delete ${lock}.`);
  });
  try {
    const existing = existsSync(target) ? await stat(target) : undefined;
    const bytes = update(existing ? readBounded(target) : Buffer.alloc(0));
    if (bytes.length > FILE_BYTES_MAX)
      throw new Error(
        `it would exceed the limit of ${FILE_BYTES_MAX >> 20} MiB. Remove a user first.`,
      );
    await handle.writeFile(bytes);
    if (existing) {
      await handle.chown(existing.uid, existing.gid);
      await handle.chmod(existing.mode);
    }
    await handle.sync();
    await rename(lock, target);
  } catch (error) {
    await rm(lock, { force: true });
    throw error;
  } finally {
    await handle.close();
  }
}
