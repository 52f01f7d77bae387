import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import type { ClientLink } from '../../../src/gateway/proxy/client-link.ts';
import { Forwarder, type ForwarderDependencies } from '../../../src/gateway/proxy/forward.ts';
import { responseBody, withBody } from '../../../src/gateway/proxy/local-response.ts';
import { routes } from '../../../src/gateway/routing.ts';
import type { PeerChannel } from '../../../src/ha/peer/peer-channel.ts';
import { callTimeoutMs } from '../../../src/ha/relay/call-timeout.ts';
import { Lockout } from '../../../src/ha/relay/lockout.ts';
import { RelayedClients } from '../../../src/ha/relay/relayed-clients.ts';
import { RemoteClients } from '../../../src/ha/relay/remote-clients.ts';
import { RequestRelay } from '../../../src/ha/relay/request-relay.ts';
import { OWNER_WAIT_MS, ShardOwners } from '../../../src/ha/relay/shard-owners.ts';
import { sleep } from '../../../src/lib/clock.ts';
import { decodeBody, reply } from '../../../src/server/api-handler.ts';
import {
  createDispatch,
  type Handler,
  type IncomingRequest,
} from '../../../src/server/dispatch.ts';
import { RESOURCE_TYPES } from '../../../src/server/handlers/config-resources.ts';
import { composePipeline } from '../../../src/server/pipeline.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { type ApiName, apiByKey, apis, type RequestInput } from '../../../src/wire/apis.ts';
import { collectErrorCodes } from '../../../src/wire/collect-error-codes.ts';
import { ERROR_CODES, errorName } from '../../../src/wire/errors.ts';
import { encodeResponseFrame } from '../../../src/wire/headers.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { FakeConnection, incoming } from '../../support/server/incoming.ts';
import { channelPair, SILENCE_MAX_MS } from '../channel-pair.ts';

const [LOCAL = '', groupId = '', OWNERLESS = ''] = [0, 1, 2].map((shard) =>
  [...'abc'].find((id) => shardOf(id, 3) === shard),
);
const LOADING = 'COORDINATOR_LOAD_IN_PROGRESS';
const succeed: Handler = (request) => reply(apiByKey(request.apiKey)?.name as ApiName, request, {});

/** A receiver that serves shard 0, and an owner of shard 1. Both run `handler`. */
function open(handler = succeed) {
  const clock = new ManualClock();
  const log = new RecordingLogger();
  const connection = new FakeConnection();
  const state = {
    hasSlowLogin: false,
    isOwnerServing: true,
    upstreamError: ERROR_CODES.UNKNOWN_MEMBER_ID as number,
  };
  const counts = { relayed: 0, lost: 0, unavailable: 0 };
  const link: ClientLink = {
    forward: async ({ apiVersion }) =>
      encodeResponseFrame('Heartbeat', apiVersion, 0, { errorCode: state.upstreamError }).subarray(
        4,
      ),
    request: () => Promise.reject(new UpstreamError('unsupported', 'The broker is too old')),
    versions: () => new Promise(() => {}),
  };
  const forwarder = new Forwarder({} as ForwarderDependencies);
  forwarder.setRemoteLink(connection, link);
  const handled: IncomingRequest[] = [];
  const record: Handler = (request) => {
    handled.push(request);
    return handler(request);
  };
  const handlers = new Map([...routes.keys()].map((key) => [key, record]));
  const versions = new Map([...routes].map(([key, { range }]) => [key, range]));
  const dispatch = createDispatch({ handlers, versions: () => versions, log });
  const clients = new RelayedClients();
  const remote = new RemoteClients({
    clock,
    dispatch,
    forwarder,
    owners: { servesAll: () => state.isOwnerServing },
  });
  const pair = channelPair(
    clock,
    clients.handlers(forwarder),
    remote.handlers(),
    undefined,
    () => state.hasSlowLogin,
  );
  const instance = { id: 'owner', peer: connection.listener, advertised: connection.listener };
  const owners = new ShardOwners({
    shardCount: 3,
    directory: { ownerOf: (shard) => (shard === 1 ? instance : undefined) },
    peers: { channel: () => pair.near.channel },
    isServing: (shard) => shard === 0,
    clock,
  });
  const health = { isUnready: false, peerShards: 1, surveyMs: 0 };
  const survey = async () => {
    await sleep(clock, health.surveyMs);
    return { response: { body: JSON.stringify({ shards: { active: health.peerShards } }) } };
  };
  const lockout = new Lockout({
    isLoginFailing: () => false,
    holdsLease: () => true,
    isUnready: () => health.isUnready,
    sessionTimeoutMs: 10_000,
    forwarder,
    peerAddresses: () => [instance.peer],
    connect: async () => ({ call: survey, close() {} }) as unknown as PeerChannel,
    clock,
  });
  const relay = new RequestRelay({ owners, clients, forwarder, lockout, counts, clock, log });
  const table = composePipeline({ relay: relay.stage, local: () => handlers });

  async function send<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version = versions.get(apis[name].key)?.max ?? 0,
  ) {
    const request = withBody(
      name,
      { ...incoming(version, connection), apiKey: apis[name].key },
      body,
    );
    const result = (await table.get(request.apiKey)?.(request)) ?? 'none';
    return result === 'close' ? result : responseBody(name, request, result);
  }

  /** Returns `close`, `NONE` or the names of the errors in the response. */
  async function outcome<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version?: number,
  ): Promise<string> {
    const response = await send(name, body, version);
    if (response === 'close') return 'close';
    return [...collectErrorCodes<ApiName>(name, response)].map(errorName).join() || 'NONE';
  }

  const remoteConnection = () => handled[0]?.connection ?? expect.fail('No request was handled');
  return {
    ...pair,
    remote,
    clock,
    connection,
    state,
    health,
    counts,
    handled,
    forwarder,
    send,
    outcome,
    remoteConnection,
  };
}

