/** Sends the same records through a random topology under the classic protocol and in direct mode. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type Cluster,
  type Coordinator,
  DirectApplication,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { waitFor } from '../../support/wait-for.ts';
import { isValid, label, type Sample } from '../random-samples.ts';

const KEYS = 24;
/** Every task opens its stores, and a chain of self-joins squares its records at each step. */
const INTERNAL_PARTITIONS_MAX = 40;

/** Whether a small topology that both protocols size alike has inputs of unequal width. */
export function isComparable(sample: Sample): boolean {
  const { classic, broker, sources, topology } = sample;
  if (classic === null || !isValid(sample, classic)) return false;
  if (Object.entries(classic).some(([name, count]) => broker?.[name] !== count)) return false;
  if (Object.values(classic).reduce((sum, n) => sum + n, 0) > INTERNAL_PARTITIONS_MAX) return false;
  return topology.subtopologies.some(({ sourceTopics, repartitionSourceTopics }) => {
    const inputs = [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
    return new Set(inputs.map((name) => classic[name] ?? sources[name])).size > 1;
  });
}

export async function compareOutputs(
  sample: Sample,
  cluster: Cluster,
  coordinator: Coordinator,
): Promise<void> {
  const { client, brokers } = cluster;
  const prefix = `random${sample.seed}-`;
  const sources = Object.entries(sample.sources).map(([name, n]) => [prefix + name, n] as const);
  const outputs = ['classic', 'direct'].map((mode) => [`${prefix}${mode}-out`, 1] as const);
  await client.call('createTopics', { topics: Object.fromEntries([...sources, ...outputs]) });
  // The shared keys find partners in joins. A source's own keys show that it has been read.
  for (const [topic] of sources) {
    for (const keyPrefix of ['k', `${topic}-`])
      await client.call('produce', { topic, keyPrefix, count: KEYS, step: 0, keysAsValues: true });
  }

  async function outputOf(mode: string, protocol: string, config: object) {
    const app = new DirectApplication(prefix + mode, cluster, coordinator, {
      shape: 'random',
      seed: sample.seed,
      in: prefix,
      protocol,
      config: { ...config, 'commit.interval.ms': 200 },
    });
    const details = () => `${label(sample)}\n${app.problems().join('\n')}`;
    const wait = { timeoutMs: 120_000, pause: () => sleep(1_000), details };
    const topics = sources.map(([topic]) => topic);
    try {
      await app.start('a');
      await waitFor(`${app.id} to read its input`, () => hasReadAll(app, topics), wait);
    } finally {
      await app.close('a');
    }
    const values = await client.call('values', { topic: app.output });
    return Object.entries(values as Record<string, string[]>).map(([key, names]) => {
      const { exact = [], updates } = Object.groupBy(names, (name) =>
        name.endsWith('*') ? 'updates' : 'exact',
      );
      return `${key}: ${[...exact, ...new Set(updates)].toSorted()}`;
    });
  }

  const [classic, direct] = await Promise.all([
    outputOf('classic', 'classic', withoutLibrary(brokers)),
    outputOf('direct', 'streams', {}),
  ]);
  expect(classic, label(sample)).to.have.length(KEYS * (sources.length + 1));
  expect(direct, label(sample)).to.deep.equal(classic);
}

/** A commit follows the writes that it covers, so the end offsets must be read after the commits. */
async function hasReadAll({ id, cluster }: DirectApplication, sources: readonly string[]) {
  const { client } = cluster;
  const offsets = await client.call('offsets', { group: id, kind: 'consumer' });
  const committed = offsets as Record<string, number>;
  const own = Object.keys((await client.call('topics', { prefix: `${id}-` })) as object);
  for (const topic of [...sources, ...own.filter((name) => !/-(changelog|out)$/.test(name))]) {
    const ends = (await client.call('endOffsets', { topic })) as number[];
    if (ends.some((end, partition) => end > (committed[`${topic}-${partition}`] ?? 0)))
      return false;
  }
  return true;
}
