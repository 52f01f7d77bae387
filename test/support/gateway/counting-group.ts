import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../../src/client/member.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { STREAMS_METADATA } from '../fake-kafka/committed-offsets.ts';
import { sourceSubtopology, topicInfo, topology } from '../machines/topology-samples.ts';
import { waitFor } from '../wait-for.ts';

export const GROUP = 'orders';
export const CHANGELOG = 'orders-counts-changelog';

/**
 * Runs the group `orders`, which counts its inputs, once: a member joins, gets its tasks, commits
 * offset 5 of the topic `in` and leaves. The gateway may be another release's.
 *
 * @returns `ran`, or the message with which the join was refused.
 */
export async function runCountingGroup(address: HostPort, sourceTopics = ['in']): Promise<string> {
  const fields = { sourceTopics, stateChangelogTopics: [topicInfo(CHANGELOG)] };
  const options = { groupId: GROUP, topology: topology(sourceSubtopology('0', fields)) };
  const connection = await ClientConnection.open(address, { clientId: 'app' });
  try {
    const member = new ScriptedMember(connection, options);
    const joined = await waitFor('the join', async () => {
      const response = await member.join();
      return response.errorCode === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS ? undefined : response;
    });
    if (joined.errorCode === ERROR_CODES.STREAMS_INVALID_TOPOLOGY) return `${joined.errorMessage}`;
    expectAccepted(joined, 'join');
    await waitFor('the tasks', async () => {
      await member.acknowledge();
      return member.owned.activeTasks.length > 0 || undefined;
    });
    const partitions = [
      { partitionIndex: 0, committedOffset: 5n, committedMetadata: STREAMS_METADATA },
    ];
    await waitFor('the commit', async () => {
      const { topics } = await connection.request(
        'OffsetCommit',
        {
          groupId: GROUP,
          memberId: member.memberId,
          generationIdOrMemberEpoch: member.memberEpoch,
          topics: [{ name: 'in', partitions }],
        },
        { version: 9 },
      );
      return topics[0]?.partitions[0]?.errorCode === ERROR_CODES.NONE || undefined;
    });
    expectAccepted(await member.leave(), 'leave');
    return 'ran';
  } finally {
    connection.close();
  }
}
