import { ApiError } from '../../../machines/model/errors.ts';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import type { Behaviour } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import type {
  Client,
  EndpointToPartitions,
  HeartbeatResponse,
  StatusName,
} from '../../../machines/state/commands.ts';
import { hasPatterns, patternsOf } from '../../../machines/topology/resolve-topology.ts';
import {
  mentionedTopics,
  requiredTopics,
  validateTopicNames,
} from '../../../machines/topology/topology.ts';
import { type Authorizer, allowAll, CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { ResponseInput } from '../../wire/apis.ts';
import { type WireErrorName, errorCode } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { logOncePerClient } from '../told-once.ts';

type Response = ResponseInput<'StreamsGroupHeartbeat'>;

export type HeartbeatDependencies = Pick<
  HandlerDependencies,
  'coordinator' | 'topics' | 'patterns' | 'authorizer' | 'behaviour' | 'streamsEnabled' | 'log'
>;

/** Numbers of the statuses (wire.md 3.1). */
const STATUS_CODES = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const satisfies Record<StatusName, number>;

const INT32_MAX = 0x7fff_ffffn;
const NO_STATUSES: NonNullable<Response['status']> = [];

/**
 * Answers StreamsGroupHeartbeat: the checks of the edge, then the coordinator's answer in the layout of the version.
 *
 * A heartbeat reaches its shard in the order in which its connection brought it. One with a topology waits until the
 * cluster was asked about the topics and searched for those that patterns match; the connection's later requests wait behind it. If the coordinator fails, the
 * answer is COORDINATOR_NOT_AVAILABLE, which a client tries again; any code that is not in its list kills its thread.
 *
 * Source: REQ-1 to REQ-4, A-1 to A-5; wire.md key 88 and 6.2.
 */
export function handleHeartbeat(
  dependencies: HeartbeatDependencies,
): ApiHandler<'StreamsGroupHeartbeat'> {
  const { coordinator, topics, authorizer, behaviour, streamsEnabled, log } = dependencies;

  return (request, incoming) => {
    const { apiVersion, clientId, connection } = incoming;
    if (!streamsEnabled) return rejectHeartbeat('UNSUPPORTED_VERSION', null);
    if (!authorizer.allows(connection.principal, 'READ', 'GROUP', request.groupId)) {
      return rejectHeartbeat('GROUP_AUTHORIZATION_FAILED', null);
    }
    const client: Client = {
      clientId,
      clientHost: connection.clientHost,
      apiVersion,
      mayNotCreate:
        authorizer === allowAll
          ? undefined
          : createPermissionCheck(authorizer, connection.principal),
    };

    const respond = (result: HeartbeatResponse) => {
      const filtered = filterEndpoints(result, dependencies, connection.principal);
      return toWireResponse(filtered, apiVersion, behaviour);
    };
    const fail = (error: unknown) => {
      log.error({ err: error, groupId: request.groupId }, 'Heartbeat failed');
      return rejectHeartbeat('COORDINATOR_NOT_AVAILABLE', null);
    };

    if (request.topology === null) {
      try {
        return coordinator.heartbeat(request, client).then(respond, fail);
      } catch (error) {
        return fail(error);
      }
    }
    const rejection = checkTopics(request.topology, authorizer, incoming);
    if (rejection !== undefined) return rejection;
    const lookups = Promise.all([
      topics.ensureKnown(requiredTopics(request.topology)),
      searchPatterns(request.topology, dependencies),
    ]);
    const submitted = lookups.then(([, patternSearch]) => ({
      pending: coordinator.heartbeat(
        patternSearch === undefined ? request : { ...request, patternSearch },
        client,
      ),
    }));
    connection.holdUntil(submitted);
    return submitted
      .then(({ pending }) => pending)
      .then(respond)
      .catch(fail);
  };
}

/** CREATE on the cluster, or else on each topic (C-3). */
function createPermissionCheck(authorizer: Authorizer, principal: string): Client['mayNotCreate'] {
  return (names) =>
    authorizer.allows(principal, 'CREATE', 'CLUSTER', CLUSTER_RESOURCE)
      ? []
      : names.filter((name) => !authorizer.allows(principal, 'CREATE', 'TOPIC', name));
}

/** What the source topic patterns of a topology stand for; undefined when it has none, or none are taken. */
function searchPatterns(
  topology: Topology,
  { patterns, behaviour }: HeartbeatDependencies,
): Promise<PatternSearch> | undefined {
  if (!behaviour.resolveSourceTopicRegex || !hasPatterns(topology)) return undefined;
  return patterns.search(patternsOf(topology));
}

/** REQ-3 and REQ-4; the names are looked at before an authorizer is asked about any. */
function checkTopics(
  topology: Topology,
  authorizer: Authorizer,
  { connection }: IncomingRequest,
): Response | undefined {
  try {
    validateTopicNames(topology);
  } catch (error) {
    if (error instanceof ApiError) return rejectHeartbeat(error.error, error.text);
    throw error;
  }
  const isAllowed = mentionedTopics(topology).every((name) =>
    authorizer.allows(connection.principal, 'DESCRIBE', 'TOPIC', name),
  );
  return isAllowed ? undefined : rejectHeartbeat('TOPIC_AUTHORIZATION_FAILED', null);
}

/** Leaves out topics that this principal may not see now, though the map is one for all members (I-12). */
function filterEndpoints(
  result: HeartbeatResponse,
  { authorizer, behaviour }: HeartbeatDependencies,
  principal: string,
): HeartbeatResponse {
  const { partitionsByUserEndpoint } = result;
  // The profile that merges endpoints is the one that filters them (X26).
  if (partitionsByUserEndpoint === null || !behaviour.mergeEndpoints) return result;
  const isVisible = ({ topic }: { readonly topic: string }) =>
    authorizer.allows(principal, 'DESCRIBE', 'TOPIC', topic);
  const filtered = partitionsByUserEndpoint.map(
    (entry): EndpointToPartitions => ({
      userEndpoint: entry.userEndpoint,
      activePartitions: entry.activePartitions.filter(isVisible),
      standbyPartitions: entry.standbyPartitions.filter(isVisible),
    }),
  );
  return { ...result, partitionsByUserEndpoint: filtered };
}

/** A heartbeat's answer that carries an error alone; every other field has the wire's default. */
export function rejectHeartbeat(error: WireErrorName, message: string | null): Response {
  return { errorCode: errorCode(error), errorMessage: message };
}

/**
 * The coordinator's answer as the wire's.
 *
 * Version 0 and 1 differ in the middle: version 0 has the lag as int32 before the offset interval, where Kafka 4.4.0
 * always puts 0 (X25); version 1 has it as int64 behind, and says whether a topology description is wanted.
 */
export function toWireResponse(
  result: HeartbeatResponse,
  apiVersion: number,
  behaviour: Pick<Behaviour, 'recoveryLagInVersion0'>,
): Response {
  const { statuses, acceptableRecoveryLag } = result;
  const response = {
    throttleTimeMs: 0,
    errorCode: errorCode(result.error),
    errorMessage: result.errorMessage,
    memberId: result.memberId,
    memberEpoch: result.memberEpoch,
    heartbeatIntervalMs: result.heartbeatIntervalMs,
    acceptableRecoveryLagLegacy: 0,
    taskOffsetIntervalMs: result.taskOffsetIntervalMs,
    acceptableRecoveryLag,
    status: statuses.length === 0 ? NO_STATUSES : statuses.map(toWireStatus),
    activeTasks: result.activeTasks,
    standbyTasks: result.standbyTasks,
    warmupTasks: result.warmupTasks,
    topologyDescriptionRequired: apiVersion > 0 && result.topologyDescriptionRequired,
    endpointInformationEpoch: result.endpointInformationEpoch,
    partitionsByUserEndpoint: result.partitionsByUserEndpoint,
  };
  if (apiVersion === 0 && behaviour.recoveryLagInVersion0) {
    response.acceptableRecoveryLagLegacy = legacyLag(acceptableRecoveryLag);
  }
  return response;
}

/** Where there is none to tell, the old field has no value for that but 0. */
function legacyLag(lag: bigint): number {
  if (lag < 0n) return 0;
  return Number(lag > INT32_MAX ? INT32_MAX : lag);
}

function toWireStatus({ status, detail }: HeartbeatResponse['statuses'][number]) {
  return { statusCode: STATUS_CODES[status], statusDetail: detail };
}

const JOIN_EPOCH = 0;

/**
 * Says in the log, once per client id, that a coordinator without a cluster behind it carries no data: a Kafka Streams
 * application joins it well and then cannot fetch.
 */
export function withNoDataNotice(
  log: HandlerDependencies['log'],
  handler: ApiHandler<'StreamsGroupHeartbeat'>,
): ApiHandler<'StreamsGroupHeartbeat'> {
  const logOnce = logOncePerClient(
    log,
    'A member joins a coordinator without data: Produce and Fetch need --upstream',
  );
  return (request, incoming) => {
    if (request.memberEpoch === JOIN_EPOCH) logOnce(incoming.clientId, request.groupId);
    return handler(request, incoming);
  };
}
