/** Keeps the names of topics that a member may not describe out of its heartbeat responses. */

import type {
  HeartbeatRequest,
  HeartbeatResponse,
  StatusName,
} from '../../../machines/state/commands.ts';
import { effectiveTopology, hasPatterns } from '../../../machines/topology/resolve-topology.ts';
import { mentionedTopics } from '../../../machines/topology/topology.ts';
import { describableTopics } from '../../security/authorize.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer' | 'behaviour'>;
type Status = HeartbeatResponse['statuses'][number];

const SOURCE_STATUSES: readonly StatusName[] = [
  'MISSING_SOURCE_TOPICS',
  'INCORRECTLY_PARTITIONED_TOPICS',
];
const HIDDEN_DETAIL = "The details require the DESCRIBE permission on all of the group's topics";

const namesSources = ({ status }: Status) => SOURCE_STATUSES.includes(status);

export function mayNameTopics({ partitionsByUserEndpoint, statuses }: HeartbeatResponse): boolean {
  return (partitionsByUserEndpoint?.length ?? 0) > 0 || statuses.some(namesSources);
}

export async function hideTopics(
  result: HeartbeatResponse,
  request: HeartbeatRequest,
  incoming: IncomingRequest,
  dependencies: Dependencies,
): Promise<HeartbeatResponse> {
  const filtered = await filterEndpoints(result, request, incoming, dependencies);
  if (
    !result.statuses.some(namesSources) ||
    (await seesAllMatches(request.groupId, incoming, dependencies))
  )
    return filtered;
  const statuses = result.statuses.map((status) =>
    namesSources(status) ? { ...status, detail: HIDDEN_DETAIL } : status,
  );
  return { ...filtered, statuses };
}

/**
 * Whether the member may describe every topic that the group's patterns match. The patterns may
 * have been resolved with the wider rights of another member.
 */
async function seesAllMatches(
  groupId: string,
  incoming: IncomingRequest,
  { coordinator, authorizer }: Dependencies,
): Promise<boolean> {
  const view = coordinator.view(groupId);
  const stored = view?.group.topology;
  if (view === undefined || stored === undefined || !hasPatterns(stored)) return true;
  const names = mentionedTopics(effectiveTopology(view.group, view.transient) ?? stored);
  return (await describableTopics(authorizer, incoming, names))?.size === names.length;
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
  const names = endpoints
    .flatMap(({ activePartitions, standbyPartitions }) => [
      ...activePartitions,
      ...standbyPartitions,
    ])
    .map(({ topic }) => topic);
  const visible = await describableTopics(authorizer, incoming, names);
  // If the topics cannot be authorized now, omit the endpoints and return the member's own endpoint
  // epoch, so that its next heartbeat asks for them again.
  if (visible === undefined)
    return { ...result, partitionsByUserEndpoint: null, endpointInformationEpoch };
  const isVisible = ({ topic }: { readonly topic: string }) => visible.has(topic);
  const partitionsByUserEndpoint = endpoints.map((entry) => ({
    userEndpoint: entry.userEndpoint,
    activePartitions: entry.activePartitions.filter(isVisible),
    standbyPartitions: entry.standbyPartitions.filter(isVisible),
  }));
  return { ...result, partitionsByUserEndpoint };
}
