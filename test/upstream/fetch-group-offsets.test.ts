import { expect } from 'chai';
import { createUpstream } from '../../src/upstream/create-upstream.ts';
import { fetchGroupOffsets } from '../../src/upstream/fetch-group-offsets.ts';
import { committedOffsets } from '../../src/upstream/list-offsets.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';

describe('fetchGroupOffsets', () => {
  const topics = [{ name: 'in', partitionIndexes: [0, 1] }];
  let cluster: FakeCluster;
  let upstream: ReturnType<typeof createUpstream>;

  const failWith = (errorCode: number) =>
    cluster.broker(1).on('OffsetFetch', () => ({ errorCode }));
  const partition = (partitionIndex: number, committedOffset: bigint, errorCode = 0) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode,
  });

  beforeEach(async () => {
    const clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 1);
    upstream = createUpstream({ bootstrap: cluster.nodes(), clock, log: new RecordingLogger() });
    await upstream.pool.refresh();
  });

  afterEach(async () => {
    upstream.pool.close();
    await cluster.stop();
  });

  it('asks for all offsets by default, and otherwise for what the query says', async () => {
    const requests: object[] = [];
    cluster.broker(1).on('OffsetFetch', ({ groupId, topics, requireStable }) => {
      requests.push({ groupId, topics, requireStable });
      return {};
    });
    await fetchGroupOffsets(upstream.client, 'g');
    await fetchGroupOffsets(upstream.client, 'g', { topics, requireStable: true });
    expect(requests).to.deep.equal([
      { groupId: 'g', topics: null, requireStable: false },
      { groupId: 'g', topics, requireStable: true },
    ]);
  });

  it("returns each partition's offset and error code, through a client or a connection", async () => {
    const partitions = [partition(0, 7n), partition(1, -1n, ERROR_CODES.UNSTABLE_OFFSET_COMMIT)];
    const fetched = [{ name: 'in', partitions }];
    cluster.broker(1).on('OffsetFetch', () => ({ topics: fetched }));
    expect(await fetchGroupOffsets(upstream.client, 'g')).to.deep.equal(fetched);
    expect(
      await upstream.client.withCoordinator('g', (broker) => fetchGroupOffsets(broker, 'g')),
    ).to.deep.equal(fetched);
  });

  it('reads GROUP_ID_NOT_FOUND as a group without commits', async () => {
    failWith(ERROR_CODES.GROUP_ID_NOT_FOUND);
    expect(await fetchGroupOffsets(upstream.client, 'g')).to.deep.equal([]);
    expect(await fetchGroupOffsets(upstream.client, 'g', { topics })).to.deep.equal([
      { name: 'in', partitions: [partition(0, -1n), partition(1, -1n)] },
    ]);
  });

  for (const [error, fault] of [
    ['COORDINATOR_LOAD_IN_PROGRESS', 'rejected'],
    ['COORDINATOR_NOT_AVAILABLE', 'rejected'],
    ['NOT_COORDINATOR', 'rejected'],
    ['UNKNOWN_SERVER_ERROR', 'rejected'],
    ['GROUP_AUTHORIZATION_FAILED', 'forbidden'],
  ] as const) {
    it(`fails for ${error} instead of returning no offsets`, async () => {
      failWith(ERROR_CODES[error]);
      expect(await rejectionOf(fetchGroupOffsets(upstream.client, 'g'))).to.include({
        fault,
        message: `The upstream broker rejected OffsetFetch with ${error}`,
      });
    });
  }

  it('keeps the cached coordinator after an error that does not concern it', async () => {
    failWith(ERROR_CODES.UNKNOWN_SERVER_ERROR);
    await rejectionOf(fetchGroupOffsets(upstream.client, 'g'));
    await rejectionOf(fetchGroupOffsets(upstream.client, 'g'));
    expect(cluster.broker(1).requests('FindCoordinator')).to.have.length(1);
  });

  it('gives committedOffsets no offset for a partition that the response omits', async () => {
    cluster.broker(1).on('OffsetFetch', () => ({}));
    const wanted = { topic: 'in', partition: 0 };
    const offsetOf = await committedOffsets(upstream.client, 'g', [wanted]);
    expect(offsetOf(wanted)).to.deep.equal({
      reason: 'the coordinator returned no committed offset',
    });
  });
});
