import { expect } from 'chai';
import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { DescribedGroup } from '../../machines/state/commands.ts';
import { createDispatch } from '../../src/server/dispatch.ts';
import { createStandalone } from '../../src/server/standalone.ts';
import { type ApiName, apiByKey, apis } from '../../src/wire/apis.ts';
import { decodeResponseFrame } from '../../src/wire/headers.ts';
import { IDLE_RESPONSE } from '../support/server/fake-group-coordinator.ts';
import { type OpenServer, openServer } from '../support/server/open-server.ts';
import { standaloneDependencies } from '../support/server/standalone-dependencies.ts';
import { WireClient } from '../support/server/wire-client.ts';

const DESCRIBED: DescribedGroup = {
  error: 'NONE',
  errorMessage: null,
  groupId: 'g',
  groupState: 'Stable',
  groupEpoch: 2,
  assignmentEpoch: 2,
  topology: { epoch: 0, subtopologies: [] },
  members: [],
  assignorName: 'sticky',
};

/** A coordinator in which one group is stable and everything succeeds. */
const STABLE_GROUP: Partial<GroupCoordinator> = {
  heartbeat: async () => IDLE_RESPONSE,
  describe: async (ids) => ids.map((groupId) => ({ ...DESCRIBED, groupId })),
  list: async () => ({
    error: 'NONE',
    groups: [{ groupId: 'g', protocolType: 'streams', groupState: 'Stable', groupType: 'streams' }],
  }),
  delete: async (ids) => ids.map((groupId) => ({ groupId, error: 'NONE', message: null })),
  commit: async ({ topics }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition }) => ({ partition, error: 'NONE' })),
    })),
  }),
  fetchOffsets: async () => ({ error: 'NONE', topics: [] }),
  deleteOffsets: async () => ({ error: 'NONE', topics: [] }),
  topicsDeleted: () => {},
  groupIds: () => ['g'],
  streamsGroup: async () => ({ error: 'NONE', state: 'Stable' }),
};

