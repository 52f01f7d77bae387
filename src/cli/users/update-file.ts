import { existsSync } from 'node:fs';
import { open, readFile, realpath, rename, rm, stat } from 'node:fs/promises';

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
    await handle.writeFile(update(existing ? await readFile(target) : Buffer.alloc(0)));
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
