import { ApiError } from '../../../machines/model/errors.ts';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import type { Behaviour } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import {
  type Client,
  type HeartbeatRequest,
  type HeartbeatResponse,
  heartbeatErrorResponse,
  type StatusName,
} from '../../../machines/state/commands.ts';
import { hasPatterns, patternsOf } from '../../../machines/topology/resolve-topology.ts';
import {
  mentionedTopics,
  requiredTopics,
  validateTopicNames,
} from '../../../machines/topology/topology.ts';
import { CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { ResponseInput } from '../../wire/apis.ts';
import { readDirectFields } from '../../wire/direct-mode.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { HeartbeatConnections, isAbandoned } from '../heartbeat-connections.ts';
import { holdConnection } from '../hold-connection.ts';
import { logOncePerClient } from '../log-once-per-client.ts';
import { type Authorizer, isChecked, type Requester } from '../security/authorizer.ts';
import { hideTopics, lendRights, mayNameTopics } from './hidden-topics.ts';

type Response = ResponseInput<'StreamsGroupHeartbeat'>;

export type HeartbeatDependencies = Pick<
  HandlerDependencies,
  | 'coordinator'
  | 'topics'
  | 'patterns'
  | 'visiblePatterns'
  | 'memberTopicCreator'
  | 'authorizer'
  | 'behaviour'
  | 'streamsEnabled'
  | 'log'
>;

/** Wire values of the StatusCode field (KIP-1071). */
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
 * Handles StreamsGroupHeartbeat: authorizes the request, submits it to the coordinator and converts
 * the result to the request's version.
 *
 * A heartbeat with a topology first waits for topic metadata and pattern matching. Later requests
 * on the connection wait too, so that heartbeats reach the shard in order.
 *
 * A coordinator failure is reported as COORDINATOR_NOT_AVAILABLE, which the client retries. An
 * error code that the client does not expect would kill its stream thread.
 */
export function handleHeartbeat(
  dependencies: HeartbeatDependencies,
): ApiHandler<'StreamsGroupHeartbeat'> {
  const { coordinator, topics, authorizer, behaviour, streamsEnabled, log } = dependencies;
  const connections = new HeartbeatConnections(coordinator);

  /** An abandoned request may have been overtaken, but a client need not wait for its leave. */
  const submit = (request: HeartbeatRequest, client: Client, { connection }: IncomingRequest) => {
    if (request.memberEpoch < JOIN_EPOCH || !isAbandoned(connection))
      return coordinator.heartbeat(request, client);
    coordinator.extendSession(request.groupId, request.memberId);
    return Promise.resolve(heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', null));
  };

  return (request, incoming) => {
    const { apiVersion, clientId, connection } = incoming;
    if (!streamsEnabled) return rejectHeartbeat('UNSUPPORTED_VERSION', null);
    if (!authorizer.allows(connection, 'READ', 'GROUP', request.groupId)) {
      return rejectHeartbeat('GROUP_AUTHORIZATION_FAILED', null);
    }
    const hasOwnRights = isChecked(authorizer, connection);
    const client: Client = {
      clientId,
      clientHost: connection.clientHost,
      apiVersion,
      connectionId: connections.watch(connection, request),
      isAbandoned: isAbandoned(connection),
      // A join can wait for the cluster, which delays no other member.
      receivedAtMs: request.memberEpoch > JOIN_EPOCH ? connection.lastActivityMs : undefined,
      direct: readDirectFields(incoming.frame),
      mayNotCreate: hasOwnRights ? topicCreationCheck(authorizer, connection) : undefined,
    };

    const encode = (result: HeartbeatResponse) => toWireResponse(result, apiVersion, behaviour);
    const respond = (result: HeartbeatResponse) => {
      if (result.statuses.some(({ status }) => status === 'MISSING_INTERNAL_TOPICS')) {
        dependencies.memberTopicCreator?.createMissing(incoming, request.groupId);
      } else if (result.missingTopicsOfUpdate !== undefined) {
        dependencies.memberTopicCreator?.createMissing(
          incoming,
          request.groupId,
          result.missingTopicsOfUpdate,
        );
      }
      return hasOwnRights && mayNameTopics(result)
        ? hideTopics(result, request, incoming, dependencies).then(encode)
        : encode(result);
    };
    const fail = (error: unknown) => {
      log.error({ err: error, groupId: request.groupId }, 'Heartbeat failed');
      return rejectHeartbeat('COORDINATOR_NOT_AVAILABLE', null);
    };

    if (request.topology === null) {
      if (request.memberEpoch > JOIN_EPOCH) lendRights(dependencies, request, incoming, false);
      try {
        return submit(request, client, incoming).then(respond, fail);
      } catch (error) {
        return fail(error);
      }
    }
    const rejection = checkTopics(request.topology, authorizer, incoming);
    if (rejection !== undefined) return rejection;
    lendRights(dependencies, request, incoming, true);
    const lookups = Promise.all([
      topics.ensureKnown(requiredTopics(request.topology)),
      searchPatterns(request.topology, incoming, dependencies),
    ]);
    const { joinFields } = incoming;
    const join = joinFields === undefined ? request : { ...request, ...joinFields };
    const result = holdConnection(connection, async (releaseNext) => {
      const [, patternSearch] = await lookups;
      const pending = submit(
        patternSearch === undefined ? join : { ...join, patternSearch },
        client,
        incoming,
      );
      releaseNext();
      return pending;
    });
    return result.then(respond).catch(fail);
  };
}

/** Creating a topic requires the CREATE permission on either the cluster or the topic. */
function topicCreationCheck(authorizer: Authorizer, connection: Requester): Client['mayNotCreate'] {
  return (names) =>
    authorizer.allows(connection, 'CREATE', 'CLUSTER', CLUSTER_RESOURCE, 'filter')
      ? []
      : names.filter((name) => !authorizer.allows(connection, 'CREATE', 'TOPIC', name));
}

/** Resolves source topic patterns. Returns undefined if there are none or they are disabled. */
function searchPatterns(
  topology: Topology,
  incoming: IncomingRequest,
  { patterns, visiblePatterns, behaviour }: HeartbeatDependencies,
): Promise<PatternSearch> | undefined {
  if (!behaviour.resolveSourceTopicRegex || !hasPatterns(topology)) return undefined;
  const expressions = patternsOf(topology);
  return visiblePatterns?.searchAs(incoming, expressions) ?? patterns.search(expressions);
}

/** Validates the topology's topic names, then checks the DESCRIBE permission on each topic. */
function checkTopics(
  topology: Topology,
  authorizer: Authorizer,
  { connection, explainRefusal }: IncomingRequest,
): Response | undefined {
  try {
    validateTopicNames(topology);
  } catch (error) {
    if (error instanceof ApiError) return rejectHeartbeat(error.error, error.text);
    throw error;
  }
  const denied = mentionedTopics(topology).find(
    (name) => !authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name),
  );
  if (denied === undefined) return undefined;
  explainRefusal?.(`DESCRIBE is not authorized on ${denied}`);
  return rejectHeartbeat('TOPIC_AUTHORIZATION_FAILED', null);
}

/** Builds an error response. All other fields keep their wire defaults. */
export function rejectHeartbeat(error: WireErrorName, message: string | null): Response {
  return { errorCode: errorCode(error), errorMessage: message };
}

/**
 * Converts the coordinator's response to a wire message.
 *
 * Version 0 carries the acceptable recovery lag as an int32, which Kafka 4.4.0 always sets to 0.
 * Version 1 carries it as an int64 and adds `topologyDescriptionRequired`.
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

/** Clamps the lag to int32. The version 0 field cannot express an unset lag, so that becomes 0. */
function legacyLag(lag: bigint): number {
  if (lag < 0n) return 0;
  return Number(lag > INT32_MAX ? INT32_MAX : lag);
}

function toWireStatus({ status, detail }: HeartbeatResponse['statuses'][number]) {
  return { statusCode: STATUS_CODES[status], statusDetail: detail };
}

const JOIN_EPOCH = 0;

/**
 * Wraps the heartbeat handler to log, once per joining client id, that there is no upstream
 * cluster. A Kafka Streams application can join a standalone coordinator but cannot fetch from it.
 */
export function withNoDataNotice(
  log: HandlerDependencies['log'],
  handler: ApiHandler<'StreamsGroupHeartbeat'>,
): ApiHandler<'StreamsGroupHeartbeat'> {
  const logOnce = logOncePerClient(
    log,
    'A member is joining a standalone coordinator, which cannot serve Produce or Fetch without --upstream',
  );
  return (request, incoming) => {
    if (request.memberEpoch === JOIN_EPOCH) logOnce(incoming.clientId, request.groupId);
    return handler(request, incoming);
  };
}
