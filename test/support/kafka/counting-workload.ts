import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { oracleEnvironment, oracleScript } from '../oracle.ts';
import { waitFor } from '../wait-for.ts';
import { watchJvmLog } from './jvm-logs.ts';

const KEYS = Array.from({ length: 12 }, (_, index) => `k${index}`);
const ROUND_INTERVAL_MS = 200;
const CATCH_UP_TIMEOUT_MS = 180_000;
/** Duplicates would arrive after the expected records, so the output must stay quiet this long. */
const QUIET_MS = 3_000;
const LOG_LINES_SHOWN = 40;
/** The test's own producer and consumer leave a hung broker early, to keep the test short. */
const REQUEST_TIMEOUT_MS = 3_000;
/** The exit code of `StreamsApp` after the state ERROR. */
const EXIT_AFTER_ERROR = 3;
/** The client's messages for INVALID_TXN_STATE and UNKNOWN_SERVER_ERROR in response to a commit. */
const EXPIRED_COMMIT =
  /Error encountered trying to commit a transaction.*(InvalidTxnStateException|Unhandled error in EndTxnResponse: The server experienced an unexpected error)/;

/**
 * An exactly-once application that counts topic `in` by key, through the gateway. A producer writes
 * each key once per round, and a consumer reads the committed counts from partition 0 of `out`.
 * Both connect directly to the cluster.
 */
export class CountingWorkload {
  readonly #running = new Set<ChildProcessWithoutNullStreams>();
  readonly #counts = new Map(KEYS.map((key): [string, number[]] => [key, []]));
  readonly #log: string[] = [];
  readonly #producing: NodeJS.Timeout;
  readonly #outputTimesMs: number[] = [];
  readonly #settings: { readonly stateDir: string };
  #restartsAfterExpiredCommit: boolean;
  #restarts = 0;
  #rounds = 0;
  #hasProcessExited = false;

