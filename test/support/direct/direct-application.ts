import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { GroupStateResponse } from '../../../src/admin/views.ts';
import { CLIENT_DEFAULTS } from '../kafka/deployment.ts';
import { KAFKA_VERSION } from '../kafka/java-program.ts';
import { waitForResponse } from '../kafka/lag-api.ts';
import { LoadClient } from '../kafka/load-client.ts';
import { WireClient } from '../server/wire-client.ts';
import { waitFor } from '../wait-for.ts';
import { directProperties, libraryJar } from './java-library.ts';

export const PARTITIONS = 2;
/** 100 ms is the default commit interval under exactly-once. */
export const EXACTLY_ONCE = {
  'processing.guarantee': 'exactly_once_v2',
  'commit.interval.ms': 100,
};
const FEED_INTERVAL_MS = 200;
/**
 * Each batch costs an exactly-once thread a transaction. This rate is for scenarios in which no
 * commit races with a fault, and no pause is measured.
 */
export const SLOW_FEED: Options = { feedIntervalMs: 1_000 };
/** Kafka Streams logs one of these when a thread loses its tasks, or their state. */
const TASK_LOSS = /the thread is being fenced|are corrupted/;
const WAIT = { timeoutMs: 180_000, pause: () => sleep(500) };

export type Cluster = {
  readonly brokers: string;
  readonly folder: string;
  /** Runs the applications, their input and the readers of their output. */
  readonly client: LoadClient;
  /** The properties file of the applications, for TLS and SASL. */
  readonly clientConfig?: string;
  /** The options of the JVM of an instance that has its own. */
  readonly jvm?: Parameters<typeof startDirectClient>[1];
};
export type Coordinator = {
  readonly bootstrap: string;
  readonly admin: string;
  /** The entry point of its commands, by default that of this checkout. */
  readonly main?: string;
};
/** The options of `test/oracle/src/StreamsApp.java`, and those of the topics and the input. */
export type Options = {
  readonly config?: object;
  /** The number of partitions of each topic. */
  readonly tasks?: number;
  readonly feedIntervalMs?: number;
  readonly [option: string]: unknown;
};
type Gap = { readonly records: number; readonly ms: number };
type Digest = {
  records: number;
  keys: Record<string, { n: number; last: string; steps: boolean }>;
};

/** The settings that make an instance an ordinary client of a gateway or of the brokers. */
export function withoutLibrary(bootstrap: string): Record<string, string | null> {
  const removed = Object.keys(directProperties('', '')).map((name) => [name, null]);
  return { ...Object.fromEntries(removed), 'bootstrap.servers': bootstrap };
}

/** Starts a JVM that has the Java library, and logs its messages from the level INFO on. */
export function startDirectClient(
  brokers: string,
  {
    version = KAFKA_VERSION,
    clientConfig = '',
    jvmOptions = [] as readonly string[],
    jar = libraryJar(),
  } = {},
): LoadClient {
  const options = ['-Xmx1g', '-Dorg.slf4j.simpleLogger.log.io.headgate=info', ...jvmOptions];
  return new LoadClient(brokers, clientConfig || undefined, options, version, [jar]);
}

/** A Kafka Streams application in direct mode that counts its input by key, with default settings. */
export class DirectApplication {
  readonly id: string;
  readonly output: string;
  readonly cluster: Cluster;
  readonly input: string;
  readonly #partitions: number;
  readonly #coordinator: Coordinator;
  readonly #options: Options;
  readonly #running = new Set<string>();

  constructor(id: string, cluster: Cluster, coordinator: Coordinator, options: Options) {
    this.id = id;
    this.input = `${id}-in`;
    this.#partitions = options.tasks ?? PARTITIONS;
    this.output = `${id}-out`;
    this.cluster = cluster;
    this.#coordinator = coordinator;
    this.#options = options;
  }

