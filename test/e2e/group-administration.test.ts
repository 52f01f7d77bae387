import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Subtopology } from '../../machines/model/topology.ts';
import { AdminClient } from '../../src/client/admin.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import type { TopologyDescription } from '../../src/description/plugin-api.js';
import { toWire } from '../../src/description/wire-format.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { connectAdmin } from '../../src/library/client.ts';
import { encodeConsumerSubscription } from '../../src/wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { sourceSubtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { type Settings, startInProcess } from '../support/server/in-process-server.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

type Server = Awaited<ReturnType<typeof start>>;
const io = new FakeIo();
const ALL_OPERATIONS = 0xffff;
const changelogs = (...names: string[]) => ({
  stateChangelogTopics: names.map((name) => topicInfo(name)),
});

async function start(settings: Settings = {}) {
  const running = await startInProcess(
    { store: 'memory', 'assignor.threads': '1', ...settings },
    { processMetrics: false },
  );
  const connection = await running.connect('test');
  const client = await AdminClient.connect([running.address], { clientId: 'test' });
  const bootstrap = formatHostPort(running.address);
  const member = (groupId: string, fields: Partial<Subtopology>) =>
    new ScriptedMember(connection, { groupId, topology: topology(sourceSubtopology('0', fields)) });
  const enter = async (groupId: string, fields: Partial<Subtopology> = {}) => {
    const joining = member(groupId, fields);
    const response = await waitFor('the join', async () => {
      const result = await joining.join();
      return result.errorCode === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS ? undefined : result;
    });
    expectAccepted(response, 'join');
    return joining;
  };
  const topics = async () => (await client.listTopics()).map(({ name }) => name);
  return {
    client,
    connection,
    bootstrap,
    admin: `--admin=127.0.0.1:${running.adminAddress?.port}`,
    member,
    enter,
    topics,
    run: (line: string) => io.run('groups', ...line.split(' '), '--bootstrap', bootstrap),
    /** Leaves an empty group with this topology, and creates the topics that it names. */
    async stopped(
      groupId: string,
      fields: Partial<Subtopology>,
      description?: TopologyDescription,
    ) {
      const { sourceTopics, stateChangelogTopics } = sourceSubtopology('0', fields);
      const existing = await topics();
      for (const name of new Set([
        ...sourceTopics,
        ...stateChangelogTopics.map((each) => each.name),
      ]))
        if (!existing.includes(name)) await client.createTopic(name, 1);
      const joined = await enter(groupId, fields);
      if (description !== undefined) {
        const response = await connection.request('StreamsGroupTopologyDescriptionUpdate', {
          groupId,
          memberId: joined.memberId,
          topologyDescription: toWire(description),
        });
        expectAccepted(response, 'push');
      }
      await joined.leave();
    },
    async stop() {
      client.close();
      await running.stop();
    },
  };
}

async function withServer(settings: Settings, work: (server: Server) => Promise<void>) {
  const server = await start(settings);
  await work(server).finally(() => server.stop());
}

async function committedOf({ client }: Server, groupId: string): Promise<readonly string[]> {
  const offsets = await client.committedOffsets(groupId);
  return offsets.map(({ topic, partition, offset }) => `${topic}:${partition}=${offset}`).sort();
}

function describing({ global, sink }: { global?: string; sink?: string }): TopologyDescription {
  const node = { name: 'n', successors: [] };
  return {
    subtopologies: [{ id: '0', nodes: [{ ...node, type: 'sink', topic: sink ?? 'out' }] }],
    globalStores: [
      {
        source: { ...node, type: 'source', topics: [global ?? 'in'] },
        processor: { ...node, type: 'processor', stores: [] },
      },
    ],
  };
}