describe('createStandalone()', () => {
  let server: OpenServer;
  let client: WireClient;

  beforeEach(async () => {
    const dependencies = await standaloneDependencies(STABLE_GROUP, { topics: { in: 2 } });
    const standalone = createStandalone(dependencies);
    server = await openServer((log) =>
      createDispatch({
        handlers: standalone.handlers,
        versions: () => standalone.capabilities.versions,
        log,
      }),
    );
    client = await WireClient.connect(server.port);
  });

  afterEach(async () => {
    client.destroy();
    await server.listener.stop(0);
  });

  it('advertises the group and admin APIs but no record or transaction APIs', async () => {
    const { apiKeys, supportedFeatures, finalizedFeatures, finalizedFeaturesEpoch } =
      await client.call('ApiVersions', 4, {
        clientSoftwareName: 'x',
        clientSoftwareVersion: '1',
      });
    expect(apiKeys.map(({ apiKey }) => apiKey)).to.deep.equal([
      2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 32, 33, 37, 42, 44, 46, 47, 60, 68, 69,
      74, 75, 76, 77, 88, 89, 93,
    ]);
    const streams = { name: 'streams.version' };
    expect(supportedFeatures).to.deep.equal([{ ...streams, minVersion: 0, maxVersion: 1 }]);
    expect(finalizedFeatures).to.deep.equal([
      { ...streams, maxVersionLevel: 1, minVersionLevel: 1 },
    ]);
    expect(finalizedFeaturesEpoch).to.equal(0n);
  });

  it('responds to every version of every advertised API', async () => {
    const software = { clientSoftwareName: 'x', clientSoftwareVersion: '1' };
    const { apiKeys } = await client.call('ApiVersions', 4, software);
    for (const { apiKey, minVersion, maxVersion } of apiKeys) {
      const name = apiByKey(apiKey)?.name as ApiName;
      for (let version = minVersion; version <= maxVersion; version++) {
        const body = name === 'ApiVersions' && version >= 3 ? software : {};
        client.write(client.request(name, version, body));
        const [frame] = await client.take(1);
        if (frame === undefined)
          throw new Error(`${name} version ${version} closed the connection`);
        expect(
          () => decodeResponseFrame(name, version, frame),
          `${name} ${version}`,
        ).not.to.throw();
      }
    }
    expect(server.log.lines.filter(({ level }) => level === 'error')).to.deep.equal([]);
  });

  for (const [key, version, label] of [
    [apis.Produce.key, 9, 'Produce'],
    [apis.Fetch.key, 12, 'Fetch'],
    [apis.InitProducerId.key, 5, 'InitProducerId'],
    [9_999, 0, 'an unknown API key'],
    [apis.StreamsGroupHeartbeat.key, 2, 'a StreamsGroupHeartbeat version that is too new'],
    [apis.OffsetCommit.key, 1, 'an OffsetCommit version that is too old'],
  ] as const) {
    it(`S60 closes the connection on ${label}`, async () => {
      const bytes = Buffer.alloc(16);
      bytes.writeInt32BE(12);
      bytes.writeInt16BE(key, 4);
      bytes.writeInt16BE(version, 6);
      client.write(bytes);
      await client.closed;
      expect(client.frames).to.deep.equal([]);
      expect(server.log.nonDebugLines.map(({ text }) => text)).to.deep.equal([
        'Connection closed: bad request',
      ]);
    });
  }

  it('S57 rejects a count that exceeds the frame before allocating memory', async () => {
    const other = await WireClient.connect(server.port);
    const hugeCount = 'ffffffff07';
    const header = '005800010000000100016300';
    const member = '0267026d';
    // Member epoch, endpoint epoch, null instance id, null rack id, timeout and topology epoch.
    const join = `${header}${member}00000000ffffffff0000000493e00100000000`;
    const heartbeat = `${header}${member}00000002ffffffff0000ffffffffff`;
    const frames: Readonly<Record<string, string>> = {
      'tagged fields of the header': `0058000100000001000163${hugeCount}`,
      'bytes of the group id': `${header}${hugeCount}`,
      subtopologies: `${join}${hugeCount}`,
      'source topics': `${join}020230${hugeCount}`,
      'configs of a changelog': `${join}0202300101020263000000000000${hugeCount}`,
      'active tasks': `${heartbeat}${hugeCount}`,
      'partitions of a task': `${heartbeat}020230${hugeCount}`,
      'task offsets': `${heartbeat}00000000ff00${hugeCount}`,
      'tagged fields of the body': `${heartbeat}00000000ff00000000${hugeCount}`,
    };
    const heapBefore = process.memoryUsage().heapTotal;
    for (let round = 0; round < 25; round++) {
      for (const frame of Object.values(frames)) {
        const body = Buffer.concat([Buffer.from(frame, 'hex'), Buffer.alloc(20)]);
        const length = Buffer.alloc(4);
        length.writeInt32BE(body.length);
        const sender = await WireClient.connect(server.port);
        sender.write(Buffer.concat([length, body]));
        await sender.closed;
        expect(sender.frames).to.deep.equal([]);
      }
    }
    expect(process.memoryUsage().heapTotal - heapBefore).to.be.lessThan(200_000_000);
    const valid = { groupId: 'g', memberId: 'm', memberEpoch: 2 };
    expect((await other.call('StreamsGroupHeartbeat', 1, valid)).errorCode).to.equal(0);
    other.destroy();
    const { nonDebugLines: told } = server.log;
    expect(told).to.have.length(225);
    expect(told.every(({ level }) => level === 'info')).to.equal(true);
    // Each request must fail on its oversized count, not on an earlier field.
    for (const { fields } of told)
      expect(JSON.stringify(fields)).to.match(/declares|2147483646 bytes/);
  });

  it('S56 distinguishes a null task list (unchanged) from an empty one (no tasks)', async () => {
    const seen: unknown[] = [];
    const { calls, ...dependencies } = await standaloneDependencies({
      heartbeat: async (request) => {
        seen.push([request.activeTasks, request.standbyTasks, request.warmupTasks]);
        return IDLE_RESPONSE;
      },
    });
    const standalone = createStandalone(dependencies);
    const secondServer = await openServer((log) =>
      createDispatch({
        handlers: standalone.handlers,
        versions: () => standalone.capabilities.versions,
        log,
      }),
    );
    const member = await WireClient.connect(secondServer.port);
    const heartbeat = { groupId: 'g', memberId: 'm', memberEpoch: 2 };
    await member.call('StreamsGroupHeartbeat', 1, heartbeat);
    const empty = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
    await member.call('StreamsGroupHeartbeat', 1, { ...heartbeat, ...empty });
    expect(seen).to.deep.equal([
      [null, null, null],
      [[], [], []],
    ]);
    expect(calls).to.have.length(2);
    member.destroy();
    await secondServer.listener.stop(0);
  });

  it('submits pipelined heartbeats in order, even when the first carries a topology', async () => {
    const epochs: number[] = [];
    const dependencies = await standaloneDependencies({
      heartbeat: async ({ memberEpoch }) => {
        epochs.push(memberEpoch);
        return IDLE_RESPONSE;
      },
    });
    const { handlers, capabilities } = createStandalone(dependencies);
    const secondServer = await openServer((log) =>
      createDispatch({ handlers, versions: () => capabilities.versions, log }),
    );
    const member = await WireClient.connect(secondServer.port);
    const heartbeat = (memberEpoch: number, more: object = {}) =>
      member.request('StreamsGroupHeartbeat', 1, {
        groupId: 'g',
        memberId: 'm',
        memberEpoch,
        ...more,
      });
    const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }] };
    member.write(Buffer.concat([heartbeat(0, { topology }), heartbeat(2), heartbeat(-1)]));
    expect(await member.take(3)).to.have.length(3);
    expect(epochs).to.deep.equal([0, 2, -1]);
    member.destroy();
    await secondServer.listener.stop(0);
  });

  it('submits pipelined requests of different APIs in order', async () => {
    const dependencies = await standaloneDependencies(STABLE_GROUP, { topics: { in: 1 } });
    const { handlers, capabilities } = createStandalone(dependencies);
    const secondServer = await openServer((log) =>
      createDispatch({ handlers, versions: () => capabilities.versions, log }),
    );
    const sender = await WireClient.connect(secondServer.port);
    const heartbeat = { groupId: 'g', memberId: 'm' };
    const topics = [{ name: 'in', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }];
    sender.write(
      Buffer.concat([
        sender.request('OffsetCommit', 9, { ...heartbeat, generationIdOrMemberEpoch: 2, topics }),
        sender.request('StreamsGroupHeartbeat', 1, { ...heartbeat, memberEpoch: -1 }),
        sender.request('OffsetFetch', 9, { groups: [{ groupId: 'g', topics: null }] }),
        sender.request('StreamsGroupDescribe', 1, { groupIds: ['g'] }),
        sender.request('OffsetDelete', 0, { groupId: 'g', topics: [{ name: 'in' }] }),
        sender.request('ListGroups', 5, {}),
        sender.request('DeleteGroups', 2, { groupsNames: ['g'] }),
      ]),
    );
    expect(await sender.take(7)).to.have.length(7);
    expect(dependencies.calls.map(({ method }) => method)).to.deep.equal([
      'commit',
      'heartbeat',
      'fetchOffsets',
      'describe',
      'deleteOffsets',
      'list',
      'delete',
    ]);
    sender.destroy();
    await secondServer.listener.stop(0);
  });
});
