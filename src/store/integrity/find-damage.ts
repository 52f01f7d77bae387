/**
 * Verifies LevelDB's files without opening the database. classic-level cannot enable LevelDB's own
 * checks, so opening would skip damaged log records, delete the log, and serve damaged tables.
 */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileName, fileNumbers, INCOMPLETE_FILE, WATERMARK_FILE } from './file-names.ts';
import { readLogFile } from './log-file.ts';
import { type Manifest, readManifest } from './manifest.ts';
import { verifyTable } from './table-file.ts';
import { readWatermark } from './watermark.ts';

const MISSING = 'the file is missing';

/** Whether a folder with these files has ever held data. */
export function holdsStore(names: readonly string[]): boolean {
  // Ignore MANIFEST-000001. LevelDB writes that file first, so a crash while the database is being
  // created can leave it in a folder that has never held data.
  const pattern = /^(CURRENT|MANIFEST-(?!000001$)\d+|\d{6,}\.(log|ldb))$/;
  return names.some((name) => name === WATERMARK_FILE || pattern.test(name));
}

/** Describes each damaged file of a closed store. Rejects if the files cannot be read. */
export async function findDamage(folder: string): Promise<readonly string[]> {
  const names = await readdir(folder);
  if (names.includes(INCOMPLETE_FILE)) return ['a restore or salvage did not finish'];
  if (!holdsStore(names)) return [];
  const inspection = new Inspection(folder);
  const manifest = await inspection.readManifest();
  if (manifest !== undefined) {
    await inspection.checkTables(manifest);
    await inspection.checkLogs(manifest, names);
  }
  return inspection.damage;
}

/**
 * Describes the damaged tables of an open store. Missing tables are ignored, because a compaction
 * may have just deleted them.
 */
export async function findTableDamage(folder: string): Promise<readonly string[]> {
  const inspection = new Inspection(folder);
  const manifest = await inspection.readManifest();
  if (manifest !== undefined) await inspection.checkTables(manifest);
  return inspection.damage.filter((text) => !text.endsWith(MISSING));
}

class Inspection {
  readonly damage: string[] = [];
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  async readManifest(): Promise<Manifest | undefined> {
    const name = await this.#check('CURRENT', (file) => {
      const text = file.toString('latin1');
      if (!/^MANIFEST-\d{1,20}\n$/.test(text)) throw new RangeError('invalid manifest name');
      return text.trimEnd();
    });
    return name === undefined ? undefined : this.#check(name, readManifest);
  }

  async checkTables({ tables }: Manifest): Promise<void> {
    for (const [number, size] of tables) {
      await this.#check(fileName(number, 'ldb'), (file) => {
        if (file.length !== size) throw new RangeError(`${file.length} bytes, expected ${size}`);
        verifyTable(file);
      });
    }
  }

  /**
   * Checks that each write-ahead log is intact and has at least its last synced length. This also
   * detects a truncated manifest, which would name a log that LevelDB has since deleted.
   */
  async checkLogs({ logNumber }: Manifest, names: readonly string[]): Promise<void> {
    const synced = names.includes(WATERMARK_FILE)
      ? await this.#check(WATERMARK_FILE, readWatermark)
      : undefined;
    const numbers = new Set([logNumber, ...fileNumbers(names, 'log'), ...(synced?.keys() ?? [])]);
    for (const number of numbers) {
      if (number === 0 || number < logNumber) continue;
      await this.#check(fileName(number, 'log'), (file) => {
        const { end, damagedAt } = readLogFile(file);
        if (damagedAt !== undefined) throw new RangeError(`invalid record at byte ${damagedAt}`);
        const expected = synced?.get(number) ?? 0;
        if (end < expected) throw new RangeError(`${end} intact bytes, expected ${expected}`);
      });
    }
  }

  async #check<T>(name: string, parse: (file: Buffer) => T): Promise<T | undefined> {
    try {
      return parse(await readFile(join(this.#folder, name)));
    } catch (error) {
      if (error instanceof RangeError) this.damage.push(`${name}: ${error.message}`);
      else if ((error as NodeJS.ErrnoException).code === 'ENOENT')
        this.damage.push(`${name}: ${MISSING}`);
      else throw error;
      return undefined;
    }
  }
}
