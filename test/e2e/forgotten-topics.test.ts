import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { NO_KNOWN_TOPICS } from '../../machines/model/known-topics.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeIo } from '../support/fake-io.ts';
import { offsetKey, STREAMS_METADATA } from '../support/fake-kafka/committed-offsets.ts';
import { CHANGELOG, GROUP, runCountingGroup } from '../support/gateway/counting-group.ts';
import { FakeDeployment, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { answered, runs, stopIn } from '../support/gateway/stateful-group.ts';
import { waitFor } from '../support/wait-for.ts';

const LOST = 'A changelog was deleted';
const ALL_OPERATIONS = 0xffff;

describe('a stopped group', () => {
  const io = new FakeIo();
  let deployment: FakeDeployment;
  let folder: string;
  let server: TestInstance;

  const broker = () => deployment.cluster.broker(1);
  const storedGroup = () => waitFor('the group', async () => server.coordinator.view(GROUP)?.group);
  const serve = async (name: string, store = 'level') => {
    server = await deployment.start({ store, 'data.dir': join(folder, name) });
  };
  const run = async (...args: string[]) => expect(await io.run(...args), io.errors).to.equal(0);
  const deleteTopics = (...flags: string[]) =>
    io.run(
      ...['groups', 'delete-internal-topics', GROUP, ...flags],
      `--bootstrap=${formatHostPort(server.address)}`,
    );
  const failDeletions = (errorCode: number) =>
    broker().on('DeleteTopics', ({ topicNames }) => ({
      responses: topicNames.map((name) => {
        deployment.cluster.topics.delete(name);
        return { name, errorCode };
      }),
    }));
  const commits = () => {
    const { offsets, offsetMetadata } = deployment.cluster.group(GROUP);
    return [...offsets].map(([key, offset]) => [offset, offsetMetadata.get(key)]);
  };
  function commitAsApplication(partition: number, offset: bigint): void {
    const { offsets, offsetMetadata } = deployment.cluster.group(GROUP);
    offsets.set(offsetKey('in', partition), offset);
    offsetMetadata.set(offsetKey('in', partition), STREAMS_METADATA);
  }
  async function runAndStop(): Promise<void> {
    expect(await runCountingGroup(server.address)).to.equal('ran');
    await waitFor(
      'the stop',
      async () => (await storedGroup()).knownTopics.offsetsAtStop ?? undefined,
    );
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'headgate-'));
    deployment = await FakeDeployment.open({ 'group.streams.initial.rebalance.delay.ms': '0' });
    const { brokers, clusterId } = deployment.cluster;
    for (const each of brokers)
      each.on('DescribeCluster', () => ({
        clusterId,
        clusterAuthorizedOperations: ALL_OPERATIONS,
      }));
    failDeletions(ERROR_CODES.NONE);
    await serve('data');
    await runAndStop();
  });
  afterEach(async () => {
    await deployment.close();
    await rm(folder, { recursive: true });
  });

  describe('after groups delete-internal-topics', () => {
    it('starts at once, because all its offsets were committed again without metadata', async () => {
      commitAsApplication(1, 7n);
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(io.errors).to.equal(
        "Deleted the topics. Delete each instance's local state before it starts again.\n",
      );
      expect(commits()).to.deep.equal([
        [5n, ''],
        [7n, ''],
      ]);
      expect(await runCountingGroup(server.address)).to.equal('ran');
    });

    it('keeps its commits while a changelog remains, and starts after the printed command', async () => {
      const second = 'orders-sums-changelog';
      const stateChangelogTopics = [CHANGELOG, second].map((name) => ({ name }));
      const subtopologies = [{ subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics }];
      const connection = await deployment.connect(server.address);
      const member = () =>
        new ScriptedMember(connection, { groupId: GROUP, topology: { epoch: 0, subtopologies } });
      const first = member();
      await runs(first);
      await first.leave();
      await waitFor(
        'the stop',
        async () => (await storedGroup()).knownTopics.offsetsAtStop ?? undefined,
      );
      expect(await deleteTopics('--execute', `--topic=${second}`), io.errors).to.equal(0);
      const command = `groups accept-loss orders --topic ${second}`;
      expect(io.errors).to.contain(
        `was not reset. To let it start without the missing topics, run "headgate ${command}".`,
      );
      expect(commits()).to.deep.equal([[5n, STREAMS_METADATA]]);
      expect(stopIn(await answered(() => member().join()))).to.contain(LOST);
      await run(...command.split(' '), '--execute', `--admin=${server.adminUrl}`);
      await runs(member());
    });

    it('forgets a topic that was already lost, but not in a dry run', async () => {
      deployment.cluster.topics.delete(CHANGELOG);
      expect(await runCountingGroup(server.address)).to.contain(LOST);
      expect(await deleteTopics(), io.errors).to.equal(0);
      expect(io.errors).to.contain('Add --execute to let the group start');
      expect(await runCountingGroup(server.address)).to.contain(LOST);
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(await runCountingGroup(server.address)).to.equal('ran');
    });

    it('starts if it has no offsets', async () => {
      deployment.cluster.group(GROUP).offsets.clear();
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(deployment.cluster.group(GROUP).offsets.size).to.equal(0);
      expect(await runCountingGroup(server.address)).to.equal('ran');
    });

    it('forgets nothing if a deletion has failed or was refused, until it is repeated', async () => {
      // The brokers delete the topic in spite of the error.
      failDeletions(ERROR_CODES.REQUEST_TIMED_OUT);
      expect(await deleteTopics('--execute')).to.equal(1);
      expect(await deleteTopics('--execute', '--topic=in', `--topic=${CHANGELOG}`)).to.equal(1);
      expect(await runCountingGroup(server.address)).to.contain(LOST);
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(await runCountingGroup(server.address)).to.equal('ran');
    });

    it('starts after the printed command if the user may not commit', async () => {
      const errorCode = ERROR_CODES.GROUP_AUTHORIZATION_FAILED;
      broker().on('OffsetCommit', () => ({
        topics: [{ name: 'in', partitions: [{ partitionIndex: 0, errorCode }] }],
      }));
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(deployment.cluster.topics.has(CHANGELOG)).to.equal(false);
      expect(io.errors).to.match(/Warning: Headgate may refuse .*The user needs READ on the group/);
      const [, command = ''] = /run "headgate (.*)"/.exec(io.errors) ?? [];
      deployment.cluster.restoreHandlers();
      await run(...command.split(' '), `--admin=${server.adminUrl}`);
      expect(await runCountingGroup(server.address)).to.equal('ran');
    });

    it('keeps the offset of an open transaction', async () => {
      const { offsets } = deployment.cluster.kafka.coordinator;
      offsets.commit({ groupId: GROUP, key: 'in 0', offset: 9n }, offsets.beginTransaction());
      const commits = broker().requests('OffsetCommit').length;
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      expect(io.errors).to.contain('UNSTABLE_OFFSET_COMMIT');
      expect(broker().requests('OffsetCommit')).to.have.length(commits);
    });
  });

  it('is refused after any other deletion through the gateway', async () => {
    const connection = await deployment.connect(server.address);
    const request = { topicNames: [CHANGELOG], timeoutMs: 1_000 };
    await connection.request('DeleteTopics', request, { version: 5 });
    expect(await runCountingGroup(server.address)).to.contain(LOST);
  });

  it('starts without its state on a Headgate that does not know it, after the printed command', async () => {
    commitAsApplication(1, 0n);
    for (let count = 0; count < 5; count++)
      deployment.cluster.kafka.partition('in', 0).commit(Buffer.from('k'), Buffer.from('v'));
    await server.stop();
    deployment.cluster.topics.delete(CHANGELOG);
    await serve('spare');
    const [, command = ''] =
      /run "headgate (.*)"/.exec(await runCountingGroup(server.address)) ?? [];
    expect(command).to.equal('groups reset-offsets orders --all-topics --to-current --execute');
    await run(...command.split(' '), `--bootstrap=${formatHostPort(server.address)}`);
    expect(commits()).to.deep.equal([
      [5n, ''],
      [0n, ''],
    ]);
    expect(await runCountingGroup(server.address)).to.equal('ran');
  });

  describe('in a copy of the store that is older than a reset', () => {
    const transfer = (command: string, name: string) =>
      run(
        ...['store', command, `--data-dir=${join(folder, name)}`],
        `--upstream=${deployment.settings['upstream.bootstrap.servers']}`,
      );

    /** The application returns to the same offsets, so only the changelog's id shows the reset. */
    async function resetAndStopServer(): Promise<void> {
      expect(await deleteTopics('--execute'), io.errors).to.equal(0);
      await runAndStop();
      await server.stop();
    }

    async function expectToStartFrom(before: object): Promise<void> {
      const stored = await storedGroup();
      expect(stored).to.deep.equal({ ...before, knownTopics: NO_KNOWN_TOPICS });
      await runAndStop();
      deployment.cluster.topics.delete(CHANGELOG);
      expect(await runCountingGroup(server.address)).to.contain(LOST);
    }

    it('starts with the present ids after a restore, and keeps all else', async () => {
      const before = await storedGroup();
      await run('store', 'backup', join(folder, 'backup'), `--admin=${server.adminUrl}`);
      await resetAndStopServer();
      await run('store', 'restore', join(folder, 'backup'), join(folder, 'restored'));
      await serve('restored');
      await expectToStartFrom(before);
    });

    it('starts with the present ids after an import, which can be repeated', async () => {
      const before = await storedGroup();
      await server.stop();
      await serve('other');
      await runAndStop();
      await resetAndStopServer();
      await transfer('import', 'data');
      await transfer('import', 'data');
      await serve('unused', 'kafka');
      await expectToStartFrom(before);
    });

    it('starts with the present ids after an export', async () => {
      await server.stop();
      await serve('unused', 'kafka');
      await runAndStop();
      const before = await storedGroup();
      await transfer('export', 'exported');
      await resetAndStopServer();
      await serve('exported');
      await expectToStartFrom(before);
    });
  });
});
