/** Sends the same records through a random topology under the classic protocol and in direct mode. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { copartitionedTopics } from '../../../machines/topology/topology.ts';
import {
  type Cluster,
  type Coordinator,
  DirectApplication,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { waitFor } from '../../support/wait-for.ts';
import { type Counts, hasPatterns, isValid, label, type Sample } from '../random-samples.ts';

const KEYS = 24;
/** Every task opens its stores, and a chain of self-joins squares its records at each step. */
const INTERNAL_PARTITIONS_MAX = 40;

/** Whether the topology is small, and both protocols size it alike. */
export function isComparable(sample: Sample): boolean {
  const { classic, broker } = sample;
  if (classic === null || !isValid(sample, classic)) return false;
  if (Object.entries(classic).some(([name, count]) => broker?.[name] !== count)) return false;
  return Object.values(classic).reduce((sum, n) => sum + n, 0) <= INTERNAL_PARTITIONS_MAX;
}

export function hasUnequalInputs({ classic, sources, topology }: Sample): boolean {
  return topology.subtopologies.some(({ sourceTopics, repartitionSourceTopics }) => {
    const inputs = [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
    return new Set(inputs.map((name) => classic?.[name] ?? sources[name])).size > 1;
  });
}

const isMatch = (topic: string): boolean => /-(first|second)$/.test(topic);
const readersOfPatterns = ({ topology }: Sample) =>
  topology.subtopologies.filter(({ sourceTopics }) => sourceTopics.some(isMatch));

/** The uses of a pattern that the compared topologies must cover. */
export const PATTERN_USES: Readonly<Record<string, (sample: Sample) => boolean>> = {
  'in a join with a named topic': (sample) =>
    readersOfPatterns(sample).some((part) =>
      part.copartitionGroups.some((group) => {
        const joined = copartitionedTopics(part, group).filter((name) => name in sample.sources);
        return joined.some(isMatch) && !joined.every(isMatch);
      }),
    ),
  'in a join with a repartition topic': (sample) =>
    readersOfPatterns(sample).some((part) =>
      part.copartitionGroups.some(
        (group) =>
          group.repartitionSourceTopics.length > 0 &&
          copartitionedTopics(part, group).some(isMatch),
      ),
    ),
  'before a repartition, with matches of unequal width': (sample) =>
    readersOfPatterns(sample).some(({ sourceTopics, repartitionSinkTopics }) => {
      const isUnequal = (topic: string) =>
        sample.sources[topic] !== sample.sources[topic.replace('-second', '-first')];
      return repartitionSinkTopics.length > 0 && sourceTopics.some(isUnequal);
    }),
  'in one task with another pattern': (sample) =>
    readersOfPatterns(sample).some(
      ({ sourceTopics }) => sourceTopics.filter((name) => name.endsWith('-first')).length > 1,
    ),
};

/** In direct mode, the late matches appear after the other input has been read. */
export async function compareOutputs(
  sample: Sample,
  cluster: Cluster,
  coordinator: Coordinator,
): Promise<void> {
  const { client, brokers } = cluster;
  const prefix = `random${sample.seed}-`;
  const sources: string[] = [];

  async function addSources(counts: Counts): Promise<void> {
    const added = Object.entries(counts).map(([name, n]) => [prefix + name, n] as const);
    await client.call('createTopics', { topics: Object.fromEntries(added) });
    // The shared keys find partners in joins. A source's own keys show that it has been read.
    for (const [topic] of added) {
      for (const keyPrefix of ['k', `${topic}-`])
        await client.call('produce', {
          topic,
          keyPrefix,
          count: KEYS,
          step: 0,
          keysAsValues: true,
        });
      sources.push(topic);
    }
  }

  const applicationOf = (mode: string, protocol: string, config: object) =>
    new DirectApplication(prefix + mode, cluster, coordinator, {
      shape: 'random',
      seed: sample.seed,
      in: prefix,
      ...(hasPatterns(sample) && { patterns: true }),
      protocol,
      config: { ...config, 'commit.interval.ms': 200 },
    });

  async function readsAll(app: DirectApplication): Promise<void> {
    const details = () => `${label(sample)}\n${app.problems().join('\n')}`;
    const wait = { timeoutMs: 120_000, pause: () => sleep(1_000), details };
    await waitFor(`${app.id} to read its input`, () => hasReadAll(app, sources), wait);
  }

  const classic = applicationOf('classic', 'classic', withoutLibrary(brokers));
  const direct = applicationOf('direct', 'streams', {});
  await client.call('createTopics', { topics: { [classic.output]: 1, [direct.output]: 1 } });
  await addSources(sample.sources);
  try {
    await direct.start('a');
    if (hasPatterns(sample)) {
      await readsAll(direct);
      await addSources(sample.lateMatches);
    }
    await classic.start('a');
    await Promise.all([classic, direct].map(readsAll));
  } finally {
    await Promise.all([classic.stop(), direct.stop()]);
  }
  const [expected, actual] = await Promise.all([classic, direct].map(outputOf));
  expect(expected, label(sample)).to.have.length(KEYS * (sources.length + 1));
  expect(actual, label(sample)).to.deep.equal(expected);
}

async function outputOf({ cluster, output }: DirectApplication): Promise<string[]> {
  const values = await cluster.client.call('values', { topic: output });
  return Object.entries(values as Record<string, string[]>).map(([key, names]) => {
    const { exact = [], updates } = Object.groupBy(names, (name) =>
      name.endsWith('*') ? 'updates' : 'exact',
    );
    return `${key}: ${[...exact, ...new Set(updates)].toSorted()}`;
  });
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
