import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import type { RequestInput } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { extended } from '../support/extended.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const names = (count: number) => Array.from({ length: count }, (_, index) => String(index));
const reading = (topic: string, subtopologies: number) => ({
  subtopologies: names(subtopologies).map((subtopologyId) => ({
    subtopologyId,
    sourceTopics: [topic],
  })),
});

function joinGroup(connection: ClientConnection, fields: RequestInput<'StreamsGroupHeartbeat'>) {
  return connection.request('StreamsGroupHeartbeat', {
    groupId: 'new',
    memberId: 'm',
    processId: 'p',
    rebalanceTimeoutMs: 300_000,
    topology: reading('in', 1),
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    ...fields,
  });
}

for (const mode of ['standalone', 'gateway']) {
  describe(`default limits with a 512 MB heap, in ${mode} mode`, function () {
    this.timeout(120_000);
    let folder: string;
    let cluster: FakeCluster | undefined;
    let server: HeadgateProcess;
    let connection: ClientConnection;
    let bystander: ScriptedMember;

    before(async () => {
      folder = await mkdtemp(join(tmpdir(), 'headgate-limits-'));
      const args = ['serve', '--data-dir', folder, '--port', '0', '--admin-port', 'off'];
      if (mode === 'gateway') {
        cluster = await FakeCluster.open(systemClock);
        args.push('--upstream', `127.0.0.1:${cluster.broker(1).port}`);
      }
      server = new HeadgateProcess(args, ['--max-old-space-size=512']);
      const address = await server.ready();
      connection = await ClientConnection.open(address, { clientId: 'large' });
      await createTopics(connection, { in: 2, wide: 10_000 });
      bystander = await ScriptedMember.connect({
        ...address,
        groupId: 'bystander',
        topics: ['in'],
      });
      expect((await bystander.join()).errorCode).to.equal(0);
    });

    afterEach('the bystander is served and no group was created', async () => {
      expect((await bystander.heartbeat()).errorCode).to.equal(0);
      expect((await describeGroups(['new']))[0]?.errorCode).to.equal(
        ERROR_CODES.GROUP_ID_NOT_FOUND,
      );
    });

    after(async () => {
      await server.kill('SIGKILL');
      await cluster?.stop();
      await rm(folder, { recursive: true, force: true });
    });

    async function describeGroups(groupIds: readonly string[]) {
      return (await connection.request('StreamsGroupDescribe', { groupIds })).groups;
    }

    it('closes the connection and logs the limit if the response cannot carry a message', async () => {
      const client = await WireClient.connect((await server.ready()).port);
      const topics = [{ name: 'in', partitionIndexes: Array(500_000).fill(0) }];
      client.write(client.request('OffsetFetch', 7, { groupId: 'new', topics }));
      expect(await client.take(1)).to.deep.equal([]);
      await server.waitForLine(server.err, /500001 list entries, but the limit is 500000/);
    });

    for (const [count, groupId, errorMessage] of [
      [
        1_000_000,
        'g',
        'The request has at least 1000000 list entries, but the limit is 500000 (request.entries.max)',
      ],
      [
        50_001,
        'g',
        'The request names 50001 resources, but the limit is 50000 (request.resources.max)',
      ],
      [10_000, 'bystander', 'The request names one group 10000 times, but the limit is 5'],
    ] as const) {
      it(`rejects a description of ${count} groups`, async () => {
        const [result] = await describeGroups(Array(count).fill(groupId));
        expect(result).to.include({ errorCode: ERROR_CODES.INVALID_REQUEST, errorMessage });
      });
    }

    it('rejects a request that is too large to decode', async () => {
      const [result] = await describeGroups(Array(1_200).fill('g'.repeat(30_000)));
      expect(result?.errorMessage).to.match(/has 36\d{6} bytes, but the limit is 33554432/);
    });

    it('rejects a small request with a very large response', async () => {
      const resources = names(50_000).map((resourceName) => ({ resourceType: 32, resourceName }));
      const { results } = await connection.request('DescribeConfigs', {
        resources,
        includeSynonyms: true,
      });
      expect(results[0]?.errorMessage).to.match(/response would have .* limit is 500000/);
    });

    it('rejects a topology with too many tasks', async () => {
      expect(await joinGroup(connection, { topology: reading('wide', 2_000) })).to.include({
        errorCode: ERROR_CODES.STREAMS_INVALID_TOPOLOGY,
        errorMessage: 'The topology has 20000000 tasks, but the limit is 100000 (group.tasks.max)',
      });
    });

    it('rejects a member with 6 MB of tags', async () => {
      const clientTags = names(200).map((key) => ({ key, value: 'v'.repeat(30_000) }));
      const { errorMessage } = await joinGroup(connection, { clientTags });
      expect(errorMessage).to.match(
        /about 6\d{6} bytes, but the limit is 131072 \(member.metadata/,
      );
    });

    if (mode === 'gateway') return;

    it('serves pipelined requests that are just within the limits', async () => {
      const responses = await Promise.all(names(4).map(() => describeGroups(names(50_000))));
      expect(responses.map(({ length }) => length)).to.deep.equal(Array(4).fill(50_000));
    });

    it('closes a connection when unfinished frames exceed the buffer limit', async () => {
      const { port } = await server.ready();
      const clients = await Promise.all(names(6).map(() => WireClient.connect(port)));
      const unfinished = Buffer.alloc(100_000_000);
      unfinished.writeInt32BE(unfinished.length);
      for (const client of clients) client.write(unfinished);
      await Promise.race(clients.map(({ closed }) => closed));
      await server.waitForLine(server.err, /buffer \d+ bytes, but the limit is 536870912/);
      expect((await bystander.heartbeat()).errorCode).to.equal(0);
      for (const client of clients) client.destroy();
    });

    it('suspends a group that partition growth takes beyond the task limit', async () => {
      await createTopics(connection, { growing: 1 });
      const member = new ScriptedMember(connection, {
        groupId: 'growing',
        topology: reading('growing', 20),
      });
      await member.join();
      await connection.request('CreatePartitions', {
        topics: [{ name: 'growing', count: 10_000, assignments: null }],
      });
      expect((await member.heartbeat()).status).to.deep.include({
        statusCode: 2,
        statusDetail: 'The topology has 200000 tasks, but the limit is 100000 (group.tasks.max)',
      });
    });

    it('counts the tasks of topics that a pattern matches', async () => {
      await createTopics(connection, { matched: 100_000 });
      const subtopologies = [
        ...reading('in', 1).subtopologies,
        { subtopologyId: '1', sourceTopicRegex: ['match.*'] },
      ];
      const { errorMessage } = await joinGroup(connection, { topology: { subtopologies } });
      expect(errorMessage).to.include('100002 tasks');
    });

    extended(() => {
      it('rejects a join or commit when 100,000 groups would exceed the memory budget', () =>
        checkGroupTooMany(server, /but the limit is \d+ \(group.state.max.bytes\)$/, () =>
          bystander.heartbeat(),
        ));
    });
  });
}

describe('the topics of a standalone server', function () {
  this.timeout(120_000);

  /** Creates topics until one is refused. Returns the refusal, and how many Metadata then lists. */
  function fill(heapMib: number, numPartitions: number) {
    return inTemporaryFolder(async (folder) => {
      const args = ['serve', '--data-dir', folder, '--port', '0', '--admin-port', 'off'];
      const server = new HeadgateProcess(args, [`--max-old-space-size=${heapMib}`]);
      try {
        const connection = await ClientConnection.open(await server.ready(), { clientId: 'c' });
        for (let batch = 0; batch < 30; batch++) {
          const { topics } = await connection.request('CreateTopics', {
            topics: names(5_000).map((index) => ({
              name: `topic-${batch}-${index}`,
              numPartitions,
              replicationFactor: 1,
            })),
          });
          const refused = topics.find(({ errorCode }) => errorCode !== 0);
          if (refused === undefined) continue;
          expect(refused.errorCode).to.equal(ERROR_CODES.POLICY_VIOLATION);
          const metadata = await connection.request('Metadata', { topics: null });
          return { message: refused.errorMessage, listed: metadata.topics.length };
        }
        return expect.fail('No topic was refused');
      } finally {
        await server.kill('SIGKILL');
      }
    });
  }

  for (const [heapMib, numPartitions, listed, message] of [
    [128, 30, 16_384, /16385 topics, but the limit is 16384\. .* --max-old-space-size/],
    [128, 100_000, 5, /600000 partitions, but the limit is 500000\. .* request.entries.max/],
    [1_024, 1, 100_000, /100001 topics, but the limit is 100000\. Delete unused topics\.$/],
  ] as const) {
    it(`end at ${listed} with ${numPartitions} partitions each and a ${heapMib} MB heap`, async () => {
      const result = await fill(heapMib, numPartitions);
      expect(result.message).to.match(message);
      expect(result.listed).to.equal(listed);
    });
  }
});

extended(() => {
  describe('default limits with a 1 GB heap', function () {
    this.timeout(120_000);

    it('rejects a join or commit that would create one group too many', () =>
      inTemporaryFolder(async (folder) => {
        const args = ['serve', '--data-dir', folder, '--port', '0', '--admin-port', 'off'];
        const server = new HeadgateProcess(args, ['--max-old-space-size=1024']);
        try {
          const address = await server.ready();
          await createTopics(await ClientConnection.open(address, { clientId: 'large' }), {
            in: 2,
          });
          await checkGroupTooMany(
            server,
            /^Cannot create the group: there would be 100001 groups, but the limit is 100000 \(groups.max\)$/,
          );
        } finally {
          await server.kill('SIGKILL');
        }
      }));
  });
});

/** Commits offsets for up to 100,000 groups, and expects that one more group is refused. */
async function checkGroupTooMany(
  server: HeadgateProcess,
  message: RegExp,
  afterBatch?: () => Promise<unknown>,
) {
  const address = await server.ready();
  const connection = await ClientConnection.open(address, { clientId: 'large' });
  const client = await WireClient.connect(address.port);
  const topics = [{ name: 'in', partitions: [{ committedOffset: 1n }] }];
  const existing = (await connection.request('ListGroups', {})).groups.length;
  const commits = names(100_000 - existing).map((groupId) =>
    client.request('OffsetCommit', 9, { groupId, topics }),
  );
  while (commits.length > 0) {
    const batch = commits.splice(0, 10_000);
    client.write(Buffer.concat(batch));
    await client.take(batch.length);
    await afterBatch?.();
  }
  const errorCode = ERROR_CODES.GROUP_MAX_SIZE_REACHED;
  const refusal = await joinGroup(connection, {});
  expect(refusal).to.include({ errorCode });
  expect(refusal.errorMessage).to.match(message);
  const response = await client.call('OffsetCommit', 9, { groupId: 'new', topics });
  expect(response.topics[0]?.partitions[0]).to.include({ errorCode });
}

describe('lowered limits', () => {
  afterEach(closeCoordinators);

  it('keep serving the stored groups that exceed them, but admit no new group', () =>
    inTemporaryFolder(async (folder) => {
      const original = await openCoordinator(folder);
      await createTopics(original.connection, { in: 2 });
      for (const groupId of ['a', 'b']) await joinGroup(original.connection, { groupId });
      await original.close();
      const lowered = await openCoordinator(folder, {
        'groups.max': '1',
        'group.tasks.max': '1',
        'member.metadata.max.bytes': '1',
      });
      for (const groupId of ['a', 'b']) {
        expect(await joinGroup(lowered.connection, { groupId })).to.deep.include({
          errorCode: 0,
          status: [],
          activeTasks: [{ subtopologyId: '0', partitions: [0, 1] }],
        });
      }
      const errorCode = ERROR_CODES.GROUP_MAX_SIZE_REACHED;
      expect(await joinGroup(lowered.connection, {})).to.include({
        errorCode,
        errorMessage:
          'Cannot create the group: there would be 3 groups, but the limit is 1 (groups.max)',
      });
      const { topics } = await (await WireClient.connect(lowered.running.address.port)).call(
        'OffsetCommit',
        9,
        { groupId: 'new', topics: [{ name: 'in', partitions: [{}] }] },
      );
      expect(topics[0]?.partitions[0]).to.include({ errorCode });
      await lowered.close();
    }));
});