/** Expects `--execute` to give this reason and to delete nothing. */
async function expectRefusal(server: Server, args: string, reason: string): Promise<void> {
  const before = await server.topics();
  using _ticks = setInterval(() => io.errors.includes('Waiting for') && io.clock.advance(1_000), 1);
  expect(await server.run(`delete-internal-topics ${args} --execute`), io.output).to.equal(1);
  expect(io.output + io.errors).to.contain(reason);
  expect(await server.topics()).to.deep.equal(before);
}

describe('group administration on a standalone coordinator', () => {
  let server: Server;
  before(async () => {
    server = await start();
    await server.client.createTopic('in', 1);
  });
  after(() => server.stop());
  const commit = (groupId: string, topic: string) =>
    server.client.commitOffsets(groupId, [{ topic, partition: 0, offset: 7n }]);

  it('deletes internal topics only with --execute, and never a source that is a changelog', async () => {
    const source = 'a-table-changelog';
    const join = 'a-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic';
    await server.stopped('a', {
      sourceTopics: [source],
      ...changelogs(source, 'a-s-changelog', join),
    });
    const before = await server.topics();
    expect(await server.run('delete-internal-topics a'), io.errors).to.equal(0);
    expect(await server.topics()).to.deep.equal(before);
    await expectRefusal(server, `a --topic ${source}`, 'it is a source topic');
    await expectRefusal(server, 'a --topic in', 'does not declare it');
    expect(await server.run('delete-internal-topics a --execute --json')).to.equal(0);
    expect(JSON.parse(io.output)).to.deep.equal([
      { topic: join, status: 'deleted', reason: null },
      { topic: 'a-s-changelog', status: 'deleted', reason: null },
      { topic: source, status: 'skipped', reason: 'it is a source topic' },
    ]);
    expect(before.filter((name) => name !== join && name !== 'a-s-changelog')).to.deep.equal(
      await server.topics(),
    );
    expect(await server.run('delete-internal-topics a --execute')).to.equal(0);
    expect(io.errors).to.contain('no internal topics to delete');
  });

  it('deletes nothing if a changelog is foreign, until the others are named', async () => {
    await server.stopped('b', changelogs('payments-s-changelog', 'b-events', 'b-s-changelog'));
    await expectRefusal(server, 'b', '2 topics cannot be deleted safely');
    expect(await server.run('delete-internal-topics b --topic b-s-changelog --execute')).to.equal(
      0,
    );
    expect(await server.topics())
      .to.include('b-events')
      .and.not.include('b-s-changelog');
  });

  it('tells the topics of orders from those of orders-v2', async () => {
    await server.stopped('orders', changelogs('orders-v2-old-changelog', 'orders-s-changelog'));
    await server.stopped('orders-v2', changelogs('orders-v2-s-changelog'));
    await expectRefusal(server, 'orders', 'it may belong to group "orders-v2"');
    expect(await server.run('delete-internal-topics orders-v2 --execute')).to.equal(0);
    expect((await server.topics()).filter((name) => name.startsWith('orders'))).to.deep.equal([
      'orders-s-changelog',
      'orders-v2-old-changelog',
    ]);
  });

  const uses: readonly [string, string, (id: string, topic: string) => Promise<unknown>][] = [
    [
      'another group reads',
      'reads it',
      (id, topic) => server.stopped(`x${id}`, { sourceTopics: [topic] }),
    ],
    [
      'another group declares',
      'also names it',
      (id, topic) => server.stopped(`x${id}`, changelogs(topic)),
    ],
    ['another group has offsets for', 'reads it', (id, topic) => commit(`x${id}`, topic)],
    [
      "fills another group's global store",
      'reads it',
      (id, global) => server.stopped(`x${id}`, {}, describing({ global })),
    ],
    [
      'another group writes to',
      'also names it',
      (id, sink) => server.stopped(`x${id}`, {}, describing({ sink })),
    ],
    ['the group has read', 'has been a source topic', commit],
    [
      'the group writes output to',
      'output topic',
      (id, sink) => server.stopped(id, changelogs(sink), describing({ sink })),
    ],
  ];
  for (const [index, [use, reason, arrange]] of uses.entries()) {
    it(`does not delete a topic that ${use}`, async () => {
      const id = `use${index}`;
      await server.stopped(id, changelogs(`${id}-s-changelog`));
      await arrange(id, `${id}-s-changelog`);
      await expectRefusal(server, id, reason);
    });
  }

  it('does not delete a topic that a source pattern matches', async () => {
    await server.stopped('p', {
      sourceTopics: [],
      sourceTopicRegex: ['p-.*'],
      ...changelogs('p-s-changelog'),
    });
    await expectRefusal(server, 'p', 'add --admin');
    await expectRefusal(server, `p ${server.admin}`, 'the source pattern "p-.*" matches it');
    await server.stopped('xq', { sourceTopicRegex: ['q-.*'] });
    await server.stopped('q', changelogs('q-s-changelog'));
    await expectRefusal(server, `q ${server.admin}`, 'group "xq"');
  });

  it('deletes nothing of an unknown group, or of one that starts after the dry run', async () => {
    await expectRefusal(server, 'unknown', 'There is no streams group');
    await server.stopped('r', changelogs('r-s-changelog'));
    expect(await server.run('delete-internal-topics r')).to.equal(0);
    const member = await server.enter('r', changelogs('r-s-changelog'));
    await expectRefusal(server, 'r', 'it still has members');
    expect(await server.run('delete-offsets r --all-topics --execute')).to.equal(1);
    await member.leave();
  });

  it('deletes the selected offsets only with --execute', async () => {
    await server.stopped('o', {});
    await server.client.createTopic('other', 2);
    await Promise.all([commit('o', 'in'), commit('o', 'other')]);
    const committed = async () =>
      (await server.client.committedOffsets('o')).map(({ topic }) => topic);
    expect(await server.run('delete-offsets o --all-topics --export')).to.equal(0);
    expect(io.output).to.equal('in,0,7\nother,0,7\n');
    expect(await server.run('delete-offsets o --execute')).to.equal(2);
    expect(await server.run('delete-offsets o --topic other:0,1 --execute')).to.equal(1);
    expect(io.errors).to.contain('no committed offset for "other:1"');
    expect(await committed()).to.have.members(['in', 'other']);
    expect(await server.run('delete-offsets o --all-input-topics --execute')).to.equal(0);
    expect(await committed()).to.deep.equal(['other']);
  });

  it('lists groups by state', async () => {
    const member = await server.enter('waiting', { sourceTopics: ['absent'] });
    expect(await server.run('list --state not_ready,Stable --json')).to.equal(0);
    expect(JSON.parse(io.output).map(({ groupId }: { groupId: string }) => groupId)).to.deep.equal([
      'waiting',
    ]);
    expect(await server.run('list --state')).to.equal(0);
    expect(io.output).to.contain('waiting');
    expect(await server.run('list --state Running')).to.equal(2);
    await member.leave();
  });

  it("returns every field of a description from the library's describeGroup", async () => {
    const changelog = { name: 'd-s-changelog', replicationFactor: 1 };
    const topicConfigs = [{ key: 'cleanup.policy', value: 'compact' }];
    const fields = {
      stateChangelogTopics: [topicInfo(changelog.name, { ...changelog, topicConfigs })],
    };
    await server.stopped('d', fields, describing({}));
    const member = await server.enter('d', fields);
    const position = { subtopologyId: '0', partition: 0, offset: 5n };
    await member.heartbeat({ taskOffsets: [position], taskEndOffsets: [position] });
    const admin = await connectAdmin({ bootstrap: server.bootstrap });
    const group = await admin.describeGroup('d').finally(() => admin.close());
    expect(group).to.deep.include({
      topologyDescription: describing({}),
      topologyDescriptionStatus: 'AVAILABLE',
      authorizedOperations: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
    });
    expect(group.topology?.subtopologies).to.have.length(1);
    expect(group.topology?.subtopologies[0]).to.deep.include({
      subtopologyId: '0',
      sourceTopics: ['in'],
    });
    expect(group.topology?.subtopologies[0]?.stateChangelogTopics).to.deep.equal([
      { ...changelog, partitions: 1, configs: { 'cleanup.policy': 'compact' } },
    ]);
    const wire = (await server.client.describe('d')).group;
    expect(group.assignorName).to.equal(wire.assignorName);
    expect(group.members[0]).to.have.all.keys(Object.keys(wire.members[0] ?? {}));
    expect(group.members[0]?.taskOffsets).to.deep.equal([{ id: '0_0', ...position }]);
    await member.leave();
  });
});

