import { readdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { ClassicLevel } from 'classic-level';
import type { Log } from '../../../actors/ports.ts';
import { WATERMARK_FILE } from '../integrity/file-names.ts';
import { findDamage, holdsStore } from '../integrity/find-damage.ts';
import { Watermark } from '../integrity/watermark.ts';
import { encodeHeader, FORMAT_VERSION, HEADER_KEY } from '../layout.ts';
import { damagedError, StoreError, singleLineMessage } from '../store-error.ts';
import { makeFolder, requireWritable } from './make-folder.ts';

export type Level = ClassicLevel<Buffer, Buffer>;
export type OpenStore = { readonly level: Level; readonly watermark: Watermark };

export const encodings = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const;

export type CheckedOptions = {
  readonly folder: string;
  readonly shardCount: number;
  readonly allowsMoved?: boolean;
  readonly log?: Log;
};

/** Without a shard count, a store may have any. */
export type HeaderOptions = Omit<CheckedOptions, 'shardCount'> & { readonly shardCount?: number };

/** Verifies the files, opens or creates the database, and validates its header. */
export async function openChecked(options: CheckedOptions): Promise<OpenStore> {
  const { folder } = options;
  let level: Level | undefined;
  try {
    await makeFolder(folder);
    await requireIntact(folder);
    level = await openLevel(folder, { createIfMissing: true });
    await checkHeader(level, options);
    return { level, watermark: await Watermark.open(folder) };
  } catch (thrown) {
    await level?.close();
    // `headgate config` reports missing rights in the same words.
    if (/permission denied|read-only file system/i.test(singleLineMessage(thrown)))
      await requireWritableStore(folder);
    throw thrown instanceof StoreError ? thrown : unreadableError(folder, thrown);
  }
}

/** Checks the rights that opening needs, without changing anything. Returns whether the folder exists. */
export function requireWritableStore(folder: string): Promise<boolean> {
  return requireWritable(folder, ['LOCK', WATERMARK_FILE]).catch((cause: unknown) => {
    throw unreadableError(folder, cause);
  });
}

/**
 * Throws if the store is damaged. The check modifies no data file, so a restart cannot hide damage.
 */
export async function requireIntact(folder: string): Promise<void> {
  const damage = await findDamage(folder);
  if (damage.length === 0) return;
  // Files that another process is changing can look damaged.
  await requireUnlocked(folder);
  throw damagedError(folder, damage);
}

/** Rejects unless the folder holds a store, damaged or not, that no process has open. */
export async function requireStoppedStore(folder: string): Promise<void> {
  if (!holdsStore(await readdir(folder)))
    throw new StoreError('foreign', `Cannot find a store in ${folder}`);
  await requireUnlocked(folder);
}

/**
 * Throws if another process has the store open. The contradictory options make LevelDB try its lock
 * and then fail before recovery, which would modify the files.
 */
async function requireUnlocked(folder: string): Promise<void> {
  await openLevel(folder, { createIfMissing: false, errorIfExists: true }).catch(
    (error: StoreError) => {
      if (error.fault === 'locked') throw error;
    },
  );
}

export function unreadableError(folder: string, cause: unknown): StoreError {
  const text = `Cannot open the store in ${folder}: ${singleLineMessage(cause)}`;
  return new StoreError('unreadable', text, { cause });
}

/** Opens the database without verifying it. */
export async function openLevel(
  folder: string,
  options: { readonly createIfMissing: boolean; readonly errorIfExists?: boolean },
): Promise<Level> {
  const level: Level = new ClassicLevel(folder, { ...encodings, ...options });
  try {
    await level.open(options);
    return level;
  } catch (thrown) {
    const cause = thrown instanceof Error && thrown.cause !== undefined ? thrown.cause : thrown;
    if (cause instanceof Error && 'code' in cause && cause.code === 'LEVEL_LOCKED') {
      throw new StoreError(
        'locked',
        `Cannot open the store in ${folder}: it is in use by another process (--data-dir)`,
        { cause },
      );
    }
    throw unreadableError(folder, cause);
  }
}

/** Writes the header of a new store, or checks the format and shard count of an existing one. */
async function checkHeader(level: Level, options: CheckedOptions): Promise<void> {
  const stored = await level.get(HEADER_KEY, encodings);
  if (stored !== undefined || (await level.keys({ ...encodings, limit: 1 }).all()).length > 0)
    return requireUsableHeader(stored, options);
  await level.put(HEADER_KEY, encodeHeader(options.shardCount), { ...encodings, sync: true });
  // The path is absolute, because a start from another working directory is the usual surprise.
  options.log?.info({ dataDir: resolve(options.folder) }, 'Created a new store');
}

/** Checks the header of a database that is not empty. */
export function requireUsableHeader(
  stored: Buffer | undefined,
  { folder, shardCount, allowsMoved }: HeaderOptions,
): void {
  const header = stored && parseHeader(stored);
  if (header === undefined) {
    throw new StoreError(
      'foreign',
      `Cannot open the store in ${folder}: it is not a Headgate store. Use a different --data-dir.`,
    );
  }
  if (header.movedTo !== undefined && !allowsMoved) {
    throw new StoreError(
      'moved',
      `Cannot open the store in ${folder}: it was imported into the topic ${header.movedTo}. Set store=kafka, or create a new directory with "headgate store export".`,
    );
  }
  if (header.format > FORMAT_VERSION) {
    throw new StoreError(
      'newerFormat',
      `Cannot open the store in ${folder}: it has format version ${header.format}, but this build supports up to ${FORMAT_VERSION}. Upgrade Headgate.`,
    );
  }
  if (shardCount !== undefined && header.shards !== shardCount) {
    throw new StoreError(
      'wrongShardCount',
      `Cannot open the store in ${folder}: it was created with offsets.topic.num.partitions=${header.shards}, not ${shardCount}. Restore the setting or use a different --data-dir.`,
    );
  }
}

function parseHeader(
  stored: Buffer,
): { format: number; shards: number; movedTo?: string } | undefined {
  try {
    const header = JSON.parse(stored.toString('utf8'));
    const { format, shards } = header.original ?? header;
    return Number.isInteger(format) && Number.isInteger(shards)
      ? { format, shards, movedTo: header.movedTo }
      : undefined;
  } catch {
    return undefined;
  }
}
