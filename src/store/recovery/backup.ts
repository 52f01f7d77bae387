import { open, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { findTableDamage } from '../integrity/find-damage.ts';
import type { Entry, KeyValues } from '../key-values.ts';
import { ALL_KEYS } from '../layout.ts';
import { damagedError } from '../store-error.ts';
import { encodeBackup, readBackup, verifyBackup } from './backup-format.ts';
import { createStore, syncFolder } from './create-store.ts';
import { withoutKnownTopics } from './without-known-topics.ts';

/** Streams a snapshot of the open store in `folder`. Writes continue meanwhile. */
export async function* streamBackup(keyValues: KeyValues, folder: string): AsyncGenerator<Buffer> {
  // Reads do not verify checksums, so a damaged table would become a backup that looks valid.
  const damage = await findTableDamage(folder);
  if (damage.length > 0) throw damagedError(folder, damage);
  yield* encodeBackup(keyValues.scan(ALL_KEYS));
}

/** Writes and verifies a new file, or removes it on failure. Returns the number of entries. */
export async function saveBackup(path: string, bytes: AsyncIterable<Buffer>): Promise<number> {
  const file = await open(path, 'wx', 0o600);
  try {
    await writeFile(file, bytes);
    await file.sync();
    await syncFolder(dirname(path));
    return await verifyBackup(path);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  } finally {
    await file.close();
  }
}

/** Verifies a backup and creates a store from it. Returns the number of entries. */
export async function restoreBackup(path: string, folder: string): Promise<number> {
  const count = await verifyBackup(path);
  async function* entries(): AsyncGenerator<Entry> {
    for await (const entry of readBackup(path)) yield withoutKnownTopics(entry);
  }
  await createStore(folder, entries());
  return count;
}
