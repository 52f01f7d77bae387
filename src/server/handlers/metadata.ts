import { byCodeUnits } from '../../../machines/model/ids.ts';
import {
  AUTHORIZED_OPERATIONS_OMITTED,
  CLUSTER_RESOURCE,
  type ResourceType,
} from '../../security/authorize.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { ZERO_UUID } from '../../wire/reader.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import type { CatalogueTopic } from '../ports.ts';
import { responseEntryCounter } from '../request-limits.ts';
import { authorizedOperations } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'catalogue' | 'identity' | 'authorizer'>;
type RequestTopic = NonNullable<RequestOf<'Metadata'>['topics']>[number];
type ResponseTopic = NonNullable<ResponseInput<'Metadata'>['topics']>[number];
type DescribedTopic = NonNullable<ResponseInput<'DescribeTopicPartitions'>['topics']>[number];

const MIN_VERSION_WITH_NULL_TOPICS = 1;
const MIN_VERSION_WITH_NULL_NAME = 12;
/** The versions that have the ClusterAuthorizedOperations field. */
const CLUSTER_OPERATIONS_VERSIONS = { min: 8, max: 10 };
const MIN_VERSION_WITH_TOPIC_OPERATIONS = 8;
/** Leadership never changes in standalone mode. */
const LEADER_EPOCH = 0;
const LEGAL_NAME = /^(?!\.{1,2}$)[A-Za-z0-9._-]{1,249}$/;

/**
 * Handles Metadata in standalone mode. This node is the only broker, the controller and the leader
 * of every partition. Topics are never created automatically.
 */
export function handleMetadata(dependencies: Dependencies): ApiHandler<'Metadata'> {
  const { catalogue, identity, authorizer } = dependencies;

  return (request, { apiVersion, connection, limits }) => {
    const countEntries = responseEntryCounter(limits);
    const { listener } = connection;
    const { clusterId, nodeId } = identity;
    const hasOperations = apiVersion >= MIN_VERSION_WITH_TOPIC_OPERATIONS;
    const wantsOperations = hasOperations && request.includeTopicAuthorizedOperations;
    const mayDescribe = (name: string) => authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name);
    const { min, max } = CLUSTER_OPERATIONS_VERSIONS;
    const wantsClusterOperations =
      apiVersion >= min && apiVersion <= max && request.includeClusterAuthorizedOperations;
    return {
      brokers: [{ nodeId, host: listener.host, port: listener.port }],
      clusterId,
      controllerId: nodeId,
      topics: describeTopics(request.topics),
      clusterAuthorizedOperations: wantsClusterOperations
        ? operationsOn('CLUSTER', CLUSTER_RESOURCE)
        : AUTHORIZED_OPERATIONS_OMITTED,
    };

    function describeTopics(requested: readonly RequestTopic[] | null): ResponseTopic[] {
      const wantsAll =
        requested === null || (requested.length === 0 && apiVersion < MIN_VERSION_WITH_NULL_TOPICS);
      if (!wantsAll) return requested.map(lookUp);
      return catalogue
        .list()
        .filter(({ name }) => authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name, 'filter'))
        .map(describeTopic);
    }

    function lookUp({ name, topicId }: RequestTopic): ResponseTopic {
      if (name === null || topicId !== ZERO_UUID) {
        const topic = catalogue.byId(topicId);
        if (topic !== undefined && mayDescribe(topic.name)) return describeTopic(topic);
        const noName = apiVersion >= MIN_VERSION_WITH_NULL_NAME ? null : '';
        return { name: noName, topicId, errorCode: errorCode('UNKNOWN_TOPIC_ID') };
      }
      if (!LEGAL_NAME.test(name)) return errorEntry(name, 'INVALID_TOPIC_EXCEPTION');
      if (!mayDescribe(name)) return errorEntry(name, 'TOPIC_AUTHORIZATION_FAILED');
      const topic = catalogue.byName(name);
      return topic === undefined
        ? errorEntry(name, 'UNKNOWN_TOPIC_OR_PARTITION')
        : describeTopic(topic);
    }

    function describeTopic({
      name,
      topicId,
      internal,
      partitionCount,
    }: CatalogueTopic): ResponseTopic {
      countEntries(partitionCount);
      return {
        name,
        topicId,
        isInternal: internal,
        partitions: describePartitions(nodeId, 0, partitionCount),
        topicAuthorizedOperations: wantsOperations
          ? operationsOn('TOPIC', name)
          : AUTHORIZED_OPERATIONS_OMITTED,
      };
    }

    function operationsOn(type: ResourceType, name: string): number {
      return authorizedOperations(authorizer, connection, type, name);
    }
  };
}

