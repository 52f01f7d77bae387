/** Keeps the topics that a member may not describe out of its pattern searches and responses. */

import type {
  EndpointToPartitions,
  HeartbeatRequest,
  HeartbeatResponse,
  StatusName,
} from '../../../machines/state/commands.ts';
import { lastReadyTopology } from '../../../machines/topology/known-topics.ts';
import { effectiveTopology, hasPatterns } from '../../../machines/topology/resolve-topology.ts';
import { topologyAt } from '../../../machines/topology/stored-topologies.ts';
import { mentionedTopics } from '../../../machines/topology/topology.ts';
import { dueEpoch } from '../../../machines/topology/topology-return.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { describableTopics } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer' | 'behaviour'>;
type Status = HeartbeatResponse['statuses'][number];

const SOURCE_STATUSES: readonly StatusName[] = [
  'MISSING_SOURCE_TOPICS',
  'INCORRECTLY_PARTITIONED_TOPICS',
];
/** A join gets these errors if its topology differs from the group's. Their messages say how. */
const MISMATCH_ERRORS: readonly HeartbeatResponse['error'][] = [
  'STREAMS_INVALID_TOPOLOGY_EPOCH',
  'INVALID_REQUEST',
];
const HIDDEN_DETAIL = "The details require the DESCRIBE permission on all of the group's topics";

const namesSources = ({ status }: Status) => SOURCE_STATUSES.includes(status);
const isMismatchError = ({ error, namesStoredTopics }: HeartbeatResponse): boolean =>
  namesStoredTopics === true || MISMATCH_ERRORS.includes(error);
const isStale = ({ statuses }: HeartbeatResponse) =>
  statuses.some(({ status }) => status === 'STALE_TOPOLOGY');

/**
 * Lends the sender's rights to a waiting pattern search if it is a member. A group without members
 * takes those of a joining client, which could otherwise never be admitted.
 */
export function lendRights(
  { coordinator, visiblePatterns }: Pick<HandlerDependencies, 'coordinator' | 'visiblePatterns'>,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  incoming: IncomingRequest,
  isJoin: boolean,
): void {
  if (!visiblePatterns?.isWaiting(groupId)) return;
  const members = coordinator.view(groupId)?.group.members;
  if (members?.has(memberId) || (isJoin && members?.size === 0))
    visiblePatterns.heartbeatReceived(groupId, incoming);
}

/** Whether a response can name topics that were not checked when the member joined. */
export function mayNameTopics(result: HeartbeatResponse): boolean {
  return (
    (result.partitionsByUserEndpoint?.length ?? 0) > 0 ||
    result.statuses.some(namesSources) ||
    isStale(result) ||
    isMismatchError(result)
  );
}

export async function hideTopics(
  result: HeartbeatResponse,
  request: HeartbeatRequest,
  incoming: IncomingRequest,
  dependencies: Dependencies,
): Promise<HeartbeatResponse> {
  const filtered = await filterEndpoints(result, request, incoming, dependencies);
  const isMismatch = request.topology !== null && isMismatchError(result);
  if (!isMismatch && result.statuses.length === 0) return filtered;
  const view = dependencies.coordinator.view(request.groupId);
  const stored = view?.group.topology;
  if (view === undefined || stored === undefined) return filtered;
  // A stale member was checked against another topology, and patterns may have been resolved with
  // the wider rights of another member.
  const isRevealing = (entry: Status) =>
    isStale(result)
      ? namesSources(entry) || entry.status === 'MISSING_INTERNAL_TOPICS'
      : namesSources(entry) && hasPatterns(stored);
  if (!isMismatch && !result.statuses.some(isRevealing)) return filtered;
  // While a return is due, a join is compared with the earlier topology.
  const earlier = isMismatch ? topologyAt(view.group, dueEpoch(view.group) ?? -1) : undefined;
  // A refusal to lose state names the topics of the last ready topology and of withdrawn ones, or
  // of an earlier one to which the join would have made the group return.
  const compared = result.namesStoredTopics
    ? [lastReadyTopology(view.group) ?? [], view.group.otherTopologies].flat()
    : [];
  const topologies = [
    effectiveTopology(view.group, view.transient) ?? stored,
    earlier ?? [],
    compared,
  ].flat();
  const names = [...new Set(topologies.flatMap(mentionedTopics))];
  const visible = await describableTopics(dependencies.authorizer, incoming, names);
  if (visible?.size === names.length) return filtered;
  if (isMismatch) {
    if (result.errorMessage !== null) incoming.explainRefusal?.(result.errorMessage);
    return { ...filtered, errorMessage: `Cannot join the group. ${HIDDEN_DETAIL}` };
  }
  const statuses = result.statuses.map((status) =>
    isRevealing(status) ? { ...status, detail: HIDDEN_DETAIL } : status,
  );
  return { ...filtered, statuses };
}

const topicsByMap = new WeakMap<readonly EndpointToPartitions[], readonly string[]>();

/** Returns the distinct topics in an endpoint map, which all members of a group get. */
function topicsIn(endpoints: readonly EndpointToPartitions[]): readonly string[] {
  let names = topicsByMap.get(endpoints);
  if (names === undefined) {
    const lists = endpoints.flatMap((entry) => [entry.activePartitions, entry.standbyPartitions]);
    names = [...new Set(lists.flat().map(({ topic }) => topic))];
    topicsByMap.set(endpoints, names);
  }
  return names;
}

async function filterEndpoints(
  result: HeartbeatResponse,
  { endpointInformationEpoch }: HeartbeatRequest,
  incoming: IncomingRequest,
  dependencies: Dependencies,
): Promise<HeartbeatResponse> {
  const { partitionsByUserEndpoint: endpoints } = result;
  const { authorizer, behaviour } = dependencies;
  // Kafka, which has no source topic patterns, neither merges nor filters endpoints.
  if (endpoints === null || !(behaviour.mergeEndpoints || behaviour.resolveSourceTopicRegex))
    return result;
  const names = topicsIn(endpoints);
  const visible = await describableTopics(authorizer, incoming, names);
  // If the topics cannot be authorized now, omit the endpoints and return the member's own endpoint
  // epoch, so that its next heartbeat asks for them again.
  if (visible === undefined)
    return { ...result, partitionsByUserEndpoint: null, endpointInformationEpoch };
  // The same array lets the encoder reuse its bytes.
  if (visible.size === names.length) return result;
  const isVisible = ({ topic }: { readonly topic: string }) => visible.has(topic);
  const partitionsByUserEndpoint = endpoints.map((entry) => ({
    userEndpoint: entry.userEndpoint,
    activePartitions: entry.activePartitions.filter(isVisible),
    standbyPartitions: entry.standbyPartitions.filter(isVisible),
  }));
  return { ...result, partitionsByUserEndpoint };
}