describe('group administration with limited rights', () => {
  const RULES = 'allow User:* All group literal *\nallow User:* All topic literal *\n';
  const CLUSTER = 'allow User:* Describe cluster literal kafka-cluster\n';
  const withRules = (rules: string, work: (server: Server) => Promise<void>) =>
    inTemporaryFolder((folder) => {
      writeFileSync(join(folder, 'acls'), RULES + rules);
      return withServer({ 'acl.file': join(folder, 'acls') }, async (server) => {
        await server.stopped('g', changelogs('g-s-changelog'));
        await work(server);
      });
    });

  it('deletes no topic if groups may be hidden', () =>
    withRules('', (server) => expectRefusal(server, 'g', 'needs DESCRIBE on the cluster')));

  it('reports a denied deletion', () =>
    withRules(`${CLUSTER}deny User:* Delete topic literal *\n`, (server) =>
      expectRefusal(server, 'g', 'needs DELETE on the topic'),
    ));

  it('commits nothing if an undo may not delete an offset', () =>
    withRules('deny User:* Delete group literal g\n', (server) =>
      inTemporaryFolder(async (folder) => {
        const file = join(folder, 'undo.csv');
        writeFileSync(file, 'g-s-changelog,0,3\nin,0,none\n');
        await server.client.commitOffsets('g', [{ topic: 'in', partition: 0, offset: 7n }]);
        expect(await server.run(`reset-offsets g --from-file ${file} --execute`)).to.equal(1);
        expect(io.errors).to.contain('GROUP_AUTHORIZATION_FAILED');
        expect(await committedOf(server, 'g')).to.deep.equal(['in:0=7']);
      }),
    ));

  it('describes the other groups, but deletes no topic, if one cannot be described', () =>
    withRules(`${CLUSTER}deny User:* Describe group literal a\n`, async (server) => {
      await server.stopped('a', {});
      await expectRefusal(server, 'g', 'GROUP_AUTHORIZATION_FAILED');
      expect(await server.run('describe --all-groups')).to.equal(1);
      expect(io.output).to.contain('g-s-changelog');
      expect(io.errors).to.contain('Failed to describe 1 of 2 groups');
      await server.run('describe g --json');
      const single = JSON.parse(io.output);
      expect(await server.run('describe --all-groups --json')).to.equal(1);
      const [denied, described] = JSON.parse(io.output);
      expect(denied).to.have.all.keys('groupId', 'error');
      expect(described).to.deep.equal(single);
      expect([
        await server.run('describe'),
        await server.run('describe g --all-groups'),
      ]).to.deep.equal([2, 2]);
    }));
});

