import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { KeyVersion } from '../integrity/encoding.ts';
import { findDamage } from '../integrity/find-damage.ts';
import { readIntactVersions } from '../integrity/read-intact-versions.ts';
import type { KeyValues } from '../key-values.ts';
import { HEADER_KEY, keyOf, prefixes } from '../layout.ts';
import { MemoryKeyValues } from '../memory-key-values.ts';
import { damagedError, StoreError } from '../store-error.ts';
import {
  type HeaderOptions,
  requireUsableHeader,
  requireWritableStore,
  unreadableError,
} from './open-level.ts';

const IDENTITY_KEY = keyOf(prefixes.identity);
const READ_ATTEMPTS_MAX = 5;

/**
 * Makes the checks of opening a store by reading its files. It neither writes nor takes the lock,
 * so another process may have the store open.
 *
 * @returns A copy in memory that has only the store's identity.
 * @throws {@link StoreError} as opening would, except that the store is never `locked`.
 */
export async function inspectStore(options: HeaderOptions): Promise<KeyValues> {
  const { folder } = options;
  if (!(await requireWritableStore(folder))) return new MemoryKeyValues();
  try {
    const before = describeFiles(folder);
    const damage = await findDamage(folder);
    // Files that another process is changing can look damaged.
    if (damage.length > 0 && describeFiles(folder) === before) throw damagedError(folder, damage);
    const { isEmpty, header, identity } = await readMetadata(folder);
    if (!isEmpty) requireUsableHeader(header?.value ?? undefined, options);
    return new MemoryKeyValues(identity?.value ? [[IDENTITY_KEY, identity.value]] : []);
  } catch (thrown) {
    throw thrown instanceof StoreError ? thrown : unreadableError(folder, thrown);
  }
}

/** Returns a text that changes with every write to a file in the folder. */
function describeFiles(folder: string): string {
  const files = readdirSync(folder).map((name) => {
    const stats = statSync(join(folder, name), { throwIfNoEntry: false });
    return [name, stats?.size, stats?.mtimeMs];
  });
  return JSON.stringify(files);
}

type Metadata = { isEmpty: boolean; header?: KeyVersion; identity?: KeyVersion };

async function readMetadata(folder: string, attempt = 1): Promise<Metadata> {
  const found: Metadata = { isEmpty: true };
  const keepLatest = (name: 'header' | 'identity', version: KeyVersion): void => {
    if (version.sequence >= (found[name]?.sequence ?? 0n)) found[name] = version;
  };
  try {
    for await (const version of readIntactVersions(folder, IDENTITY_KEY)) {
      found.isEmpty = false;
      if (version.key.equals(HEADER_KEY)) keepLatest('header', version);
      if (version.key.equals(IDENTITY_KEY)) keepLatest('identity', version);
    }
    return found;
  } catch (error) {
    // A compaction by a running server has moved a file's entries to a new file.
    const isDeleted = (error as NodeJS.ErrnoException).code === 'ENOENT';
    if (!isDeleted || attempt === READ_ATTEMPTS_MAX) throw error;
    return readMetadata(folder, attempt + 1);
  }
}
