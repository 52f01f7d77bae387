import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describeFileError } from '../../lib/file-errors.ts';
import { type KeyFile, parseKeyFile } from './key-file.ts';

/** A larger file is skipped. No certificate chain is as large. */
const FILE_BYTES_MAX = 256 * 1024;

type Entry = {
  /** Changes whenever the file does. It is the error if the entry cannot be read. */
  readonly version: string;
  readonly file: KeyFile;
};

/**
 * Reads the files in a directory and in its direct subdirectories, following symbolic links. Names
 * that begin with a dot are skipped, because Kubernetes keeps a Secret's versions under such names.
 *
 * A deployment can have thousands of these files. A scan therefore reads only those that have
 * changed. It takes one at a time, because the store shares the threads that access files.
 */
export class KeyDirectory {
  readonly #path: string;
  #entries: ReadonlyMap<string, Entry> = new Map();

  constructor(path: string) {
    this.#path = path;
  }

  /** The files of the latest scan, by path. An unreadable subdirectory is a file with a problem. */
  get files(): ReadonlyMap<string, KeyFile> {
    return new Map([...this.#entries].map(([path, { file }]) => [path, file]));
  }

  /** Returns a listing that changes whenever a key's file does. Rejects if the directory is unreadable. */
  async scan(): Promise<Buffer> {
    const entries = new Map<string, Entry>();
    await this.#scanDirectory(this.#path, entries);
    this.#entries = entries;
    // An unrelated file has no version here. A growing log would keep the listing from ever settling.
    const listing = [...entries].map(([path, { version, file }]) =>
      isUnrelated(file) ? [path] : [path, version],
    );
    return Buffer.from(JSON.stringify(listing));
  }

  async #scanDirectory(directory: string, entries: Map<string, Entry>): Promise<void> {
    const names = (await readdir(directory)).filter((name) => !name.startsWith('.'));
    for (const path of names.sort().map((name) => join(directory, name))) {
      try {
        const stats = await stat(path);
        if (stats.isDirectory() && directory === this.#path)
          await this.#scanDirectory(path, entries);
        if (!stats.isFile() || stats.size > FILE_BYTES_MAX) continue;
        const version = `${stats.ino} ${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`;
        const known = this.#entries.get(path);
        const file = known?.version === version ? known.file : parseKeyFile(await readFile(path));
        entries.set(path, { version, file });
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') continue;
        const problem = `It cannot be read: ${describeFileError(error)}.`;
        entries.set(path, { version: problem, file: { privateKeys: new Map(), problem } });
      }
    }
  }
}

function isUnrelated({ certificate, privateKeys, problem }: KeyFile): boolean {
  return certificate === undefined && privateKeys.size === 0 && problem === undefined;
}
