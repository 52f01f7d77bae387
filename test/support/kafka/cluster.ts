import { copyFileSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { freePorts, projectRoot, run, withFreePorts } from '../oracle.ts';

const CLUSTER_SCRIPT = join(projectRoot, 'test/oracle/cluster.sh');
const PORTS_PER_BROKER = 10;
const COMMAND_TIMEOUT_MS = 300_000;

/** Kafka brokers with ids from 1. They are also the controllers, so keep a majority running. */
export type KafkaCluster = {
  /** Holds the files that `test/oracle/cluster.sh` describes. */
  readonly directory: string;
  /** The `host:port` of each broker, in id order. */
  readonly addresses: readonly string[];
  /** All addresses, in the format of `bootstrap.servers`. */
  readonly bootstrap: string;
  /** Sends SIGKILL and waits until the broker has exited. */
  kill(brokerId: number): Promise<void>;
  /** Sends SIGTERM and waits until the broker has exited. */
  shutDown(brokerId: number): Promise<void>;
  /** Sends SIGSTOP, so that the broker keeps its connections open but does not respond. */
  pause(brokerId: number): Promise<void>;
  resume(brokerId: number): Promise<void>;
  /** Starts the broker with its existing data, after a graceful stop if it is running. */
  restart(brokerId: number): Promise<void>;
  /** Starts all stopped brokers at once, as is necessary once most controllers are down. */
  startStopped(): Promise<void>;
  /** Starts a broker with an empty disk at a new address. It is not added to `addresses`. */
  add(brokerId: number): Promise<void>;
  /** Stops a broker gracefully, if it is running, and deletes its data. */
  remove(brokerId: number): Promise<void>;
  /** Replaces the files `tls/NAME.*` of a secure cluster. Only the authority `ca` is trusted. */
  certify(name: string, days: number, authority?: string): Promise<void>;
  /** Kills all brokers, including paused ones, and deletes their data. Safe to call twice. */
  stop(): Promise<void>;
};

type ClusterOptions = {
  readonly brokerCount: number;
  readonly secure: boolean;
  /** If the start fails, the brokers' logs are copied to a new folder in this one. */
  readonly keepLogsIn?: string | undefined;
};

/** Starts a KRaft cluster on loopback. A failed start leaves no processes or data behind. */
export function startKafkaCluster(
  version: string,
  settings: Record<string, string | number> = {},
  { brokerCount = 3, secure = false, keepLogsIn }: Partial<ClusterOptions> = {},
): Promise<KafkaCluster> {
  return withFreePorts(brokerCount * PORTS_PER_BROKER, (basePort) =>
    startOnPorts(basePort, version, settings, { brokerCount, secure, keepLogsIn }),
  );
}

/** Copies the log of each broker that has one to `brokerID.log` in a folder. */
export function copyBrokerLogs(clusterDirectory: string, folder: string): void {
  for (const id of readdirSync(clusterDirectory)) {
    const log = join(clusterDirectory, id, 'broker.log');
    if (existsSync(log)) copyFileSync(log, join(folder, `broker${id}.log`));
  }
}

async function startOnPorts(
  basePort: number,
  version: string,
  settings: Record<string, string | number>,
  { brokerCount, secure, keepLogsIn }: ClusterOptions,
): Promise<KafkaCluster> {
  const directory = mkdtempSync(join(tmpdir(), 'headgate-kafka-cluster-'));

  async function runScript(command: string, ...args: (string | number)[]): Promise<void> {
    const { code, output } = await run(
      'bash',
      [CLUSTER_SCRIPT, command, directory, ...args.map(String)],
      { timeoutMs: COMMAND_TIMEOUT_MS, env: { KAFKA_VERSION: version } },
    );
    if (code === 0) return;
    const outcome = code === null ? 'timed out' : 'failed';
    throw new Error(`cluster.sh ${command} ${outcome} on Kafka ${version}:\n${output}`);
  }

  async function stop(): Promise<void> {
    // The script writes this file before it launches any broker.
    if (existsSync(join(directory, 'cluster.env'))) await runScript('stop');
    rmSync(directory, { recursive: true, force: true });
  }

  const pairs = Object.entries(settings).map(([key, value]) => `${key}=${value}`);
  try {
    await runScript(
      'start',
      basePort,
      '--brokers',
      brokerCount,
      ...(secure ? ['--secure'] : []),
      ...pairs,
    );
  } catch (error) {
    const logDir = keepLogsIn && mkdtempSync(join(keepLogsIn, 'brokers-'));
    if (logDir) copyBrokerLogs(directory, logDir);
    await stop();
    if (!logDir) throw error;
    throw new Error(`${errorMessage(error)}\nThe logs are kept in ${logDir}.`, { cause: error });
  }

  const addresses = Array.from(
    { length: brokerCount },
    (_, index) => `127.0.0.1:${basePort + index * PORTS_PER_BROKER}`,
  );
  return {
    directory,
    addresses,
    bootstrap: addresses.join(','),
    kill: (brokerId) => runScript('kill', brokerId),
    shutDown: (brokerId) => runScript('stop', brokerId),
    pause: (brokerId) => runScript('pause', brokerId),
    resume: (brokerId) => runScript('resume', brokerId),
    restart: (brokerId) => runScript('restart', brokerId),
    startStopped: () => runScript('restart'),
    add: async (brokerId) => runScript('add', brokerId, await freePorts(PORTS_PER_BROKER)),
    remove: (brokerId) => runScript('remove', brokerId),
    certify: (name, days, authority = 'ca') => runScript('certify', name, days, authority),
    stop,
  };
}
