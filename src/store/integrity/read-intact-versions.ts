import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { KeyVersion } from './encoding.ts';
import { fileName, fileNumbers } from './file-names.ts';
import { readLogFile, readWriteBatch } from './log-file.ts';
import { readIntactBlocks } from './table-file.ts';

/**
 * Reads every log and table in the folder, because the manifest may be damaged too.
 *
 * @param lastKey The rest of a table is skipped once a greater key has been yielded.
 */
export async function* readIntactVersions(
  folder: string,
  lastKey?: Buffer,
): AsyncGenerator<KeyVersion> {
  const names = await readdir(folder);
  for (const number of fileNumbers(names, 'log')) {
    const { records } = readLogFile(await readFile(join(folder, fileName(number, 'log'))));
    for (const record of records) yield* readWriteBatch(record);
  }
  for (const number of fileNumbers(names, 'ldb')) {
    try {
      const table = await readFile(join(folder, fileName(number, 'ldb')));
      for (const version of readIntactBlocks(table)) {
        yield version;
        if (lastKey !== undefined && version.key.compare(lastKey) > 0) break;
      }
    } catch (error) {
      // A table with a damaged index is lost completely.
      if (!(error instanceof RangeError)) throw error;
    }
  }
}
