import { expect } from 'chai';
import { fetchTopicConfigs } from '../../src/client/fetch-topic-configs.ts';
import { checkInternalTopics, isUnsafe } from '../../src/cluster/internal-topic-check.ts';
import { subtopology, topicInfo } from '../support/machines/topology-samples.ts';

/** A partition's number of replicas, and the number of those that are in sync. */
type Partition = readonly [replicas: number, inSync: number];

async function check(replicationFactor: number, counts: readonly Partition[]) {
  const subtopologies = [
    subtopology('0', {
      stateChangelogTopics: [topicInfo('changelog', { replicationFactor })],
      repartitionSourceTopics: [topicInfo('repartition', { replicationFactor })],
    }),
  ];
  const partitions = counts.map(([replicas, inSync]) => ({
    replicaNodes: [...Array(replicas).keys()],
    isrNodes: [...Array(inSync).keys()],
  }));
  const topics = ['changelog', 'repartition'].map((name) => ({ name, partitions }));
  const { mismatches, error } = await checkInternalTopics(subtopologies, (wanted) =>
    fetchTopicConfigs(wanted, { requestAny: async () => ({ topics }) as never }),
  );
  expect(error).to.equal(null);
  return mismatches.map(
    (each) => `${each.actual}${isUnsafe(each, subtopologies) ? ' unsafe' : ''}`,
  );
}

describe('the replication factor of an internal topic', () => {
  for (const [title, declared, partitions, expected] of [
    ['matches while a broker is down', 3, [[3, 2]], []],
    ['is not compared with the default', -1, [[1, 1]], []],
    ['is not compared during a reassignment', 3, [[6, 4]], []],
    [
      'matches while one partition is reassigned',
      3,
      [
        [3, 3],
        [4, 4],
      ],
      [],
    ],
    ['is not compared if the topic is missing', 3, [], []],
    ['differs if it is higher', 2, [[3, 3]], ['3', '3']],
    [
      'differs if one partition has fewer replicas',
      3,
      [
        [3, 3],
        [2, 1],
      ],
      ['2', '2'],
    ],
    ['makes a changelog unsafe if it is 1', 3, [[1, 1]], ['1 unsafe', '1']],
  ] as const) {
    it(title, async () => expect(await check(declared, partitions)).to.deep.equal(expected));
  }
});
