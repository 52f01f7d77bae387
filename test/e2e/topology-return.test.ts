import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import { expectAccepted, type MemberTopology, ScriptedMember } from '../../src/client/member.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { sampleDescription } from '../description/samples.ts';
import { FakeDeployment, groupOn } from '../support/gateway/fake-deployment.ts';
import { waitFor } from '../support/wait-for.ts';

const reading = (epoch: number, sourceTopics: string[], stores: string[], fields = {}) => ({
  epoch,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics,
      stateChangelogTopics: stores.map((name) => ({ name })),
      ...fields,
    },
  ],
});
/** Only this version reads `legacy`, so nothing else makes Headgate look that topic up. */
const OLD = reading(0, ['in', 'legacy'], ['a-changelog']);
const CANARY = {
  epoch: 1,
  subtopologies: [
    ...reading(1, ['in'], ['a-changelog', 'b-changelog'], { repartitionSinkTopics: ['r'] })
      .subtopologies,
    { subtopologyId: '1', repartitionSourceTopics: [{ name: 'r' }] },
  ],
};
const FIX = reading(1, ['in'], ['a-changelog']);
const RENAMING_FIX = reading(1, ['in'], ['a-changelog', 'c-changelog']);
const KINDS = ['joinRefused', 'withdrawnTopic', 'staleTopology', 'noEligibleMember'];

describe('an aborted canary, with default settings', () => {
  let deployment: FakeDeployment;
  beforeEach(async () => {
    deployment = await FakeDeployment.open();
    for (const name of ['legacy', 'r', 'a-changelog', 'b-changelog'])
      deployment.cluster.setTopic(name, 2);
  });
  afterEach(() => deployment.close());

  it('is visible in the diagnosis, the log and the descriptions, across a failover', async () => {
    const [owner, other] = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    const groupId = groupOn(owner, 'orders');
    const connection = await other.connect('app');
    const member = (topology: MemberTopology) =>
      new ScriptedMember(connection, { groupId, topology });
    const push = async ({ memberId }: ScriptedMember, topologyEpoch: number, name: string) => {
      const body = {
        groupId,
        memberId,
        topologyEpoch,
        topologyDescription: sampleDescription(name),
      };
      expectAccepted(await connection.request('StreamsGroupTopologyDescriptionUpdate', body), name);
    };
    /** The topology epoch, and the name of the described processor in Describe and the admin API. */
    const described = async () => {
      const request = { groupIds: [groupId], includeTopologyDescription: true };
      const [group] = (await connection.request('StreamsGroupDescribe', request)).groups;
      const view = await other.get(`/groups/${groupId}/topology?format=json`);
      const names = [group?.topologyDescription, view].map(
        (each) => JSON.stringify(each).match(/v-\w+/)?.[0],
      );
      return [group?.topology?.epoch, ...names];
    };
    const warnings = async () =>
      (await other.get<OverviewResponse>(`/api/group?group=${groupId}`)).diagnosis.findings.filter(
        ({ kind, severity }) => severity !== 'info' && KINDS.includes(kind),
      );
    const logged = (text: string) =>
      deployment.log.lines.filter((line) => line.text === text).map(({ fields }) => fields);

    const [old, canary] = [member(OLD), member(CANARY)];
    expectAccepted(await old.join(), 'join');
    await push(old, 0, 'v-old');
    expectAccepted(await canary.join(), 'update');
    await push(canary, 1, 'v-canary');
    expect(await described()).to.deep.equal([1, 'v-canary', 'v-canary']);
    const { errorMessage } = await member(OLD).join();
    const [refusal] = await warnings();
    expect(refusal?.text).to.include(`STREAMS_TOPOLOGY_FENCED: ${errorMessage?.slice(0, -1)}`);
    expect(refusal?.text).to.include('stop every instance with a higher epoch');

    expectAccepted(await canary.leave(), 'leave');
    await owner.stop();
    await deployment.balanced();
    expect(await warnings()).to.deep.equal([]);
    const response = await old.heartbeat();
    expect(response).to.include({ errorCode: 0, topologyDescriptionRequired: true });
    expect(await described()).to.deep.equal([0, undefined, undefined]);
    await push(old, 0, 'v-old');
    expect(await described()).to.deep.equal([0, 'v-old', 'v-old']);
    const withdrawn = await waitFor('a warning', async () =>
      (await warnings()).find(({ kind }) => kind === 'withdrawnTopic'),
    );
    expect(withdrawn.text).to.match(/^the withdrawn topology epoch 1 .* repartition topic r$/);
    expectAccepted(await member(OLD).join(), 'restart');

    const renaming = await member(RENAMING_FIX).join();
    expect(renaming.errorMessage).to.include('it drops the store of b-changelog');

    const fix = member(FIX);
    expect(await fix.join()).to.include({ errorCode: 0, topologyDescriptionRequired: true });
    expect(await described()).to.deep.equal([1, undefined, undefined]);
    await push(fix, 1, 'v-fix');
    expect(await described()).to.deep.equal([1, 'v-fix', 'v-fix']);
    expect(logged('Topology update withdrawn')).to.deep.equal([
      {
        groupId,
        reason: 'The group returned from topology epoch 1 to 0, because no member has epoch 1',
      },
    ]);
  });

  it('keeps running after a restart if Headgate may not describe a topic of the old version', async () => {
    const groupId = 'orders';
    const first = await deployment.start();
    await deployment.balanced();
    const connection = await first.connect('app');
    const old = new ScriptedMember(connection, { groupId, topology: OLD });
    const canary = new ScriptedMember(connection, { groupId, topology: FIX });
    for (const step of [() => old.join(), () => canary.join(), () => canary.leave()])
      expectAccepted(await step(), 'a step of the rollout');
    await first.stop();
    const { cluster } = deployment;
    for (const broker of cluster.brokers) {
      broker.on('Metadata', async (body) => {
        const { topics = [] } = await cluster.kafka.handle('Metadata', body);
        const denied = { name: 'legacy', errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED };
        return {
          brokers: cluster.nodes(),
          clusterId: cluster.clusterId,
          topics: topics.map((topic) => (topic.name === denied.name ? denied : topic)),
        };
      });
    }
    const second = await deployment.start();
    await deployment.balanced();
    const { memberId, memberEpoch } = old;
    const heartbeat = { groupId, memberId, memberEpoch };
    const response = await (await second.connect('app')).request(
      'StreamsGroupHeartbeat',
      heartbeat,
    );
    expectAccepted(response, 'heartbeat');
    const { diagnosis } = await second.get<OverviewResponse>(`/api/group?group=${groupId}`);
    expect(diagnosis.findings.find(({ kind }) => kind === 'staleTopology')).to.include({
      severity: 'warning',
      text: 'no member has topology epoch 1, and the group cannot return to epoch 0, because the gateway needs the DESCRIBE permission on these upstream topics: legacy',
    });
  });
});
