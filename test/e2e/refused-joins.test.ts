import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { ERROR_CODES, errorName } from '../../src/wire/errors.ts';
import {
  FakeDeployment,
  groupOn,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { waitFor } from '../support/wait-for.ts';

describe('a refused join that another instance relays, with default settings', () => {
  let deployment: FakeDeployment;
  let owner: TestInstance;
  let receiver: TestInstance;
  let running: ClientConnection;
  let newcomer: ClientConnection;

  before(async () => {
    deployment = await FakeDeployment.open();
    deployment.cluster.setTopic('extra', 2);
    [owner, receiver] = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    running = await receiver.connect('old-StreamThread-1-consumer');
    newcomer = await receiver.connect('new-StreamThread-1-consumer');
  });
  after(() => deployment.close());

  const overview = (groupId: string) =>
    receiver.get<OverviewResponse>(`/api/group?group=${groupId}`);
  const finding = async (groupId: string) =>
    (await overview(groupId)).diagnosis.findings.find(({ kind }) => kind === 'joinRefused');
  const logged = (groupId: string) =>
    deployment.log.lines
      .filter(({ text, level }) => text === 'Join refused' && level === 'warn')
      .map(({ fields }) => fields as { groupId: string; errorName: string; reason: string })
      .filter((fields) => fields.groupId === groupId);
  const reasons = (groupId: string) => logged(groupId).map((f) => `${f.errorName}: ${f.reason}`);
  const join = (groupId: string, topics: string[]) =>
    new ScriptedMember(newcomer, { groupId, topics }).join();
  async function runningGroup(prefix: string): Promise<string> {
    const groupId = groupOn(owner, prefix);
    await joinMember(running, groupId);
    return groupId;
  }

  it("is a warning with the shard's whole reason, until that client joins", async () => {
    const groupId = await runningGroup('changed');
    await join(groupId, ['in', 'extra']);
    const { errorCode, errorMessage } = await join(groupId, ['in', 'extra']);
    expect(errorName(errorCode)).to.equal('STREAMS_INVALID_TOPOLOGY_EPOCH');
    expect((await overview(groupId)).verdict).to.equal('Degraded');
    expect((await finding(groupId))?.text.replace(/\d+ s ago/, '1 s ago')).to.equal(
      `2 joins were refused, the latest 1 s ago. "new-StreamThread-1-consumer" at 127.0.0.1 got STREAMS_INVALID_TOPOLOGY_EPOCH: ${errorMessage?.replace(/\.$/, '')}`,
    );
    expect(logged(groupId)).to.deep.equal([
      {
        groupId,
        clientId: 'new-StreamThread-1-consumer',
        clientHost: '/127.0.0.1',
        errorName: 'STREAMS_INVALID_TOPOLOGY_EPOCH',
        reason: errorMessage,
        count: 1,
      },
    ]);
    await joinMember(running, groupId);
    expect(await finding(groupId)).to.include({ severity: 'warning' });
    await joinMember(newcomer, groupId);
    expect(await finding(groupId)).to.equal(undefined);
  });

  it('covers the refusals of the handler and of other protocols', async () => {
    const groupId = await runningGroup('kinds');
    await join(groupId, ['__consumer_offsets']);
    await newcomer.request('ConsumerGroupHeartbeat', { groupId, memberId: 'c', memberEpoch: 0 });
    await newcomer.request('JoinGroup', {
      groupId,
      protocolType: 'consumer',
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocols: [{ name: 'range' }],
    });
    const [handler, ...others] = reasons(groupId);
    expect(handler).to.match(/^STREAMS_INVALID_TOPOLOGY: .*__consumer_offsets/);
    expect(others).to.deep.equal([
      `GROUP_ID_NOT_FOUND: Cannot join group "${groupId}": it is a streams group`,
      'INCONSISTENT_GROUP_PROTOCOL: The client is not a Kafka Streams application. Give it a group id of its own.',
    ]);
    expect((await finding(groupId))?.text).to.match(
      /^3 joins were refused.*a group id of its own$/,
    );
  });

  it("logs the placeholder's refusal, although the group does not exist", async () => {
    const groupId = groupOn(owner, 'forbidden');
    for (const broker of deployment.cluster.brokers)
      broker.on('JoinGroup', () => ({ errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED }));
    await join(groupId, ['in']).finally(() => deployment.cluster.restoreHandlers());
    expect(reasons(groupId)).to.deep.equal([
      'GROUP_AUTHORIZATION_FAILED: The gateway is not authorized to join this group upstream',
    ]);
    expect(owner.coordinator.view(groupId)).to.equal(undefined);
  });

  it('does not count a failed heartbeat, or the joins during a failover', async () => {
    const groupId = await runningGroup('failover');
    await newcomer.request('StreamsGroupHeartbeat', { groupId, memberId: 'x', memberEpoch: 7 });
    const member = new ScriptedMember(newcomer, { groupId, topics: ['in'] });
    const stopped = owner.stop();
    await waitFor('a join on the other instance', async () => {
      const { errorCode } = await member.join();
      return errorCode === 0 && receiver.coordinator.view(groupId) !== undefined;
    });
    await stopped;
    expect([logged(groupId), await finding(groupId)]).to.deep.equal([[], undefined]);
  });
});
