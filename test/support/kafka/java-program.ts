import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { oracleHome, SHORT_LIVED_JVM } from '../oracle.ts';
import { waitFor } from '../wait-for.ts';
import { watchJvmLog } from './jvm-logs.ts';

/** The programs need this release in the oracle's cache. Starting its broker puts it there. */
export const KAFKA_VERSION = '4.4.0';
const JVM_OPTIONS = [
  '-Xmx256m',
  ...SHORT_LIVED_JVM,
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
];
/** The class data archive of `oracle.sh archive` needs this order. */
const CLASS_PATH = ['lib/slf4j-simple-1.7.36.jar', 'lib/*', 'classes'];
const LOG_LENGTH_MAX = 4000;
const POLL_INTERVAL_MS = 50;
const TIMEOUT_MS = 120_000;

type Main = {
  readonly name: string;
  readonly version?: string;
  readonly jvmOptions?: readonly string[] | undefined;
  readonly jars?: readonly string[];
};

/** A program from `test/oracle/src` that reads commands and prints JSON lines. */
export class JavaProgram<Line> {
  readonly lines: Line[] = [];
  /** The lines of the standard error stream. */
  readonly log: string[] = [];
  readonly #child: ChildProcessWithoutNullStreams;
  #log = '';
  #hasExited = false;

  constructor(main: string | Main, ...args: string[]) {
    const {
      name,
      version = KAFKA_VERSION,
      jvmOptions = [],
      jars = [],
    }: Main = typeof main === 'string' ? { name: main } : main;
    const paths = CLASS_PATH.map((path) => join(oracleHome, version, path));
    const archive = join(oracleHome, version, 'classes.jsa');
    this.#child = spawn('java', [
      ...JVM_OPTIONS,
      ...(existsSync(archive) ? [`-XX:SharedArchiveFile=${archive}`, '-Xlog:disable'] : []),
      ...jvmOptions,
      '-cp',
      [...paths, ...jars].join(delimiter),
      name,
      ...args,
    ]);
    watchJvmLog(name, this.#child);
    const log = (text: unknown): void => {
      this.#log = `${this.#log}${text}\n`.slice(-LOG_LENGTH_MAX);
    };
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      log(line);
      if (line.startsWith('{')) this.lines.push(JSON.parse(line));
    });
    createInterface({ input: this.#child.stderr }).on('line', (line) => {
      log(line);
      this.log.push(line);
    });
    this.#child.stdin.on('error', log);
    this.#child.on('error', log).on('close', () => {
      this.#hasExited = true;
    });
  }

  get pid(): number {
    return this.#child.pid ?? -1;
  }

  send(command: string): void {
    this.#child.stdin.write(`${command}\n`);
  }

  /** Polls for a truthy value. Rejects with the program's log if it exits or time runs out. */
  async waitFor<T>(description: string, poll: () => T | false | undefined): Promise<T> {
    const pause = async () => {
      if (this.#hasExited)
        throw new Error(`The program exited during the wait for ${description}:\n${this.#log}`);
      await sleep(POLL_INTERVAL_MS);
    };
    return waitFor(description, () => poll() || undefined, {
      timeoutMs: TIMEOUT_MS,
      pause,
      details: () => this.#log,
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.exited();
  }

  async exited(): Promise<void> {
    await this.waitFor('the program to exit', () => this.#hasExited);
  }
}
