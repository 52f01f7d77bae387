import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { errorName } from '../../src/wire/errors.ts';
import { FakeDeployment, joinMember } from '../support/gateway/fake-deployment.ts';

/** The shard of this id is 3 of 4, and 1 of 2. */
const groupId = 'g';

describe('a gateway that starts with an empty store', () => {
  let folder: string;
  let deployment: FakeDeployment;

  const upstreamGroup = () => deployment.cluster.group(groupId);
  const upstreamMemberIds = () => upstreamGroup().members.map(({ memberId }) => memberId);

  async function start(store: string, settings: Record<string, string> = {}) {
    const instance = await deployment.start({ 'data.dir': join(folder, store), ...settings });
    const connection = await deployment.connect(instance.address);
    async function heartbeat({ memberId, memberEpoch } = { memberId: 'm', memberEpoch: 2 }) {
      const body = { groupId, memberId, memberEpoch };
      const { errorCode, errorMessage } = await connection.request('StreamsGroupHeartbeat', body);
      return `${errorName(errorCode)}: ${errorMessage}`;
    }
    return { instance, connection, heartbeat };
  }

  /** Leaves a placeholder in the cluster, and returns the member that it was joined for. */
  async function runPreviousGateway() {
    const { instance, connection } = await start('previous');
    const member = await joinMember(connection, groupId);
    await instance.stop();
    return member;
  }

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    deployment = await FakeDeployment.open({
      store: 'level',
      'offsets.topic.num.partitions': '4',
      'assignor.threads': '1',
    });
  });

  afterEach(async () => {
    await deployment.close();
    rmSync(folder, { recursive: true });
  });

  for (const policy of ['bidirectional', 'upgrade', 'downgrade', 'disabled']) {
    it(`lets the members of the previous store rejoin, with the migration policy ${policy}`, async () => {
      const member = await runPreviousGateway();
      const previousIds = upstreamMemberIds();
      const settings = { 'group.streams.migration.policy': policy };
      const { connection, heartbeat } = await start('empty', settings);
      expect(await heartbeat(member)).to.match(/^UNKNOWN_MEMBER_ID/);
      const leave = { memberId: member.memberId, memberEpoch: -1 };
      expect(await heartbeat(leave)).to.match(/^UNKNOWN_MEMBER_ID/);
      await joinMember(connection, groupId);
      expect(upstreamMemberIds()).to.have.length(1).and.not.deep.equal(previousIds);
    });
  }

  for (const policy of ['bidirectional', 'disabled']) {
    it(`makes them wait if the number of shards differs, with the migration policy ${policy}`, async () => {
      const member = await runPreviousGateway();
      const previousIds = upstreamMemberIds();
      const { instance, connection, heartbeat } = await start('empty', {
        'group.streams.migration.policy': policy,
        'offsets.topic.num.partitions': '2',
      });
      expect(await heartbeat(member)).to.match(/^COORDINATOR_LOAD_IN_PROGRESS.*number of shards/);
      const join = await new ScriptedMember(connection, { groupId, topics: ['in'] }).join();
      expect(join.errorMessage).to.contain('number of shards');
      expect(deployment.log.texts('warn').join()).to.contain('another number of shards');
      expect(upstreamMemberIds()).to.deep.equal(previousIds);
      await instance.stop();
      expect(await (await start('previous')).heartbeat(member)).to.match(/^NONE/);
    });
  }

  it('lets no member into a group that no placeholder holds, unless the policy allows a takeover', async () => {
    const { heartbeat } = await start('empty', { 'group.streams.migration.policy': 'downgrade' });
    expect(await heartbeat(), 'an unknown group').to.match(/^GROUP_ID_NOT_FOUND/);
    const protocols = [{ name: 'stream', metadata: Buffer.alloc(0) }];
    upstreamGroup().setMember({ memberId: 'classic', groupInstanceId: 'static', protocols });
    expect(await heartbeat(), 'a classic group').to.match(/^GROUP_ID_NOT_FOUND/);
    upstreamGroup().expireSessions();
    expect(await heartbeat(), 'an empty classic group').to.match(/^GROUP_ID_NOT_FOUND/);
  });
});
