/** The names of the files that LevelDB and Headgate keep in a data directory. */

/** Records how much of the write-ahead log was acknowledged. */
export const WATERMARK_FILE = 'WATERMARK';
/** Exists while a restore or salvage is filling the folder. */
export const INCOMPLETE_FILE = 'INCOMPLETE';

/** The extension of a write-ahead log or a table. */
type Extension = 'log' | 'ldb';

export function fileName(number: number, extension: Extension): string {
  return `${String(number).padStart(6, '0')}.${extension}`;
}

/** Returns the numbers of LevelDB's files of one kind. */
export function fileNumbers(names: readonly string[], extension: Extension): number[] {
  return names.flatMap((name) => {
    const number = Number.parseInt(name, 10);
    return name === fileName(number, extension) ? [number] : [];
  });
}
