import { expect } from 'chai';
import type { UpstreamClient } from '../../src/upstream/client.ts';
import { createUpstream } from '../../src/upstream/create-upstream.ts';
import type { UpstreamPool } from '../../src/upstream/pool.ts';
import type { ApiName } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';

describe('UpstreamClient', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let pool: UpstreamPool;
  let upstream: UpstreamClient;

  const counts = (name: ApiName) => cluster.brokers.map((broker) => broker.requests(name).length);
  const total = (name: ApiName) => counts(name).reduce((sum, count) => sum + count);
  const listThrice = () => Promise.all([1, 2, 3].map(() => upstream.requestAny('ListGroups', {})));
  const deleteGroup = () =>
    upstream.requestCoordinator('g', 'DeleteGroups', { groupsNames: ['g'] });

  /** Changes the Metadata response of these brokers, and lists only them as alive. */
  function report(nodeIds: readonly number[], fields: object = {}): void {
    const brokers = cluster.nodes().filter(({ nodeId }) => nodeIds.includes(nodeId));
    for (const nodeId of nodeIds) {
      cluster
        .broker(nodeId)
        .on('Metadata', () => ({ brokers, clusterId: cluster.clusterId, ...fields }));
    }
  }

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 3);
    const log = new RecordingLogger();
    ({ pool, client: upstream } = createUpstream({ bootstrap: cluster.nodes(), clock, log }));
    await pool.refresh();
    await pool.connectAll();
  });

  afterEach(async () => {
    pool.close();
    await cluster.stop();
  });

  describe('any broker', () => {
    it('rotates over the brokers', async () => {
      await listThrice();
      expect(counts('ListGroups')).to.deep.equal([1, 1, 1]);
    });

    it('tries another broker after a second, then avoids the hung one for clients too', async () => {
      cluster.broker(1).hang();
      const listing = upstream.requestAny('ListGroups', {});
      await waitFor('the ListGroups request', () => counts('ListGroups')[0] === 1);
      await clock.advance(1_000);
      await listing;
      const received = cluster.broker(1).received.length;
      await listThrice();
      for (const name of ['a', 'b', 'c']) {
        (await pool.openForClient(undefined, { name, version: '1' })).close();
      }
      expect(cluster.broker(1).received).to.have.length(received);
    });

    it('asks an avoided broker only if no other responds', async () => {
      const { source } = await upstream.metadata([]);
      for (let i = 0; i < 3; i++) {
        expect((await upstream.metadata([], source)).source).not.to.equal(source);
      }
      await Promise.all([cluster.broker(2).stop(), cluster.broker(3).stop()]);
      expect((await upstream.metadata([], source)).source).to.equal(source);
    });

    it('doubles the back-off after each failed connection attempt', async () => {
      const broker = cluster.broker(1);
      broker.on('Metadata', () => 'close');
      (await pool.node(1)).close();
      const before = total('Metadata');
      const attempts = [];
      for (const waitMs of [0, 99, 1, 199, 1]) {
        await clock.advance(waitMs);
        await rejectionOf(pool.node(1));
        attempts.push(total('Metadata') - before);
      }
      expect(attempts).to.deep.equal([1, 1, 2, 2, 3]);
    });
  });

  describe('coordinators', () => {
    it('looks a coordinator up once', async () => {
      await deleteGroup();
      await deleteGroup();
      expect([total('FindCoordinator'), counts('DeleteGroups')]).to.deep.equal([1, [2, 0, 0]]);
    });

    const notCoordinator = { results: [{ groupId: 'g', errorCode: ERROR_CODES.NOT_COORDINATOR }] };
    for (const [failure, inject] of Object.entries({
      'a stopped broker': () => cluster.broker(1).stop(),
      'a disconnect': () => cluster.broker(1).on('DeleteGroups', () => 'close'),
      NOT_COORDINATOR: () => cluster.broker(1).on('DeleteGroups', () => notCoordinator),
    })) {
      it(`repeats the request on the new coordinator after ${failure}`, async () => {
        await deleteGroup();
        await inject();
        cluster.coordinatorId = 2;
        cluster.group('g');
        expect((await deleteGroup()).results[0]?.errorCode).to.equal(ERROR_CODES.NONE);
      });
    }

    it('does not cache a failed coordinator that the cluster still names', async () => {
      cluster.broker(1).on('DeleteGroups', () => 'close');
      expect(await rejectionOf(deleteGroup())).to.include({ fault: 'lost' });
      cluster.coordinatorId = 2;
      await deleteGroup();
      expect(counts('DeleteGroups')).to.deep.equal([1, 1, 0]);
    });

    it('abandons a hung broker, also for clients, as soon as the cluster drops it', async () => {
      const client = await pool.openForClient(1, { name: 'c', version: '1' });
      await deleteGroup();
      cluster.broker(1).hang();
      const deleting = deleteGroup();
      await Promise.all([pool.probeAll(), clock.advance(1_000)]);
      cluster.coordinatorId = 2;
      report([2, 3]);
      await pool.refresh();
      expect(client.isOpen, 'after only one broker has omitted it').to.equal(true);
      await pool.refresh();
      await deleting;
      expect(counts('DeleteGroups')).to.deep.equal([2, 1, 0]);
      expect(client.isOpen).to.equal(false);
    });

    it('reports a denied lookup as forbidden', async () => {
      const coordinators = [{ key: 'g', errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED }];
      for (const broker of cluster.brokers) broker.on('FindCoordinator', () => ({ coordinators }));
      expect(await rejectionOf(deleteGroup())).to.include({ fault: 'forbidden' });
    });

    it('says what to check if the brokers name no coordinator', async () => {
      const coordinators = [{ key: 'g', errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE }];
      for (const broker of cluster.brokers) broker.on('FindCoordinator', () => ({ coordinators }));
      expect(String(await rejectionOf(deleteGroup()))).to.match(
        /COORDINATOR_NOT_AVAILABLE.*offsets.topic.replication.factor/,
      );
      const lookup = upstream.withTransactionCoordinator('g', async () => {});
      expect(String(await rejectionOf(lookup))).to.contain(
        'transaction.state.log.replication.factor',
      );
    });

    it('holds requests for the throttle time', async () => {
      cluster.broker(1).on('DeleteGroups', () => ({ throttleTimeMs: 777 }));
      await deleteGroup();
      const held = deleteGroup();
      await clock.advance(776);
      expect([(await pool.node(1)).inFlight, total('DeleteGroups')]).to.deep.equal([0, 1]);
      await clock.advance(1);
      await held;
    });
  });

  describe('leaders', () => {
    function setLeaders(...leaderIds: readonly number[]): void {
      const partitions = leaderIds.map((leaderId, partitionIndex) => ({
        leaderId,
        partitionIndex,
      }));
      report([1, 2, 3], { topics: [{ name: 't', partitions }] });
    }

    /** Makes a broker return its node id as the offset of every partition. */
    function serveOffsets(nodeId: number, errorCode = 0): void {
      cluster.broker(nodeId).on('ListOffsets', ({ topics }) => ({
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => ({
            partitionIndex,
            errorCode,
            offset: BigInt(nodeId),
          })),
        })),
      }));
    }

    async function respondersByPartition() {
      const wanted = [0, 1, 2].map((partition) => ({ topic: 't', partition }));
      const responses = await upstream.requestLeaders(wanted, 'ListOffsets', (led) => ({
        topics: [
          { name: 't', partitions: led.map(({ partition }) => ({ partitionIndex: partition })) },
        ],
      }));
      const results = responses.flatMap(({ topics }) => topics[0]?.partitions ?? []);
      return Object.fromEntries(
        results.map(({ partitionIndex, offset }) => [partitionIndex, Number(offset)]),
      );
    }

    beforeEach(() => {
      for (const { nodeId } of cluster.brokers) serveOffsets(nodeId);
      setLeaders(1, 2, 1);
    });

    it('sends one request per leader, and caches the leaders until an error', async () => {
      await respondersByPartition();
      expect(counts('ListOffsets')).to.deep.equal([1, 1, 0]);
      setLeaders(1, 3, 1);
      serveOffsets(2, ERROR_CODES.NOT_LEADER_OR_FOLLOWER);
      expect(await respondersByPartition()).to.deep.equal({ 0: 1, 1: 2, 2: 1 });
      expect(await respondersByPartition()).to.deep.equal({ 0: 1, 1: 3, 2: 1 });
    });

    it('leaves out partitions without a reachable leader and looks them up again', async () => {
      await cluster.broker(2).stop();
      expect(await respondersByPartition()).to.deep.equal({ 0: 1, 2: 1 });
      setLeaders(1, 3, -1);
      expect(await respondersByPartition()).to.deep.equal({ 0: 1, 1: 3 });
    });
  });

  it('creates topics through another broker if the reported controller is down', async () => {
    await cluster.broker(1).stop();
    await upstream.requestController('CreateTopics', { topics: [{ name: 't', numPartitions: 1 }] });
    expect([...cluster.topics.keys()]).to.deep.equal(['t']);
  });
});
