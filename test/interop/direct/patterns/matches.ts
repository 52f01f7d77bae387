/** The topics that match the pattern of a test's application, and its twin under the classic protocol. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  type Options,
  withoutLibrary,
} from '../../../support/direct/direct-application.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { EOS } from '../scenarios.ts';

const RECORDS = 10;
export const WAIT = { timeoutMs: 150_000, pause: () => sleep(1_000) };
export const GUARANTEES = {
  'exactly-once': EOS.config,
  'at-least-once': { 'commit.interval.ms': 1_000 },
};

/** The options of an application that reads every topic whose name begins with `ID-in-`. */
export function patternOptions(id: string, options: Options = {}): Options {
  return { patterns: true, in: `${id}-in-.*`, ...options };
}

/** A classic member finds topics with its metadata, and does not leave when it closes. */
export function classicOptions(bootstrap: string): Options {
  const timing = { 'consumer.metadata.max.age.ms': 2_000, 'session.timeout.ms': 10_000 };
  return { protocol: 'classic', config: { ...withoutLibrary(bootstrap), ...timing } };
}

/** Runs the steps beside a classic application that reads the same topics. */
export async function besideClassic(
  app: DirectApplication,
  options: Options,
  steps: (classic: DirectApplication) => Promise<void>,
): Promise<void> {
  const { brokers, client } = app.cluster;
  const { config, protocol } = classicOptions(brokers);
  const classic = new DirectApplication(
    `classic-${app.id}`,
    app.cluster,
    { bootstrap: brokers, admin: '' },
    { ...options, protocol, config: { ...options.config, ...config } },
  );
  await client.call('createTopics', { topics: { [classic.output]: 1 } });
  await steps(classic).finally(() => classic.stop());
}

export async function isRunning(app: DirectApplication, name: string): Promise<boolean> {
  return String((await app.metrics(name, 'stream-metrics'))['state']) === 'RUNNING';
}

export class Matches {
  readonly #app: DirectApplication;
  readonly #sizes = new Map<string, number>();
  /** The number of records that must be read with each key. */
  readonly #expected: Record<string, number> = {};
  readonly #fed: string[] = [];

  private constructor(app: DirectApplication) {
    this.#app = app;
  }

  /** Creates the output, and a topic with records for each suffix. */
  static async create(app: DirectApplication, sizes: Record<string, number>): Promise<Matches> {
    const matches = new Matches(app);
    await app.cluster.client.call('createTopics', { topics: { [app.output]: 1 } });
    for (const [suffix, size] of Object.entries(sizes)) await matches.add(suffix, size);
    return matches;
  }

  topic(suffix: string): string {
    return `${this.#app.input}-${suffix}`;
  }

  async addEmpty(suffix: string, size: number): Promise<void> {
    await this.#app.cluster.client.call('createTopics', { topics: { [this.topic(suffix)]: size } });
    this.#sizes.set(suffix, size);
  }

  async add(suffix: string, size: number, count = RECORDS): Promise<void> {
    await this.addEmpty(suffix, size);
    await this.write(suffix, { count });
  }

  async delete(suffix: string): Promise<void> {
    await this.#app.cluster.client.call('deleteTopics', { topics: [this.topic(suffix)] });
  }

  /** Gives each partition records with a key of its own. */
  async write(suffix: string, { count = RECORDS, isRead = true } = {}): Promise<void> {
    for (let partition = 0; partition < (this.#sizes.get(suffix) ?? 0); partition++) {
      const key = `${suffix}-${partition}`;
      const fields = { topic: this.topic(suffix), partition, key, count, now: true };
      await this.#app.cluster.client.call('produce', fields);
      if (isRead) this.#expected[key] = (this.#expected[key] ?? 0) + count;
    }
  }

  /** Adds a topic of two partitions with a steady input, whose keys all such topics share. */
  async addFed(suffix: string): Promise<void> {
    await this.addEmpty(suffix, 2);
    this.#fed.push(this.topic(suffix));
    await this.feed(4);
  }

  /** Sets the number of records per second of each topic with a steady input. */
  async feed(perTick: number): Promise<void> {
    for (const topic of this.#fed)
      await this.#app.cluster.client.call('feed', { topic, perTick, partitions: 2 });
  }

  /** Waits until the group has committed an offset in each of the topic's partitions. */
  async isCommitted(suffix: string, atEnd = false): Promise<void> {
    const { client } = this.#app.cluster;
    const topic = this.topic(suffix);
    const poll = async () => {
      const ends = (await client.call('endOffsets', { topic })) as number[];
      const fields = { group: this.#app.id, kind: 'consumer' };
      const offsets = (await client.call('offsets', fields)) as Record<string, number>;
      return ends.every((end, index) => (offsets[`${topic}-${index}`] ?? -1) >= (atEnd ? end : 1));
    };
    await waitFor(`the commits in ${topic}`, poll, WAIT);
  }

  /** Ends the steady input, and expects one output for each record, with its count unless copied. */
  async expectOutput({ app = this.#app, isCounted = true } = {}): Promise<void> {
    let total = Object.values(this.#expected).reduce((sum, count) => sum + count, 0);
    await this.feed(0);
    if (this.#fed.length > 0) await sleep(2_000);
    for (const topic of this.#fed)
      for (const end of (await app.cluster.client.call('endOffsets', { topic })) as number[])
        total += end;
    const { records, keys } = await app.digest(total);
    const counts = Object.entries(keys).filter(([key]) => key.includes('-'));
    expect({
      records,
      counts: Object.fromEntries(counts.map(([key, { n }]) => [key, n])),
      broken: Object.keys(keys).filter((key) => isCounted && !keys[key]?.steps),
    }).to.deep.equal({ records: total, counts: this.#expected, broken: [] });
  }
}
