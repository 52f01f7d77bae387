import { expect } from 'chai';
import { type ApiName, apis, decodeRequest, type RequestInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../../../src/wire/headers.ts';
import { Reader } from '../../../src/wire/reader.ts';
import { FakeCluster, UPSTREAM_HOST } from '../../support/fake-kafka/fake-cluster.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import type { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';

const HEARTBEAT = { groupId: 'g', memberId: 'm', memberEpoch: 1 };

describe('Gateway forwarding', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  beforeEach(async () => {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, 2);
    cluster.setTopic('in', 2);
    running = await openGateway(cluster, clock);
  });

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  function addressOf(nodeId: number) {
    return { host: '127.0.0.1', port: running.port(nodeId) };
  }

  /** Sends every advertised version and checks that no response leaks an upstream address. */
  async function callEveryVersion<N extends ApiName>(
    client: WireClient,
    name: N,
    buildBody: (version: number) => RequestInput<N>,
  ) {
    const advertised = await client.call('ApiVersions', 0, {});
    const range = advertised.apiKeys.find(({ apiKey }) => apiKey === apis[name].key);
    if (range === undefined) throw new Error(`${name} is not advertised`);
    const responses = [];
    for (let version = range.minVersion; version <= range.maxVersion; version++) {
      client.write(client.request(name, version, buildBody(version)));
      const [frame] = await client.take(1);
      if (frame === undefined) throw new Error(`No response to ${name} v${version}`);
      expect(findLeaks(frame), `${name} ${version}`).to.deep.equal([]);
      responses.push(decodeResponseFrame(name, version, frame));
    }
    expect(responses.length).to.be.greaterThan(0);
    return responses;
  }

  function findLeaks(frame: Buffer): string[] {
    const leaks = frame.includes(UPSTREAM_HOST) ? [UPSTREAM_HOST] : [];
    for (const { port } of cluster.brokers) {
      const bytes = Buffer.alloc(4);
      bytes.writeInt32BE(port);
      if (frame.includes(bytes)) leaks.push(String(port));
    }
    return leaks;
  }

  it('rewrites addresses in every Metadata version', async () => {
    const client = await running.client('bootstrap');
    const responses = await callEveryVersion(client, 'Metadata', (version) =>
      version === 0 ? {} : { topics: [{ name: 'in' }] },
    );
    for (const { brokers } of responses) {
      expect(brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port }))).to.deep.equal([
        { nodeId: 1, ...addressOf(1) },
        { nodeId: 2, ...addressOf(2) },
      ]);
    }
    expect(responses.at(-1)?.topics[0]?.partitions.map(({ leaderId }) => leaderId)).to.deep.equal([
      1, 1,
    ]);
  });

  it('rewrites addresses in every FindCoordinator version', async () => {
    cluster.coordinatorId = 2;
    const client = await running.client(1);
    const responses = await callEveryVersion(client, 'FindCoordinator', (version) =>
      version < 4 ? { key: 'g' } : { coordinatorKeys: ['g'] },
    );
    for (const response of responses) {
      const { nodeId, host, port } = response.coordinators[0] ?? response;
      expect({ nodeId, host, port }).to.deep.equal({ nodeId: 2, ...addressOf(2) });
    }
  });

  it('leaves a "no coordinator" result unchanged', async () => {
    cluster.broker(1).on('FindCoordinator', ({ coordinatorKeys: [key = ''] }) => ({
      coordinators: [
        { key, nodeId: -1, host: '', port: -1, errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE },
      ],
    }));
    const client = await running.client(1);
    const response = await client.call('FindCoordinator', 6, { coordinatorKeys: ['g'] });
    expect(response.coordinators[0]).to.deep.equal({
      key: 'g',
      nodeId: -1,
      host: '',
      port: -1,
      errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
      errorMessage: '',
    });
  });

  describe('while the brokers name no coordinator', () => {
    /** Makes one lookup per step: `x` fails, `o` succeeds, and `-` succeeds for another key. */
    async function warningsAfter(steps: string, stepMs: number, keyType = 0, version = 6) {
      const client = await running.client(1);
      for (const step of steps) {
        const key = step === '-' ? 'other' : 'g';
        const errorCode = step === 'x' ? ERROR_CODES.COORDINATOR_NOT_AVAILABLE : ERROR_CODES.NONE;
        const result = { nodeId: -1, host: '', port: -1, errorCode };
        const isBatched = version >= 4;
        cluster
          .broker(1)
          .on('FindCoordinator', () =>
            isBatched ? { coordinators: [{ key, ...result }] } : result,
          );
        await client.call(
          'FindCoordinator',
          version,
          isBatched ? { keyType, coordinatorKeys: [key] } : { keyType, key },
        );
        await clock.advance(stepMs);
      }
      return running.log
        .texts('warn')
        .flatMap((text) => text.match(/\S+replication\.factor/) ?? []);
    }

    for (const [keyType, version, setting] of [
      [0, 6, 'offsets.topic.replication.factor'],
      [1, 3, 'transaction.state.log.replication.factor'],
    ] as const) {
      it(`warns of ${setting} after 15 s, and not for each lookup`, async () => {
        expect(await warningsAfter('x-x-x', 3_000, keyType, version)).to.deep.equal([]);
        expect(await warningsAfter('xxx', 3_000, keyType, version)).to.deep.equal([setting]);
      });
    }

    it('does not add up errors that a success or a long pause separates', async () => {
      expect(await warningsAfter('xxxxoxxxxo', 3_000)).to.deep.equal([]);
      expect(await warningsAfter('xx', 16_000)).to.deep.equal([]);
    });
  });

  it('rewrites addresses in DescribeCluster and hides the controllers', async () => {
    const client = await running.client(1);
    const responses = await callEveryVersion(client, 'DescribeCluster', () => ({}));
    for (const { brokers } of responses) {
      expect(brokers.map(({ brokerId, host, port }) => ({ brokerId, host, port }))).to.deep.equal([
        { brokerId: 1, ...addressOf(1) },
        { brokerId: 2, ...addressOf(2) },
      ]);
    }
    const rejected = await client.call('DescribeCluster', 2, { endpointType: 2 });
    expect(rejected.errorCode).to.equal(ERROR_CODES.MISMATCHED_ENDPOINT_TYPE);
    expect((await client.call('DescribeCluster', 2, { endpointType: 9 })).errorCode).to.equal(
      ERROR_CODES.UNSUPPORTED_ENDPOINT_TYPE,
    );
  });

  it('rewrites leader addresses in Produce responses', async () => {
    cluster.broker(1).on('Produce', (_, { apiVersion }) => ({
      responses: [{ partitionResponses: [{ errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER }] }],
      ...(apiVersion >= 10
        ? { nodeEndpoints: cluster.nodes().map((node) => ({ ...node, rack: null })) }
        : {}),
    }));
    const client = await running.client(1);
    const responses = await callEveryVersion(client, 'Produce', () => ({ acks: -1 }));
    expect(responses.at(-1)?.nodeEndpoints).to.deep.equal([
      { nodeId: 1, ...addressOf(1), rack: null },
      { nodeId: 2, ...addressOf(2), rack: null },
    ]);
  });

  it('opens a listener for a new broker before advertising it', async () => {
    const client = await running.client(1);
    await cluster.add(clock, 7);
    cluster.coordinatorId = 7;
    const { coordinators } = await client.call('FindCoordinator', 6, { coordinatorKeys: ['g'] });
    expect(coordinators[0]?.port).to.equal(running.port(7));
    const seventh = await running.client(7);
    await seventh.call('ApiVersions', 4, { clientSoftwareName: 'c', clientSoftwareVersion: '1' });
    await seventh.call('Metadata', 12, { topics: [] });
    const clientIds = cluster
      .broker(7)
      .received.filter(({ name }) => name === 'Metadata')
      .map(({ clientId }) => clientId);
    expect(clientIds.filter((clientId) => clientId !== 'headgate')).to.have.length(1);
  });

  it('sends local and upstream responses in request order', async () => {
    const pending: (() => void)[] = [];
    cluster
      .broker(1)
      .on('ListOffsets', () => new Promise((resolve) => pending.push(() => resolve({}))));
    running.groups.states.set('g', 'Stable');
    const client = await running.client(1);
    client.write(
      Buffer.concat([
        client.request('ListOffsets', 6, { replicaId: -1 }),
        client.request('StreamsGroupHeartbeat', 1, HEARTBEAT),
        client.request('ListOffsets', 6, { replicaId: -1 }),
        client.request('StreamsGroupHeartbeat', 1, HEARTBEAT),
      ]),
    );
    await waitFor(
      'the requests and heartbeats',
      () => pending.length === 2 && running.groups.heartbeats.length === 2,
    );
    await clock.settle();
    expect(client.frames).to.have.length(0);
    pending[1]?.();
    await clock.settle();
    expect(client.frames).to.have.length(0);
    pending[0]?.();
    expect((await client.take(4)).map((frame) => frame.readInt32BE(0))).to.deep.equal([0, 1, 2, 3]);
  });

  it('preserves the client id, version and body', async () => {
    cluster.broker(1).on('ListOffsets', () => ({ throttleTimeMs: 17 }));
    const client = await running.client(1);
    const body = { topics: [{ name: 'in', partitions: [{ timestamp: -1n }] }] };
    const response = await client.call('ListOffsets', 9, body);
    expect(response.throttleTimeMs).to.equal(17);
    const [seen] = cluster.broker(1).received.filter(({ name }) => name === 'ListOffsets');
    expect(seen?.clientId).to.equal('c');
    expect(seen?.version).to.equal(9);
    const frame = encodeRequestFrame('ListOffsets', 9, { correlationId: 0, clientId: 'c' }, body);
    const sent = decodeRequest('ListOffsets', 9, new Reader(frame.subarray(4), 12));
    expect(seen?.body).to.deep.equal(sent);
  });

  for (const [version, transactionalId] of [
    [2, null],
    [3, null],
    [8, 't'],
    [9, null],
    [13, 't'],
  ] as const) {
    it(`expects no response to Produce v${version} with acks=0 and transactional id ${transactionalId}`, async () => {
      const produced: number[] = [];
      const { versions } = cluster.broker(1);
      cluster.broker(1).versions = new Map([...versions, [apis.Produce.key, { min: 0, max: 13 }]]);
      cluster.broker(1).onFrame(apis.Produce.key, ({ apiVersion }) => {
        produced.push(apiVersion);
        return 'none';
      });
      // Restart the broker to make the gateway renegotiate versions.
      await cluster.broker(1).stop();
      await cluster.broker(1).restart();
      const client = await running.client(1);
      await client.call('ApiVersions', 0, {});
      const nullClient = { correlationId: 50, clientId: null };
      const request =
        version === 2
          ? Buffer.from('0000001600000002000000320001630000000000100000000000', 'hex')
          : encodeRequestFrame('Produce', version, nullClient, { transactionalId, acks: 0 });
      client.write(
        Buffer.concat([request, client.request('Metadata', 12, { topics: [] }), request]),
      );
      const [response] = await client.take(1);
      expect(response?.readInt32BE(0)).to.equal(1);
      await waitFor('2 Produce requests', () => produced.length === 2);
      expect(produced).to.deep.equal([version, version]);
    });
  }

  it('delivers received responses before disconnecting the client after an upstream close', async () => {
    cluster.broker(1).on('ListOffsets', () => ({}));
    cluster.broker(1).on('OffsetForLeaderEpoch', () => 'close');
    const client = await running.client(1);
    client.write(
      Buffer.concat([
        client.request('ListOffsets', 6, {}),
        client.request('OffsetForLeaderEpoch', 4, {}),
        client.request('ListOffsets', 6, {}),
      ]),
    );
    await client.closed;
    expect(client.frames.map((frame) => frame.readInt32BE(0))).to.deep.equal([0]);
  });

  it('disconnects the client after an upstream close with no request in flight', async () => {
    const client = await running.client(1);
    await client.call('Metadata', 12, { topics: [] });
    await cluster.broker(1).stop();
    await client.closed;
    expect(client.frames).to.have.length(0);
  });

  it('reopens an upstream connection that was closed while idle', async () => {
    const client = await running.client(1);
    await client.call('Metadata', 12, { topics: [] });
    await clock.advance(60_000);
    await cluster.broker(1).stop();
    await cluster.broker(1).restart();
    await clock.settle();
    running.groups.states.set('g', 'Stable');
    expect((await client.call('StreamsGroupHeartbeat', 1, HEARTBEAT)).errorCode).to.equal(
      ERROR_CODES.NONE,
    );
    expect((await client.call('Metadata', 12, { topics: [] })).brokers).to.have.length(2);
  });

  it('completes the requests of a disconnected client before closing upstream', async () => {
    let respond = (): void => undefined;
    cluster.broker(1).on(
      'ListOffsets',
      () =>
        new Promise((resolve) => {
          respond = () => resolve({});
        }),
    );
    const client = await running.client(1);
    const before = cluster.broker(1).connections;
    client.write(client.request('ListOffsets', 6, {}));
    await client.flushed();
    client.destroy();
    await waitFor(
      'the ListOffsets request',
      () => cluster.broker(1).requests('ListOffsets').length === 1,
    );
    expect(cluster.broker(1).connections).to.equal(before + 1);
    respond();
    await waitFor('the connection to close', () => cluster.broker(1).connections === before);
  });

  it('closes the upstream connection of a disconnected client if the broker hangs', async () => {
    const broker = cluster.broker(1);
    let isUpstreamOpen = true;
    let respond = (): void => undefined;
    broker.on('ListOffsets', (_, { connection }) => {
      connection.onClose(() => {
        isUpstreamOpen = false;
      });
      return new Promise((resolve) => {
        respond = () => resolve('none');
      });
    });
    const client = await running.client(1);
    client.write(client.request('ListOffsets', 6, {}));
    await waitFor('the ListOffsets request', () => broker.requests('ListOffsets').length === 1);
    client.socket.resetAndDestroy();
    await waitFor('the connection to close', () => running.listeners.get(1)?.connections === 0);
    await new Promise(setImmediate);
    await clock.advance(5_000);
    // The fake broker acts on the close only when its handler has finished.
    respond();
    await waitFor('the upstream connection to close', () => !isUpstreamOpen);
  });

  it("gives each client its own connection to the listener's broker", async () => {
    cluster.broker(1).on('ListOffsets', () => ({}));
    cluster.broker(2).on('ListOffsets', () => ({}));
    for (const nodeId of [1, 1, 2, 2] as const) {
      await (await running.client(nodeId)).call('ListOffsets', 6, {});
    }
    for (const nodeId of [1, 2]) {
      const used = cluster.broker(nodeId).received.filter(({ name }) => name === 'ListOffsets');
      expect(new Set(used.map(({ connection }) => connection)).size).to.equal(2);
    }
  });

  it("reports the client's software name upstream", async () => {
    const client = await running.client(1);
    await client.call('ApiVersions', 4, {
      clientSoftwareName: 'their-client',
      clientSoftwareVersion: '9.9',
    });
    await client.call('Metadata', 12, { topics: [] });
    const softwareNames = cluster
      .broker(1)
      .requests('ApiVersions')
      .map((body) => body.clientSoftwareName);
    expect(softwareNames.at(-1)).to.equal('their-client');
  });

  it('stops reading from the broker while the client is not reading', async () => {
    const response = Buffer.alloc(1 << 19);
    let responseCount = 0;
    cluster.broker(1).onFrame(apis.Fetch.key, ({ correlationId }) => {
      responseCount += 1;
      const frame = Buffer.from(response);
      frame.writeInt32BE(frame.length - 4, 0);
      frame.writeInt32BE(correlationId, 4);
      return frame;
    });
    const client = await running.client(1);
    client.socket.pause();
    const requests = Array.from({ length: 100 }, () => client.request('Fetch', 15, {}));
    client.write(Buffer.concat(requests));
    await waitFor('a response', () => responseCount > 0);
    let seen = 0;
    for (let quiet = 0; quiet < 50; quiet = seen === responseCount ? quiet + 1 : 0) {
      seen = responseCount;
      await clock.settle();
    }
    // The exact count depends on the operating system's socket buffers.
    expect(responseCount).to.be.within(1, 60);
    client.socket.resume();
    const frames = await client.take(100);
    expect(frames.map((frame) => frame.readInt32BE(0))).to.deep.equal(requests.map((_, id) => id));
  });
});
