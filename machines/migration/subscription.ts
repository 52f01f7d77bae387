/** Interprets the subscription of a classic member in terms of the group's topology. */

import { truncateList } from '../lib/truncate-list.ts';
import {
  ASSIGNOR_ERRORS,
  type ClassicSubscription,
  type PartitionsByTopic,
} from '../model/classic-metadata.ts';
import type { ClassicMember } from '../model/migration.ts';
import { toTaskList } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import type { Topology } from '../model/topology.ts';
import type { Client, HeartbeatRequest } from '../state/commands.ts';
import { hasPatterns } from '../topology/resolve-topology.ts';
import type { ClassicSender, JoiningMember } from './commands.ts';

/** Classic members report offsets, like clients of this StreamsGroupHeartbeat version. */
const EQUIVALENT_API_VERSION = 1;
const INTEGER = /^(0|[1-9]\d{0,8})$/;

export const SAME_TOPOLOGY_REMEDY =
  'Run the same topology on every instance until the migration is complete.';

/** A classic member sends no topology, so it never causes a topic to be created. */
export function clientOf({
  clientId,
  clientHost,
}: Pick<Client, 'clientId' | 'clientHost'>): Client {
  return {
    clientId,
    clientHost,
    apiVersion: EQUIVALENT_API_VERSION,
    mayNotCreate: (names) => names,
  };
}

export function classicMemberOf({ sessionTimeoutMs, subscription }: JoiningMember): ClassicMember {
  return { sessionTimeoutMs, metadataVersion: subscription.version };
}

/** Returns a StreamsGroupHeartbeat request that reports no changes. */
export function unchangedHeartbeat(
  { groupId, memberId }: Omit<ClassicSender, 'instanceId'>,
  memberEpoch: number,
): HeartbeatRequest {
  return {
    groupId,
    memberId,
    memberEpoch,
    endpointInformationEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    topology: null,
    activeTasks: null,
    standbyTasks: null,
    warmupTasks: null,
    processId: null,
    userEndpoint: null,
    clientTags: null,
    taskOffsets: null,
    taskEndOffsets: null,
    shutdownApplication: false,
  };
}

/** Returns a StreamsGroupHeartbeat request with the metadata and offsets of a JoinGroup. */
export function heartbeatOfJoin(
  groupId: string,
  member: JoiningMember,
  memberEpoch: number,
): HeartbeatRequest {
  const { memberId, instanceId, rebalanceTimeoutMs, subscription } = member;
  const { rackId, processId, userEndpoint, clientTags } = subscription;
  return {
    ...unchangedHeartbeat({ groupId, memberId }, memberEpoch),
    instanceId,
    rebalanceTimeoutMs,
    rackId: rackId === '' ? null : rackId,
    processId,
    userEndpoint,
    clientTags,
    taskOffsets: subscription.taskOffsetSums.filter(({ offset }) => offset >= 0n),
    shutdownApplication: subscription.errorCode === ASSIGNOR_ERRORS.shutdownRequested,
  };
}

/** Returns the tasks that read the partitions. Topics outside the topology are skipped. */
export function tasksReading(owned: PartitionsByTopic, topology: Topology): TaskList {
  const readers = readersByTopic(topology);
  return toTaskList(
    owned.flatMap(({ topic, partitions }) =>
      (readers.get(topic) ?? []).map((subtopologyId) => ({ subtopologyId, partitions })),
    ),
  );
}

/**
 * Describes how a subscription contradicts the topology, if it does. A member resolves source
 * topic patterns by itself and at its own pace, so with patterns it may list additional topics.
 */
export function findTopologyMismatch(
  { topics }: ClassicSubscription,
  topology: Topology,
): string | undefined {
  const named = topology.subtopologies.find(({ subtopologyId }) => !INTEGER.test(subtopologyId));
  if (named !== undefined)
    return `cannot run subtopology "${named.subtopologyId}", whose id is not an integer`;
  const readers = readersByTopic(topology);
  const unknown = hasPatterns(topology) ? [] : topics.filter((topic) => !readers.has(topic));
  if (unknown.length > 0)
    return `subscribes to ${truncateList(unknown)}, which the topology does not read`;
  const subscribed = new Set(topics);
  const missing = [...readers.keys()].filter((topic) => !subscribed.has(topic));
  // A member with a pattern subscription lists no topics until it has fetched metadata.
  if (missing.length === 0 || (topics.length === 0 && hasPatterns(topology))) return undefined;
  return `does not subscribe to ${truncateList(missing)}, which the topology reads`;
}

function readersByTopic({ subtopologies }: Topology): ReadonlyMap<string, readonly string[]> {
  const readers = new Map<string, readonly string[]>();
  for (const { subtopologyId, sourceTopics, repartitionSourceTopics } of subtopologies) {
    for (const topic of [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]) {
      readers.set(topic, [...(readers.get(topic) ?? []), subtopologyId]);
    }
  }
  return readers;
}
