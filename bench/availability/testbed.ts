import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { libraryJar } from '../../test/support/direct/java-library.ts';
import { ambientEnvironment } from '../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import {
  oracleEnvironment,
  oracleHome,
  oracleScript,
  projectRoot,
  QUIET_JVM,
  SHORT_LIVED_JVM,
} from '../../test/support/oracle.ts';
import { Host } from './host.ts';
import type { InstanceEvent } from './measurement.ts';

/** The initial delay puts all instances into the first assignment, so setup leaves no extra state. */
export const INITIAL_DELAY_MS = 5000;
const JAVA_SOURCES = [
  'Host.java',
  'Seed.java',
  'random/RandomHost.java',
  'random/RandomTopology.java',
  'random/DeferredOperators.java',
  'random/RowTable.java',
];
const POLL_INTERVAL_MS = 200;
/** These flags keep the optimizing compiler, for the broker and the JVMs that run long enough to gain from it. */
const LONG_LIVED_JVM = [
  '-XX:+UseSerialGC',
  '-Xmn128m',
  ...(process.platform === 'linux' ? ['-XX:+UseTransparentHugePages'] : []),
];
/** A heap or metaspace that has to grow causes a full collection, which would pause every group. */
const fixedHeap = (size: string) => [`-Xms${size}`, `-Xmx${size}`, '-XX:MetaspaceSize=256m'];
const BROKER_HEAP = '2g';
/** More threads than cores would only add context switches. */
const BROKER_SETTINGS = [
  'num.network.threads=2',
  'num.io.threads=3',
  // The kernel sizes the buffer, because the requests that seed a changelog far exceed the default size.
  'socket.receive.buffer.bytes=-1',
  `group.initial.rebalance.delay.ms=${INITIAL_DELAY_MS}`,
];
const HOST_JVM = [
  ...QUIET_JVM,
  ...fixedHeap('4g'),
  '-Dorg.slf4j.simpleLogger.showDateTime=true',
  '-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS',
  `-Dorg.slf4j.simpleLogger.defaultLogLevel=${ambientEnvironment['APP_LOG'] ?? 'warn'}`,
];

export type TestbedOptions = {
  /** Running brokers to use instead of starting one, and the file with the settings of an admin client. */
  readonly cluster?: { readonly bootstrap: string; readonly clientConfig?: string };
  /** The broker's port. Each gateway takes ten of the following ports. */
  readonly port: number;
  readonly records: number;
  /** The folder in which logs and journals are kept. */
  readonly keep: string | undefined;
  /** The run is short or measures no times, so the JVMs get no optimizing compiler and a low priority. */
  readonly savesCpu?: boolean;
};

/** The broker, processes and folders of one run. They are removed when this process exits. */
export class Testbed {
  /** This comes first, so that a failed build leaves no folder behind. */
  readonly #library = libraryJar();
  readonly broker: string;
  readonly dataDir = mkdtempSync(join(tmpdir(), 'availability-'));
  readonly logDir: string;
  /** Receives the events of each application instance, by client id. */
  readonly listeners = new Map<string, (event: InstanceEvent) => void>();
  /** Ends every wait, so that the run reports what it has measured so far. */
  isInterrupted = false;
  /** What an application that has yet to start is waiting for. */
  status = 'fetching Kafka';
  readonly #options: TestbedOptions;
  readonly #hosts = new Map<string, Host>();
  /** Each child, and whether it leads a process group. */
  readonly #children = new Map<ChildProcess, boolean>();
  readonly #classes = join(this.dataDir, 'classes');
  #script: Promise<unknown> = Promise.resolve();

  constructor(options: TestbedOptions) {
    this.#options = options;
    this.broker = options.cluster?.bootstrap ?? `127.0.0.1:${options.port}`;
    if (options.keep !== undefined) mkdirSync(options.keep, { recursive: true });
    this.logDir =
      options.keep === undefined ? this.dataDir : mkdtempSync(join(options.keep, 'availability-'));
    process.on('exit', () => this.destroy());
  }

