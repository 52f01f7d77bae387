import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { toWire } from '../../src/description/wire-format.ts';
import type { LagResponse } from '../../src/lag/types.ts';
import { ERROR_CODES, errorName } from '../../src/wire/errors.ts';
import { offsetKey, STREAMS_METADATA } from '../support/fake-kafka/committed-offsets.ts';
import { FakeDeployment, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { answered } from '../support/gateway/stateful-group.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';
import { counting } from '../topology-view/samples.ts';

const BROKER_RESOURCE = 4;
const COMPACT = { 'cleanup.policy': 'compact' };

/** A subtopology as its input, followed by its changelogs. */
type Pipeline = readonly [input: string, ...changelogs: string[]];

describe('the diagnosis of state that is lost or at risk', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let instance: TestInstance;

  before(async () => {
    deployment = await FakeDeployment.open({
      'upstream.metadata.poll.ms': '100',
      'lag.sample.interval.ms': '1000',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
    });
    instance = await deployment.start();
    await deployment.balanced();
  });
  after(() => deployment.close());

  const overview = (groupId: string) =>
    instance.get<OverviewResponse>(`/api/group?group=${groupId}`);
  const findings = async (groupId: string) => (await overview(groupId)).diagnosis.findings;
  const problems = async (groupId: string) =>
    (await findings(groupId)).filter(({ severity }) => severity !== 'info').map(({ kind }) => kind);
  const hasSeries = (groupId: string, kind: string, severity: string) =>
    waitFor(`the series of ${kind}`, async () => {
      const samples = parseSamples(await (await fetch(`${instance.adminUrl}/metrics`)).text());
      const labels = `group="${groupId}",kind="${kind}",severity="${severity}"`;
      return samples[`headgate_group_findings{${labels}}`] === 1;
    });

  async function post(groupId: string, route: string, body: object) {
    const response = await fetch(`${instance.adminUrl}/groups/${groupId}/${route}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    return { status: response.status, ...((await response.json()) as object) };
  }

  async function memberOf(groupId: string, pipelines: readonly Pipeline[], configs = COMPACT) {
    const topicConfigs = Object.entries(configs).map(([key, value]) => ({ key, value }));
    const subtopologies = pipelines.map(([input, ...changelogs], index) => ({
      subtopologyId: `${index}`,
      sourceTopics: [input],
      stateChangelogTopics: changelogs.map((name) => ({ name, topicConfigs })),
    }));
    const connection = await deployment.connect(instance.address);
    return new ScriptedMember(connection, { groupId, topology: { epoch: 0, subtopologies } });
  }

  async function run(groupId: string, ...pipelines: Pipeline[]): Promise<ScriptedMember> {
    for (const [input] of pipelines)
      if (!deployment.cluster.topics.has(input)) deployment.cluster.setTopic(input, 2);
    const member = await memberOf(groupId, pipelines);
    await waitFor('the join', async () => (await member.join()).errorCode === 0);
    await waitFor('the tasks', async () => {
      await member.acknowledge();
      return member.owned.activeTasks.length > 0;
    });
    return member;
  }

  async function commit(groupId: string, offset: bigint, member?: ScriptedMember): Promise<void> {
    const committedMetadata = member ? STREAMS_METADATA : '';
    const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata }];
    const request = {
      groupId,
      memberId: member?.memberId ?? '',
      generationIdOrMemberEpoch: member?.memberEpoch ?? -1,
      topics: [{ name: 'in', partitions }],
    };
    const connection = await deployment.connect(instance.address);
    await waitFor('the commit', async () => {
      const { topics } = await connection.request('OffsetCommit', request, { version: 9 });
      return topics[0]?.partitions[0]?.errorCode === 0;
    });
  }

  async function loseChangelog(groupId: string, member: ScriptedMember): Promise<void> {
    await commit(groupId, 0n, member);
    deployment.cluster.topics.delete(`${groupId}-counts-changelog`);
    await waitFor('the stop', async () =>
      JSON.stringify((await member.acknowledge()).status).includes('accept-loss'),
    );
  }

  const write = (topic: string) =>
    deployment.cluster.kafka.partition(topic, 0).commit(Buffer.from('k'), Buffer.from('v'));
  const runCount = (groupId: string) => run(groupId, ['in', `${groupId}-counts-changelog`]);
  const accept = (groupId: string) =>
    instance.coordinator.knownTopics.acceptLoss({
      groupId,
      topics: [`${groupId}-counts-changelog`],
      execute: true,
    });

  async function refusalOf(member: ScriptedMember): Promise<string> {
    return waitFor('the refusal', async () => {
      const { errorCode, errorMessage } = await member.join();
      return errorName(errorCode) === 'STREAMS_INVALID_TOPOLOGY' && (errorMessage ?? '');
    });
  }

  it('names a lost topic and the way out, after the members and the instance have gone', async () => {
    const member = await runCount('lost');
    await loseChangelog('lost', member);
    const expected = {
      kind: 'lostTopic',
      severity: 'error',
      text: 'a changelog was deleted with the state in it (lost-counts-changelog)',
      advice:
        'Keep the state directories, which may hold the only copy. If you need that state, save them before the application runs again. To process the input again, reset the application (docs/application-changes.md#resetting-an-application). To continue without what is lost, run "headgate groups accept-loss lost". After a reset, this finding stays until the application starts.',
    };
    const expectLoss = async (verdict: string) => {
      expect((await overview('lost')).verdict).to.equal(verdict);
      expect(await problems('lost')).to.deep.equal(['lostTopic']);
      expect((await findings('lost'))[0]).to.include(expected);
      await hasSeries('lost', 'lostTopic', 'error');
    };
    await expectLoss('Failing');
    await waitFor('the verdict on the lag', async () => {
      const { verdict } = await instance.get<LagResponse>('/api/lag?group=lost');
      return verdict.text === `lost cannot run: ${expected.text}.`;
    });
    await member.leave();
    await expectLoss('Stopped');
    const previous = instance;
    instance = await deployment.start();
    await previous.stop();
    await deployment.balanced();
    await expectLoss('Stopped');
    await accept('lost');
    expect(await problems('lost')).to.deep.equal([]);
  });

  it('gives no advice about partitions until the loss of a topic that now has too few is accepted', async () => {
    // A group that has read nothing would start again without a refusal.
    const { cluster } = deployment;
    cluster.setTopic('read', 2);
    cluster.kafka.partition('read', 0).commit(Buffer.from('k'), Buffer.from('v'));
    const pipeline = ['read', 'replaced-counts-changelog'] as const;
    const member = await run('replaced', pipeline);
    cluster.group('replaced').offsets.set(offsetKey('read', 0), 2n);
    cluster.group('replaced').offsetMetadata.set(offsetKey('read', 0), STREAMS_METADATA);
    await loseChangelog('replaced', member);
    await member.leave();
    cluster.setTopic('replaced-counts-changelog', 1);
    await refusalOf(await memberOf('replaced', [pipeline]));
    expect(await problems('replaced')).to.deep.equal(['lostTopic', 'joinRefused']);
    await accept('replaced');
    await waitFor('the remaining problem', async () =>
      (await problems('replaced')).includes('mispartitionedTopics'),
    );
  });

  it('ends that finding at the start after a reset, and with an acceptance before the next heartbeat', async () => {
    const member = await runCount('reset');
    await loseChangelog('reset', member);
    await member.leave();
    await commit('reset', 0n);
    expect(await problems('reset')).to.deep.equal(['lostTopic']);
    await runCount('reset');
    expect(await problems('reset')).to.deep.equal([]);

    await loseChangelog('accepted', await runCount('accepted'));
    await accept('accepted');
    expect(await problems('accepted')).to.deep.equal([]);
  });

  it('calls no drain safe once a topic is lost, and still undoes one', async () => {
    const member = await runCount('drained');
    const other = await memberOf('drained', [['in', 'drained-counts-changelog']]);
    await other.join();
    const idOf = ({ memberId }: ScriptedMember) =>
      instance.coordinator.view('drained')?.group.members.get(memberId)?.processId;
    const selection = { processIds: [idOf(member)] };
    expect(await post('drained', 'drain', selection)).to.include({ status: 503 });
    await loseChangelog('drained', member);
    for (const each of [member, other, member, other]) await each.acknowledge();
    expect(member.owned.activeTasks).to.deep.equal([]);
    const expectRefusal = async (body: object) => {
      const response = await post('drained', 'drain', body);
      expect(response).to.include({ status: 409, code: 'lostTopic' });
      expect(JSON.stringify(response)).to.match(/Keep the state directories.*accept-loss drained/);
    };
    await expectRefusal({ ...selection, checkOnly: true });
    await expectRefusal({ processIds: [idOf(other)] });
    const { drains, diagnosis } = await overview('drained');
    expect(drains.map(({ state, summary }) => `${state}: ${summary}`)).to.deep.equal([
      'suspended: cannot finish its drain, because the group has lost a topic',
    ]);
    expect(JSON.stringify(diagnosis)).not.to.match(/safe to stop|another process/);
    expect(await post('drained', 'undrain', selection)).to.include({ status: 200 });
    await member.leave();
    await expectRefusal({ ...selection, checkOnly: true });
  });

  it('shows the whole refusal of a new version in an empty group, with the longest names', async () => {
    const groupId = 'long'.padEnd(190, 'g');
    const store = (index: number) =>
      `${groupId}-KSTREAM-AGGREGATE-STATE-STORE-${String(index).padStart(10, '0')}-changelog`;
    const [first, second] = [0, 20].map((base) => [1, 2, 3, 4, 5].map((i) => store(base + i)));
    const member = await run(groupId, ['in', ...(first ?? [])], ['right', ...(second ?? [])]);
    await commit(groupId, 0n, member);
    for (const name of [...(first ?? []), ...(second ?? [])]) write(name);
    await member.leave();
    const swapped: Pipeline[] = [
      ['right', ...(first ?? []).slice(1), store(9)],
      ['in', ...(second ?? [])],
    ];
    const message = await refusalOf(await memberOf(groupId, swapped));
    expect(message).to.have.length.above(2_000).and.include(`accept-loss ${groupId}"`);
    const [finding] = await findings(groupId);
    expect(finding).to.include({ kind: 'joinRefused', severity: 'warning' });
    expect(finding?.text).to.include(message.slice(0, -1));
    await hasSeries(groupId, 'joinRefused', 'warning');
  });

  it('shows both commands when a new version asks more of a changelog', async () => {
    const pipeline: Pipeline = ['in', 'asks-table-changelog'];
    const configs = { ...COMPACT, 'min.compaction.lag.ms': '0' };
    deployment.cluster.kafka.createTopic('asks-table-changelog', 2, configs);
    await (await run('asks', pipeline)).leave();
    const versioned = { ...COMPACT, 'min.compaction.lag.ms': '2678400000' };
    await refusalOf(await memberOf('asks', [pipeline], versioned));
    expect((await findings('asks'))[0]?.text).to.match(
      /kafka-configs.sh .* min.compaction.lag.ms=2678400000.*accept-loss asks"$/,
    );
    await hasSeries('asks', 'joinRefused', 'warning');
  });

  it('shows the whole remedy for the loss of eight inputs with the longest names', async () => {
    const inputs = Array.from({ length: 8 }, (_, index) => `${index}-`.padEnd(249, 'i'));
    for (const input of inputs) {
      deployment.cluster.setTopic(input, 2);
      write(input);
    }
    const pipelines = inputs.map((input): Pipeline => [input]);
    const member = await run('many', ...pipelines);
    for (const input of inputs) {
      deployment.cluster.topics.delete(input);
      deployment.cluster.setTopic(input, 2);
    }
    const { advice } = await waitFor('the loss', async () => {
      await member.acknowledge();
      return (await findings('many')).find(({ kind }) => kind === 'lostTopic');
    });
    expect(advice?.match(/--topic \S+/g)).to.have.members(inputs.map((name) => `--topic ${name}`));
    expect(advice).to.include('run "headgate groups accept-loss many".');
    await member.leave();
    const message = await refusalOf(await memberOf('many', pipelines));
    const refused = (await findings('many')).find(({ kind }) => kind === 'joinRefused');
    expect(refused?.text).to.include(message.slice(0, -1));
  });

  it('ends the finding about a forgotten epoch when another client brings that topology', async () => {
    await runCount('epoch');
    const subtopologies = [
      {
        subtopologyId: '0',
        sourceTopics: ['in'],
        stateChangelogTopics: ['counts', 'sums'].map((store) => ({
          name: `epoch-${store}-changelog`,
        })),
      },
    ];
    const join = async (clientId: string, epoch: number) => {
      const connection = await ClientConnection.open(instance.address, { clientId });
      const member = new ScriptedMember(connection, {
        groupId: 'epoch',
        topology: { epoch, subtopologies },
      });
      const { errorCode } = await answered(() => member.join()).finally(() => connection.close());
      return errorName(errorCode);
    };
    expect(await join('forgetful', 0)).to.equal('STREAMS_INVALID_TOPOLOGY_EPOCH');
    expect(await problems('epoch')).to.include('joinRefused');
    expect(await join('corrected', 1)).to.equal('NONE');
    expect(await problems('epoch')).not.to.include('joinRefused');
  });

  const EXPIRING = { 'cleanup.policy': 'delete', 'retention.ms': '604800000' };
  const expiringTable = (groupId: string) =>
    waitFor('the finding', async () =>
      (await findings(groupId)).find(({ kind }) => kind === 'unsafeChangelog'),
    );

  it("warns about a table's source topic that deletes records, and stops nothing", async () => {
    deployment.cluster.kafka.createTopic('prices', 2, EXPIRING);
    const member = await run('optimized', ['prices', 'prices']);
    expect(await expiringTable('optimized')).to.include({
      severity: 'warning',
      text: 'a table is restored from prices, which deletes old records because it has cleanup.policy=delete and retention.ms=604800000',
    });
    expect((await member.acknowledge()).status ?? []).to.deep.equal([]);
    expect(member.owned.activeTasks).to.have.length(1);
  });

  it('warns about the topic of a global table, which only the description names', async () => {
    deployment.cluster.kafka.createTopic('rates', 1, EXPIRING);
    const member = await runCount('global');
    const source = { type: 'source', name: 's', topics: ['rates'], successors: ['p'] } as const;
    const processor = { type: 'processor', name: 'p', stores: ['r'], successors: [] } as const;
    const description = { ...counting('counts'), globalStores: [{ source, processor }] };
    const connection = await deployment.connect(instance.address);
    await connection.request('StreamsGroupTopologyDescriptionUpdate', {
      groupId: 'global',
      memberId: member.memberId,
      topologyEpoch: 0,
      topologyDescription: toWire(description),
    });
    expect((await expiringTable('global')).text).to.match(/^a table is restored from rates,/);
  });

  it('names the rights that the brokers deny to Headgate, while the group runs', async () => {
    await instance.stop();
    const denialOf = (resourceType: number, name: string) => {
      if (resourceType === BROKER_RESOURCE) return ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED;
      return name.startsWith('denied-') ? ERROR_CODES.TOPIC_AUTHORIZATION_FAILED : 0;
    };
    for (const broker of deployment.cluster.brokers)
      broker.on('DescribeConfigs', async (body) => {
        const { results = [] } = await deployment.cluster.kafka.handle('DescribeConfigs', body);
        return {
          results: body.resources.map(({ resourceType, resourceName }, index) => ({
            ...results[index],
            errorCode: denialOf(resourceType, resourceName),
          })),
        };
      });
    instance = await deployment.start();
    await deployment.balanced();
    await Promise.all([runCount('denied'), run('stateless', ['in'])]);
    await waitFor('both rights', async () =>
      (await findings('denied')).some(({ text }) =>
        /lacks DESCRIBE_CONFIGS on denied-counts-changelog, .* and on the cluster/.test(text),
      ),
    );
    await hasSeries('denied', 'missingRight', 'warning');
    expect(await problems('stateless')).to.deep.equal([]);
  });
});