function errorEntry(name: string, error: WireErrorName): ResponseTopic {
  return { name, errorCode: errorCode(error) };
}

/** Describes the partitions from `start` (inclusive) to `end` (exclusive). */
function describePartitions(nodeId: number, start: number, end: number) {
  const replicas = [nodeId];
  return Array.from({ length: end - start }, (_, index) => ({
    partitionIndex: start + index,
    leaderId: nodeId,
    leaderEpoch: LEADER_EPOCH,
    replicaNodes: replicas,
    isrNodes: replicas,
  }));
}

/** These fields are nullable on the wire, but the Java admin client fails on null. */
const NO_ELIGIBLE_LEADERS = { eligibleLeaderReplicas: [], lastKnownElr: [] };
/** Caps the client's `responsePartitionLimit`. */
const RESPONSE_PARTITIONS_MAX = 2_000;

/**
 * Handles DescribeTopicPartitions, paginating with a cursor. Unknown topics get an error entry,
 * because the client keeps asking until it has a result for every requested topic.
 */
export function handleDescribeTopicPartitions(
  dependencies: Dependencies,
): ApiHandler<'DescribeTopicPartitions'> {
  const { catalogue, identity, authorizer } = dependencies;

  return (request, { connection }) => {
    const { cursor } = request;
    const requested = request.topics.map(({ name }) => name);
    const purpose = requested.length > 0 ? undefined : 'filter';
    const candidates = requested.length > 0 ? requested : catalogue.list().map(({ name }) => name);
    const names = [...new Set(candidates)]
      .sort(byCodeUnits)
      .filter((name) => cursor === null || name >= cursor.topicName);
    const topics: DescribedTopic[] = [];
    let remaining = Math.max(1, Math.min(request.responsePartitionLimit, RESPONSE_PARTITIONS_MAX));
    for (const name of names) {
      const topic = catalogue.byName(name);
      const isAllowed = authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name, purpose);
      if (!isAllowed || topic === undefined) {
        const error = isAllowed ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'TOPIC_AUTHORIZATION_FAILED';
        // A listing of all topics omits unauthorized ones, so that their names are not revealed.
        if (requested.length > 0) topics.push({ name, errorCode: errorCode(error) });
        continue;
      }
      if (remaining === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } };
      const start = cursor?.topicName === name ? Math.max(0, cursor.partitionIndex) : 0;
      const end = Math.min(topic.partitionCount, start + remaining);
      topics.push({
        name,
        topicId: topic.topicId,
        isInternal: topic.internal,
        partitions: describePartitions(identity.nodeId, Math.min(start, end), end).map(
          (partition) => ({
            ...partition,
            ...NO_ELIGIBLE_LEADERS,
          }),
        ),
        topicAuthorizedOperations: authorizedOperations(authorizer, connection, 'TOPIC', name),
      });
      if (end < topic.partitionCount) {
        return { topics, nextCursor: { topicName: name, partitionIndex: end } };
      }
      remaining -= Math.max(0, end - start);
    }
    return { topics, nextCursor: null };
  };
}

const BROKER_ENDPOINT = 1;
const CONTROLLER_ENDPOINT = 2;

/** Handles DescribeCluster. This node is both the only broker and the controller. */
export function handleDescribeCluster({
  identity,
  authorizer,
}: Pick<HandlerDependencies, 'identity' | 'authorizer'>): ApiHandler<'DescribeCluster'> {
  return (request, { connection }) => {
    const { listener } = connection;
    const { clusterId, nodeId } = identity;
    const { endpointType } = request;
    if (endpointType !== BROKER_ENDPOINT) {
      const error =
        endpointType === CONTROLLER_ENDPOINT
          ? 'MISMATCHED_ENDPOINT_TYPE'
          : 'UNSUPPORTED_ENDPOINT_TYPE';
      const text = `Cannot describe cluster: endpoint type ${endpointType}, expected ${BROKER_ENDPOINT} (brokers)`;
      return { errorCode: errorCode(error), errorMessage: text };
    }
    return {
      clusterId,
      controllerId: nodeId,
      brokers: [{ brokerId: nodeId, host: listener.host, port: listener.port }],
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? authorizedOperations(authorizer, connection, 'CLUSTER', CLUSTER_RESOURCE)
        : AUTHORIZED_OPERATIONS_OMITTED,
    };
  };
}
