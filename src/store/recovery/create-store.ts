import { open, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { INCOMPLETE_FILE } from '../integrity/file-names.ts';
import type { Change, Entry } from '../key-values.ts';
import { makeFolder } from '../level/make-folder.ts';
import { openLevel } from '../level/open-level.ts';
import { WorkBudget } from '../level/work-budget.ts';
import { StoreError } from '../store-error.ts';

const BATCH_BOUNDS = { countMax: 10_000, bytesMax: 4 * 1024 * 1024 };

/**
 * Creates a store in a new or empty folder. A marker file keeps a partial store from being opened.
 * Renaming a temporary folder would not work, because the target is often a mount point.
 */
export async function createStore(
  folder: string,
  entries: AsyncIterable<Entry> | Iterable<Entry>,
): Promise<void> {
  await makeFolder(folder);
  if ((await readdir(folder)).some((name) => name !== 'lost+found')) {
    const text = `Cannot create a store in ${folder}: the directory is not empty. Move it aside or choose another one.`;
    throw new StoreError('failed', text);
  }
  const marker = join(folder, INCOMPLETE_FILE);
  await writeFile(marker, '', { flag: 'wx' });
  await syncFolder(folder);
  const level = await openLevel(folder, { createIfMissing: true, errorIfExists: true });
  try {
    const budget = new WorkBudget(BATCH_BOUNDS);
    const batch: Change[] = [];
    for await (const [key, value] of entries) {
      batch.push({ type: 'put', key, value });
      budget.add(key.length + value.length);
      if (!budget.isExhausted) continue;
      await level.batch(batch.splice(0), { sync: true });
      budget.reset();
    }
    await level.batch(batch, { sync: true });
  } finally {
    await level.close();
  }
  // Reopening makes LevelDB move its write-ahead log into a table. The manifest records each
  // table's size, so truncation is detectable even though this store has no WATERMARK file yet.
  await (await openLevel(folder, { createIfMissing: false })).close();
  await rm(marker);
  await syncFolder(folder);
}

/** Makes the creation and removal of a folder's files durable, where the platform supports it. */
export async function syncFolder(folder: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await open(folder);
  await handle.sync().finally(() => handle.close());
}
