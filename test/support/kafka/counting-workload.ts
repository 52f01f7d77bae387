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
    const child = this.#spawn(['app', JSON.stringify(settings)]);
    watchJvmLog('StreamsApp', child);
    return child;
  }

  #spawn(args: readonly string[], onLine?: (line: string) => void): ChildProcessWithoutNullStreams {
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
    child.once('close', () => {
      this.#hasProcessExited = true;
    });
    return child;
  }
}