describe('RemoteClients', () => {
  it('reports a relaying instance that has been silent for 1.5 s, until its pings return', async () => {
    const { clock, near, remote, outcome } = open();
    await outcome('StreamsGroupHeartbeat', { groupId });
    await clock.advance(5_000);
    expect(remote.hasSilentPeer(1_500)).to.equal(false);
    near.socket.cork();
    await clock.advance(1_500);
    expect(remote.hasSilentPeer(1_500)).to.equal(true);
    near.socket.uncork();
    await clock.advance(500);
    expect(remote.hasSilentPeer(1_500)).to.equal(false);
  });

  it('learns from the pings that a client of another instance waits for its re-authentication', async () => {
    const { clock, state, remote } = open();
    const found = [];
    for (const hasSlowLogin of [false, true, false, false]) {
      state.hasSlowLogin = hasSlowLogin;
      await clock.advance(1_000);
      found.push(remote.hasSlowLogin(1_500));
    }
    expect(found).to.deep.equal([false, true, true, false]);
  });

  it('reports a relaying instance that has disconnected, for the given period', async () => {
    const { clock, near, remote, outcome } = open();
    await outcome('StreamsGroupHeartbeat', { groupId });
    near.channel.close('The instance has stopped');
    await clock.advance(1_000);
    expect(remote.hasSilentPeer(1_500)).to.equal(true);
    await clock.advance(2_000);
    expect(remote.hasSilentPeer(1_500)).to.equal(false);
  });
});

