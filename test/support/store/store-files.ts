import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ALL_KEYS } from '../../../src/store/layout.ts';
import { LevelKeyValues } from '../../../src/store/level/level-key-values.ts';

export type Files = Readonly<Record<string, Buffer>>;

export const openStore = (folder: string) => LevelKeyValues.open({ folder, shardCount: 50 });

/** Reads a store's files, except for LevelDB's lock and diagnostic logs. */
export function readFiles(folder: string): Files {
  const names = readdirSync(folder).filter((name) => !/^(LOCK|LOG)/.test(name));
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(folder, name))]));
}

export function replaceFiles(folder: string, files: Partial<Files>): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const [name, bytes] of Object.entries(files)) {
    if (bytes !== undefined) writeFileSync(join(folder, name), bytes);
  }
}

export function fileEndingIn(files: Files, suffix: string): [string, Buffer] {
  const file = Object.entries(files).findLast(([name]) => name.endsWith(suffix));
  if (file === undefined) throw new Error(`No file ends in ${suffix}`);
  return file;
}

export function flipBit(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return copy;
}

/** Writes 300 topic keys, half into a table and half into a log of several blocks. */
export async function fillStore(folder: string): Promise<Files> {
  for (const round of [0, 1]) {
    const store = await openStore(folder);
    for (let index = 0; index < 150; index++) {
      const value = Buffer.alloc(600, `value ${round} ${index}`);
      await store.write([{ type: 'put', key: Buffer.of(0x20, round, index), value }], {
        sync: index === 149,
      });
    }
    await store.close();
  }
  return readFiles(folder);
}

/** Opens a store and returns each of its entries as a string. */
export async function readEntries(folder: string): Promise<string[]> {
  const store = await openStore(folder);
  const entries: string[] = [];
  for await (const chunk of store.scan(ALL_KEYS)) {
    for (const [key, value] of chunk)
      entries.push(`${key.toString('hex')}=${value.toString('latin1')}`);
  }
  await store.close();
  return entries;
}