  async start(brokerVersion = KAFKA_VERSION, settings: readonly string[] = []): Promise<void> {
    await this.fetchKafka(KAFKA_VERSION);
    this.status = 'compiling the application';
    const sources = JAVA_SOURCES.map((file) => join(projectRoot, 'bench/availability', file));
    const flags = ['-J-XX:TieredStopAtLevel=1', '-nowarn', '-proc:none', '-d', this.#classes];
    await this.#runToEnd('javac', [...flags, '-cp', this.#classPath(KAFKA_VERSION), ...sources]);
    if (this.#options.cluster !== undefined) return;
    this.status = 'starting the broker';
    const jvm = [...this.#longLivedJvm, ...fixedHeap(BROKER_HEAP), this.#gcLog('broker')];
    const start = [oracleScript, 'start', join(this.dataDir, 'kafka'), `${this.#options.port}`];
    await this.#runToEnd('bash', [...start, ...BROKER_SETTINGS, ...settings], {
      KAFKA_VERSION: brokerVersion,
      ORACLE_JVM: jvm.join(' '),
    });
    this.status = 'waiting for its turn';
  }

  /** Downloads the jars of a release, unless they are cached. */
  fetchKafka(version: string): Promise<void> {
    return this.#runToEnd('bash', [oracleScript, 'fetch'], { KAFKA_VERSION: version });
  }

  /** Resolves when no set-up script is running. Such a script has children that `destroy` cannot find. */
  scriptEnded(): Promise<unknown> {
    return this.#script.catch(() => {});
  }

  async #runToEnd(command: string, args: readonly string[], variables = {}): Promise<void> {
    const env = { ...oracleEnvironment, ...variables };
    const child = spawn(command, args, { env, stdio: ['ignore', 2, 2] });
    this.#children.set(child, false);
    this.#script = once(child, 'exit');
    await this.#script;
    const status = child.signalCode ?? child.exitCode;
    if (status !== 0) throw new Error(`${command} ${args.join(' ')} exited with ${status}`);
  }

  logFile(name: string): string {
    return join(this.logDir, `${name}.log`);
  }

  /** Starts a process whose output goes to the log file of this name. */
  launch(log: string, command: string, args: readonly string[], options: SpawnOptions = {}) {
    const file = openSync(this.logFile(log), 'a');
    const child = spawn(command, args, {
      env: ambientEnvironment,
      stdio: ['ignore', file, file],
      ...options,
    });
    this.#children.set(child, options.detached === true);
    return child;
  }

  /** Returns the JVM with this name, and starts it if necessary. */
  host(name = 'shared', clientVersion = KAFKA_VERSION, isLongLived = name === 'shared'): Host {
    const running = this.#hosts.get(name);
    if (running !== undefined) return running;
    const log = `jvm-${name}`;
    const compiler = isLongLived ? this.#longLivedJvm : SHORT_LIVED_JVM;
    const flags = [
      ...compiler,
      // The default young generation of this heap takes seconds to collect, which pauses every task.
      '-Xmn128m',
      ...HOST_JVM,
      this.#gcLog(log),
      `-Djava.io.tmpdir=${this.dataDir}`,
      '-cp',
      this.#classPath(clientVersion),
    ];
    // Hundreds of JVM threads would otherwise delay Headgate's health checks on a busy machine.
    const priority = ['-n', this.#options.savesCpu ? '5' : '0'];
    const args = [...priority, 'java', ...flags, 'Host', this.broker, `${this.#options.records}`];
    const { clientConfig } = this.#options.cluster ?? {};
    if (clientConfig !== undefined) args.push(clientConfig);
    const child = this.launch(log, 'nice', args, {
      stdio: ['pipe', 'pipe', openSync(this.logFile(log), 'a')],
    });
    const host = new Host(name, child, (event) => this.listeners.get(event.name)?.(event));
    this.#hosts.set(name, host);
    return host;
  }

  /** Returns whether the condition became true in time. */
  async until(condition: () => boolean, timeoutMs = Infinity): Promise<boolean> {
    const deadline = Date.now() + timeoutMs;
    while (!this.isInterrupted && Date.now() < deadline) {
      if (condition()) return true;
      await sleep(POLL_INTERVAL_MS);
    }
    return false;
  }

  get #longLivedJvm(): readonly string[] {
    return this.#options.savesCpu ? SHORT_LIVED_JVM : LONG_LIVED_JVM;
  }

  #classPath(version: string): string {
    return [this.#classes, join(oracleHome, version, 'lib/*'), this.#library].join(delimiter);
  }

  #gcLog(name: string): string {
    return `-Xlog:gc:file=${this.logFile(`${name}-gc`)}:time`;
  }

  destroy(): void {
    for (const host of this.#hosts.values()) host.kill();
    const pids = [...this.#children].flatMap(([{ pid, exitCode, signalCode }, leadsGroup]) =>
      pid === undefined || exitCode !== null || signalCode !== null
        ? []
        : [leadsGroup ? -pid : pid],
    );
    const brokerPid = join(this.dataDir, 'kafka/pid');
    if (existsSync(brokerPid)) pids.push(Number(readFileSync(brokerPid, 'utf8')));
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    }
    rmSync(this.dataDir, { recursive: true, force: true, maxRetries: 5 });
  }
}
