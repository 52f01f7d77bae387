import { expect } from 'chai';
import { Placeholders } from '../../../src/gateway/placeholder/placeholders.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { GatewayFixture, placeholderJoins } from '../../support/gateway/gateway-fixture.ts';
import type { RunningGateway } from '../../support/gateway/open-gateway.ts';
import type { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

describe('Placeholder lifecycle', () => {
  let fixture: GatewayFixture;
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    ({ clock, cluster, running } = fixture);
  });

  afterEach(() => fixture.stop());

  it('sends heartbeats while the group has members', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    await clock.advance(30_000);
    await waitFor(
      'the Heartbeat request',
      () => cluster.broker(1).requests('Heartbeat').length === 1,
    );
    expect(cluster.broker(1).requests('Heartbeat')[0]).to.deep.equal({
      groupId: 'g',
      generationId: 2,
      memberId: 'member-1',
      groupInstanceId: fixture.instanceId,
    });
  });

  it('rejoins after its session expires', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    cluster.group('g').expireSessions();
    await clock.advance(30_000);
    await waitFor('the placeholder to join', () => cluster.group('g').members.length === 1);
    expect(running.log.nonDebugLines.map(({ text }) => text)).to.include(
      'Placeholder lost its upstream membership and is rejoining',
    );
  });

  it('rediscovers the coordinator after NOT_COORDINATOR', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    const other = await cluster.add(clock, 2);
    cluster.broker(1).on('Heartbeat', () => ({ errorCode: ERROR_CODES.NOT_COORDINATOR }));
    cluster.coordinatorId = 2;
    await clock.advance(30_000);
    await waitFor(
      'the Heartbeat request',
      () => cluster.broker(1).requests('Heartbeat').length === 1,
    );
    await waitFor(
      'the Heartbeat request',
      () => other.requests('Heartbeat').length > 0,
      advancing(clock, 100),
    );
    expect(cluster.group('g').members).to.have.length(1);
  });

  /** Simulates another gateway replacing the placeholder. */
  async function takeOver(): Promise<void> {
    const [placeholder] = cluster.group('g').members;
    if (placeholder !== undefined) placeholder.memberId = 'other-gateway';
    const errors = running.log.texts('error').length;
    await waitFor(
      'the error',
      () => running.log.texts('error').length > errors,
      advancing(clock, 1_000),
    );
  }

  it('stops serving the group after a takeover', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    await takeOver();
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NOT_COORDINATOR);
    expect(running.log.lines.find(({ text }) => text === 'Join refused')?.fields).to.include({
      reason: 'Another gateway has taken over this group',
    });
    expect(
      (await fixture.heartbeat({ ...fixture.join, memberEpoch: 2, topology: null })).errorCode,
    ).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
    // The group stays fenced for as long as it has members, even after the back-off.
    await clock.advance(3_600_000);
    expect(
      (await fixture.heartbeat({ ...fixture.join, memberEpoch: 2, topology: null })).errorCode,
    ).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
    expect(placeholderJoins(cluster)).to.have.length(1);
    expect(running.gateway.placeholders()).to.deep.equal(new Map([['fenced', 1]]));
  });

  it("does not remove the other gateway's placeholder when the group becomes empty", async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    await takeOver();
    fixture.setGroupState('Empty');
    await clock.advance(120_000);
    fixture.setGroupState('Dead');
    await clock.advance(120_000);
    expect(cluster.broker(1).requests('LeaveGroup')).to.deep.equal([]);
    expect(cluster.group('g').members).to.have.length(1);
  });

  it('reclaims an empty group after a back-off that doubles with each takeover', async () => {
    await fixture.heartbeat();
    for (const waitMs of [60_000, 120_000, 240_000]) {
      fixture.setGroupState('Stable');
      await takeOver();
      fixture.setGroupState('Empty');
      await clock.advance(waitMs - 10_000);
      expect((await fixture.heartbeat()).errorCode, `before ${waitMs} ms`).to.equal(
        ERROR_CODES.NOT_COORDINATOR,
      );
      await clock.advance(10_000);
      expect((await fixture.heartbeat()).errorCode, `after ${waitMs} ms`).to.equal(
        ERROR_CODES.NONE,
      );
    }
    expect(placeholderJoins(cluster)).to.have.length(4);
  });

  it('leaves when the group is empty, and joins again with its next member', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    fixture.setGroupState('Empty');
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
    await clock.advance(60_000);
    expect(cluster.broker(1).requests('Heartbeat')).to.deep.equal([]);
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    expect(cluster.group('g').members).to.have.length(1);
  });

  it('leaves after a join whose response was lost', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    fixture.setGroupState('Empty');
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
    cluster.broker(1).on('SyncGroup', () => 'close');
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.COORDINATOR_NOT_AVAILABLE);
    expect(cluster.group('g').members).to.have.length(1);
    await clock.advance(20_000);
    // The cluster also removes a member that does not sync, so an empty group proves nothing.
    await waitFor(
      'a second LeaveGroup request',
      () => cluster.broker(1).requests('LeaveGroup').length === 2,
    );
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
  });

  it('rejoins non-empty groups after a restart', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    running = await fixture.restart();
    await clock.advance(5_000);
    await waitFor(
      '2 JoinGroup requests',
      () => cluster.broker(1).requests('JoinGroup').length === 2,
    );
    await waitFor(
      'the new placeholder',
      () => cluster.group('g').members[0]?.memberId === 'member-2',
    );
    expect(cluster.group('g').members).to.have.length(1);
  });

  it('removes a leftover placeholder from an empty group after a restart', async () => {
    await fixture.heartbeat();
    running.groups.states.set('g', 'Empty');
    running = await fixture.restart();
    await clock.advance(5_000);
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
  });

  it('leaves if the first member never completes its join', async () => {
    await fixture.heartbeat();
    await clock.advance(20_000);
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
  });

  it('serves heartbeats during an upstream outage and rejoins afterwards', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    const client = await running.client(1);
    await cluster.broker(1).stop();
    cluster.groups.clear();
    await clock.advance(60_000);
    const heartbeat = await client.call('StreamsGroupHeartbeat', 1, {
      ...fixture.join,
      memberEpoch: 2,
      topology: null,
    });
    expect(heartbeat.errorCode).to.equal(ERROR_CODES.NONE);
    await cluster.broker(1).restart();
    await waitFor(
      'the placeholder to join',
      () => cluster.group('g').members.length > 0,
      advancing(clock, 1_000),
    );
  });

  it('ensureJoined() logs an unexpected error instead of rejecting', async () => {
    const log = new RecordingLogger();
    const upstream = { withCoordinator: () => Promise.reject(new TypeError('unexpected')) };
    const deps = { upstream, clock, log, shardCount: 50, storeId: 'store' };
    const placeholders = new Placeholders({ ...deps, stateOf: () => 'Stable' });
    expect(await placeholders.ensureJoined('g')).to.equal('unavailable');
    expect(log.texts('error')).to.deep.equal(['Placeholder could not join']);
    placeholders.close();
  });

  it('returns COORDINATOR_NOT_AVAILABLE to the first member during an outage', async () => {
    const client = await running.client(1);
    await cluster.broker(1).stop();
    expect((await client.call('StreamsGroupHeartbeat', 1, fixture.join)).errorCode).to.equal(
      ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
    );
  });

  it('handles FindCoordinator locally for a streams group during an outage', async () => {
    fixture.setGroupState('Stable');
    await waitFor('the placeholder to join', () => cluster.group('g').members.length === 1);
    await cluster.broker(1).stop();
    const client = await running.client(1);
    await client.call('ApiVersions', 0, {});
    const { coordinators } = await client.call('FindCoordinator', 6, { coordinatorKeys: ['g'] });
    expect(coordinators.map(({ nodeId, port }) => [nodeId, port])).to.deep.equal([
      [1, running.port(1)],
    ]);
    client.write(client.request('FindCoordinator', 6, { coordinatorKeys: ['another'] }));
    await client.closed;
  });

  it('handles FindCoordinator locally for a streams group if the cluster is slow', async () => {
    fixture.setGroupState('Stable');
    await waitFor('the placeholder to join', () => cluster.group('g').members.length === 1);
    const before = cluster.broker(1).requests('FindCoordinator').length;
    cluster.broker(1).on('FindCoordinator', () => new Promise(() => undefined));
    const waitForLookups = (count: number) =>
      waitFor(
        'the FindCoordinator requests',
        () => cluster.broker(1).requests('FindCoordinator').length === before + count,
      );
    const client = await running.client(1);
    const lookup = client.call('FindCoordinator', 6, { coordinatorKeys: ['g'] });
    const other = await running.client(1);
    other.write(other.request('FindCoordinator', 6, { coordinatorKeys: ['g', 'another'] }));
    await waitForLookups(2);
    await clock.advance(3_000);
    const { coordinators } = await lookup;
    expect(coordinators.map(({ key, nodeId, port }) => [key, nodeId, port])).to.deep.equal([
      ['g', 1, running.port(1)],
    ]);
    // A request that includes another group must wait for the cluster.
    expect(other.frames).to.deep.equal([]);
  });
});
