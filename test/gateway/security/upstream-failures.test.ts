import { expect } from 'chai';
import { PLAINTEXT } from '../../../src/security/client/client-security.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { SASL_GATEWAY_SETTINGS } from '../../support/fake-kafka/fake-security.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { FakeConnection, incoming } from '../../support/server/incoming.ts';
import { SHORT_PAUSE, waitFor } from '../../support/wait-for.ts';

describe('a secured gateway whose broker fails', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock);
    const settings = { ...SASL_GATEWAY_SETTINGS, 'upstream.metadata.poll.ms': '100000' };
    running = await openGateway(cluster, clock, { settings, upstreamSecurity: PLAINTEXT });
  });
  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  const prepare = (connection: FakeConnection) =>
    running.gateway.security?.authorizer.prepare(incoming(0, connection), [
      { operation: 'READ', type: 'GROUP', name: 'g' },
    ]);

  it('disconnects an idle client and reports the outage', async () => {
    const connection = new FakeConnection();
    connection.session = { principal: 'User:alice', generation: 1 };
    expect(await prepare(connection)).to.equal(true);
    await clock.advance(90_000);
    expect(running.gateway.msSinceAllBrokersDown()).to.equal(Number.POSITIVE_INFINITY);
    await cluster.stop();
    await waitFor('the client to be closed', async () => connection.closeReasons[0]);
    await waitFor(
      'the outage to be noticed',
      async () => {
        await clock.advance(10_000);
        return running.gateway.msSinceAllBrokersDown() === 0 || undefined;
      },
      SHORT_PAUSE,
    );
  });

  it('sends no probe in a session that the broker has ended', async () => {
    const connection = new FakeConnection();
    connection.session = { principal: 'User:alice', generation: 1, expiresAtMs: clock.nowMs() };
    expect(await prepare(connection)).to.equal(false);
    expect(cluster.broker(1).requests('Heartbeat')).to.deep.equal([]);
  });

  it('names itself as the coordinator only to a client that has a verdict', async () => {
    running.groups.states.set('g', 'Stable');
    const [member, stranger] = [await running.client(), await running.client()];
    await member.call('StreamsGroupHeartbeat', 0, { groupId: 'g', memberId: 'm', memberEpoch: 1 });
    let release = () => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const broker = cluster.broker(1);
    const errorCode = ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
    broker.on('FindCoordinator', () => released.then(() => ({ errorCode })));
    const responses = [member, stranger].map((client) =>
      client.call('FindCoordinator', 3, { key: 'g' }),
    );
    await waitFor('both requests', async () => broker.requests('FindCoordinator')[1]);
    await clock.advance(3_000);
    release();
    expect((await Promise.all(responses)).map((response) => response.errorCode)).to.deep.equal([
      ERROR_CODES.NONE,
      errorCode,
    ]);
  });
});
