import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { decodeText } from '../lib/decode-text.ts';
import { describeReadError } from '../lib/file-errors.ts';

/** A certificate, key, users or ACL file cannot be used. The message is one line, without secrets. */
export class SecurityFileError extends Error {
  override readonly name = 'SecurityFileError';
}

export type FileSource<T> = {
  /** Names the contents in messages, for example "the ACL file". */
  readonly subject: string;
  readonly paths: readonly string[];
  /** Receives the text of each path. Its error messages must not quote secrets. */
  readonly parse: (texts: readonly string[]) => T;
};

export type ReloadDependencies = { readonly clock: Clock; readonly log: Log };

const POLL_MS = 1_000;
/** A change must last this long, so that a file is not loaded while it is being written. */
const SETTLE_MS = 200;
const WARNING_INTERVAL_MS = 300_000;

/**
 * A value that is parsed from files and follows their changes. An invalid change keeps the old value.
 *
 * The contents are polled, because file watchers miss the symbolic link swap with which Kubernetes
 * updates a mounted Secret, as well as changes on network file systems.
 */
export class ReloadingFiles<T> {
  readonly #source: FileSource<T>;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #listeners: ((value: T) => void)[] = [];
  #loaded: { readonly texts: readonly string[]; readonly value: T };
  #lastRead: readonly string[];
  #failure: { readonly reason: string; readonly warnedMs: number } | undefined;
  /** Undefined once closed. */
  #cancelPoll: (() => void) | undefined;

  /** @throws {SecurityFileError} If the files are unreadable or invalid. */
  static async open<T>(
    source: FileSource<T>,
    dependencies: ReloadDependencies,
  ): Promise<ReloadingFiles<T>> {
    try {
      return new ReloadingFiles(source, await readAll(source.paths), dependencies);
    } catch (cause) {
      const text = `Cannot load ${source.subject} ${source.paths[0]}: ${errorMessage(cause)}`;
      throw new SecurityFileError(text, { cause });
    }
  }

  private constructor(source: FileSource<T>, texts: string[], { clock, log }: ReloadDependencies) {
    this.#source = source;
    this.#clock = clock;
    this.#log = log;
    this.#loaded = { texts, value: source.parse(texts) };
    this.#lastRead = texts;
    this.#schedule(POLL_MS);
  }

  get current(): T {
    return this.#loaded.value;
  }

  /** True while the files are unreadable or invalid, so that an older value is in use. */
  get isStale(): boolean {
    return this.#failure !== undefined;
  }

  onChange(listener: (value: T) => void): void {
    this.#listeners.push(listener);
  }

  close(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
  }

  #schedule(delayMs: number): void {
    this.#cancelPoll = this.#clock.after(delayMs, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    let delayMs = POLL_MS;
    try {
      const texts = await readAll(this.#source.paths);
      if (isDeepStrictEqual(texts, this.#lastRead)) this.#load(texts);
      else delayMs = SETTLE_MS;
      this.#lastRead = texts;
    } catch (error) {
      this.#warn(errorMessage(error));
    }
    if (this.#cancelPoll !== undefined) this.#schedule(delayMs);
  }

  #load(texts: readonly string[]): void {
    const { parse, paths, subject } = this.#source;
    if (!isDeepStrictEqual(texts, this.#loaded.texts)) {
      this.#loaded = { texts, value: parse(texts) };
      for (const listener of this.#listeners) listener(this.current);
      this.#log.info({ file: paths[0] }, `Reloaded ${subject}`);
    }
    this.#failure = undefined;
  }

  #warn(reason: string): void {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#failure;
    if (last?.reason === reason && nowMs - last.warnedMs < WARNING_INTERVAL_MS) return;
    this.#failure = { reason, warnedMs: nowMs };
    const { paths, subject } = this.#source;
    const text = `Cannot reload ${subject}; the previous version stays in use`;
    this.#log.warn({ file: paths[0], reason }, text);
  }
}

function readAll(paths: readonly string[]): Promise<string[]> {
  const read = (path: string, index: number) =>
    readFile(path)
      .then(decodeText)
      .catch((cause: unknown) => {
        // Every message already names the first path.
        throw new Error(`${index === 0 ? '' : `${path}: `}${describeReadError(cause)}`, { cause });
      });
  return Promise.all(paths.map(read));
}