describe('RequestRelay', () => {
  it('gives every API a result that its clients retry while a shard has no owner', async () => {
    const { clock, outcome } = open();
    const single = { groupId: OWNERLESS };
    const commit = { ...single, topics: [{ name: 'in', partitions: [{}] }] };
    const configs = {
      resources: [{ resourceType: RESOURCE_TYPES.group, resourceName: OWNERLESS }],
    };
    const expected = {
      [LOADING]: [
        outcome('StreamsGroupHeartbeat', single),
        outcome('StreamsGroupTopologyDescriptionUpdate', single),
        outcome('ConsumerGroupHeartbeat', single),
        outcome('ShareGroupHeartbeat', single),
        outcome('JoinGroup', single),
        outcome('JoinGroup', single, 0),
        outcome('OffsetCommit', commit),
        outcome('TxnOffsetCommit', commit),
        outcome('OffsetDelete', single),
        outcome('OffsetFetch', single, 7),
        outcome('OffsetFetch', { groups: [single] }),
        outcome('StreamsGroupDescribe', { groupIds: [OWNERLESS] }),
        outcome('ConsumerGroupDescribe', { groupIds: [OWNERLESS] }),
        outcome('DescribeGroups', { groups: [OWNERLESS] }, 0),
        outcome('DeleteGroups', { groupsNames: [OWNERLESS] }),
        outcome('ListGroups', {}),
      ],
      COORDINATOR_NOT_AVAILABLE: [
        outcome('SyncGroup', single),
        outcome('Heartbeat', single),
        outcome('LeaveGroup', single),
      ],
      close: [
        outcome('OffsetFetch', single, 1),
        outcome('DescribeConfigs', configs),
        outcome('AlterConfigs', configs),
        outcome('IncrementalAlterConfigs', configs),
        outcome('ListConfigResources', {}),
      ],
    };
    await clock.advance(OWNER_WAIT_MS + 100);
    for (const [name, results] of Object.entries(expected))
      expect(await Promise.all(results)).to.deep.equal(results.map(() => name));
  });

  it("keeps a member of the cluster's own group alive while its shard has no owner", async () => {
    const { clock, state, outcome } = open();
    state.upstreamError = ERROR_CODES.NONE;
    const result = outcome('Heartbeat', { groupId: OWNERLESS });
    await clock.advance(OWNER_WAIT_MS);
    expect(await result).to.equal('NONE');
  });

  describe('on an instance that finds no owner', () => {
    const ROUND_MS = 3 * OWNER_WAIT_MS;
    const commit = { groupId: OWNERLESS, topics: [{ name: 'in', partitions: [{}] }] };

    /** Returns the outcomes of successive heartbeats. */
    async function heartbeats({ clock, outcome }: ReturnType<typeof open>, count: number) {
      const outcomes: string[] = [];
      for (let round = 0; round < count; round++) {
        const result = outcome('StreamsGroupHeartbeat', { groupId: OWNERLESS });
        await clock.advance(ROUND_MS);
        outcomes.push(await result);
      }
      return outcomes;
    }

    /** Returns an unready instance that has learned that its peer serves shards. */
    async function openUnready() {
      const rig = open();
      rig.health.isUnready = true;
      expect(await heartbeats(rig, 2)).to.deep.equal([LOADING, 'close']);
      return rig;
    }

    it('disconnects clients after a delay if it is unready and another instance serves shards', async () => {
      const { clock, outcome } = await openUnready();
      const outcomes: string[] = [];
      for (const result of [
        outcome('StreamsGroupHeartbeat', { groupId: OWNERLESS }),
        outcome('TxnOffsetCommit', commit),
        outcome('Heartbeat', { groupId: OWNERLESS }),
      ])
        void result.then((name) => outcomes.push(name));
      await clock.advance(OWNER_WAIT_MS + 900);
      expect(outcomes).to.deep.equal([]);
      await clock.advance(200);
      expect(outcomes).to.deep.equal(['close', 'close', 'close']);
    });

    it("keeps the connections that it can still serve, such as a plain consumer's", async () => {
      const { clock, state, outcome } = await openUnready();
      state.upstreamError = ERROR_CODES.NONE;
      const results = Promise.all([
        outcome('StreamsGroupHeartbeat', { groupId }),
        outcome('Heartbeat', { groupId: OWNERLESS }),
      ]);
      await clock.advance(ROUND_MS);
      expect(await results).to.deep.equal(['NONE', 'NONE']);
    });

    it('closes no connection while it is ready, as in a failover or a shard load', async () => {
      const rig = await openUnready();
      rig.health.isUnready = false;
      expect(await heartbeats(rig, 10)).to.deep.equal(Array(10).fill(LOADING));
    });

    it('closes no connection if it becomes ready during the delay', async () => {
      const { clock, health, outcome } = await openUnready();
      const result = outcome('StreamsGroupHeartbeat', { groupId: OWNERLESS });
      await clock.advance(OWNER_WAIT_MS + 500);
      health.isUnready = false;
      await clock.advance(ROUND_MS);
      expect(await result).to.equal(LOADING);
    });

    for (const surveyMs of [0, 2_500]) {
      it(`closes no connection once all instances are cut off, if a peer answers in ${surveyMs} ms`, async () => {
        const rig = await openUnready();
        Object.assign(rig.health, { peerShards: 0, surveyMs });
        expect(await heartbeats(rig, 10)).to.deep.equal(Array(10).fill(LOADING));
      });
    }
  });

  it('waits for an owner that is loading, but does not let a heartbeat fall behind a later request', async () => {
    const { clock, state, outcome, handled } = open();
    state.isOwnerServing = false;
    const results = Promise.all([1, 2].map(() => outcome('StreamsGroupHeartbeat', { groupId })));
    await clock.advance(500);
    state.isOwnerServing = true;
    await clock.advance(100);
    expect(await results).to.deep.equal([LOADING, 'NONE']);
    expect(handled).to.have.length(1);
  });

  it('merges results in request order, with denied groups first and the longest throttle time', async () => {
    const { clock, send } = open((request) => {
      const groups = decodeBody('DescribeGroups', request).groups.map((id) => ({
        groupId: id,
        errorCode: id === groupId ? ERROR_CODES.GROUP_AUTHORIZATION_FAILED : ERROR_CODES.NONE,
      }));
      return reply('DescribeGroups', request, { groups, throttleTimeMs: 10 * groups.length });
    });
    const pending = send('DescribeGroups', { groups: [LOCAL, OWNERLESS, groupId, LOCAL] });
    await clock.advance(OWNER_WAIT_MS + 100);
    const response = await pending;
    if (response === 'close') expect.fail('The connection was closed');
    expect(response.throttleTimeMs).to.equal(20);
    expect(
      response.groups.map((group) => [group.groupId, errorName(group.errorCode)]),
    ).to.deep.equal([
      [groupId, 'GROUP_AUTHORIZATION_FAILED'],
      [LOCAL, 'NONE'],
      [OWNERLESS, LOADING],
      [LOCAL, 'NONE'],
    ]);
  });

  it('deletes each group once, and reports denied groups last', async () => {
    const { send } = open((request) => {
      const results = decodeBody('DeleteGroups', request).groupsNames.map((id) => ({
        groupId: id,
        errorCode: id === groupId ? ERROR_CODES.GROUP_AUTHORIZATION_FAILED : ERROR_CODES.NONE,
      }));
      return reply('DeleteGroups', request, { results });
    });
    const response = await send('DeleteGroups', { groupsNames: [groupId, LOCAL, groupId] });
    if (response === 'close') expect.fail('The connection was closed');
    expect(response.results.map((result) => result.groupId)).to.deep.equal([LOCAL, groupId]);
  });

  it('keeps pipelined heartbeats behind one that holds the connection on the owner', async () => {
    const { clock, outcome, handled, connection } = open((request) => {
      request.connection.holdUntil(new Promise<void>((resolve) => clock.after(100, resolve)));
      return succeed(request);
    });
    for (const memberEpoch of [0, 1, 2])
      void outcome('StreamsGroupHeartbeat', { groupId, memberEpoch });
    await clock.advance(150);
    expect(
      handled.map((request) => decodeBody('StreamsGroupHeartbeat', request).memberEpoch),
    ).to.deep.equal([0, 1]);
    expect(connection.holds).to.deep.equal([]);
  });

  it('lets a JoinGroup wait for minutes', async () => {
    const { clock, outcome, connection } = open(
      (request) => new Promise((resolve) => clock.after(120_000, () => resolve(succeed(request)))),
    );
    const result = outcome('JoinGroup', { groupId });
    await clock.advance(60_000);
    await Promise.all(connection.holds);
    await clock.advance(61_000);
    expect(await result).to.equal('NONE');
  });

  it('disconnects a client whose commit is in doubt because the owner froze', async () => {
    const { clock, far, outcome, counts } = open();
    far.socket.cork();
    const results = Promise.all([
      outcome('OffsetCommit', { groupId }),
      outcome('StreamsGroupHeartbeat', { groupId }),
    ]);
    await clock.advance(SILENCE_MAX_MS + OWNER_WAIT_MS + 1_000);
    expect(await results).to.deep.equal(['close', LOADING]);
    expect(counts).to.deep.equal({ relayed: 0, lost: 2, unavailable: 0 });
  });

  for (const [request, memberEpoch, expected] of [
    ['heartbeat', 1, [LOADING, 1]],
    ['join', 0, [LOADING, 1]],
    ['leave', -1, ['NONE', 2]],
  ] as const) {
    it(`${memberEpoch < 0 ? 'repeats' : 'lets the client repeat'} a ${request} whose result is lost`, async () => {
      const { clock, outcome, handled } = open((sent) =>
        handled.length === 1 ? new Promise(() => {}) : succeed(sent),
      );
      const result = outcome('StreamsGroupHeartbeat', { groupId, memberEpoch });
      await clock.advance(callTimeoutMs(apis.StreamsGroupHeartbeat.key) + 1_000);
      expect([await result, handled.length]).to.deep.equal(expected);
    });
  }

  for (const when of ['before it is read', 'while it waits for an owner']) {
    it(`drops a heartbeat or a join, but no leave or commit, whose client disconnects ${when}`, async () => {
      const outcomes: string[] = [];
      for (const [api, body] of [
        ['StreamsGroupHeartbeat', { groupId, memberEpoch: 1 }],
        ['StreamsGroupHeartbeat', { groupId, memberEpoch: 0 }],
        ['JoinGroup', { groupId }],
        ['StreamsGroupHeartbeat', { groupId, memberEpoch: -1 }],
        ['OffsetCommit', { groupId }],
      ] as const) {
        const { clock, state, connection, outcome, handled } = open();
        connection.software = { name: 'apache-kafka-java', version: '4.4.0' };
        const disconnect = () => Object.assign(connection, { isClosedByClient: true });
        state.isOwnerServing = when === 'before it is read';
        if (state.isOwnerServing) disconnect();
        const result = outcome(api, body);
        await clock.advance(200);
        disconnect();
        state.isOwnerServing = true;
        await clock.advance(200);
        outcomes.push(`${await result} ${handled.length}`);
      }
      expect(outcomes).to.deep.equal(['close 0', 'close 0', 'close 0', 'NONE 1', 'NONE 1']);
    });
  }

  it('tells the owner that the client of a leave has disconnected', async () => {
    const { connection, outcome, remoteConnection } = open();
    const leave = () => outcome('StreamsGroupHeartbeat', { groupId, memberEpoch: -1 });
    connection.software = { name: 'apache-kafka-java', version: '4.4.0' };
    await leave();
    expect(remoteConnection().isClosedByClient).to.equal(false);
    Object.assign(connection, { isClosedByClient: true });
    await leave();
    expect(remoteConnection().isClosedByClient).to.equal(true);
  });

  it('tells the owner whether a failed upstream request may have been sent', async () => {
    const { near, outcome, forwarder, remoteConnection } = open();
    await outcome('OffsetCommit', { groupId });
    const link = forwarder.link(remoteConnection());
    const fault = () =>
      link.request('OffsetCommit', {}, 9, 'app').catch((error: UpstreamError) => error.fault);
    expect(await fault()).to.equal('unsupported');
    const inFlight = fault();
    near.channel.close('crashed');
    expect([await inFlight, await fault()]).to.deep.equal(['lost', 'unreachable']);
    expect(remoteConnection().isClosed).to.equal(true);
  });

  it("mirrors the client's session, and its close in both directions", async () => {
    const { clock, connection, outcome, remoteConnection } = open();
    await outcome('Heartbeat', { groupId });
    const { clientHost, listener, session } = connection;
    expect(remoteConnection()).to.deep.include({ clientHost, listener, session, isClosed: false });
    remoteConnection().closeSoon('expired');
    connection.session = { principal: 'User:alice', generation: 2, expiresAtMs: 1_800_000_000_000 };
    connection.isClosed = true;
    expect(await outcome('LeaveGroup', { groupId })).to.equal('NONE');
    await clock.settle();
    expect(remoteConnection()).to.deep.include({ session: connection.session, isClosed: true });
    expect(connection.closeReasons).to.deep.equal(['expired']);
  });
});
