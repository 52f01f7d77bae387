import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import type { UpstreamError } from '../../src/upstream/upstream-error.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import {
  JOIN,
  openGateway,
  ScriptedGroups,
  StoredAddresses,
} from '../support/gateway/open-gateway.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

const TOPOLOGY: Topology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['in'],
      sourceTopicRegex: [],
      stateChangelogTopics: [],
      repartitionSinkTopics: [],
      repartitionSourceTopics: [],
      copartitionGroups: [],
    },
  ],
};
const HEARTBEAT = { groupId: 'g', memberId: 'm', memberEpoch: 2 };

describe('createGateway()', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock);
  });

  afterEach(() => cluster.stop());

  it('ready() retries until the cluster is reachable', async () => {
    await cluster.broker(1).stop();
    const running = await openGateway(cluster, clock, { notReady: true });
    let isReady = false;
    const ready = running.gateway.ready({ failFast: false }).then(() => {
      isReady = true;
    });
    await clock.advance(30_000);
    expect([isReady, running.gateway.isReachable()]).to.deep.equal([false, false]);
    await cluster.broker(1).restart();
    await waitFor('the gateway to start', () => isReady, advancing(clock, 1_000));
    await ready;
    expect(running.gateway.isReachable()).to.equal(true);
    await running.stop();
  });

  it('ready() rejects with a one-line message if failFast is set', async () => {
    const { port } = cluster.broker(1);
    await cluster.broker(1).stop();
    const running = await openGateway(cluster, clock, { notReady: true });
    const error = (await rejectionOf(running.gateway.ready({ failFast: true }))) as UpstreamError;
    expect(error.name).to.equal('UpstreamError');
    expect(error.message).to.match(
      new RegExp(`^No upstream broker is reachable: Cannot connect to 127.0.0.1:${port}: `),
    );
    expect(error.message).not.to.include('\n');
    await running.stop();
  });

  it('reopens stored listeners before the cluster is reachable', async () => {
    const addressBook = new StoredAddresses();
    const first = await openGateway(cluster, clock, { addressBook });
    const port = first.port(1);
    await first.stop();
    await cluster.broker(1).stop();
    const second = await openGateway(cluster, clock, { addressBook, notReady: true });
    void second.gateway.ready({ failFast: false });
    await waitFor('the broker listener', () => second.listeners.has(1));
    expect(second.port(1)).to.equal(port);
    const client = await second.client(1);
    client.write(client.request('Metadata', 12, { topics: [] }));
    await client.closed;
    await second.stop();
  });

  it('tries the other bootstrap addresses when the first is dead', async () => {
    const { port } = cluster.broker(1);
    const deadBroker = await cluster.add(clock, 2);
    await deadBroker.stop();
    const bootstrap = `127.0.0.1:${deadBroker.port},127.0.0.1:${port}`;
    const settings = { 'upstream.bootstrap.servers': bootstrap };
    const running = await openGateway(cluster, clock, { settings });
    expect(running.gateway.isReachable()).to.equal(true);
    await running.stop();
  });

  it('connects bootstrap clients to another broker when one is down', async () => {
    await cluster.add(clock, 2);
    const running = await openGateway(cluster, clock);
    await cluster.broker(1).stop();
    const client = await running.client('bootstrap');
    await client.call('ApiVersions', 0, {});
    const response = await client.call('Metadata', 12, { topics: [] });
    expect(response.brokers).to.have.length(2);
    await running.stop();
  });

  it('isReachable() reflects an outage and the recovery', async () => {
    const running = await openGateway(cluster, clock);
    await cluster.broker(1).stop();
    await clock.advance(5_000);
    await waitFor('the cluster to be unreachable', () => !running.gateway.isReachable());
    await cluster.broker(1).restart();
    await waitFor(
      'the cluster to be reachable',
      () => running.gateway.isReachable(),
      advancing(clock, 1_000),
    );
    await running.stop();
  });

  it('close() aborts pending placeholder joins', async () => {
    const running = await openGateway(cluster, clock);
    cluster.broker(1).on('JoinGroup', () => new Promise(() => undefined));
    const client = await running.client(1);
    const response = client.call('StreamsGroupHeartbeat', 1, JOIN);
    await waitFor(
      'the JoinGroup request',
      () => cluster.broker(1).requests('JoinGroup').length === 1,
    );
    running.gateway.close();
    expect((await response).errorCode).to.equal(ERROR_CODES.COORDINATOR_NOT_AVAILABLE);
    await running.stop();
  });

  it('fetches topic metadata before the first heartbeat of a stored group', async () => {
    const groups = new ScriptedGroups();
    groups.states.set('g', 'Stable');
    groups.topologies.set('g', TOPOLOGY);
    cluster.setTopic('in', 2);
    const running = await openGateway(cluster, clock, { groups });
    const client = await running.client(1);
    const response = await client.call('StreamsGroupHeartbeat', 1, HEARTBEAT);
    expect(response.errorCode).to.equal(ERROR_CODES.NONE);
    expect(running.gateway.topics.view().topic('in')?.partitionCount).to.equal(2);
    expect(groups.heartbeats).to.have.length(1);
    await running.stop();
  });

  it('returns a retriable error and extends the session while metadata is unavailable (TMR-1)', async () => {
    const groups = new ScriptedGroups();
    groups.states.set('g', 'Stable');
    groups.topologies.set('g', TOPOLOGY);
    const running = await openGateway(cluster, clock, { groups });
    const client = await running.client(1);
    await cluster.broker(1).stop();
    const response = await client.call('StreamsGroupHeartbeat', 1, HEARTBEAT);
    expect(response.errorCode).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
    expect(groups.heartbeats).to.deep.equal([]);
    expect(groups.extendedSessions).to.deep.equal([['g', HEARTBEAT.memberId]]);
    await running.stop();
  });

  it('polls the topics of current topologies (TOP-12)', async () => {
    const groups = new ScriptedGroups();
    groups.states.set('g', 'Stable');
    groups.topologies.set('g', TOPOLOGY);
    const running = await openGateway(cluster, clock, { groups });
    cluster.setTopic('in', 3);
    await clock.advance(6_000);
    await waitFor(
      'the new partition count',
      () => running.gateway.topics.view().topic('in')?.partitionCount === 3,
    );
    expect(running.gateway.topics.view().topic('in')?.racks).to.deep.equal([
      ['rack-1'],
      ['rack-1'],
      ['rack-1'],
    ]);
    await running.stop();
  });
});
