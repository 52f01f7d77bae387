import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { directProperties } from '../../support/direct/java-library.ts';
import { HeadgateProcess, mainFile } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import type { CoordinatorKind } from '../lost-state/round-application.ts';
import type { Site } from './site.ts';

const WAIT_MS = 180_000;

/** `RowsApp.java` derives a store's kind from its name. */
export type Store =
  | ('plain' | 'patient' | 'window' | 'session' | 'versioned')
  | ('unlogged' | 'custom' | 'table' | 'global' | 'lookup');
export type Settings = Readonly<Record<string, string | number | boolean>>;
export type Rows = Readonly<Record<string, string>>;
export type ByStore<T> = Readonly<Partial<Record<Store, T>>>;

export type Variant = {
  readonly coordinator?: CoordinatorKind;
  readonly guarantee?: 'at_least_once' | 'exactly_once_v2';
  /** The release of Kafka Streams. */
  readonly version?: string;
  readonly stores?: readonly Store[];
  readonly partitions?: number;
  /** Further settings of Kafka Streams. */
  readonly config?: Settings;
  /** Further settings of the topic of a table. */
  readonly tableConfig?: Settings;
  readonly groupConfig?: Settings;
  /** Whether each tick has keys of its own, so that compaction removes none. */
  readonly keepsTicks?: boolean;
};

type Status = {
  readonly state: string;
  /** The number of records that have been restored into active tasks and global tables. */
  readonly restored: ByStore<number>;
  /** The number of records that standbys and warm-ups have read. */
  readonly replicated: ByStore<number>;
  /** The exceptions that have ended a thread or the start. */
  readonly failures: readonly string[];
  readonly isAdminPaused: boolean;
};
export type Instance = { readonly name: string; readonly jvm: LoadClient };
type StartOptions = {
  readonly jvm?: LoadClient;
  readonly pausesAdmin?: boolean;
  /** The stores whose changelog is turned off in this run. */
  readonly unlogged?: readonly Store[];
};

/** Returns rows with the keys `prefix0`, `prefix1` and so on, which fill the partitions in turn. */
export function rowsOf<T>(prefix: string, count: number, value: T): Record<string, T> {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`${prefix}${i}`, value]));
}

/**
 * Runs instances of `RowsApp.java` on named disks, and knows which rows their stores should have.
 * The instances commit every second and have no cache, so each row soon reaches the changelogs.
 */
export class RowsApplication {
  readonly id: string;
  readonly site: Site;
  readonly variant: Required<Variant>;
  readonly input: string;
  /** The source of the store `table` or `global`. */
  readonly table: string;
  readonly #windowMs = Date.now();
  readonly #expected = new Map<string, string | null>();
  readonly #running = new Set<Instance>();
  readonly #jvms = new Set<LoadClient>();
  #topicConfig: Settings = {};
  #starts = 0;
  #ticks = 0;

  constructor(id: string, site: Site, variant: Variant) {
    this.id = id;
    this.site = site;
    this.input = `${id}-in`;
    this.table = `${id}-rows`;
    this.variant = {
      coordinator: 'direct',
      guarantee: 'at_least_once',
      version: KAFKA_VERSION,
      stores: ['plain'],
      partitions: 2,
      config: {},
      tableConfig: {},
      groupConfig: {},
      keepsTicks: false,
      ...variant,
    };
  }

