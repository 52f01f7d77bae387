/** Records the placeholders that a release leaves on the brokers, as DescribeGroups returns them. */

import { waitFor } from '../support/wait-for.ts';
import type { Build } from './build.ts';
import { createMember, STATELESS_TOPOLOGY, waitForShares } from './scenario.ts';
import { KAFKA_STORE, withGateway } from './stored-data.ts';

const GROUP = 'held';
/** A gateway replaces the placeholder of another store once the group has been idle for 35 s. */
const EVICTION_WAIT = { timeoutMs: 90_000 };

/**
 * Returns the group with the placeholder of the store `first`, and then with the interim placeholder
 * of the store `second`. Bytes are in hexadecimal.
 */
export function recordPlaceholders(build: Build) {
  return withGateway(async (settings, _, kafka) => {
    const storeNamed = (name: string) => ({ ...settings, ...KAFKA_STORE, 'ha.name': name });
    const join = { processId: 'p', rebalanceTimeoutMs: 600_000, topology: STATELESS_TOPOLOGY };
    const upstream = kafka.coordinator.group(GROUP);
    const describe = () => {
      const { members, ...group } = upstream.describe();
      const encoded = members.map((member) => ({
        ...member,
        memberMetadata: member.memberMetadata.toString('hex'),
        memberAssignment: member.memberAssignment.toString('hex'),
      }));
      return { ...group, members: encoded };
    };
    const ordinary = await build.serve(storeNamed('first'), async (server) => {
      const send = createMember(server, { groupId: GROUP, memberId: 'a' });
      await send(join);
      await waitForShares(server, GROUP, [() => send({})]);
      return describe();
    });
    const interim = await build.serve(storeNamed('second'), ({ client }) => {
      const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
      const request = { groupId: GROUP, memberId: 'b', ...tasks, ...join };
      const findInterim = async () => {
        await client.call('StreamsGroupHeartbeat', 1, request);
        const group = describe();
        const isReplaced = group.members[0]?.memberId !== ordinary.members[0]?.memberId;
        return group.groupState === 'Stable' && isReplaced ? group : undefined;
      };
      return waitFor('the interim placeholder', findInterim, EVICTION_WAIT);
    });
    return { ordinary, interim };
  });
}
