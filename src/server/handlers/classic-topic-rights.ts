/**
 * Applies topic rights to the classic members of a streams group. Their requests carry no topology,
 * so they are checked against the group's. See docs/internals/gateway.md#classic-members.
 */

import type { ClassicAssignment } from '../../../machines/model/classic-metadata.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { hasPatterns } from '../../../machines/topology/resolve-topology.ts';
import { mentionedTopics } from '../../../machines/topology/topology.ts';
import type { Right } from '../../security/authorize.ts';
import { requiredRights } from '../api-traits.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { holdConnection } from '../hold-connection.ts';
import { describableTopics, isChecked } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer'>;

/** `undecided` means that the client has to retry. */
export type TopicVerdict = 'allowed' | 'denied' | 'undecided';

const rightsByTopology = new WeakMap<Topology, readonly Right[]>();

/**
 * Checks the topic rights that a streams join would need, and passes the verdict to `submit`. The
 * connection's later requests wait until then.
 *
 * @param memberId The sender of a request that only a member can make. Like its right on the group,
 *   its topic rights are renewed in the background. Undefined for a JoinGroup.
 */
export async function withTopicVerdict<T>(
  { coordinator, authorizer }: Dependencies,
  incoming: IncomingRequest,
  { groupId, memberId }: { readonly groupId: string; readonly memberId?: string },
  submit: (verdict: TopicVerdict) => Promise<T>,
): Promise<T> {
  const { connection } = incoming;
  if (!isChecked(authorizer, connection)) return submit('allowed');
  const group = coordinator.view(groupId)?.group;
  const topology = group?.topology;
  // The shard rejects a stranger, whatever its rights.
  if (memberId !== undefined && !group?.members.has(memberId)) return submit('allowed');
  if (topology === undefined) return submit('undecided');
  const rights = rightsOn(topology);
  if (memberId !== undefined && authorizer.admits?.(incoming, rights)) return submit('allowed');
  return holdConnection(connection, async (releaseNext) => {
    const isPrepared = await authorizer.prepare?.(incoming, rights);
    const isAllowed = ({ operation, type, name }: Right) =>
      authorizer.allows(connection, operation, type, name);
    const pending =
      isPrepared === false || coordinator.view(groupId)?.group.topology !== topology
        ? submit('undecided')
        : submit(rights.every(isAllowed) ? 'allowed' : 'denied');
    releaseNext();
    return pending;
  });
}

function rightsOn(topology: Topology): readonly Right[] {
  const rights =
    rightsByTopology.get(topology) ??
    requiredRights('StreamsGroupHeartbeat', 'TOPIC', mentionedTopics(topology));
  rightsByTopology.set(topology, rights);
  return rights;
}

/**
 * Removes the topics that a pattern has matched with another member's rights and that this member
 * may not describe. Returns undefined if a verdict is unavailable.
 */
export async function hideMatches(
  { coordinator, authorizer }: Dependencies,
  incoming: IncomingRequest,
  groupId: string,
  assignment: ClassicAssignment,
): Promise<ClassicAssignment | undefined> {
  const topology = coordinator.view(groupId)?.group.topology;
  if (!isChecked(authorizer, incoming.connection) || (topology && !hasPatterns(topology)))
    return assignment;
  const { assignedPartitions, activeTasks, standbyTasks, activeByHost, standbyByHost } = assignment;
  const inputs = [...standbyTasks, ...activeByHost, ...standbyByHost].flatMap(
    ({ partitions }) => partitions,
  );
  const names = [...assignedPartitions, ...inputs].map(({ topic }) => topic);
  const visible = await describableTopics(authorizer, incoming, names);
  if (visible === undefined) return undefined;
  const isVisible = ({ topic }: { readonly topic: string }) => visible.has(topic);
  const filterInputs = <E extends Pick<(typeof standbyTasks)[number], 'partitions'>>(
    entry: E,
  ): E => ({
    ...entry,
    partitions: entry.partitions.filter(isVisible),
  });
  // The client pairs each assigned partition with the task at the same position.
  const isTaskKept = assignedPartitions.flatMap((entry) =>
    entry.partitions.map(() => isVisible(entry)),
  );
  return {
    ...assignment,
    assignedPartitions: assignedPartitions.filter(isVisible),
    activeTasks: activeTasks.filter((_, index) => isTaskKept[index]),
    standbyTasks: standbyTasks.map(filterInputs).filter(({ partitions }) => partitions.length > 0),
    activeByHost: activeByHost.map(filterInputs),
    standbyByHost: standbyByHost.map(filterInputs),
  };
}
