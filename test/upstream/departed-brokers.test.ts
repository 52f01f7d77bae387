import { expect } from 'chai';
import { type ClientSecurity, PLAINTEXT } from '../../src/security/client/client-security.ts';
import type { ClusterMap } from '../../src/upstream/cluster-map.ts';
import { createUpstream } from '../../src/upstream/create-upstream.ts';
import type { UpstreamPool } from '../../src/upstream/pool.ts';
import type { ApiName } from '../../src/wire/apis.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';

const SOFTWARE = { name: 'client', version: '1' };
const SASL: ClientSecurity = {
  ...PLAINTEXT,
  protocol: 'SASL_PLAINTEXT',
  sasl: { mechanism: 'OAUTHBEARER', source: 'the token', prepare: async () => async () => {} },
};

for (const security of [PLAINTEXT, SASL]) {
  describe(`the upstream pool when a broker leaves, with ${security.protocol}`, () => {
    let clock: ManualClock;
    let cluster: FakeCluster;
    let clusterMap: ClusterMap;
    let pool: UpstreamPool;

    const total = (name: ApiName) => cluster.brokers.flatMap((b) => b.requests(name)).length;
    const connectInEveryWay = () => [pool.node(3), pool.open(3), pool.openForClient(3, SOFTWARE)];

    function list(listedIds: readonly number[], sourceIds = listedIds): void {
      const brokers = cluster.nodes().filter(({ nodeId }) => listedIds.includes(nodeId));
      for (const nodeId of sourceIds) cluster.broker(nodeId).on('Metadata', () => ({ brokers }));
    }

    /** Advances the clock between round trips, so that brokers 1 and 2 never seem slow. */
    async function pass(ms: number): Promise<void> {
      for (const stepMs of [0, ms, 0]) {
        await clock.advance(stepMs);
        for (const nodeId of [1, 2]) await (await pool.node(nodeId)).request('ListGroups', {});
      }
    }

    /** Freezes broker 3, and returns a function that resumes it. */
    function freeze(): () => void {
      const broker = cluster.broker(3);
      const { intercept } = broker;
      broker.intercept = () => new Promise(() => {});
      return () => {
        broker.intercept = intercept;
      };
    }

    async function probe(): Promise<void> {
      await Promise.all([pool.probeAll(), pass(1_000)]);
    }

    async function leave(): Promise<void> {
      list([1, 2]);
      list([1, 2], [3]);
      for (let i = 0; i < 2; i++) await pool.refresh();
    }

    beforeEach(async () => {
      clock = new ManualClock();
      cluster = await FakeCluster.open(clock, 3);
      for (const broker of cluster.brokers)
        broker.on('SaslHandshake', () => ({ mechanisms: ['OAUTHBEARER'] }));
      const log = new RecordingLogger();
      ({ pool, clusterMap } = createUpstream({ bootstrap: cluster.nodes(), security, clock, log }));
      await pool.refresh();
      await pool.connectAll();
    });

    afterEach(async () => {
      pool.close();
      await cluster.stop();
    });

    it('refreshes only the list, every 500 ms, from the suspicion until the departure', async () => {
      freeze();
      await probe();
      const [lists, probes] = [total('Metadata'), total('ApiVersions')];
      const counts: number[] = [];
      for (const [index, ms] of [499, 1, 500, 500, 5_000].entries()) {
        if (index === 3) list([1, 2]);
        await pass(ms);
        counts.push(total('Metadata') - lists);
      }
      expect([counts, total('ApiVersions')]).to.deep.equal([[0, 1, 2, 4, 4], probes]);
    });

    it("fails requests in flight as lost, also a bootstrap client's, without a poll", async () => {
      const bootstrap = await Promise.all(
        [1, 2, 3].map(() => pool.openForClient(undefined, SOFTWARE)),
      );
      const connections = await Promise.all(connectInEveryWay());
      freeze();
      const failures = connections.map((c) => rejectionOf(c.request('ListGroups', {})));
      await probe();
      list([1, 2]);
      await pass(500);
      for (const failure of failures) expect(await failure).to.include({ fault: 'lost' });
      expect(bootstrap.map(({ isOpen }) => isOpen)).to.deep.equal([true, true, false]);
    });

    it('aborts connection attempts as unreachable, and uses a returning broker at once', async () => {
      (await pool.node(3)).close();
      const resume = freeze();
      await probe();
      const failures = connectInEveryWay().map((attempt) => rejectionOf(attempt));
      await leave();
      for (const failure of failures) expect(await failure).to.include({ fault: 'unreachable' });
      expect(pool.logins().failures).to.equal(0);
      resume();
      list([1, 2, 3]);
      await Promise.all(connectInEveryWay());
    });

    it('keeps no back-off for a broker that was stopped and has returned', async () => {
      (await pool.node(3)).close();
      await cluster.broker(3).stop();
      await rejectionOf(pool.open(3));
      await leave();
      await cluster.broker(3).restart();
      list([1, 2, 3]);
      await pool.open(3);
    });

    it('refuses new connections after one refresh for all of them', async () => {
      await leave();
      const lists = total('Metadata');
      const failures = await Promise.all(
        connectInEveryWay().map((attempt) => rejectionOf(attempt)),
      );
      const message = 'Upstream broker 3 has left the cluster';
      for (const failure of failures) expect(failure).to.include({ fault: 'unreachable', message });
      expect(total('Metadata') - lists).to.equal(1);
    });

    it('connects if the refresh fails', async () => {
      await leave();
      list([], [1, 2, 3]);
      await Promise.all(connectInEveryWay());
    });

    it('connects if the refresh takes 1.5 s', async () => {
      await leave();
      for (const nodeId of [1, 2]) cluster.broker(nodeId).hang();
      await Promise.all([pool.open(3), clock.advance(1_500)]);
    });

    it('neither refuses nor releases a broker that only one stale broker omits', async () => {
      list([1, 2], [1]);
      await pool.refresh();
      const connection = await pool.open(3);
      freeze();
      await probe();
      for (let i = 0; i < 6; i++) await pass(500);
      expect(connection.isOpen).to.equal(true);
    });

    it('corrects a stale forwarded list that has the departed broker within 500 ms', async () => {
      freeze();
      await probe();
      list([1, 2]);
      await pass(500);
      await pass(500);
      await clusterMap.update({ nodes: cluster.nodes(), controllerId: 1, clusterId: null });
      await pass(500);
      expect([clusterMap.aliveIds, clusterMap.hasLeft(3)]).to.deep.equal([[1, 2], true]);
    });

    it('lets a departed broker finish its requests until it stops responding', async () => {
      const shared = await pool.node(3);
      const connection = await pool.openForClient(3, SOFTWARE);
      await leave();
      await shared.request('ListGroups', {});
      await pass(2_000);
      await connection.request('ListGroups', {});
      freeze();
      await pool.refresh();
      await pass(1_000);
      await waitFor('the release', () => !connection.isOpen);
    });

    it('asks an avoided broker before a departed one', async () => {
      list([1]);
      const { source } = await pool.metadata([]);
      expect((await pool.metadata([], source)).source).to.equal(source);
    });

    it('finds a departed broker that is the first to return after an outage', async () => {
      await leave();
      for (const nodeId of [1, 2]) await cluster.broker(nodeId).stop();
      list([3]);
      await Promise.all(connectInEveryWay());
    });
  });
}
