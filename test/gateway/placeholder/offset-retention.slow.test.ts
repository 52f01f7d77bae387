import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import type { Topology } from '../../../machines/model/topology.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { offsetKey } from '../../support/fake-kafka/committed-offsets.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const SUBTOPOLOGY = {
  subtopologyId: '0',
  sourceTopics: ['in'],
  sourceTopicRegex: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  stateChangelogTopics: [
    { name: 'changelog', partitions: 0, replicationFactor: 0, topicConfigs: [] },
  ],
  copartitionGroups: [],
};
const TOPOLOGY: Topology = { epoch: 0, subtopologies: [SUBTOPOLOGY] };
/** The brokers' default `message.max.bytes`. */
const MESSAGE_MAX_BYTES = 1_048_588;
/** The size of an offset's record without its group id, topic name and metadata. */
const RECORD_BYTES_MIN = 45;
/** The real time in which a request reaches the gateway and starts to wait. */
const ARRIVAL_MS = 300;

describe('the leave of a placeholder whose offsets are hard to keep', () => {
  let fixture: GatewayFixture;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    fixture.running.groups.topologies.set('g', TOPOLOGY);
    fixture.cluster.group('g').offsets.set(offsetKey('in', 0), 7n);
  });

  afterEach(() => fixture.stop());

  const runUntil = (description: string, condition: () => boolean) =>
    waitFor(description, condition, advancing(fixture.clock, 200));
  const leaves = () => runUntil('the leave', () => fixture.cluster.group('g').state === 'Empty');
  const failure = () => fixture.running.gateway.retentionFailure('g');
  const commits = () => fixture.cluster.broker(1).requests('OffsetCommit');

  function openTransaction(): void {
    const { offsets } = fixture.cluster.kafka.coordinator;
    const commit = { groupId: 'g', key: offsetKey('in', 0), offset: 9n };
    offsets.commit(commit, offsets.beginTransaction());
  }

  it('waits for about 30 s, and then reports the failure', async () => {
    openTransaction();
    const startMs = fixture.clock.monotonicMs();
    fixture.setGroupState('Empty');
    await leaves();
    expect(fixture.clock.monotonicMs() - startMs).to.be.within(30_000, 60_000);
    expect(commits()).to.deep.equal([]);
    expect(failure()).to.have.keys('reason');
  });

  it('does not keep the deletion of the group waiting', async () => {
    openTransaction();
    fixture.setGroupState('Empty');
    const client = await fixture.running.client(1);
    const { results } = await client.call('DeleteGroups', 2, { groupsNames: ['g'] });
    expect(results[0]?.errorCode).to.equal(ERROR_CODES.NONE);
  });

  it('still keeps them after a longer outage of the coordinator', async () => {
    const errorCode = ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS;
    const broker = fixture.cluster.broker(1);
    broker.on('DescribeGroups', () => ({ groups: [{ groupId: 'g', errorCode }] }));
    fixture.setGroupState('Empty');
    const endMs = fixture.clock.monotonicMs() + 60_000;
    await runUntil('the end of the outage', () => fixture.clock.monotonicMs() > endMs);
    fixture.cluster.restoreHandlers();
    await leaves();
    expect([commits().length, failure()]).to.deep.equal([1, undefined]);
  });

  for (const [count, metadataBytes] of [
    [20_000, 20],
    [400, 4_000],
  ] as const) {
    it(`keeps ${count} offsets with ${metadataBytes} bytes of metadata, which exceed one batch`, async () => {
      const broker = fixture.cluster.broker(1);
      const metadata = 'm'.repeat(metadataBytes);
      const partitions = Array.from({ length: count }, (_, partitionIndex) => ({
        partitionIndex,
        committedOffset: 7n,
        metadata,
      }));
      broker.on('OffsetFetch', () => ({ topics: [{ name: 'in', partitions }] }));
      const kept = new Set<number>();
      broker.on('OffsetCommit', ({ topics }) => {
        // A broker writes one record for each offset, and all of a request in one batch.
        const offsets = topics.flatMap((topic) => topic.partitions);
        const fits = offsets.length * (RECORD_BYTES_MIN + metadataBytes) <= MESSAGE_MAX_BYTES;
        if (fits) for (const { partitionIndex } of offsets) kept.add(partitionIndex);
        const errorCode = fits ? ERROR_CODES.NONE : ERROR_CODES.INVALID_COMMIT_OFFSET_SIZE;
        const results = offsets.map(({ partitionIndex }) => ({ partitionIndex, errorCode }));
        return { topics: [{ name: 'in', partitions: results }] };
      });
      fixture.setGroupState('Empty');
      await waitFor('the leave', () => fixture.cluster.group('g').state === 'Empty');
      expect([kept.size, failure()]).to.deep.equal([count, undefined]);
    });
  }

  it('does not make a restarted application wait for another deployment', async () => {
    const { cluster } = fixture;
    const broker = cluster.broker(1);
    const { handlers } = cluster.kafka.coordinator;
    const synced = Promise.withResolvers<void>();
    let isSyncing = false;
    broker.on('SyncGroup', async (request) => {
      isSyncing = true;
      await synced.promise;
      return handlers.SyncGroup(request);
    });
    // The rejoin before the leave starts a generation, which hides the store id.
    const subtopologies = [{ ...SUBTOPOLOGY, sourceTopics: ['in', 'added'] }];
    fixture.running.groups.topologies.set('g', { epoch: 0, subtopologies });
    fixture.setGroupState('Empty');
    await waitFor('the rejoin', () => isSyncing);
    let errorCode: number | undefined;
    void fixture.heartbeat().then((response) => {
      errorCode = response.errorCode;
    });
    await setTimeout(ARRIVAL_MS);
    synced.resolve();
    await waitFor('the response', () => errorCode !== undefined);
    expect(errorCode).to.equal(ERROR_CODES.NONE);
  });
});
