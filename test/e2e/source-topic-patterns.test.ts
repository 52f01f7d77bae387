import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { errorCode } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import {
  closeCoordinators,
  createTopics,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const GROUP = 'orders';

function member(connection: ClientConnection, memberId: string, ...sourceTopicRegex: string[]) {
  const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopicRegex }] };
  return new ScriptedMember(connection, { groupId: GROUP, memberId, topology });
}

const tasks = (client: ScriptedMember) =>
  client.assigned.activeTasks.flatMap(({ partitions }) => partitions).sort();

async function describeGroup(connection: ClientConnection) {
  const { groups } = await connection.request('StreamsGroupDescribe', { groupIds: [GROUP] });
  const [group] = groups;
  return {
    state: group?.groupState,
    epoch: group?.groupEpoch,
    reads: group?.topology?.subtopologies?.flatMap(({ sourceTopics }) => sourceTopics),
  };
}

describe('source topic patterns, over sockets', () => {
  afterEach(closeCoordinators);

  it('standalone: matches a topic created later, and keeps the result after a restart (R-6, R-10)', () =>
    inTemporaryFolder(async (folder) => {
      const first = await openCoordinator(folder);
      await createTopics(first.connection, { 'in-a': 2, 'xin-b': 8 });
      const client = member(first.connection, 'one', 'in-.*');
      expect(await client.join()).to.include({ errorCode: 0, memberEpoch: 2 });
      expect(tasks(client)).to.deep.equal([0, 1]);
      await createTopics(first.connection, { 'in-b': 4 });
      // A join runs its own search instead of waiting for the group's next one.
      expect(await client.join()).to.include({ errorCode: 0, memberEpoch: 3 });
      expect(tasks(client)).to.deep.equal([0, 1, 2, 3]);
      const reads = { state: 'Stable', epoch: 3, reads: ['in-a', 'in-b'] };
      expect(await describeGroup(first.connection)).to.deep.equal(reads);
      await first.close();

      const second = await openCoordinator(folder);
      const heartbeat = () =>
        second.connection.request('StreamsGroupHeartbeat', {
          groupId: GROUP,
          memberId: 'one',
          memberEpoch: 3,
        });
      const errors = new Set<number>();
      await waitFor('the shard to load', async () => {
        const response = await heartbeat();
        errors.add(response.errorCode);
        return response.errorCode === 0;
      });
      expect([...errors]).to.deep.equal([errorCode('COORDINATOR_LOAD_IN_PROGRESS'), 0]);
      expect(await describeGroup(second.connection)).to.deep.equal(reads);
    }));

  it('standalone: rejects an invalid pattern, and any pattern in the kafka profile (R-1, R-9)', () =>
    inTemporaryFolder(async (folder) => {
      const kip = await openCoordinator(folder);
      expect(await member(kip.connection, 'one', 'a)|(b').join()).to.include({
        errorCode: errorCode('INVALID_REGULAR_EXPRESSION'),
        errorMessage:
          'Cannot use topology: source topic pattern "a)|(b" is invalid: unexpected ): a)|(b',
      });
      await kip.close();
      const kafka = await openCoordinator(folder, { 'protocol.profile': 'kafka' });
      expect(await member(kafka.connection, '', 'a.*').join()).to.include({
        errorCode: errorCode('INVALID_REQUEST'),
        errorMessage:
          'Cannot use topology: subtopology "0" has a source topic pattern, but patterns are disabled',
      });
    }));

  it('standalone: reports a pattern that matches too many topics as a missing source', () =>
    inTemporaryFolder(async (folder) => {
      const coordinator = await openCoordinator(folder, { 'source.topic.regex.topics.max': '2' });
      await createTopics(coordinator.connection, { a: 1, b: 1, c: 1 });
      const { errorCode: error, status } = await member(coordinator.connection, 'one', '.*').join();
      expect([error, status]).to.deep.equal([
        0,
        [
          {
            statusCode: 1,
            statusDetail:
              'Source topics are missing: pattern .*: pattern .* matches 3 topics; the maximum is 2',
          },
        ],
      ]);
    }));

  it('gateway: tracks matching topics as they are created and deleted upstream (R-6)', () =>
    inTemporaryFolder(async (folder) => {
      const cluster = await FakeCluster.open(systemClock);
      try {
        cluster.setTopic('in-a', 2);
        cluster.setTopic('out', 8);
        const coordinator = await openCoordinator(folder, {
          'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
          'upstream.metadata.poll.ms': '10',
          'upstream.topic.list.poll.ms': '10',
        });
        const client = member(coordinator.connection, 'one', 'in-.*');
        expect(await client.join()).to.include({ errorCode: 0, memberEpoch: 2 });
        expect(tasks(client)).to.deep.equal([0, 1]);
        cluster.setTopic('in-b', 3);
        await waitFor('the new task', () => tasks(client).length >= 3, {
          pause: () => client.join(),
        });
        expect((await describeGroup(coordinator.connection)).reads).to.deep.equal(['in-a', 'in-b']);
        cluster.topics.delete('in-b');
        await waitFor('the revocation', () => tasks(client).length <= 2, {
          pause: () => client.acknowledge(),
        });
        expect((await describeGroup(coordinator.connection)).reads).to.deep.equal(['in-a']);
      } finally {
        await closeCoordinators();
        await cluster.stop();
      }
    }));
});
