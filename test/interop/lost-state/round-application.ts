import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  PARTITIONS,
  startDirectClient,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import type { Site } from './site.ts';

/** A round is one record for each of these keys. */
export const KEYS: readonly string[] = Array.from({ length: 12 }, (_, index) => `k${index}`);
const DAY_MS = 86_400_000;
const WAIT_MS = 100_000;
/** Every refusal prints one of these commands. */
const REFUSAL = /"headgate groups (accept-loss|reset-offsets) /;
/** The subcommands that use the Kafka protocol, and so need the credentials of a secured cluster. */
const CLIENT_COMMANDS = new Set(['delete-internal-topics', 'reset-offsets']);

/** Kafka's two protocols, and Headgate without and with the Java library. */
export type CoordinatorKind = 'classic' | 'streams' | 'gateway' | 'direct';
export type Variant = {
  readonly mode: CoordinatorKind;
  readonly guarantee: 'at-least-once' | 'exactly-once';
};
/** The values of each key in a topic, in order. A key without records is absent. */
export type Values = Readonly<Record<string, readonly string[]>>;
type Round = { readonly topic?: string; readonly keyCount?: number; readonly ageDays?: number };

/** Returns the same values for every key. */
export function everyKey(...values: readonly (string | number)[]): Values {
  return Object.fromEntries(
    values.length === 0 ? [] : KEYS.map((key) => [key, values.map(String)]),
  );
}

export function recordCount(values: Values): number {
  return Object.values(values).flat().length;
}

/**
 * An application that gets its input in rounds, so that every output record can be compared. It
 * commits at least every second. Instances with the same name share a state directory.
 */
export class RoundApplication extends DirectApplication {
  readonly secondInput = `${this.id}-in2`;
  readonly secondOutput = `${this.id}-out2`;
  /** The options of `StreamsApp.java` with which instances start from now on. */
  version: Options;
  readonly guarantee: Variant['guarantee'];
  readonly isOnHeadgate: boolean;
  readonly site: Site;
  readonly #partitions: number;
  readonly #options: Options;
  /** The JVM of each instance that has been started and not closed. */
  readonly #instances = new Map<string, LoadClient>();
  readonly #ownJvms: LoadClient[] = [];

  constructor(id: string, site: Site, { mode, guarantee }: Variant, version: Options = {}) {
    const isOnHeadgate = mode === 'gateway' || mode === 'direct';
    const bootstrap = isOnHeadgate ? site.coordinator.bootstrap : site.cluster.brokers;
    const config = {
      ...(guarantee === 'exactly-once'
        ? { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS }
        : { 'commit.interval.ms': 1_000 }),
      ...(mode !== 'direct' && withoutLibrary(bootstrap)),
    };
    const protocol = mode === 'classic' ? 'classic' : 'streams';
    const options = { config, protocol, in2: `${id}-in2`, out2: `${id}-out2` };
    super(id, site.cluster, site.coordinator, options);
    this.#options = options;
    this.version = version;
    this.guarantee = guarantee;
    this.isOnHeadgate = isOnHeadgate;
    this.site = site;
    this.#partitions = version.tasks ?? PARTITIONS;
  }

