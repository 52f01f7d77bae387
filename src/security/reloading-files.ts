import { type Stats, statSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { decodeText } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import { checkSize, readBounded } from '../lib/read-bounded.ts';

/** A certificate, key, users or ACL file cannot be used. The message is one line, without secrets. */
export class SecurityFileError extends Error {
  override readonly name = 'SecurityFileError';
}

/** Returns a file's contents, or throws if the file is unreadable or too large. */
export type ReadFile = (path: string) => Buffer;

export type FileSource<T> = {
  /** Names the contents in messages, for example "the ACL file". */
  readonly subject: string;
  /** Text files that are always read. Messages name the first. */
  readonly paths?: readonly string[];
  /**
   * Present if the first path is a directory. Returns its listing, which takes the place of that
   * path's contents, so that an added or removed file is a change.
   */
  readonly list?: () => Promise<Buffer>;
  /**
   * Receives the text of each path. Further files must be opened with `read`, so that they are
   * watched too. Error messages must not quote secrets. Returning `previous` reports no change.
   */
  readonly parse: (texts: readonly string[], read: ReadFile, previous: T | undefined) => T;
};

export type ReloadDependencies = { readonly clock: Clock; readonly log: Log };

/** The contents of files by path, or the reason why a file cannot be read. */
type Contents = ReadonlyMap<string, Buffer | string>;

const POLL_MS = 1_000;
/** A change must last this long, so that a file is not loaded while it is being written. */
const SETTLE_MS = 200;
/** Unchanged files are tried again, because a certificate can become valid with time. */
const RETRY_MS = 5_000;
const WARNING_INTERVAL_MS = 300_000;

/**
 * A value that is parsed from files and follows their changes. An invalid change keeps the old value.
 * A change to any file parses all of them again, so files that belong together can arrive in any
 * order.
 *
 * The contents are polled, because file watchers miss the symbolic link swap with which Kubernetes
 * updates a mounted Secret, as well as changes on network file systems.
 */
export class ReloadingFiles<T> {
  readonly #source: FileSource<T>;
  readonly #listeners = new Set<(value: T) => void>();
  #value: T;
  /** The files that the latest attempt read, whether or not it succeeded. */
  #attempted: Contents = new Map();
  #failure: string | undefined;
  #cancelPoll: (() => void) | undefined;

  /**
   * Loads the files and starts to poll them.
   *
   * @throws {SecurityFileError} If the files are unreadable or invalid.
   */
  static async open<T>(
    source: FileSource<T>,
    dependencies: ReloadDependencies,
    read: ReadFile = readBounded,
  ): Promise<ReloadingFiles<T>> {
    try {
      const listing = await source.list?.();
      const readFirst: ReadFile = (path) =>
        listing !== undefined && path === source.paths?.[0] ? listing : read(path);
      return new ReloadingFiles(source, readFirst).poll(dependencies);
    } catch (cause) {
      const name = [source.subject, ...(source.paths?.slice(0, 1) ?? [])].join(' ');
      throw new SecurityFileError(`Cannot load ${name}: ${errorMessage(cause)}`, { cause });
    }
  }

  /** @param read Supplies the files of the first load. */
  constructor(source: FileSource<T>, read: ReadFile = readBounded) {
    this.#source = source;
    this.#value = this.#parse(read, undefined);
  }

  get current(): T {
    return this.#value;
  }

  /** True while the files are unreadable or invalid, so that an older value is in use. */
  get isStale(): boolean {
    return this.#failure !== undefined;
  }

  /** Reads the files now, and returns whether they have changed since the latest attempt to load them. */
  hasPendingChange(): boolean {
    return this.#differs(this.#readNow());
  }

  onChange(listener: (value: T) => void): void {
    this.#listeners.add(listener);
  }

  /** Follows the files in the background until {@link close} is called. */
  poll({ clock, log }: ReloadDependencies): this {
    const { paths, subject, list } = this.#source;
    let lastRead = this.#attempted;
    let retryAtMs = 0;
    let warned: { readonly reason: string; readonly untilMs: number } | undefined;
    const reload = (contents: Contents): void => {
      const nowMs = clock.monotonicMs();
      if (!this.#differs(contents) && !(this.isStale && nowMs >= retryAtMs)) return;
      retryAtMs = nowMs + RETRY_MS;
      if (this.#load(contents)) log.info({ file: paths?.[0] }, `Reloaded ${subject}`);
      const reason = this.#failure;
      if (reason === undefined) warned = undefined;
      else if (reason !== warned?.reason || nowMs >= warned.untilMs) {
        warned = { reason, untilMs: nowMs + WARNING_INTERVAL_MS };
        const text = `Cannot reload ${subject}; the previous version stays in use`;
        log.warn({ file: paths?.[0], reason }, text);
      }
    };
    const schedule = (delayMs: number): void => {
      const check = async (): Promise<void> => {
        const reading = [...this.#attempted].map((file) =>
          readAgain(file, file[0] === paths?.[0] ? list : undefined),
        );
        const contents = new Map(await Promise.all(reading));
        if (this.#cancelPoll !== cancel) return;
        const isSettled = isDeepStrictEqual(contents, lastRead);
        lastRead = contents;
        schedule(isSettled ? POLL_MS : SETTLE_MS);
        if (isSettled) reload(contents);
      };
      const cancel = clock.after(delayMs, () => void check());
      this.#cancelPoll = cancel;
    };
    this.close();
    schedule(POLL_MS);
    return this;
  }

  /** Reads the files now, unless they are being polled. This serves clients, which keep no timers. */
  refresh(warn?: (message: string) => void): void {
    if (this.#cancelPoll !== undefined) return;
    const contents = this.#readNow();
    if (!this.#differs(contents)) return;
    this.#load(contents);
    if (this.#failure === undefined) return;
    warn?.(
      `Cannot reload ${this.#source.subject}; the previous version stays in use: ${this.#failure}`,
    );
  }

  close(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
  }

  #readNow(): Contents {
    return new Map([...this.#attempted].map(readAgainSync));
  }

  #differs(contents: Contents): boolean {
    return !isDeepStrictEqual(contents, this.#attempted);
  }

  /** Returns whether the value has changed. */
  #load(contents: Contents): boolean {
    const previous = this.#value;
    try {
      this.#value = this.#parse((path) => {
        const content = contents.get(path) ?? readBounded(path);
        if (typeof content === 'string') throw new Error(content);
        return content;
      }, previous);
      this.#failure = undefined;
      if (this.#value !== previous) for (const listener of this.#listeners) listener(this.#value);
    } catch (error) {
      this.#failure = errorMessage(error);
    }
    return this.#value !== previous;
  }

  #parse(readBytes: ReadFile, previous: T | undefined): T {
    const attempted = new Map<string, Buffer | string>();
    this.#attempted = attempted;
    const read: ReadFile = (path) => {
      try {
        const bytes = readBytes(path);
        attempted.set(path, bytes);
        return bytes;
      } catch (error) {
        attempted.set(path, describeFileError(error));
        throw error;
      }
    };
    const texts = (this.#source.paths ?? []).map((path, index) => {
      try {
        return decodeText(read(path));
      } catch (cause) {
        // Every message already names the first path.
        throw new Error(`${index === 0 ? '' : `${path}: `}${describeFileError(cause)}`, { cause });
      }
    });
    return this.#source.parse(texts, read, previous);
  }
}

/** Returns a reader that opens each file only once, so that all its callers see the same contents. */
export function readOnce(contents = new Map<string, Buffer>()): ReadFile {
  return (path) => {
    const bytes = contents.get(path) ?? readBounded(path);
    contents.set(path, bytes);
    return bytes;
  };
}

type FileContent = readonly [path: string, content: Buffer | string];

/** A pipe, such as a shell's process substitution, can be read only once. */
function isStream(stats: Stats): boolean {
  return !stats.isFile() && !stats.isDirectory();
}

async function readAgain(
  [path, known]: FileContent,
  list: FileSource<unknown>['list'],
): Promise<FileContent> {
  try {
    if (list !== undefined) return [path, await list()];
    const stats = await stat(path);
    checkSize(stats.size);
    return [path, isStream(stats) ? known : await readFile(path)];
  } catch (error) {
    return [path, describeFileError(error)];
  }
}

function readAgainSync([path, known]: FileContent): FileContent {
  try {
    return [path, isStream(statSync(path)) ? known : readBounded(path)];
  } catch (error) {
    return [path, describeFileError(error)];
  }
}