  /** The latest value of each key that has been written and not deleted. */
  get expectedRows(): Rows {
    return Object.fromEntries([...this.#expected].filter(([, value]) => value !== null)) as Rows;
  }

  /** The lines that the application's threads have logged. */
  get log(): readonly string[] {
    return [...this.#jvms].flatMap(({ log }) =>
      log.filter((line) => line.includes(`[${this.id}-`)),
    );
  }

  get hasTable(): boolean {
    return this.variant.stores.some((store) => this.changelogOf(store) === this.table);
  }

  get usesHeadgate(): boolean {
    return ['gateway', 'direct'].includes(this.variant.coordinator);
  }

  changelogOf(store: Store): string {
    if (store === 'lookup') return `${this.table}-lookup`;
    return store === 'table' || store === 'global' ? this.table : `${this.id}-${store}-changelog`;
  }

  /** Returns the application's folder in the `state.dir` of a disk. */
  folderOn(disk: string): string {
    return join(this.site.folder, `${this.id}-${disk}`, this.id);
  }

  /** Creates the topics. The settings apply to the changelogs, including the topic of a table. */
  async create(topicConfig: Settings): Promise<void> {
    const { partitions, groupConfig, coordinator } = this.variant;
    this.#topicConfig = topicConfig;
    await this.site.admin.call('createTopics', { topics: { [this.input]: partitions } });
    if (this.hasTable) await this.createTable();
    // The second global table keeps its tombstones for a day.
    if (this.variant.stores.includes('lookup')) {
      const topics = { [this.changelogOf('lookup')]: partitions };
      await this.site.admin.call('createTopics', {
        topics,
        config: { 'cleanup.policy': 'compact' },
      });
    }
    if (Object.keys(groupConfig).length === 0 || coordinator === 'classic') return;
    const bootstrap = this.#coordinatorAddress();
    await this.site.admin.call('setGroupConfig', { bootstrap, group: this.id, set: groupConfig });
  }

  async createTable(): Promise<void> {
    const { partitions, tableConfig } = this.variant;
    const config = { 'cleanup.policy': 'compact', ...this.#topicConfig, ...tableConfig };
    await this.site.admin.call('createTopics', { topics: { [this.table]: partitions }, config });
  }

  /** Starts a JVM that a scenario may kill. */
  async ownJvm(): Promise<LoadClient> {
    await this.site.sharedJvm(this.variant.version);
    return this.site.startJvm(this.variant.version);
  }

  /** Starts an instance, and does not wait for it. */
  async launch(disk: string, options: StartOptions = {}): Promise<Instance> {
    const { version, stores, guarantee, config } = this.variant;
    const { jvm = await this.site.sharedJvm(version), pausesAdmin = false, unlogged } = options;
    const name = `${this.id}-${disk}${++this.#starts}`;
    const topicConfig = Object.entries(this.#topicConfig).map(([key, v]) => [`topic.${key}`, v]);
    const settings = {
      'application.id': this.id,
      'client.id': name,
      'state.dir': dirname(this.folderOn(disk)),
      'processing.guarantee': guarantee,
      'commit.interval.ms': 1_000,
      'statestore.cache.max.bytes': 0,
      'topology.optimization': 'reuse.ktable.source.topics',
      // A busy machine must not abort a transaction, because Kafka Streams then wipes the task.
      ...(guarantee === 'exactly_once_v2' && { 'producer.transaction.timeout.ms': 60_000 }),
      ...(pausesAdmin && { 'headgate.client.supplier': 'RowsApp$PausingSupplier' }),
      ...Object.fromEntries(topicConfig),
      ...this.#coordinatorSettings(),
      ...config,
    };
    const topics = { input: this.input, table: this.table };
    const fields = { name, stores, ...topics, windowMs: this.#windowMs, pausesAdmin, unlogged };
    const instance = { name, jvm };
    this.#jvms.add(jvm);
    await jvm.call('start', { ...fields, config: settings });
    this.#running.add(instance);
    return instance;
  }

  /** Starts the only instance, and waits until it processes every partition. */
  async start(disk: string, options: StartOptions = {}): Promise<Instance> {
    const instance = await this.launch(disk, options);
    await this.runs(instance);
    await this.currentRows(instance);
    return instance;
  }

  async runs(instance: Instance): Promise<void> {
    const isRunning = async () => (await this.healthyStatus(instance)).state === 'RUNNING';
    await this.waitFor(`${instance.name} to run`, isRunning);
  }

  async close(instance: Instance): Promise<void> {
    this.#running.delete(instance);
    const { name, jvm } = instance;
    expect(await jvm.call('close', { name }), `whether ${name} has closed in time`).to.equal(true);
    await this.healthyStatus(instance);
  }

  async kill(instance: Instance): Promise<void> {
    this.#running.delete(instance);
    await instance.jvm.kill();
  }

  /** Closes what a scenario has left running, whatever its state. */
  async stop(): Promise<void> {
    await Promise.allSettled([...this.#running].map((instance) => this.close(instance)));
  }

  /** Returns the status of an instance, and throws if one of its threads has failed. */
  async healthyStatus({ name, jvm }: Instance): Promise<Status> {
    const status = (await jvm.call('status', { name })) as Status;
    if (status.failures.length > 0) expect.fail(`${name} has failed: ${status.failures}`);
    return status;
  }

  /** Writes rows for all stores. A null value deletes its row. */
  async write(rows: Readonly<Record<string, string | null>>): Promise<void> {
    const jvm = await this.site.sharedJvm(this.variant.version);
    for (const [key, value] of Object.entries(rows)) this.#expected.set(key, value);
    const sources = this.variant.stores
      .map((store) => this.changelogOf(store))
      .filter((topic) => topic.startsWith(this.table));
    for (const topic of [this.input, ...sources])
      await jvm.call('write', { topic, rows, partitions: this.variant.partitions });
  }

  /** Overwrites one row in each partition with a new value, and returns those rows. */
  async tick(): Promise<Rows> {
    const value = `${++this.#ticks}`;
    const { keepsTicks, partitions } = this.variant;
    const rows = rowsOf(keepsTicks ? `tick${value}-` : 'tick', partitions, value);
    await this.write(rows);
    return rows;
  }

  /** Stops expecting these rows, by default all, because they were deleted in the changelogs. */
  forgetRows(keys: Iterable<string> = this.#expected.keys()): void {
    for (const key of keys) this.#expected.set(key, null);
  }

  /** Writes a tick, and returns all rows of an instance once each of its stores has that tick. */
  async currentRows(instance: Instance, { replicas = false } = {}): Promise<ByStore<Rows>> {
    const tick = Object.entries(await this.tick());
    const hasTick = (rows: Rows) => tick.every(([key, value]) => rows[key] === value);
    const fields = { name: instance.name, keys: [...this.#expected.keys()], replicas };
    const read = async () => (await instance.jvm.call('rows', fields)) as ByStore<Rows>;
    // A scan is no snapshot of all stores, so only a scan that begins after the tick is complete.
    let hasSeenTick = false;
    return this.waitFor(`the rows of ${instance.name}`, async () => {
      await this.healthyStatus(instance);
      // Kafka Streams refuses queries while tasks move or are restored.
      const stores = await read().catch(() => undefined);
      const isComplete = hasSeenTick;
      hasSeenTick = stores !== undefined && Object.values(stores).every(hasTick);
      return isComplete && hasSeenTick && stores;
    });
  }

  /** Returns the key of each committed record in a store's changelog. */
  async changelogKeys(store: Store): Promise<readonly string[]> {
    const jvm = await this.site.sharedJvm(this.variant.version);
    return (await jvm.call('keys', { topic: this.changelogOf(store) })) as string[];
  }

  /** Runs `headgate groups COMMAND` for this application. It is refused while the group has members. */
  async groups(command: string, ...flags: readonly string[]): Promise<string> {
    const args = ['groups', command, this.id, ...flags];
    const environment = { HEADGATE_ADMIN: this.site.headgate.admin };
    const child = new HeadgateProcess(args, [], mainFile, environment);
    const code = await child.exited;
    const output = [...child.out, ...child.err].join('\n');
    expect(code, `headgate ${args.join(' ')}: ${output}`).to.equal(0);
    return output;
  }

  waitFor<T>(
    description: string,
    poll: () => Promise<T | false | undefined>,
    intervalMs = 500,
  ): Promise<T> {
    return waitFor(description, poll, { timeoutMs: WAIT_MS, pause: () => sleep(intervalMs) });
  }

  #coordinatorAddress(): string {
    return this.usesHeadgate ? this.site.headgate.bootstrap : this.site.broker.address;
  }

  #coordinatorSettings(): Settings {
    const { coordinator, groupConfig } = this.variant;
    const address = this.#coordinatorAddress();
    if (coordinator === 'classic') {
      // The classic protocol has these settings in the client.
      const settings = Object.entries(groupConfig).map(([key, value]) => [
        key.replace(/^streams\./, ''),
        value,
      ]);
      return { 'bootstrap.servers': address, ...Object.fromEntries(settings) };
    }
    const library = coordinator === 'direct' && directProperties(this.site.broker.address, address);
    return { 'group.protocol': 'streams', 'bootstrap.servers': address, ...library };
  }
}
