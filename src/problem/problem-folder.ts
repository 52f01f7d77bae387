import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../../actors/ports.ts';

export type ProblemFolderLimits = {
  readonly filesMax: number;
  /** The maximum total size. A single file that exceeds it is discarded. */
  readonly bytesMax: number;
  /** The maximum number of pending writes. Further files are discarded. */
  readonly waitingMax: number;
};

const DEFAULT_LIMITS: ProblemFolderLimits = {
  filesMax: 20,
  bytesMax: 64 * 1_024 * 1_024,
  waitingMax: 3,
};
/** The approximate size of one write. The event loop runs between writes. */
const FLUSH_BYTES = 16 * 1_024;
/** Only files with such names are ever deleted. The timestamp prefix sorts them by age. */
const FILE_NAME_PATTERN = /^\d{8}T\d{9}Z-\d+-.*\.json(\.part)?$/;
const TEMP_SUFFIX = '.part';
const LABEL_MAX = 60;

/** A pending write. The chunks are generated lazily. */
type Job = { readonly file: string; readonly chunks: Iterable<string> };

/**
 * A folder of saved assignor inputs (docs/reference/assignors.md#problem-files). The oldest files are deleted to limit
 * their number and total size. Files are written in the background, one at a time, and appear
 * atomically. A failed write only logs a warning.
 */
export class ProblemFolder {
  readonly #folder: string;
  readonly #log: Pick<Log, 'warn'>;
  readonly #limits: ProblemFolderLimits;
  #writeQueue = Promise.resolve();
  #waiting = 0;
  #sequence = 0;

  /** @param options.folder Created on the first write. Its parent must exist. */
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
   * Queues a file to be written and returns immediately.
   *
   * @param label Included in the file name, with non-portable characters replaced.
   * @param chunks The contents. They are read later, so their source must not change.
   * @returns The file's path, or undefined if the queue is full.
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

  /** Resolves when all writes queued so far have succeeded or failed. */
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

  /**
   * Deletes leftover temporary files other than `tempFile`, and then the oldest files until one
   * more file of size `bytes` fits.
   */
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

/** Writes and syncs a file, and returns its size. Rejects if it exceeds `bytesMax`. */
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
        throw new Error(`The problem file exceeds the limit of ${bytesMax} bytes`);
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