  /** Creates the topics, starts a steady input and the instances, and waits until each has a task. */
  async run(...names: readonly string[]): Promise<void> {
    await this.createTopics();
    await this.feed(2 * this.#partitions);
    await Promise.all(names.map((name) => this.start(name)));
    await this.settled(names.length);
    await this.progresses();
  }

  async createTopics(): Promise<void> {
    const topics = { [this.input]: this.#partitions, [this.output]: this.#partitions };
    const config = { 'message.timestamp.type': 'LogAppendTime' };
    await this.cluster.client.call('createTopics', { topics, config });
  }

  /** Writes batches of this many records, by default five times a second. */
  async feed(records: number, valueBytes = 1): Promise<void> {
    const rate = {
      perTick: records,
      tickMs: this.#options.feedIntervalMs ?? FEED_INTERVAL_MS,
      valueBytes,
      partitions: this.#partitions,
    };
    await this.cluster.client.call('feed', { topic: this.input, ...rate });
  }

  async start(name: string, overrides: Options = {}): Promise<void> {
    const { brokers, folder, client, clientConfig } = this.cluster;
    const clientId = `${this.id}-${name}`;
    const config = {
      ...CLIENT_DEFAULTS,
      // A cache would merge the counts that are checked.
      'statestore.cache.max.bytes': 0,
      ...directProperties(brokers, this.#coordinator.bootstrap),
      ...this.#options.config,
      ...overrides.config,
    };
    const topics = { in: this.input, out: this.output };
    const stateDir = mkdtempSync(join(folder, 'state-'));
    const options = { shape: 'keyed', ...topics, ...this.#options, ...overrides, config };
    await client.call('startApp', {
      name: clientId,
      options: { applicationId: this.id, clientId, stateDir, clientConfig, ...options },
    });
    this.#running.add(name);
  }

  async update(name: string, options: Options): Promise<void> {
    await this.cluster.client.call('updateApp', { name: `${this.id}-${name}`, options });
  }

  async close(name: string): Promise<void> {
    this.#running.delete(name);
    await this.cluster.client.call('closeApp', { name: `${this.id}-${name}` });
  }

  async stop(): Promise<void> {
    await this.feed(0);
    await Promise.all([...this.#running].map((name) => this.close(name)));
  }

  /** The metrics of an instance's first stream thread, by default the library's. */
  async metrics(name: string, group = 'headgate-metrics'): Promise<Record<string, number>> {
    const fields = { name: `${this.id}-${name}`, group };
    return (await this.cluster.client.call('appMetrics', fields)) as Record<string, number>;
  }

  /** The events of `StreamsApp.java` that any instance has reported. */
  events(event: string) {
    const { lines } = this.cluster.client;
    return lines.filter((line) => line.event === event && line.applicationId === this.id);
  }

  /** What the instances threw, and their last warnings other than those of failed connections. */
  problems(): readonly string[] {
    const warnings = this.cluster.client.log.filter(
      (line) => line.includes(`${this.id}-`) && !line.includes('NetworkClient'),
    );
    return [...this.events('uncaught').map((line) => JSON.stringify(line)), ...warnings.slice(-40)];
  }

  /** Returns a check that these instances have lost no task since this call. */
  watchTasks(...names: readonly string[]): () => void {
    const { log } = this.cluster.client;
    const start = log.length;
    const isLoss = (line: string) =>
      TASK_LOSS.test(line) && names.some((name) => line.includes(`[${this.id}-${name}-Stream`));
    return () => expect(log.slice(start).filter(isLoss), 'the lost tasks').to.deep.equal([]);
  }

  /** The placeholder's member id on the first broker, which changes with each replacement. */
  async identity(): Promise<string> {
    const broker = await WireClient.connect(Number(this.cluster.brokers.split(':')[1]));
    try {
      const { groups } = await broker.call('DescribeGroups', 5, { groups: [this.id] });
      return groups[0]?.members[0]?.memberId ?? expect.fail(`${this.id} has no placeholder`);
    } finally {
      broker.destroy();
    }
  }

  /** The partitions whose active tasks are assigned to these instances. */
  async partitionsOf(...names: readonly string[]): Promise<readonly number[]> {
    const { members } = await this.group('its state', () => true);
    return members
      .filter(({ clientId }) => names.some((name) => clientId.startsWith(`${this.id}-${name}-`)))
      .flatMap(({ assigned }) => assigned.active.map((task) => Number(task.split('_')[1])));
  }

  group(description: string, accepts: (group: GroupStateResponse) => boolean) {
    const url = `http://${this.#coordinator.admin}/groups/${this.id}/state`;
    return waitForResponse(`${this.id}: ${description}`, url, accepts);
  }

  /** Waits until the group has this many members, and no task is about to move. */
  settled(memberCount: number): Promise<GroupStateResponse> {
    return this.group(
      `${memberCount} stable members`,
      ({ state, members, pending }) =>
        state === 'Stable' &&
        members.length === memberCount &&
        pending.staged.length === 0 &&
        members.every(({ isDirect }) => isDirect !== null),
    );
  }

  async borrows(...names: readonly string[]): Promise<void> {
    for (const name of names) await this.metricBecomes(name, 'direct-commits-available', 1);
  }

  async metricBecomes(name: string, metric: string, value: number): Promise<void> {
    const poll = async () => (await this.metrics(name))[metric] === value || undefined;
    await waitFor(`${metric} of ${this.id}-${name} to be ${value}`, poll, WAIT);
  }

  /** The times at which an instance's punctuators wrote the committed output of the shape `ticks`. */
  async ticks(name: string): Promise<readonly number[]> {
    const prefix = `${this.id}-${name}@`;
    const keys = Object.keys((await this.digest(0, 5_000)).keys);
    return keys
      .filter((key) => key.startsWith(prefix))
      .map((key) => Number(key.slice(prefix.length)));
  }

  async ticksAgain(name: string, sinceMs: number): Promise<void> {
    const poll = async () => (await this.ticks(name)).find((atMs) => atMs > sinceMs);
    await waitFor(`the punctuator of ${this.id}-${name}`, poll, WAIT);
  }

  /** Waits until these partitions, by default all, have more committed output than now. */
  async progresses(partitions?: readonly number[]): Promise<void> {
    const since = Date.now();
    const poll = async () =>
      (await this.gaps(since, partitions)).every(({ records }) => records > 0) || undefined;
    await waitFor(`output of ${this.id}`, poll, WAIT);
  }

  /**
   * The committed output of each partition since a time, and its longest pause. Every task writes to
   * every partition, which hides the pause of a single task, unless all instances have `outputByTask`.
   */
  async gaps(since: number, partitions?: readonly number[]): Promise<readonly Gap[]> {
    const fields = { topic: this.output, since, isolation: 'read_committed' };
    const gaps = (await this.cluster.client.call('gaps', fields)) as Gap[];
    return gaps.filter((_, partition) => partitions?.includes(partition) ?? true);
  }

  async digest(atLeast = 0, timeoutMs = 100_000): Promise<Digest> {
    const fields = { topic: this.output, atLeast, timeoutMs, isolation: 'read_committed' };
    return (await this.cluster.client.call('digest', fields)) as Digest;
  }

  /** Ends the input, and expects one output record for each input record, with the right count. */
  async expectExactOutput(): Promise<void> {
    await this.feed(0);
    await sleep(5 * FEED_INTERVAL_MS);
    const ends = (await this.cluster.client.call('endOffsets', { topic: this.input })) as number[];
    const inputs = ends.reduce((sum, end) => sum + end, 0);
    const { records, keys } = await this.digest(inputs);
    const broken = Object.keys(keys).filter((key) => !keys[key]?.steps);
    expect({ records, broken }).to.deep.equal({ records: inputs, broken: [] });
  }
}
