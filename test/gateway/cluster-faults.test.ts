import { expect } from 'chai';
import { apis } from '../../src/wire/apis.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { openGateway, type RunningGateway } from '../support/gateway/open-gateway.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

const TLS_ALERT = Buffer.from('15030300020250', 'hex');

describe('the gateway in front of a faulty cluster', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  const start = (failFast = true) => running.gateway.ready({ failFast });

  function reportClusterId(clusterId: string): void {
    for (const broker of cluster.brokers) {
      broker.on('Metadata', () => ({ brokers: cluster.nodes(), clusterId }));
    }
  }

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 3);
    running = await openGateway(cluster, clock, { notReady: true });
  });

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  it('refuses clients for an unreachable broker while the cluster does not list it', async () => {
    await start();
    const handshake = async () =>
      (await running.client(3)).call('ApiVersions', 0, {}).then(
        () => 'answered',
        () => 'closed',
      );
    await cluster.broker(3).stop();
    expect(await handshake()).to.equal('answered');
    const brokers = cluster.nodes().filter(({ nodeId }) => nodeId !== 3);
    cluster.broker(1).on('Metadata', () => ({ brokers }));
    await (await running.client(1)).call('Metadata', 12, { topics: [] });
    expect(await handshake()).to.equal('closed');
    cluster.broker(1).on('Metadata', () => ({ brokers: cluster.nodes() }));
    await cluster.broker(3).restart();
    await (await running.client(1)).call('Metadata', 12, { topics: [] });
    expect(await handshake()).to.equal('answered');
  });

  for (const [symptom, name, response, protocol] of [
    ['a TLS alert', 'ApiVersions', TLS_ALERT, 'TLS'],
    ['a disconnect at ApiVersions', 'ApiVersions', 'close', 'TLS'],
    ['a disconnect at the first Metadata request', 'Metadata', 'close', 'SASL'],
  ] as const) {
    it(`suggests ${protocol} as the cause of ${symptom}`, async () => {
      cluster.broker(1).onFrame(apis[name].key, () => response);
      const message = String(await rejectionOf(start()));
      expect(message.match(/TLS|SASL/g)).to.deep.equal([protocol]);
      expect(message).to.include('upstream.bootstrap.servers');
    });
  }

  it('resolves ready() when it is closed during the startup back-off', async () => {
    await cluster.stop();
    const ready = start(false);
    await waitFor('the warning', () => running.log.texts('warn').length > 0);
    running.gateway.close();
    await ready;
  });

  it('serves a bootstrap connection after a second while the first broker hangs', async () => {
    await start();
    const broker = cluster.broker(1);
    broker.hang();
    const received = broker.received.length;
    const response = (await running.client('bootstrap')).call('Metadata', 12, { topics: [] });
    await waitFor('the request', () => broker.received.length > received);
    await clock.advance(1_000);
    expect((await response).brokers).to.have.length(3);
  });

  it('counts a frozen broker as down only until it has left, and never as an outage', async () => {
    await start();
    const { gateway } = running;
    const client = await running.client(3);
    await client.call('Heartbeat', 4, {});
    cluster.broker(3).hang();
    const failure = rejectionOf(client.call('Heartbeat', 4, {}));
    await waitFor('the suspicion', () => gateway.brokerProblems().length > 0, advancing(clock, 50));
    expect(gateway.msSinceAnyBrokerDown()).to.equal(0);
    const brokers = cluster.nodes().filter(({ nodeId }) => nodeId !== 3);
    for (const { nodeId } of brokers) cluster.broker(nodeId).on('Metadata', () => ({ brokers }));
    await clock.advance(500);
    await failure;
    await clock.advance(1);
    expect(gateway.msSinceAnyBrokerDown()).to.be.above(0);
    await rejectionOf((await running.client(3)).call('ApiVersions', 0, {}));
    for (let step = 0; step < 400; step++) await clock.advance(100);
    expect(gateway.msSinceAnyBrokerDown()).to.be.above(40_000);
    expect(gateway.msSinceAllBrokersDown()).to.equal(Number.POSITIVE_INFINITY);
  });

  it('names a broker that serves open connections but no new ones, until it recovers', async () => {
    await start();
    const broker = cluster.broker(3);
    const { intercept } = broker;
    const open = new Set(broker.received.map(({ connection }) => connection));
    broker.intercept = (request, next) =>
      open.has(request.connection.id) ? next(request) : 'close';
    await rejectionOf((await running.client(3)).call('Heartbeat', 4, {}));
    const problems = () => running.gateway.brokerProblems();
    expect(problems()).to.deep.equal([{ nodeId: 3, reason: 'unreachable' }]);
    const hasWarned = () =>
      /broker 3 is slow or unreachable/.test(running.log.texts('warn').join());
    await waitFor('the warning', hasWarned, advancing(clock, 500));
    expect(problems()).to.deep.include({ nodeId: 3, reason: 'unreachable' });
    broker.intercept = intercept;
    await waitFor(
      'the broker problem to clear',
      () => problems().length === 0,
      advancing(clock, 500),
    );
  });

  it('advertises a changed feature level after the next poll', async () => {
    await start();
    const name = 'transaction.version';
    const client = await running.client(2);
    for (const level of [2, 1]) {
      for (const broker of cluster.brokers) {
        broker.features = [{ name, supported: { min: 0, max: 2 }, level }];
      }
      let advertised: number | undefined;
      for (let polls = 0; polls < 5 && advertised !== level; polls++) {
        await clock.advance(5_000);
        const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' };
        const { finalizedFeatures } = await client.call('ApiVersions', 4, software);
        advertised = finalizedFeatures.find((feature) => feature.name === name)?.maxVersionLevel;
      }
      expect(advertised).to.equal(level);
    }
  });

  it('stops forwarding and is unready while the brokers report another cluster id', async () => {
    await start();
    const connected = await running.client(2);
    await connected.call('Heartbeat', 4, {});
    reportClusterId('other');
    await waitFor(
      'the cluster to be unreachable',
      () => !running.gateway.isReachable(),
      advancing(clock, 500),
    );
    for (const client of [connected, await running.client(2)]) {
      await rejectionOf(client.call('Heartbeat', 4, {}));
    }
    expect(cluster.broker(2).requests('Heartbeat')).to.have.length(1);
    expect(running.log.texts('error')[0]).to.include(
      'belongs to cluster other, but Headgate serves cluster fake-cluster',
    );
    reportClusterId(cluster.clusterId);
    await waitFor(
      'the cluster to be reachable',
      () => running.gateway.isReachable(),
      advancing(clock, 500),
    );
    await (await running.client(2)).call('Heartbeat', 4, {});
  });

  it('forwards nothing to a replaced broker, even before the next poll', async () => {
    await start();
    await cluster.broker(2).stop();
    reportClusterId('other');
    await cluster.broker(2).restart();
    await rejectionOf((await running.client(2)).call('Heartbeat', 4, {}));
    expect(cluster.broker(2).requests('Heartbeat')).to.deep.equal([]);
  });

  it('does not adopt another cluster id from a forwarded response', async () => {
    await start();
    reportClusterId('other');
    await rejectionOf((await running.client(2)).call('Metadata', 12, { topics: [] }));
    expect(running.gateway.clusterId()).to.equal(cluster.clusterId);
  });
});
