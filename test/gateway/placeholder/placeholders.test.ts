import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { Placeholders } from '../../../src/gateway/placeholder/placeholders.ts';
import type { BrokerRequester } from '../../../src/upstream/client.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { apis } from '../../../src/wire/apis.ts';
import { encodeConsumerSubscription } from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { versionsWithoutStreams } from '../../support/fake-kafka/fake-broker.ts';
import type { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { GatewayFixture, placeholderJoins } from '../../support/gateway/gateway-fixture.ts';
import type { RunningGateway } from '../../support/gateway/open-gateway.ts';
import type { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

describe('Placeholders', () => {
  let fixture: GatewayFixture;
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    ({ clock, cluster, running } = fixture);
  });

  afterEach(() => fixture.stop());

  it('joins before the first member, as a consumer with a protocol of its own', async () => {
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    const request = cluster.broker(1).requests('JoinGroup').at(-1);
    const metadata = encodeConsumerSubscription({ consumerVersion: 0, topics: [] });
    expect({ ...request, reason: null }).to.deep.equal({
      groupId: 'g',
      sessionTimeoutMs: 1_800_000,
      rebalanceTimeoutMs: 20_000,
      memberId: 'member-1',
      groupInstanceId: fixture.instanceId,
      protocolType: 'consumer',
      protocols: [{ name: 'placeholder', metadata }],
      reason: null,
    });
    expect(running.groups.heartbeats).to.deep.equal([{ groupId: 'g', memberEpoch: 0 }]);
  });

  it('joins once for concurrent members', async () => {
    const responses = await Promise.all([
      fixture.heartbeat(),
      fixture.heartbeat(),
      fixture.heartbeat(),
    ]);
    expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([
      ERROR_CODES.NONE,
      ERROR_CODES.NONE,
      ERROR_CODES.NONE,
    ]);
    expect(placeholderJoins(cluster)).to.have.length(1);
  });

  it('returns GROUP_ID_NOT_FOUND if a non-empty classic group uses the id (JOIN-3)', async () => {
    cluster.group('g').setMember({ memberId: 'foreign' });
    const response = await fixture.heartbeat();
    expect(response.errorCode).to.equal(ERROR_CODES.GROUP_ID_NOT_FOUND);
    expect(response.errorMessage).to.match(/another type .* stop all its instances first/);
    expect(running.groups.heartbeats).to.deep.equal([]);
  });

  it('admits a member if the conflicting group empties before it is rejected', async () => {
    const group = cluster.group('g');
    group.setMember({ memberId: 'foreign' });
    cluster.broker(1).intercept = (request, next) => {
      const hasConflict = running.gateway.placeholders().get('conflict') === 1;
      if (hasConflict && group.members[0]?.memberId === 'foreign') group.expireSessions();
      return next(request);
    };
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
  });

  it('does not join a consumer group, even an empty one', async () => {
    cluster.group('g').isConsumerGroup = true;
    const response = await fixture.heartbeat();
    expect(response.errorCode).to.equal(ERROR_CODES.GROUP_ID_NOT_FOUND);
    expect(cluster.broker(1).requests('JoinGroup')).to.deep.equal([]);
    expect(cluster.group('g').isConsumerGroup).to.equal(true);
  });

  it('skips ConsumerGroupDescribe if the broker does not support it', async () => {
    const versions = versionsWithoutStreams();
    versions.delete(apis.ConsumerGroupDescribe.key);
    cluster.broker(1).versions = versions;
    running = await fixture.restart();
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    expect(cluster.broker(1).requests('ConsumerGroupDescribe')).to.deep.equal([]);
  });

  it('backs off exponentially after a group id conflict and warns once', async () => {
    const log = new RecordingLogger();
    const joinedAtMs: number[] = [];
    let code: number = ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL;
    const connection = {
      versions: { ranges: new Map([[apis.JoinGroup.key, { min: 0, max: 9 }]]) },
      request: async (name: string) => {
        if (name === 'DescribeGroups') return { groups: [{ errorCode: 0, members: [] }] };
        if (name === 'OffsetFetch') return { errorCode: 0, topics: [] };
        if (name === 'JoinGroup') joinedAtMs.push(clock.monotonicMs() - startMs);
        return { errorCode: code, generationId: 1, memberId: 'p', leader: 'p', members: [] };
      },
    };
    const upstream = {
      withCoordinator: <T>(_: string, work: (broker: BrokerRequester) => Promise<T>) =>
        work(connection as unknown as BrokerRequester),
    };
    const deps = { upstream, clock, log, shardCount: 50, storeId: 'store' };
    const placeholders = new Placeholders({ ...deps, stateOf: () => 'Stable' });
    const startMs = clock.monotonicMs();
    for (let sweeps = 0; sweeps <= 60; sweeps++) {
      runToCompletion(placeholders.sweep(['g']));
      await clock.advance(5_000);
    }
    expect(joinedAtMs).to.deep.equal([
      ...[0, 5_000, 10_000, 15_000, 25_000, 45_000, 80_000, 140_000, 200_000, 260_000],
    ]);
    expect(log.texts('warn')).to.deep.equal(['The upstream cluster rejected the placeholder']);
    expect(placeholders.counts()).to.deep.equal(new Map([['conflict', 1]]));
    // A joining member bypasses the back-off.
    code = ERROR_CODES.NONE;
    expect(await placeholders.ensureJoined('g')).to.equal('joined');
    expect(placeholders.counts()).to.deep.equal(new Map([['joined', 1]]));
    placeholders.close();
  });

  it('rejoins instead of giving up the group when its own late join has replaced it', async () => {
    let joins = 0;
    const request = async (name: string) => {
      if (name === 'DescribeGroups') return { groups: [{ errorCode: 0, members: [] }] };
      if (name === 'OffsetFetch') return { errorCode: 0, topics: [] };
      if (name === 'JoinGroup' && ++joins === 1) throw new UpstreamError('timeout', 'No response');
      const memberId = `p${joins}`;
      return { errorCode: 0, generationId: 1, memberId, leader: memberId, members: [] };
    };
    const versions = { ranges: new Map([[apis.JoinGroup.key, { min: 0, max: 9 }]]) };
    const upstream = {
      withCoordinator: <T>(_: string, work: (broker: BrokerRequester) => Promise<T>) =>
        work({ versions, request } as unknown as BrokerRequester),
    };
    const deps = { upstream, clock, log: new RecordingLogger(), shardCount: 50, storeId: 'store' };
    const placeholders = new Placeholders({ ...deps, stateOf: () => 'Stable' });
    const statuses = [await placeholders.ensureJoined('g'), await placeholders.ensureJoined('g')];
    for (let round = 0; round < 2; round++) {
      const identity = placeholders.identity('g') ?? expect.fail();
      placeholders.invalidateIdentity('g', identity, ERROR_CODES.FENCED_INSTANCE_ID);
      statuses.push(await placeholders.ensureJoined('g'));
    }
    expect(statuses).to.deep.equal(['unavailable', 'joined', 'joined', 'fenced']);
    placeholders.close();
  });

  it('runs up to 128 joins concurrently', async () => {
    const pending: (() => void)[] = [];
    cluster.broker(1).on('JoinGroup', async ({ memberId }) => {
      if (memberId === '') await new Promise<void>((resolve) => pending.push(resolve));
      return { generationId: 1, memberId: 'p', leader: 'p', protocolName: 'placeholder' };
    });
    cluster.broker(1).on('SyncGroup', () => ({}));
    const ids = Array.from({ length: 150 }, (_, index) => `g${index}`);
    for (const groupId of ids) {
      running.groups.states.set(groupId, 'Stable');
      running.gateway.groupWatcher.groupChanged(groupId, 'Stable');
    }
    await waitFor('128 delayed requests', () => pending.length === 128);
    await clock.settle();
    expect(pending).to.have.length(128);
    for (const release of pending.splice(0)) release();
    await waitFor('22 delayed requests', () => pending.length === 22);
    for (const release of pending.splice(0)) release();
    await waitFor(
      'all placeholders to join',
      () => running.gateway.placeholders().get('joined') === 150,
    );
  });

  it('takes over an empty classic group and its offsets (O-1)', async () => {
    cluster.group('g').protocolType = 'consumer';
    cluster.group('g').offsets.set('in 0', 5n);
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    expect(cluster.group('g').offsets.get('in 0')).to.equal(5n);
  });

  for (const [upstreamError, clientError] of [
    ['GROUP_AUTHORIZATION_FAILED', 'GROUP_AUTHORIZATION_FAILED'],
    ['GROUP_MAX_SIZE_REACHED', 'GROUP_ID_NOT_FOUND'],
    ['UNKNOWN_SERVER_ERROR', 'COORDINATOR_NOT_AVAILABLE'],
  ] as const) {
    it(`returns ${clientError} if the upstream join fails with ${upstreamError}`, async () => {
      cluster
        .broker(1)
        .on('JoinGroup', () => ({ errorCode: ERROR_CODES[upstreamError], protocolName: '' }));
      expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES[clientError]);
    });
  }

  it('returns a retriable error during a slow join and admits the member afterwards', async () => {
    let release = (): void => undefined;
    const pending = new Promise<void>((resolve) => {
      release = resolve;
    });
    const join = { generationId: 4, memberId: 'p', leader: 'p', protocolName: 'placeholder' };
    cluster.broker(1).on('JoinGroup', async () => {
      await pending;
      return join;
    });
    cluster.broker(1).on('SyncGroup', () => ({}));
    const response = fixture.heartbeat();
    await waitFor(
      'the JoinGroup request',
      () => cluster.broker(1).requests('JoinGroup').length === 1,
    );
    await clock.advance(5_000);
    expect((await response).errorCode).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
    release();
    expect((await fixture.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    expect(placeholderJoins(cluster)).to.have.length(1);
  });

  it('does not let later requests on a connection overtake a deferred join', async () => {
    const { promise, resolve: release } = Promise.withResolvers<void>();
    cluster.broker(1).on('SyncGroup', () => promise.then(() => ({})));
    const client = await running.client(1);
    client.write(
      Buffer.concat([
        client.request('StreamsGroupHeartbeat', 1, fixture.join),
        client.request('StreamsGroupHeartbeat', 1, {
          ...fixture.join,
          memberEpoch: -1,
          topology: null,
        }),
      ]),
    );
    await waitFor(
      'the SyncGroup request',
      () => cluster.broker(1).requests('SyncGroup').length === 1,
    );
    release();
    await client.take(2);
    expect(running.groups.heartbeats.map(({ memberEpoch }) => memberEpoch)).to.deep.equal([0, -1]);
  });

  it('retries FindCoordinator until a new cluster has a coordinator', async () => {
    let lookups = 0;
    const { nodeId, host, port } = cluster.nodes()[0] ?? { nodeId: 1, host: '', port: 0 };
    cluster.broker(1).on('FindCoordinator', ({ coordinatorKeys: [key = ''] }) => {
      lookups += 1;
      const coordinator =
        lookups < 3
          ? { key, nodeId: -1, port: -1, errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE }
          : { key, nodeId, host, port };
      return { coordinators: [coordinator] };
    });
    const response = fixture.heartbeat();
    await waitFor('the third lookup', () => lookups === 3, advancing(clock, 1));
    expect((await response).errorCode).to.equal(ERROR_CODES.NONE);
  });
});
