import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { freePorts } from '../support/oracle.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';

/** One of these groups is in the lower half of the 50 shards, and the other in the upper half. */
const GROUP_IDS = ['a', 'e'];

const SLOW_WAIT = { timeoutMs: 20_000, pause: () => sleep(100) };

describe('two instances with default settings', function () {
  this.timeout(90_000);
  let cluster: FakeCluster;

  before(async () => {
    cluster = await FakeCluster.open(systemClock);
    cluster.setTopic('in', 1);
  });

  after(async () => {
    await HeadgateProcess.killAll();
    await cluster.stop();
  });

  it('share the shards, and hand them over on SIGTERM without a rebalance', async () => {
    const adminPort = await freePorts(1);
    const get = (path: string) => fetch(`http://127.0.0.1:${adminPort}${path}`);
    const activeShards = async () =>
      parseSamples(await (await get('/metrics')).text())['headgate_shards{state="active"}'];
    const serve = (admin: string) =>
      new HeadgateProcess([
        ...['serve', '--upstream', `127.0.0.1:${cluster.broker(1).port}`],
        ...['--set', 'store=kafka', '--port', '0', '--admin-port', admin],
      ]);
    const leaving = serve('off');
    const [address] = await Promise.all([serve(String(adminPort)).ready(), leaving.ready()]);
    await waitFor('25 shards', async () => (await activeShards()) === 25, SLOW_WAIT);
    expect((await get('/health/ready')).status).to.equal(200);

    const members = await Promise.all(
      GROUP_IDS.map(async (groupId) => {
        const connection = await ClientConnection.open(address, { clientId: 'test' });
        const member = new ScriptedMember(connection, { groupId, topics: ['in'] });
        await waitFor(
          'the join',
          async () => (await member.join()).errorCode === ERROR_CODES.NONE,
          SLOW_WAIT,
        );
        await waitFor(
          'the task',
          () => member.acknowledge().then(() => member.owned.activeTasks.length === 1),
          SLOW_WAIT,
        );
        return { groupId, connection, member, memberEpoch: member.memberEpoch };
      }),
    );

    expect(await leaving.kill('SIGTERM')).to.equal(0);
    expect(cluster.groups.get('headgate-instances')?.members).to.have.length(1);
    await waitFor('50 shards', async () => (await activeShards()) === 50, SLOW_WAIT);
    for (const { groupId, connection, member, memberEpoch } of members) {
      const commit = {
        groupId,
        memberId: member.memberId,
        generationIdOrMemberEpoch: memberEpoch,
        topics: [{ name: 'in', partitions: [{ partitionIndex: 0, committedOffset: 7n }] }],
      };
      await waitFor(
        'the commit',
        () =>
          connection
            .request('OffsetCommit', commit)
            .then(() => cluster.group(groupId).offsets.get('in 0') === 7n),
        SLOW_WAIT,
      );
      expect(await member.heartbeat()).to.include({ errorCode: ERROR_CODES.NONE, memberEpoch });
      member.close();
    }
  });
});
