import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseAllDocuments } from 'yaml';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import { groupToken } from '../../src/admin/group-token.ts';
import type { ScalingResponse } from '../../src/admin/scaling-routes.ts';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { toWire } from '../../src/description/wire-format.ts';
import type { LagResponse } from '../../src/lag/types.ts';
import { Secret } from '../../src/lib/secret.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { projectRoot } from '../support/oracle.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';
import { counting } from '../topology-view/samples.ts';

const ADMIN_TOKEN = 'admin-secret-0123456789';

describe('the health of an application behind two instances', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let owner: TestInstance;
  /** Requires a token, and relays the requests about the owner's groups. */
  let other: TestInstance;
  let connection: ClientConnection;

  before(async () => {
    deployment = await FakeDeployment.open({
      'ha.peer.secret': '0123456789abcdef0123456789abcdef',
      'lag.sample.interval.ms': '1000',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
    });
    owner = await deployment.start();
    other = await deployment.start({ 'admin.token': ADMIN_TOKEN });
    other.get = async (path) => (await request(path, ADMIN_TOKEN)).json() as never;
    await deployment.balanced();
    connection = await deployment.connect(owner.address);
  });
  after(() => deployment.close());

  const request = (path: string, token: string) =>
    fetch(other.adminUrl + path, { headers: { authorization: `Bearer ${token}` } });
  const overview = (groupId: string) => other.get<OverviewResponse>(`/api/group?group=${groupId}`);
  const kinds = async (groupId: string) =>
    (await overview(groupId)).diagnosis.findings.map(({ kind }) => kind);
  const scrape = async () => parseSamples(await (await fetch(`${owner.adminUrl}/metrics`)).text());

  async function joinAndRun(member: ScriptedMember): Promise<void> {
    await waitFor('the join', async () => (await member.join()).errorCode === 0);
    await waitFor('the tasks', async () => {
      await member.acknowledge();
      return member.owned.activeTasks.length > 0;
    });
  }

  const commit = (groupId: string, { memberId, memberEpoch }: ScriptedMember, name = 'in') =>
    connection.request(
      'OffsetCommit',
      {
        groupId,
        memberId,
        generationIdOrMemberEpoch: memberEpoch,
        topics: [
          {
            name,
            partitions: [0, 1].map((partitionIndex) => ({ partitionIndex, committedOffset: 0n })),
          },
        ],
      },
      { version: 9 },
    );

  it('reports a missing output topic and an unsafe changelog, also as metrics', async () => {
    const groupId = groupOn(owner, 'topics');
    const changelog = {
      name: `${groupId}-store-changelog`,
      topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
    };
    deployment.cluster.kafka.createTopic(changelog.name, 2, { 'cleanup.policy': 'delete' });
    const subtopology = {
      subtopologyId: '0',
      sourceTopics: ['in'],
      stateChangelogTopics: [changelog],
    };
    const topology = { epoch: 0, subtopologies: [subtopology] };
    const member = new ScriptedMember(connection, { groupId, topology });
    await joinAndRun(member);
    await connection.request('StreamsGroupTopologyDescriptionUpdate', {
      groupId,
      memberId: member.memberId,
      topologyEpoch: 0,
      topologyDescription: toWire(counting('store')),
    });
    const hasSeries = async (kind: string) =>
      `headgate_group_findings{group="${groupId}",kind="${kind}",severity="warning"}` in
      (await scrape());
    await waitFor('the changelog', () => hasSeries('unsafeChangelog'));
    await waitFor('the missing topic', () => hasSeries('missingOutputTopic'));
    expect(await kinds(groupId)).to.include.members(['missingOutputTopic', 'unsafeChangelog']);
    deployment.cluster.setTopic('out', 1);
    await waitFor('the new topic', async () => !(await hasSeries('missingOutputTopic')));
  });

  it('reports deleted input in the diagnosis, the lag, the journal and the metrics', async () => {
    const groupId = groupOn(owner, 'deleted');
    deployment.cluster.setTopic('expiring', 2);
    const partition = deployment.cluster.kafka.partition('expiring', 1);
    const member = new ScriptedMember(connection, { groupId, topics: ['expiring'] });
    await joinAndRun(member);
    await commit(groupId, member, 'expiring');
    for (let record = 0; record < 50; record++) partition.put(Buffer.from('k'), Buffer.from('v'));
    const lag = () => other.get<LagResponse>(`/api/lag?group=${groupId}`);
    await waitFor('the backlog', async () => (await lag()).total.workRecords === 50);
    partition.deleteBefore(40n);
    const series = `headgate_group_deleted_records_total{group="${groupId}"}`;
    await waitFor('the metric', async () => (await scrape())[series] === 40);
    const text =
      '40 records may have been deleted unprocessed: offsets 0 to 39 in partition 1 of expiring';
    const { verdict, diagnosis } = await overview(groupId);
    expect(verdict).to.equal('Degraded');
    expect(diagnosis.findings[0]).to.deep.include({ kind: 'deletedRecords', tasks: ['0_1'] });
    expect(diagnosis.headline).to.include(`up to ${text}`);
    expect(await lag()).to.nested.include({ 'verdict.severity': 'warning', 'total.records': 10 });
    await waitFor('the journal entry', async () =>
      JSON.stringify(await other.get(`/groups/${groupId}/journal`)).includes(`Up to ${text}`),
    );
  });

  it('reports repeated rejoins until the member commits', async () => {
    const groupId = groupOn(owner, 'fenced');
    const member = new ScriptedMember(connection, { groupId, topics: ['in'] });
    await joinAndRun(member);
    for (let rejoin = 0; rejoin < 3; rejoin++) {
      await member.leave();
      await joinAndRun(member);
    }
    await waitFor('the finding', async () => (await kinds(groupId)).includes('repeatedRejoin'));
    await commit(groupId, member);
    expect(await kinds(groupId)).not.to.include('repeatedRejoin');
  });

  it("serves the KEDA example's request, with a null lag while it is unknown", async () => {
    const example = (name: string) =>
      parseAllDocuments(
        readFileSync(join(projectRoot, 'docs/examples/deployment', name), 'utf8'),
      ).map((document) => document.toJS());
    const [authentication, { spec }] = example('keda.yaml');
    const [application] = example('application.yaml');
    const [{ metadata, authenticationRef }] = spec.triggers;
    expect([
      spec.scaleTargetRef.name,
      authenticationRef.name,
      authentication.spec.secretTargetRef[0].name,
      metadata.authMode,
    ]).to.deep.equal([
      application.metadata.name,
      authentication.metadata.name,
      application.spec.template.spec.volumes[0].secret.secretName,
      'bearer',
    ]);

    const groupId = groupOn(owner, 'orders');
    const member = new ScriptedMember(connection, { groupId, topics: ['in'] });
    await joinAndRun(member);
    await commit(groupId, member);
    for (let record = 0; record < 5; record++)
      deployment.cluster.kafka.partition('in', 1).put(Buffer.from('key'), Buffer.from('value'));
    const path = new URL(metadata.url).pathname.replace('orders', groupId);
    const tokenOf = (id: string) => groupToken(new Secret(ADMIN_TOKEN), id);
    const waitForValue = (value: number | null) =>
      waitFor(`the value ${value}`, async () => {
        await member.heartbeat();
        const body = (await (await request(path, tokenOf(groupId))).json()) as ScalingResponse;
        return body[metadata.valueLocation as keyof ScalingResponse] === value && body;
      });
    expect(await waitForValue(5)).to.deep.equal({
      groupId,
      lag: 5,
      tasksWithLag: 1,
      unknownReason: null,
      processes: 1,
      usefulProcessesMax: 2,
      settled: true,
    });
    expect((await request(path, tokenOf('another'))).status).to.equal(401);
    const series = `headgate_group_lag_records{group="${groupId}"}`;
    await waitFor('the series', async () => (await scrape())[series] === 5);

    deployment.cluster.topics.delete('in');
    expect((await waitForValue(null)).unknownReason).to.match(/\bin\b/);
    await waitFor('the series to go', async () => !(series in (await scrape())));
  });
});
