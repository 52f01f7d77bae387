import { Cursor } from './encoding.ts';
import { readLogFile } from './log-file.ts';

/** The files that make up a LevelDB database. */
export type Manifest = {
  /** The oldest write-ahead log that is still needed, or 0 while the database is being created. */
  readonly logNumber: number;
  /** The size of each table by file number. */
  readonly tables: ReadonlyMap<number, number>;
};

const TAG = {
  comparator: 1,
  logNumber: 2,
  nextFileNumber: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLogNumber: 9,
} as const;

/** Replays the edits in a manifest. Throws `RangeError` if it is damaged. */
export function readManifest(file: Buffer): Manifest {
  const { records, damagedAt } = readLogFile(file);
  if (damagedAt !== undefined) throw new RangeError(`invalid record at byte ${damagedAt}`);
  const tables = new Map<number, number>();
  let logNumber: number | undefined;
  const cursor = new Cursor(Buffer.concat(records));
  while (cursor.hasMore) {
    const tag = cursor.varint();
    switch (tag) {
      case TAG.comparator:
        cursor.lengthPrefixed();
        break;
      case TAG.logNumber:
        logNumber = cursor.varint();
        break;
      case TAG.nextFileNumber:
      case TAG.lastSequence:
      case TAG.previousLogNumber:
        cursor.varint();
        break;
      case TAG.compactPointer:
        cursor.varint(); // Level
        cursor.lengthPrefixed();
        break;
      case TAG.deletedFile:
        cursor.varint(); // Level
        tables.delete(cursor.varint());
        break;
      case TAG.newFile:
        cursor.varint(); // Level
        tables.set(cursor.varint(), cursor.varint());
        cursor.lengthPrefixed(); // Smallest key
        cursor.lengthPrefixed(); // Largest key
        break;
      default:
        throw new RangeError(`unknown field ${tag}`);
    }
  }
  if (logNumber === undefined) throw new RangeError('the file is truncated');
  return { logNumber, tables };
}
