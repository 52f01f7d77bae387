import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { expect } from 'chai';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { extended } from '../support/extended.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  startSecureCluster,
} from '../support/kafka/secure-cluster.ts';
import { AuditedGateway } from '../support/migration/audited-gateway.ts';
import type { CountingApplication } from '../support/migration/counting-application.ts';
import { MigrationOperator, ScriptedGroup } from '../support/migration/scripted-group.ts';
import { classicJoin, PARTITIONS, TOPIC } from '../support/migration/scripted-members.ts';
import { startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { ADMIN_TOKEN_FLAGS } from '../support/security/admin-token.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { classicHistoryCases } from './classic-history-cases.ts';
import { migrationReadinessCases } from './migration-readiness-cases.ts';

/** Instance `a` has two threads, and `b` is a static member. */
const INSTANCES = { a: { threads: 2 }, b: { instanceId: 'b' } };

/** Declares a suite that has a gateway of its own, and stops the cluster that it registers. */
function suite(
  title: string,
  body: (context: {
    gateway: () => AuditedGateway;
    own: <T extends { stop(): Promise<void> }>(cluster: T) => T;
  }) => void,
): void {
  describe(`online migration ${title}`, function () {
    this.timeout(600_000);
    let gateway: AuditedGateway | undefined;
    let cluster: { stop(): Promise<void> } | undefined;

    before(function () {
      requireKafka(this);
    });

    afterEach(function () {
      if (this.currentTest?.isFailed()) console.log(gateway?.report);
    });

    after(async () => {
      await gateway?.destroy();
      await cluster?.stop();
    });

    body({
      gateway: () => (gateway ??= new AuditedGateway()),
      own: (started) => (cluster = started),
    });
  });
}

async function startClassic(
  app: CountingApplication,
  gateway: AuditedGateway,
): Promise<MigrationOperator> {
  const operator = new MigrationOperator(gateway, app.groupId);
  for (const name of ['a', 'b']) app.start(name, 'classic');
  await app.settled();
  await operator.reach('Upstream');
  return operator;
}

async function expectExactAfterHandBack(
  app: CountingApplication,
  operator: MigrationOperator,
): Promise<void> {
  await operator.reach('Upstream');
  await app.settled();
  const { counts, violations } = app.audit;
  const { commits } = counts;
  await operator.until('commits to the upstream group', () => counts.commits > commits + 10);
  const { actual, expected } = await app.finish();
  console.log(`      ${JSON.stringify({ ...counts, records: actual.records })}`);
  expect({ output: actual, violations }).to.deep.equal({ output: expected, violations: [] });
  expect(counts.grants).to.be.at.least(10);
}

suite('on Apache Kafka 4.4.0 with default settings', ({ gateway, own }) => {
  let cluster: string;
  let direct: WireClient;
  let roundTrip: Promise<void>;
  let group: ScriptedGroup | undefined;

  before(async () => {
    cluster = own(
      await startKafka('4.4.0', { 'offsets.retention.check.interval.ms': 500 }),
    ).address;
    await gateway().start('--upstream', cluster);
    direct = await WireClient.connect(Number(cluster.split(':')[1]));
    const topics = [TOPIC, 'other'].map((name) => ({
      name,
      numPartitions: PARTITIONS.length,
      replicationFactor: 1,
    }));
    await direct.call('CreateTopics', 5, { topics, timeoutMs: 30_000 });
    // The first lookup makes the broker create its offsets topic.
    await direct.call('FindCoordinator', 3, { key: 'any' });
    // The round trip runs beside the other tests, and the last test reports its result.
    roundTrip = runRoundTrip();
    roundTrip.catch(() => undefined);
  });

  afterEach(() => group?.kill());
  after(() => direct?.destroy());

  extended(() => classicHistoryCases(() => cluster));

  it('keeps the offsets of current and former topics, and keeps other members out', async () => {
    const groupId = 'protected';
    group = new ScriptedGroup(gateway(), groupId);
    const classic = group.classic('a');
    await group.sharing(classic);
    await classic.pause();
    // Version 4 sets a retention time, which applies only to topics that no member subscribes to.
    // The group reads only the first topic, and the second stands for that of a former topology.
    const names = [TOPIC, 'other'];
    const commit = async (fields: object) => {
      const { topics } = await direct.call('OffsetCommit', 4, {
        retentionTimeMs: 15_000n,
        ...fields,
        topics: names.map((name) => ({
          name,
          partitions: [{ partitionIndex: 0, committedOffset: 7n }],
        })),
      });
      expect(topics.map(({ partitions }) => partitions[0]?.errorCode)).to.deep.equal([
        ERROR_CODES.NONE,
        ERROR_CODES.NONE,
      ]);
    };
    await commit({ groupId, memberId: classic.memberId, generationIdOrMemberEpoch: classic.epoch });
    group.streams('s');
    await group.reach('Hosted');
    // The margin covers a check of the first group, whose timer can differ.
    await commit({ groupId: 'control', generationIdOrMemberEpoch: -1, retentionTimeMs: 17_000n });

    const offsetsOf = async (id: string) => {
      const { topics } = await direct.call('OffsetFetch', 5, {
        groupId: id,
        topics: names.map((name) => ({ name, partitionIndexes: [0] })),
      });
      return topics.map(({ partitions }) => partitions[0]?.committedOffset);
    };
    await group.until('the later offsets of an empty group to expire', async () =>
      (await offsetsOf('control')).every((offset) => offset === -1n),
    );
    expect(await offsetsOf(groupId)).to.deep.equal([7n, 7n]);

    const consumer = {
      groupId,
      memberId: randomUUID(),
      rebalanceTimeoutMs: 1_000,
      subscribedTopicNames: [TOPIC],
      topicPartitions: [],
    };
    expect([
      (await direct.call('JoinGroup', 7, { groupId, ...classicJoin() })).errorCode,
      (await direct.call('ConsumerGroupHeartbeat', 1, consumer)).errorCode,
      (await direct.call('DeleteGroups', 2, { groupsNames: [groupId] })).results[0]?.errorCode,
    ]).to.deep.equal([
      ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL,
      ERROR_CODES.GROUP_ID_NOT_FOUND,
      ERROR_CODES.NON_EMPTY_GROUP,
    ]);
  });

  it('is not held up by a client that has only fetched a member id', async () => {
    group = new ScriptedGroup(gateway(), 'pending');
    const classic = group.classic('a');
    await group.sharing(classic);
    const pending = group.classic('p', { sessionTimeoutMs: 600_000 });
    await pending.pause();
    expect(pending.memberId).to.not.equal('');
    await group.sharing(classic, group.streams('s'));
    await group.expectUnharmed(classic);
  });

  it('hands back a group that started with the streams protocol', async () => {
    group = new ScriptedGroup(gateway(), 'native');
    const members = await group.startHosted('native');
    await group.handBack();
    await group.reach('Upstream');
    await group.expectUnharmed(...members);
  });

  it('rolls an exactly-once application to the streams protocol and back under load', () =>
    roundTrip);

  async function runRoundTrip(): Promise<void> {
    const app = await gateway().deploy({
      groupId: 'app',
      cluster,
      shape: 'count',
      guarantee: 'exactly_once_v2',
      instances: INSTANCES,
    });
    const operator = await startClassic(app, gateway());
    await app.roll('streams');
    await app.roll('classic');
    await operator.handBack();
    await expectExactAfterHandBack(app, operator);
    expect(app.audit.counts.retriedCommits).to.equal(0);
  }
});

extended(() => {
  suite('of unusual applications on Apache Kafka 4.4.0', ({ gateway, own }) => {
    let cluster: string;
    before(async () => {
      cluster = own(await startKafka('4.4.0')).address;
      await gateway().start('--upstream', cluster);
    });
    migrationReadinessCases(gateway, () => cluster);
  });

  suite('on Apache Kafka 3.9.2 with 3.9.2 clients and standbys', ({ gateway, own }) => {
    it('waits for a direct member and fences a paused one, under exactly-once', async () => {
      const cluster = own(await startKafka('3.9.2')).address;
      await gateway().start('--upstream', cluster, '--set', 'group.streams.num.standby.replicas=1');
      const app = await gateway().deploy({
        groupId: 'app',
        cluster,
        shape: 'count',
        guarantee: 'exactly_once_v2',
        classicVersion: '3.9.2',
      });
      const operator = new MigrationOperator(gateway(), app.groupId);
      const config = { 'num.standby.replicas': 1, 'session.timeout.ms': 10_000 };
      app.start('a', 'classic', { config, bootstrap: cluster });
      app.start('b', 'classic', { config });
      await app.settled();
      app.start('c', 'streams');
      await operator.until('the reason', () =>
        /Member a-classic.*bootstrap\.servers/.test(app.audit.streamsError),
      );
      await app.settled(['a', 'b']);
      await app.stop('a');
      await app.settled();
      await app.whilePaused('b', () => app.settled(['c']));
      await app.settled();
      await app.stop('c');
      // Kafka Streams 3.9.2 cannot open the stores that release 4.4.0 wrote in the directory of `c`.
      app.start('a', 'classic', { config });
      await app.settled();
      await operator.handBack();
      await expectExactAfterHandBack(app, operator);
    });
  });

  suite('on a secured Apache Kafka 4.4.0', ({ gateway, own }) => {
    it('needs only the documented ACLs, under at-least-once', async () => {
      const secure = own(await startSecureCluster('4.4.0'));
      await secure.addAcls('headgate', GATEWAY_ACLS);
      await secure.addAcls('alice', applicationAcls('app', []));
      // The audit cannot read TLS, so this test uses the SASL_PLAINTEXT listener.
      const cluster = `127.0.0.1:${Number(secure.bootstrap.split(':')[1]) + 3}`;
      const configOf = (user: string) =>
        join(secure.directory, `clients/${user}-sasl_plaintext.properties`);
      await gateway().start(
        '--upstream',
        cluster,
        '--upstream-config',
        configOf('headgate'),
        '--set',
        'security.protocol=SASL_PLAINTEXT',
        ...ADMIN_TOKEN_FLAGS,
      );
      const app = await gateway().deploy({
        groupId: 'app',
        cluster,
        shape: 'count',
        guarantee: 'at_least_once',
        instances: INSTANCES,
        clientConfig: configOf('alice'),
      });
      const operator = await startClassic(app, gateway());
      await app.roll('streams');
      await app.roll('classic');
      await operator.handBack();
      await expectExactAfterHandBack(app, operator);
    });
  });

  suite('on Apache Kafka 3.9.2 with store=kafka', ({ gateway, own }) => {
    it("survives the loss of a mixed group's owner, under at-least-once", async () => {
      const cluster = own(await startKafka('3.9.2')).address;
      const flags = ['--upstream', cluster, '--set', 'store=kafka'];
      const owner = await gateway().start(...flags);
      const app = await gateway().deploy({
        groupId: 'app',
        cluster,
        shape: 'count',
        guarantee: 'at_least_once',
        instances: INSTANCES,
      });
      const operator = await startClassic(app, gateway());
      await app.roll('streams', ['a']);
      await owner.kill('SIGKILL');
      await Promise.all([gateway().start(...flags), gateway().start(...flags)]);
      await operator.reach('Hosted');
      await app.roll('streams', ['b']);
      await app.roll('classic');
      await operator.handBack();
      await expectExactAfterHandBack(app, operator);
    });
  });
});
