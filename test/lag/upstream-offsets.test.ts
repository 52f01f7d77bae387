import { expect } from 'chai';
import type { Clock } from '../../actors/ports.ts';
import { firstRecord } from '../../src/lag/first-record.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { UpstreamOffsets } from '../../src/lag/upstream-offsets.ts';
import { createUpstream, type Upstream } from '../../src/upstream/create-upstream.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { encodeRecordBatches } from '../../src/wire/record-batch.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { versionsWithoutStreams } from '../support/fake-kafka/fake-broker.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { fc } from '../support/fast-check.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { waitFor } from '../support/wait-for.ts';

const KEY = Buffer.from('k');

describe('UpstreamOffsets', () => {
  let manual: ManualClock;
  let cluster: FakeCluster;
  let upstream: Upstream;
  let source: UpstreamOffsets;
  let operations: number;
  let leaderShift: number;

  /** Broker 1 leads the even partitions and broker 2 the odd ones. */
  async function open(versions = versionsWithoutStreams()): Promise<void> {
    manual = new ManualClock();
    // Batches leave at once, and timeouts pass only when the test advances the clock.
    const clock: Clock = {
      nowMs: () => manual.nowMs(),
      monotonicMs: () => manual.monotonicMs(),
      soon: setImmediate,
      after(delayMs, callback) {
        if (delayMs > 50) return manual.after(delayMs, callback);
        const immediate = setImmediate(callback);
        return () => clearImmediate(immediate);
      },
    };
    cluster = await FakeCluster.open(manual, 2, { versions });
    cluster.setTopic('in', 2);
    operations = -(2 ** 31);
    leaderShift = 0;
    for (const broker of cluster.brokers) {
      broker.on('Metadata', async (body) => ({
        brokers: cluster.nodes(),
        clusterId: cluster.clusterId,
        topics: (await cluster.kafka.exchange('Metadata', 12, body)).topics.map((topic) => ({
          ...topic,
          topicAuthorizedOperations: operations,
          partitions: topic.partitions.map((each) => ({
            ...each,
            leaderId: 1 + ((each.partitionIndex + leaderShift) % 2),
          })),
        })),
      }));
    }
    upstream = createUpstream({ bootstrap: cluster.nodes(), clock, log: new RecordingLogger() });
    source = new UpstreamOffsets({ ...upstream, clock });
  }

  const received = (name: string) =>
    cluster.brokers.flatMap((broker) => broker.received.filter((each) => each.name === name));

  afterEach(async () => {
    upstream.pool.close();
    await cluster.stop();
  });

  for (const [max, requests] of [
    [10, 1],
    [7, 3],
  ] as const) {
    it(`reads three groups in ${requests} OffsetFetch requests up to version ${max}`, async () => {
      await open(versionsWithoutStreams().set(apis.OffsetFetch.key, { min: 1, max }));
      cluster.group('b').offsets.set(offsetKey('in', 1), 7n);
      const read = () =>
        Promise.all(['a', 'b', 'c'].map((id) => source.committedOffsets(id, 'in', [0, 1])));
      const none = [NO_COMMIT, NO_COMMIT];
      expect(await read()).to.deep.equal([none, [NO_COMMIT, 7], none]);
      await read();
      expect(received('OffsetFetch')).to.have.length(2 * requests);
      expect(received('FindCoordinator')).to.have.length(1);
    });
  }

  it('limits the size of a request, and keeps off the shared connection', async () => {
    await open();
    cluster.setTopic('wide', 4_100);
    cluster.kafka.partition('wide', 4_098).put(KEY, KEY);
    const ends = await source.logOffsets('end', 'wide', [...Array(4_100).keys()]);
    expect([ends.length, ends.indexOf(1)]).to.deep.equal([4_100, 4_098]);
    const broker = cluster.broker(1);
    const sizes = broker.requests('ListOffsets').map(({ topics }) => topics[0]?.partitions.length);
    expect(sizes).to.deep.equal([2_000, 50]);
    const connectionOf = (api: string) =>
      broker.received.find(({ name }) => name === api)?.connection;
    expect(connectionOf('ListOffsets')).not.to.equal(connectionOf('Metadata'));
  });

  it('serves other partitions and groups while a broker hangs, and recovers', async () => {
    await open();
    expect(await source.logOffsets('end', 'in', [0, 1])).to.deep.equal([0, 0]);
    cluster.broker(2).on('ListOffsets', () => new Promise(() => {}));
    const both = source.logOffsets('end', 'in', [0, 1]);
    await waitFor('the requests', () => received('ListOffsets').length === 4);
    expect(await source.logOffsets('end', 'in', [0])).to.deep.equal([0]);
    expect(await source.committedOffsets('g', 'in', [1])).to.deep.equal([NO_COMMIT]);
    await manual.advance(5_000);
    const [first, second] = await both;
    expect(first).to.equal(0);
    expect(second)
      .to.have.property('reason')
      .that.matches(/^broker 2 is unreachable/);
    cluster.broker(2).on('ListOffsets', (body) => cluster.kafka.handle('ListOffsets', body));
    expect(await source.logOffsets('end', 'in', [0, 1])).to.deep.equal([0, 0]);
  });

  it('names a missing topic, and follows a coordinator that moves', async () => {
    await open();
    expect(await source.logOffsets('end', 'gone', [0])).to.deep.equal([
      { reason: 'the cluster returned UNKNOWN_TOPIC_OR_PARTITION for topic gone' },
    ]);
    await source.committedOffsets('g', 'in', [0]);
    cluster.coordinatorId = 2;
    const groups = [{ groupId: 'g', errorCode: ERROR_CODES.NOT_COORDINATOR }];
    cluster.broker(1).on('OffsetFetch', () => ({ groups }));
    expect(await source.committedOffsets('g', 'in', [0])).to.deep.equal([NO_COMMIT]);
    cluster.broker(2).on('OffsetFetch', () => ({ groups }));
    expect(await source.committedOffsets('g', 'in', [0])).to.deep.equal([
      { reason: 'the cluster returned NOT_COORDINATOR for group g' },
    ]);
  });

  it('says what to check if the brokers name no coordinator', async () => {
    await open();
    const coordinators = [{ key: 'g', errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE }];
    for (const broker of cluster.brokers) broker.on('FindCoordinator', () => ({ coordinators }));
    const [offset] = await source.committedOffsets('g', 'in', [0]);
    expect(offset).to.have.property('reason').that.contains('offsets.topic.replication.factor');
  });

  it('follows a leader that moves within one read', async () => {
    await open();
    await source.logOffsets('end', 'in', [0, 1]);
    leaderShift = 1;
    const partitions = [{ partitionIndex: 0, errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER }];
    cluster.broker(1).on('ListOffsets', () => ({ topics: [{ name: 'in', partitions }] }));
    expect(await source.logOffsets('end', 'in', [0])).to.deep.equal([0]);
  });

  it('repeats a denied request only after a minute', async () => {
    await open();
    const groups = [{ groupId: 'g', errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED }];
    cluster.broker(1).on('OffsetFetch', () => ({ groups }));
    const reason = 'Headgate lacks the DESCRIBE permission on group g (GROUP_AUTHORIZATION_FAILED)';
    for (const _ of [1, 2])
      expect(await source.committedOffsets('g', 'in', [0])).to.deep.equal([{ reason }]);
    expect(received('OffsetFetch')).to.have.length(1);
    cluster.restoreHandlers();
    await manual.advance(60_000);
    expect(await source.committedOffsets('g', 'in', [0])).to.deep.equal([NO_COMMIT]);
  });

  it('does not try to read a topic without the READ permission', async () => {
    await open();
    operations = 1 << 8;
    expect(await source.findRecord('in', 0, 0)).to.deep.equal({
      reason: 'Headgate lacks the READ permission on topic in',
    });
    expect(received('Fetch')).to.deep.equal([]);
  });

  it('repeats a Fetch that timed out or came back empty only after five minutes', async () => {
    await open();
    cluster.kafka.partition('in', 0).put(KEY, KEY);
    cluster.broker(1).on('Fetch', () => new Promise(() => {}));
    const hung = source.findRecord('in', 0, 0);
    await waitFor('the request', () => received('Fetch').length === 1);
    await manual.advance(5_000);
    const failures = [await hung, await source.findRecord('in', 0, 0)];
    const partitions = [{ partitionIndex: 1, records: Buffer.alloc(0) }];
    cluster.broker(2).on('Fetch', () => ({ responses: [{ topic: 'in', partitions }] }));
    for (const _ of [1, 2]) failures.push(await source.findRecord('in', 1, 0));
    for (const failure of failures) expect(failure).to.have.property('reason');
    expect(received('Fetch')).to.have.length(2);
    cluster.broker(1).on('Fetch', (body) => cluster.kafka.handle('Fetch', body));
    await manual.advance(300_000);
    expect(await source.findRecord('in', 0, 0)).to.deep.equal({ offset: 0, isRecord: true });
  });

  it('finds the first record behind markers and aborted records', async () => {
    await open();
    const partition = cluster.kafka.partition('in', 0);
    const transactional = { producerId: 1000n, producerEpoch: 0, transactional: true };
    partition.commit(KEY, KEY);
    partition.put(KEY, KEY, transactional);
    expect(await source.logOffsets('stable', 'in', [0])).to.deep.equal([2]);
    partition.writeMarker(1000n, 0, false);
    expect(await source.findRecord('in', 0, 1)).to.deep.equal({ offset: 4, isRecord: false });
    partition.commit(KEY, KEY);
    expect(await source.findRecord('in', 0, 1)).to.deep.equal({ offset: 4, isRecord: true });
  });
});

describe('firstRecord', () => {
  it('skips the rest of a batch that compaction may have emptied', () => {
    const record = { offset: 10n, timestamp: 0n, key: KEY, value: KEY, headers: [] };
    const records = encodeRecordBatches([
      { baseOffset: 10n, lastOffsetDelta: 4, records: [record] },
    ]);
    const fetched = { records, abortedTransactions: null };
    expect(firstRecord(fetched, 3)).to.deep.equal({ offset: 10, isRecord: true });
    expect(firstRecord(fetched, 11)).to.deep.equal({ offset: 15, isRecord: false });
  });

  it('never goes back, or fails other than with a WireError, on arbitrary bytes', async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 61, maxLength: 200 }),
        fc.nat(120),
        (bytes, length) => {
          const records = Buffer.from(bytes);
          records.writeInt32BE(length, 8);
          try {
            expect(firstRecord({ records, abortedTransactions: [] }, 5).offset).to.be.at.least(5);
          } catch (error) {
            if (!(error instanceof WireError)) throw error;
          }
        },
      ),
    );
  });
});