describe('group administration through a gateway', () => {
  let cluster: FakeCluster;
  let server: Server;
  before(async () => {
    cluster = await FakeCluster.open(new ManualClock());
    server = await start({ 'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}` });
  });
  beforeEach(() => {
    cluster.restoreHandlers();
    cluster.broker(1).on('DescribeCluster', () => ({
      clusterId: cluster.clusterId,
      clusterAuthorizedOperations: ALL_OPERATIONS,
    }));
    cluster.broker(1).on('DeleteTopics', ({ topicNames }) => ({
      responses: topicNames.map((name) =>
        cluster.topics.delete(name)
          ? { name }
          : { name, errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION },
      ),
    }));
  });
  after(async () => {
    await server.stop();
    await cluster.stop();
  });
  const subscribe = (groupId: string, ...topics: string[]) => {
    const metadata = encodeConsumerSubscription({ consumerVersion: 0, topics, userData: null });
    cluster.group(groupId).setMember({ memberId: 'm', protocols: [{ name: 'stream', metadata }] });
  };

  it('deletes no topic while the application runs as a classic group at the brokers', async () => {
    await server.stopped('a', changelogs('a-s-changelog'));
    subscribe('a', 'in');
    await expectRefusal(server, 'a', 'members that use the classic protocol');
    cluster.group('a').expireSessions();
    expect(await server.run('delete-internal-topics a --execute'), io.errors).to.equal(0);
    expect(await server.topics()).to.deep.equal(['in']);
  });

  it("deletes no topic while the application runs on the brokers' own coordinator", async () => {
    await server.stopped('n', changelogs('n-s-changelog'));
    const listAs = (groupState: string) =>
      cluster.broker(1).on('ListGroups', () => ({
        groups: [{ groupId: 'n', protocolType: 'streams', groupType: 'streams', groupState }],
      }));
    listAs('Stable');
    await expectRefusal(server, 'n', 'is running');
    listAs('Empty');
    expect(await server.run('delete-internal-topics n --execute'), io.errors).to.equal(0);
  });

  it("names the way out if the brokers' own coordinator has another streams group", async () => {
    await server.stopped('o', changelogs('o-s-changelog'));
    const other = { groupId: 'other', protocolType: 'streams', groupType: 'streams' };
    const listed = [{ ...other, groupState: 'Stable' }];
    cluster.broker(1).on('ListGroups', () => ({ groups: listed }));
    await expectRefusal(server, 'o', 'The streams group "other" is listed, but Headgate does not');
    expect(io.errors).to.contain('kafka-topics.sh');
    listed.pop();
    expect(await server.run('delete-internal-topics o --execute'), io.errors).to.equal(0);
  });

  it('deletes no topic that a classic group reads, may read or may own', async () => {
    await server.stopped('b-v2', changelogs('b-v2-s-changelog'));
    subscribe('reader', 'b-v2-s-changelog');
    await expectRefusal(server, 'b-v2', 'group "reader" reads it');
    cluster.group('reader').setMember({ memberId: 'm' });
    await expectRefusal(server, 'b-v2', 'unknown while it rebalances');
    cluster.groups.delete('reader');
    subscribe('b', 'in');
    await expectRefusal(server, 'b-v2', 'it may belong to group "b"');
  });

  it('waits for a group that rebalances, and then checks what it reads', async () => {
    await server.stopped('r', changelogs('r-s-changelog'));
    await server.client.commitOffsets('other', [{ topic: 'in', partition: 0, offset: 7n }]);
    for (const [topic, code] of [
      ['r-s-changelog', 1],
      ['in', 0],
    ] as const) {
      cluster.group('other').setMember({ memberId: 'm' });
      const running = server.run('delete-internal-topics r --execute');
      await waitFor(
        'the notice',
        () => io.errors.includes('rebalance of group "other"') || undefined,
      );
      subscribe('other', topic);
      await io.clock.advance(1_000);
      expect(await running, io.errors).to.equal(code);
      expect((await server.topics()).includes('r-s-changelog')).to.equal(code === 1);
    }
    cluster.groups.delete('other');
  });

  it('skips only the unknown subscriptions of a group that the user names', async () => {
    await server.stopped('s-v2', changelogs('s-v2-s-changelog'));
    const skipping = 's-v2 --skip-subscriptions busy';
    subscribe('busy', 's-v2-s-changelog');
    await expectRefusal(server, skipping, 'group "busy" reads it');
    for (const groupId of ['busy', 's']) cluster.group(groupId).setMember({ memberId: 'm' });
    await expectRefusal(server, 's-v2', 'name it with --skip-subscriptions');
    await expectRefusal(server, skipping, 'group "s" are unknown');
    await expectRefusal(server, `${skipping} --skip-subscriptions s`, 'may belong to group "s"');
    cluster.groups.delete('s');
    expect(await server.run(`delete-internal-topics ${skipping} --execute`), io.errors).to.equal(0);
    expect(await server.topics()).not.to.include('s-v2-s-changelog');
    cluster.groups.delete('busy');
  });

  it('deletes no topic if a member comes and goes during the checks', async () => {
    const fields = changelogs('c-s-changelog');
    await server.stopped('c', fields);
    cluster.broker(1).on('DescribeCluster', async () => {
      await (await server.enter('c', fields)).leave();
      return { clusterId: cluster.clusterId, clusterAuthorizedOperations: ALL_OPERATIONS };
    });
    await expectRefusal(server, 'c', 'it changed during the checks');
  });

  for (const [groupId, kind] of [
    ['undo', 'a streams group'],
    ['new', 'a group that has never run'],
  ] as const) {
    it(`undoes a reset of ${kind}, including a first commit`, () =>
      inTemporaryFolder(async (folder) => {
        const topic = `${groupId}-lines`;
        cluster.setTopic(topic, 2);
        for (const index of [0, 1]) cluster.kafka.partition(topic, index).endOffset = 100n;
        // The fake cluster returns only the offsets that a request names.
        const topics = [{ name: topic, topicId: '', partitionIndexes: [0, 1] }];
        cluster.broker(1).on('OffsetFetch', (body) =>
          cluster.kafka.handle('OffsetFetch', {
            ...body,
            groups: body.groups.map((group) => ({ ...group, topics })),
          }),
        );
        if (groupId === 'undo') await server.stopped(groupId, { sourceTopics: [topic] });
        await server.client.commitOffsets(groupId, [{ topic, partition: 0, offset: 7n }]);
        const file = join(folder, 'undo.csv');
        const reset = async (args: string) => {
          const code = await server.run(`reset-offsets ${groupId} ${args} ${file} --execute`);
          expect(code, io.errors).to.equal(0);
          return committedOf(server, groupId);
        };
        expect(await reset(`--topic ${topic} --to-latest --export-undo`)).to.deep.equal([
          `${topic}:0=100`,
          `${topic}:1=100`,
        ]);
        expect(await reset('--from-file')).to.deep.equal([`${topic}:0=7`]);
      }));
  }

  it('warns of a replication factor that differs from a declared one', async () => {
    const stateChangelogTopics = [3, 1, 0, -1].map((replicationFactor) =>
      topicInfo(`f${replicationFactor}`, { replicationFactor }),
    );
    await server.stopped('f', { stateChangelogTopics });
    expect(await server.run('describe f --json')).to.equal(0);
    expect(JSON.parse(io.output).internalTopics).to.deep.equal({
      mismatches: [{ topic: 'f3', config: 'replication.factor', expected: '3', actual: '1' }],
      error: null,
    });
  });
});

describe('empty.group.adopts.topology', () => {
  for (const [profile, value, error] of [
    ['kip', 'false', 'STREAMS_INVALID_TOPOLOGY_EPOCH'],
    ['kafka', 'true', 'NONE'],
  ] as const) {
    it(`=${value} responds to a changed topology with ${error} in the ${profile} profile`, () =>
      withServer(
        {
          'protocol.profile': profile,
          'empty.group.adopts.topology': value,
          'group.streams.initial.rebalance.delay.ms': '0',
        },
        async (server) => {
          await server.stopped('g', {});
          const response = await server.member('g', { sourceTopics: ['other'] }).join();
          expect(response.errorCode).to.equal(ERROR_CODES[error]);
        },
      ));
  }
});
