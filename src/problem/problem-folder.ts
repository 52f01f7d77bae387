import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../../actors/ports.ts';

export type ProblemFolderLimits = {
  readonly filesMax: number;
  /** Of all files together; a file that alone is larger is not kept. */
  readonly bytesMax: number;
  /** Files that may wait to be written; one more is not kept. */
  readonly waitingMax: number;
};

const DEFAULT_LIMITS: ProblemFolderLimits = {
  filesMax: 20,
  bytesMax: 64 * 1_024 * 1_024,
  waitingMax: 3,
};
/** What is written at once; between two such parts everybody else has their turn. */
const FLUSH_BYTES = 16 * 1_024;
/** Names that this class gives: other files are left alone. By name means by age. */
const FILE_NAME_PATTERN = /^\d{8}T\d{9}Z-\d+-.*\.json(\.part)?$/;
const TEMP_SUFFIX = '.part';
const LABEL_MAX = 60;

/** What is waited for when files are written: a text in pieces, each made when it is asked for. */
type Job = { readonly file: string; readonly chunks: Iterable<string> };

/**
 * A folder of problem files with a bound on their number and size: the oldest go. Files appear whole or not at all. Writing
 * happens behind, one file after the other, and what goes wrong there is a warning and nothing else.
 */
export class ProblemFolder {
  readonly #folder: string;
  readonly #log: Pick<Log, 'warn'>;
  readonly #limits: ProblemFolderLimits;
  #writeQueue = Promise.resolve();
  #waiting = 0;
  #sequence = 0;

  /** @param options.folder made when the first file comes; the folder above it is there. */
  constructor(options: {
    readonly folder: string;
    readonly log: Pick<Log, 'warn'>;
    readonly limits?: Partial<ProblemFolderLimits>;
  }) {
    this.#folder = options.folder;
    this.#log = options.log;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
  }

  /**
   * Takes a file and returns at once.
   *
   * @param label what the name tells beside the time; characters that not every file system takes are replaced.
   * @param chunks must stay what they are until they are read.
   * @returns the file's path; undefined when too many are waiting to be written, and this one is not kept.
   */
  save(label: string, atMs: number, chunks: Iterable<string>): string | undefined {
    if (this.#waiting >= this.#limits.waitingMax) return undefined;
    const time = new Date(atMs).toISOString().replaceAll(/[-:.]/g, '');
    const safeLabel = label.replaceAll(/[^A-Za-z0-9._-]/g, '_').slice(0, LABEL_MAX);
    const name = `${time}-${++this.#sequence}-${safeLabel}.json`;
    const file = join(this.#folder, name);
    this.#waiting++;
    this.#writeQueue = this.#writeQueue
      .then(() => this.#write({ file, chunks }))
      .catch((error: unknown) => {
        this.#log.warn({ error, file }, 'Problem file could not be written');
      })
      .finally(() => {
        this.#waiting--;
      });
    return file;
  }

  /** Resolves when everything taken so far is written, or has failed to be. */
  idle(): Promise<void> {
    return this.#writeQueue;
  }

  async #write({ file, chunks }: Job): Promise<void> {
    await mkdir(this.#folder).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
    const tempFile = file + TEMP_SUFFIX;
    try {
      const bytes = await writeChunks(tempFile, chunks, this.#limits.bytesMax);
      await this.#prune(bytes, tempFile);
      await rename(tempFile, file);
    } catch (error) {
      await rm(tempFile, { force: true });
      throw error;
    }
  }

  /** Removes what a process left unfinished, and the oldest files until there is room for one more. */
  async #prune(bytes: number, tempFile: string): Promise<void> {
    const names = (await readdir(this.#folder))
      .filter((name) => FILE_NAME_PATTERN.test(name))
      .sort();
    const files: { readonly file: string; readonly size: number }[] = [];
    for (const name of names) {
      const file = join(this.#folder, name);
      if (file === tempFile) continue;
      if (name.endsWith(TEMP_SUFFIX)) await rm(file, { force: true });
      else files.push({ file, size: (await stat(file)).size });
    }
    let total = files.reduce((sum, { size }) => sum + size, bytes);
    for (const [index, { file, size }] of files.entries()) {
      if (files.length - index < this.#limits.filesMax && total <= this.#limits.bytesMax) return;
      await rm(file, { force: true });
      total -= size;
    }
  }
}

/** Writes and syncs a file, part by part. Rejects when it grows above the bound. @returns its bytes. */
async function writeChunks(
  file: string,
  chunks: Iterable<string>,
  bytesMax: number,
): Promise<number> {
  const handle = await open(file, 'w');
  try {
    let bytes = 0;
    let buffered = '';
    const flush = async () => {
      const data = Buffer.from(buffered);
      buffered = '';
      bytes += data.length;
      if (bytes > bytesMax) {
        throw new Error(`The problem takes more than ${bytesMax} bytes: wanted at most that`);
      }
      await handle.writeFile(data);
    };
    for (const chunk of chunks) {
      buffered += chunk;
      if (buffered.length >= FLUSH_BYTES) await flush();
    }
    await flush();
    await handle.sync();
    return bytes;
  } finally {
    await handle.close();
  }
}
