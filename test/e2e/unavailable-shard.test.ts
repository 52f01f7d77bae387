import { expect } from 'chai';
import type { ErrorResponse } from '../../src/admin/http-error.ts';
import type { ClientConnection } from '../../src/client/connection.ts';
import { errorName } from '../../src/wire/errors.ts';
import { FakeDeployment, joinMember } from '../support/gateway/fake-deployment.ts';
import { STATE_TOPIC } from '../support/store/kafka-instance.ts';
import { waitFor } from '../support/wait-for.ts';

const SESSION_MS = 1_000;
const RETRY = 'COORDINATOR_LOAD_IN_PROGRESS';

describe('a shard that stays unavailable', () => {
  let deployment: FakeDeployment;
  let client: ClientConnection;
  afterEach(() => deployment.close());

  const join = (groupId: string, protocol: string, memberId = '') =>
    client.request('JoinGroup', {
      groupId,
      memberId,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'consumer',
      protocols: [{ name: protocol, metadata: Buffer.alloc(0) }],
    });

  async function commit(groupId: string, memberId: string, generationIdOrMemberEpoch: number) {
    const topics = [{ name: 'in', partitions: [{ partitionIndex: 0, committedOffset: 7n }] }];
    const request = { groupId, memberId, generationIdOrMemberEpoch, topics };
    const response = await client.request('OffsetCommit', request, { version: 8 });
    return errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1);
  }

  it('leaves plain consumers to the cluster, and keeps Streams applications waiting', async () => {
    deployment = await FakeDeployment.open({
      'offsets.topic.num.partitions': '1',
      'ha.session.timeout.ms': `${SESSION_MS}`,
      'ha.heartbeat.interval.ms': '100',
      'group.streams.initial.rebalance.delay.ms': '0',
      'assignor.threads': '1',
    });
    deployment.cluster.kafka.coordinator.sessionTimeoutMs.min = SESSION_MS;
    const kafka = deployment.cluster.kafka;
    const first = await deployment.start();
    const streams = await joinMember(await deployment.connect(first.address), 'app');
    await first.stop();
    const partition = kafka.partition(STATE_TOPIC, 0);
    partition.deleteBefore(partition.endOffset);
    client = await deployment.connect((await deployment.start()).address);

    expect(errorName((await join('plain', 'range')).errorCode)).to.equal(RETRY);
    const memberId = await waitFor(
      'a member id',
      async () => (await join('plain', 'range')).memberId || undefined,
    );
    const { generationId } = await join('plain', 'range', memberId);
    await client.request('SyncGroup', { groupId: 'plain', memberId, generationId });
    expect(await commit('plain', memberId, generationId)).to.equal('NONE');
    const topics = [{ name: 'in', partitionIndexes: [0] }];
    const request = { groups: [{ groupId: 'plain', topics }] };
    const { groups } = await client.request('OffsetFetch', request, { version: 8 });
    expect(groups[0]?.topics[0]?.partitions[0]?.committedOffset).to.equal(7n);

    expect(await commit('app', streams.memberId, streams.memberEpoch)).to.equal(RETRY);
    expect(errorName((await join('app', 'range')).errorCode)).to.equal(RETRY);
    // This could be a member of a migrated group whose placeholder has expired.
    expect(errorName((await join('other', 'stream')).errorCode)).to.equal(RETRY);
  });
});

describe('a group in the Kafka store while the brokers are down', () => {
  it('names the outage when its shard has gone', async () => {
    const deployment = await FakeDeployment.open({
      'upstream.metadata.poll.ms': '50',
      'ha.session.timeout.ms': '6000',
    });
    try {
      const instance = await deployment.start();
      await deployment.balanced();
      await Promise.all(deployment.cluster.brokers.map((broker) => broker.stop()));
      const { error } = await waitFor(
        'the loss of the shard',
        async () => {
          const response = await instance.get<ErrorResponse>('/api/group?group=orders');
          return response.code === 'unavailable' ? response : undefined;
        },
        { timeoutMs: 30_000 },
      );
      expect(error).to.match(/^At present, no broker is reachable\. /);
    } finally {
      await deployment.close();
    }
  }).timeout(60_000);
});
