import { expect } from 'chai';
import type { GroupListResponse } from '../../src/admin/api/types.ts';
import type { ClientConnection } from '../../src/client/connection.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { partitionErrors } from '../gateway/commits.ts';
import { FakeDeployment, groupOn, joinMember } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { waitFor } from '../support/wait-for.ts';

describe('a frozen instance', () => {
  let deployment: FakeDeployment;

  after(async () => {
    await HeadgateProcess.killAll();
    await deployment.close();
  });

  it('cannot overwrite a later offset with a commit that it was relaying', async () => {
    deployment = await FakeDeployment.open({ 'ha.session.timeout.ms': '3000' });
    deployment.cluster.kafka.coordinator.sessionTimeoutMs.min = 3_000;
    const { cluster, settings } = deployment;
    const flags = Object.entries(settings).map(([name, value]) => `--set=${name}=${value}`);
    const receiver = new HeadgateProcess(['serve', '--port=0', '--admin-port=off', ...flags]);
    const [owner, address] = await Promise.all([deployment.start(), receiver.ready()]);
    await deployment.balanced(2);
    const groupId = groupOn(owner, 'orders');
    const [direct, relayed] = await Promise.all([
      deployment.connect(owner.address),
      deployment.connect(address),
    ]);
    const { memberId, memberEpoch } = await joinMember(relayed, groupId);
    const commit = async (client: ClientConnection, name: string, committedOffset: bigint) => {
      const topics = [{ name, partitions: [{ committedOffset }] }];
      return partitionErrors(
        await client.request('OffsetCommit', {
          groupId,
          memberId,
          generationIdOrMemberEpoch: memberEpoch,
          topics,
        }),
      )[0];
    };
    expect(await commit(relayed, 'in', 1n)).to.equal(ERROR_CODES.NONE);

    // The owner looks up a new topic after it has received a commit and before it sends it back.
    cluster.setTopic('trigger', 1);
    const frozen = new Promise((resolve) => {
      for (const broker of cluster.brokers) {
        broker.intercept = (request, next) => {
          if (request.apiKey === apis.Metadata.key && request.frame.includes('trigger')) {
            for (const other of cluster.brokers) other.intercept = (later, handle) => handle(later);
            resolve(process.kill(receiver.pid, 'SIGSTOP'));
          }
          return next(request);
        };
      }
    });
    const inDoubt = commit(relayed, 'trigger', 5n).catch(() => 'disconnected');
    await frozen;
    const list = owner.get<GroupListResponse>('/api/groups');
    await waitFor(
      'a later commit',
      async () => (await commit(direct, 'trigger', 9n)) === ERROR_CODES.NONE || undefined,
    );
    expect(await list).to.include({ total: 1, unavailableShards: 25 });

    process.kill(receiver.pid, 'SIGCONT');
    expect(await inDoubt).to.equal('disconnected');
    await deployment.balanced(2);
    expect(cluster.group(groupId).offsets.get('trigger 0')).to.equal(9n);
  });
});