  constructor(options: {
    applicationId: string;
    gateway: string;
    cluster: string;
    stateDir: string;
    /** The path of a client properties file, for TLS and SASL. */
    clientConfig?: string;
    /** Precedes the names of both topics. */
    topicPrefix?: string;
    /** Additional Kafka Streams settings. */
    config?: Readonly<Record<string, string | number>>;
    /**
     * Restarts the application if it stops because a commit has met its expired transaction. That is
     * a fault of Kafka, which docs/deployment.md describes.
     */
    restartsAfterExpiredCommit?: boolean;
  }) {
    const {
      applicationId,
      gateway,
      cluster,
      stateDir,
      clientConfig,
      topicPrefix = '',
      config,
    } = options;
    const topics = { in: `${topicPrefix}in`, out: `${topicPrefix}out` };
    const security = clientConfig === undefined ? [] : ['--command-config', clientConfig];
    const settings = {
      applicationId,
      bootstrap: gateway,
      stateDir,
      clientConfig,
      config,
      ...topics,
      shape: 'count',
      guarantee: 'exactly_once_v2',
    };
    this.#settings = settings;
    this.#restartsAfterExpiredCommit = options.restartsAfterExpiredCommit ?? false;
    this.#startApplication(settings);
    this.#spawn(
      [
        ...['tool', 'org.apache.kafka.tools.consumer.ConsoleConsumer', ...security],
        ...['--bootstrap-server', cluster, '--topic', topics.out, '--partition', '0'],
        ...['--offset', 'earliest', '--isolation-level', 'read_committed'],
        ...['--formatter-property', 'print.key=true'],
        ...['--command-property', `request.timeout.ms=${REQUEST_TIMEOUT_MS}`],
      ],
      (line) => this.#recordOutput(line),
    );
    const producer = this.#spawn([
      ...['tool', 'org.apache.kafka.tools.ConsoleProducer', ...security],
      ...[
        '--bootstrap-server',
        cluster,
        '--topic',
        topics.in,
        '--reader-property',
        'parse.key=true',
      ],
      ...['--command-property', 'enable.idempotence=true', '--message-send-max-retries', '100000'],
      ...['--timeout', '50', '--request-timeout-ms', String(REQUEST_TIMEOUT_MS)],
    ]);
    this.#producing = setInterval(() => {
      producer.stdin.write(KEYS.map((key) => `${key}\tv\n`).join(''));
      this.#rounds += 1;
    }, ROUND_INTERVAL_MS);
  }

  /** Starts another process of the application. Returns a function that kills it. */
  addProcess(name: string): () => void {
    const settings = { ...this.#settings, stateDir: `${this.#settings.stateDir}-${name}` };
    const { pid } = this.#startApplication(settings);
    return () => void (pid !== undefined && process.kill(-pid, 'SIGKILL'));
  }

  /** Waits until a round that is produced after this call appears in the output. */
  catchUp(): Promise<void> {
    return this.#waitForRound(this.#rounds + 1);
  }

  /** Returns the longest time without committed output since a value of `performance.now()`. */
  longestPauseMs(sinceMs: number): number {
    const timesMs = [...this.#outputTimesMs.filter((atMs) => atMs > sinceMs), performance.now()];
    return Math.max(...timesMs.map((atMs, index) => atMs - (timesMs[index - 1] ?? sinceMs)));
  }

  /** The events and warnings of the application, the producer and the consumer. */
  get log(): readonly string[] {
    return this.#log;
  }

  /** How often the application was restarted after a commit of an expired transaction. */
  get restarts(): number {
    return this.#restarts;
  }

  /** Stops producing and returns the sequence of counts for each key. */
  async finish(): Promise<Record<'actual' | 'expected', Record<string, readonly number[]>>> {
    clearInterval(this.#producing);
    await this.#waitForRound(this.#rounds);
    await sleep(QUIET_MS);
    const sequence = Array.from({ length: this.#rounds }, (_, index) => index + 1);
    return {
      actual: Object.fromEntries(this.#counts),
      expected: Object.fromEntries(KEYS.map((key) => [key, sequence])),
    };
  }

  async kill(): Promise<void> {
    clearInterval(this.#producing);
    this.#restartsAfterExpiredCommit = false;
    for (const child of this.#running) {
      if (child.pid === undefined) continue;
      process.kill(-child.pid, 'SIGKILL');
      await once(child, 'exit');
    }
  }

  async #waitForRound(round: number): Promise<void> {
    const completed = () => Math.min(...[...this.#counts.values()].map(({ length }) => length));
    const details = () =>
      [`The output stopped at round ${completed()}.`, ...this.#log.slice(-LOG_LINES_SHOWN)].join(
        '\n',
      );
    await waitFor(`round ${round}`, () => completed() >= round || this.#hasProcessExited, {
      timeoutMs: CATCH_UP_TIMEOUT_MS,
      pause: () => sleep(ROUND_INTERVAL_MS),
      details,
    });
    if (completed() < round)
      throw new Error(`A process exited before round ${round}. ${details()}`);
  }

  /** The application renames key `kN` to `cN`, which forces a repartition. */
  #recordOutput(line: string): void {
    const match = /^c(\d+)\t(\d+)$/.exec(line);
    if (match === null) {
      this.#log.push(line);
      return;
    }
    this.#counts.get(`k${match[1]}`)?.push(Number(match[2]));
    this.#outputTimesMs.push(performance.now());
  }

  #startApplication(settings: object): ChildProcessWithoutNullStreams {
    const errors: string[] = [];
    const onLine = (line: string) => {
      this.#log.push(line);
      if (line.startsWith('{"event":"uncaught"')) errors.push(line);
    };
    const child = this.#spawn(['app', JSON.stringify(settings)], onLine, (code) => {
      const isExcused =
        this.#restartsAfterExpiredCommit &&
        code === EXIT_AFTER_ERROR &&
        errors.length > 0 &&
        errors.every((error) => EXPIRED_COMMIT.test(error));
      if (!isExcused) return false;
      this.#restarts += 1;
      this.#startApplication(settings);
      return true;
    });
    watchJvmLog('StreamsApp', child);
    return child;
  }

  /** @param restart Receives the exit code, and returns whether it has replaced the process. */
  #spawn(
    args: readonly string[],
    onLine?: (line: string) => void,
    restart?: (code: number | null) => boolean,
  ): ChildProcessWithoutNullStreams {
    // Six JVMs share the machine, and the optimizing compiler would take much of it.
    const env = oracleEnvironment;
    const child = spawn('bash', [oracleScript, ...args], { env, detached: true });
    const log = (line: string) => this.#log.push(line);
    createInterface({ input: child.stdout }).on('line', onLine ?? log);
    createInterface({ input: child.stderr }).on('line', log);
    child.stdin.on('error', (error) => log(error.message));
    this.#running.add(child);
    child.once('exit', () => this.#running.delete(child));
    // Only at this event have all lines of the process been read.
    child.once('close', (code) => {
      if (!restart?.(code)) this.#hasProcessExited = true;
    });
    return child;
  }
}