  /** The instances that have been started and not closed, including those that have failed. */
  get instances(): readonly string[] {
    return [...this.#instances.keys()];
  }

  jvmOf(name: string): LoadClient {
    return this.#instances.get(name) ?? expect.fail(`${this.id} has no instance ${name}`);
  }

  /** Creates topics that keep their records, whatever the timestamps. */
  override async createTopics(
    names: readonly string[] = [this.input, this.output, this.secondInput, this.secondOutput],
  ): Promise<void> {
    const topics = Object.fromEntries(names.map((name) => [name, this.#partitions]));
    await this.cluster.client.call('createTopics', { topics, config: { 'retention.ms': -1 } });
  }

  async deleteTopics(...topics: readonly string[]): Promise<void> {
    await this.cluster.client.call('deleteTopics', { topics });
  }

  /** Returns the names of the application's existing internal topics. */
  async internalTopics(): Promise<readonly string[]> {
    const topics = (await this.cluster.client.call('topics', { prefix: `${this.id}-` })) as object;
    return Object.keys(topics).filter((name) => /-(changelog|repartition)$/.test(name));
  }

  override async start(name: string, overrides: Options = {}): Promise<void> {
    this.#instances.set(name, this.cluster.client);
    await super.start(name, this.#optionsOf(name, overrides));
  }

  /** Starts an instance in a JVM of its own, because a thread that is blocked cannot be closed. */
  async startKillable(name: string, overrides: Options = {}): Promise<void> {
    const client = startDirectClient(this.cluster.brokers, this.cluster.jvm);
    this.#instances.set(name, client);
    this.#ownJvms.push(client);
    const cluster = { ...this.cluster, client };
    const app = new DirectApplication(this.id, cluster, this.site.coordinator, this.#options);
    await app.start(name, this.#optionsOf(name, overrides));
  }

  /** Closes an instance, or kills its own JVM. */
  override async close(name: string): Promise<void> {
    const jvm = this.#instances.get(name);
    this.#instances.delete(name);
    await (jvm === this.cluster.client ? super.close(name) : jvm?.kill());
  }

  override async stop(): Promise<void> {
    await Promise.all([super.stop(), ...this.#ownJvms.map((jvm) => jvm.kill())]);
  }

  override events(event: string) {
    const own = this.#ownJvms.flatMap(({ lines }) => lines.filter((line) => line.event === event));
    return [...super.events(event), ...own];
  }

  /** Closes all instances, also those that have failed, and waits until the group is empty. */
  async stopAll(): Promise<void> {
    await Promise.all(this.instances.map((name) => this.close(name)));
    if (this.isOnHeadgate) await this.group('no members', ({ state }) => state === 'Empty');
    else
      await this.waitFor('no members', async () => {
        const groups = await this.cluster.client.call('groups', {});
        return (groups as Record<string, { state: string }>)[this.id]?.state === 'Empty';
      });
  }

  /** Waits until an instance is a member, or a thread of the application has failed. */
  async joinsOrFails(name: string): Promise<void> {
    await this.group(
      `${name} to join`,
      ({ members }) =>
        members.some(({ clientId }) => clientId.startsWith(`${this.id}-${name}-`)) ||
        this.events('uncaught').length > 0,
    );
  }

  /**
   * Waits until these instances have logged a refusal, and returns one such line. An instance must
   * also fail, unless it is killable, because its thread may then be blocked.
   */
  async refusal(names = this.instances): Promise<string> {
    let line = '';
    for (const name of names) {
      const jvm = this.jvmOf(name);
      const isRefusal = (text: string) =>
        text.includes(`clientId=${this.id}-${name}-`) && REFUSAL.test(text);
      line = await this.waitFor(`a refusal in the log of ${name}`, async () =>
        jvm.log.find(isRefusal),
      );
      if (jvm === this.cluster.client)
        await this.waitFor('a failure', async () => super.events('uncaught').length > 0);
    }
    return line;
  }

  deleteLocalState(...names: readonly string[]): void {
    for (const name of names) rmSync(this.#stateDirOf(name), { recursive: true, force: true });
  }

  /** Writes one round for each value at once, by default to the first input. */
  async write(
    values: readonly (string | number)[],
    { topic = this.input, keyCount = KEYS.length, ageDays }: Round = {},
  ): Promise<void> {
    const time = ageDays === undefined ? { now: true } : { ts: -ageDays * DAY_MS, step: 0 };
    const records = { count: values.length * keyCount, keys: keyCount, rounds: values };
    await this.cluster.client.call('produce', { topic, ...records, ...time });
  }

  /** Writes rounds, and waits until the application has committed the end of their topic. */
  async process(values: readonly (string | number)[], round: Round = {}): Promise<void> {
    await this.write(values, round);
    await this.commitsEnd(round.topic);
  }

  /** Waits until the end of an input is committed on the brokers. */
  async commitsEnd(topic = this.input): Promise<void> {
    await this.waitFor(`the commit of ${topic}`, () => this.hasCommittedEnd(topic));
  }

  async hasCommittedEnd(topic = this.input): Promise<boolean> {
    const ends = (await this.cluster.client.call('endOffsets', { topic })) as number[];
    const offsets = await this.offsets();
    return ends.every((end, partition) => (offsets[`${topic}-${partition}`] ?? 0) === end);
  }

  /** Returns the offsets that are committed on the brokers, by partition. */
  async offsets(): Promise<Readonly<Record<string, number>>> {
    const fields = { group: this.id, kind: 'consumer' };
    return (await this.cluster.client.call('offsets', fields)) as Record<string, number>;
  }

  /** Reads the committed records of a topic to its end, once it has at least this many. */
  async values(topic = this.output, atLeast = 0): Promise<Values> {
    const fields = { topic, atLeast, timeoutMs: WAIT_MS };
    return (await this.cluster.client.call('values', fields)) as Values;
  }

  /** Waits for the expected number of records, and compares all of them. */
  async expectValues(expected: Values, topic = this.output): Promise<void> {
    expect(await this.values(topic, recordCount(expected)), topic).to.deep.equal(expected);
  }

  /** Runs `headgate` with these arguments against the site, and returns its status and output. */
  async command(...args: readonly string[]): Promise<{ code: unknown; output: string }> {
    const { admin, main } = this.site.coordinator;
    const { clientConfig } = this.cluster;
    const logsIn = clientConfig !== undefined && CLIENT_COMMANDS.has(args[1] ?? '');
    const credentials = logsIn ? ['--command-config', clientConfig] : [];
    const child = new HeadgateProcess([...args, ...credentials], [], main, {
      HEADGATE_ADMIN: admin,
    });
    const code = await child.exited;
    return { code, output: [...child.out, ...child.err].join('\n') };
  }

  /** Like {@link command}, but the command must succeed. */
  async headgate(...args: readonly string[]): Promise<string> {
    const { code, output } = await this.command(...args);
    expect(code, `headgate ${args.join(' ')}: ${output}`).to.equal(0);
    return output;
  }

  /** Polls twice a second. A timeout shows the problems of the instances. */
  waitFor<T>(description: string, poll: () => Promise<T | false | undefined>): Promise<T> {
    return waitFor(`${description} of ${this.id}`, poll, {
      timeoutMs: WAIT_MS,
      pause: () => sleep(500),
      details: () => this.problems().join('\n'),
    });
  }

  #optionsOf(name: string, overrides: Options = {}): Options {
    return { ...this.version, stateDir: this.#stateDirOf(name), ...overrides };
  }

  #stateDirOf(name: string): string {
    return join(this.cluster.folder, `${this.id}-${name}`);
  }
}
