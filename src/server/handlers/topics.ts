/** Handlers for the topic admin APIs, backed by the standalone topic catalogue. */

import { CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { ZERO_UUID } from '../../wire/reader.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import type { CatalogueTopic, NewTopic, Outcome, TopicOutcome } from '../ports.ts';
import { configSourceCode } from './describe-configs.ts';

type Dependencies = Pick<
  HandlerDependencies,
  'catalogue' | 'configs' | 'coordinator' | 'identity' | 'authorizer'
>;
type TopicToCreate = RequestOf<'CreateTopics'>['topics'][number];
type CreatedTopic = NonNullable<ResponseInput<'CreateTopics'>['topics']>[number];
type TopicToGrow = RequestOf<'CreatePartitions'>['topics'][number];
type TopicToDelete = RequestOf<'DeleteTopics'>['topics'][number];
type DeletedTopic = NonNullable<ResponseInput<'DeleteTopics'>['responses']>[number];

const DEFAULT = -1;
/** There is only one node, so every partition has one replica. */
const REPLICAS = 1;
const MIN_VERSION_WITH_TOPIC_IDS = 6;

export function handleCreateTopics(
  dependencies: Pick<Dependencies, 'catalogue' | 'configs' | 'identity' | 'authorizer'>,
): ApiHandler<'CreateTopics'> {
  const { catalogue, configs, identity, authorizer } = dependencies;

  return async ({ topics, validateOnly }, { connection }) => {
    const duplicates = findDuplicateNames(topics);
    const validated = topics.map((topic) => validate(topic));
    const accepted = validated.filter((entry): entry is NewTopic => !isRejected(entry));
    // Creating the topics together causes one change notification and one disk write.
    const outcomes = (await catalogue.createAll(accepted, { validateOnly })).values();
    return {
      topics: validated.map((entry, position) => {
        const name = topics[position]?.name ?? '';
        const outcome = isRejected(entry) ? { ...entry, topic: undefined } : outcomes.next().value;
        return toCreatedTopic(
          name,
          outcome ?? { ...MISSING_OUTCOME, topic: undefined },
          validateOnly,
        );
      }),
    };

    function validate(requested: TopicToCreate): NewTopic | Outcome {
      const { name } = requested;
      if (duplicates.has(name)) return duplicateTopic(name);
      const isAllowed =
        authorizer.allows(connection, 'CREATE', 'CLUSTER', CLUSTER_RESOURCE, 'filter') ||
        authorizer.allows(connection, 'CREATE', 'TOPIC', name);
      if (!isAllowed) return { error: 'TOPIC_AUTHORIZATION_FAILED', message: null };
      return toNewTopic(requested, identity.nodeId);
    }
  };

  function toCreatedTopic(
    name: string,
    outcome: TopicOutcome,
    validateOnly: boolean,
  ): CreatedTopic {
    const { topic } = outcome;
    if (topic === undefined) return errorEntry(name, outcome);
    return {
      name,
      topicId: validateOnly ? ZERO_UUID : topic.topicId,
      errorMessage: null,
      numPartitions: topic.partitionCount,
      replicationFactor: REPLICAS,
      configs: (configs.topic.describe(name) ?? []).map((entry) => ({
        name: entry.name,
        value: entry.sensitive ? null : entry.value,
        readOnly: entry.readOnly,
        configSource: configSourceCode(entry.source),
        isSensitive: entry.sensitive,
      })),
    };
  }
}

/** A fallback for the type checker. The catalogue returns an outcome for every topic. */
const MISSING_OUTCOME: Outcome = { error: 'UNKNOWN_SERVER_ERROR', message: null };

function isRejected(validated: NewTopic | Outcome): validated is Outcome {
  return 'error' in validated;
}

function errorEntry(name: string, { error, message }: Outcome): CreatedTopic {
  return { name, errorCode: errorCode(error), errorMessage: message };
}

/** A manual replica assignment determines the partition count and may use only this node. */
function toNewTopic(requested: TopicToCreate, nodeId: number): NewTopic | Outcome {
  const { name, numPartitions, replicationFactor, assignments } = requested;
  const configs = new Map(requested.configs.map((config) => [config.name, config.value]));
  if (assignments.length === 0) {
    return { name, partitionCount: numPartitions, replicationFactor, configs };
  }
  if (numPartitions !== DEFAULT || replicationFactor !== DEFAULT) {
    const message = `Cannot create topic ${name}: the partition count and replication factor must be -1 with a manual replica assignment`;
    return { error: 'INVALID_REQUEST', message };
  }
  const indexes = assignments.map(({ partitionIndex }) => partitionIndex).sort((a, b) => a - b);
  const isContiguous = indexes.every((index, position) => index === position);
  const isOnThisNode = assignments.every(({ brokerIds }) => isThisNode(brokerIds, nodeId));
  if (!isContiguous || !isOnThisNode) return invalidReplicaAssignment(name, nodeId);
  return { name, partitionCount: assignments.length, replicationFactor: REPLICAS, configs };
}

function isThisNode(brokerIds: readonly number[], nodeId: number): boolean {
  return brokerIds.length === REPLICAS && brokerIds[0] === nodeId;
}

function invalidReplicaAssignment(name: string, nodeId: number): Outcome {
  const message = `Invalid replica assignment for topic ${name}: list every new partition, with node ${nodeId} as its only replica`;
  return { error: 'INVALID_REQUEST', message };
}

function findDuplicateNames(topics: readonly { readonly name: string }[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const duplicates = new Set<string>();
  for (const { name } of topics) {
    if (seen.has(name)) duplicates.add(name);
    seen.add(name);
  }
  return duplicates;
}

function duplicateTopic(name: string): Outcome {
  return {
    error: 'INVALID_REQUEST',
    message: `Topic ${name} appears more than once in the request`,
  };
}

export function handleCreatePartitions(
  dependencies: Pick<Dependencies, 'catalogue' | 'identity' | 'authorizer'>,
): ApiHandler<'CreatePartitions'> {
  const { catalogue, identity, authorizer } = dependencies;

  return async ({ topics, validateOnly }, { connection }) => {
    const duplicates = findDuplicateNames(topics);
    const results: (Outcome & { readonly name: string })[] = [];
    for (const topic of topics) results.push({ name: topic.name, ...(await grow(topic)) });
    return {
      results: results.map(({ name, error, message }) => ({
        name,
        errorCode: errorCode(error),
        errorMessage: message,
      })),
    };

    async function grow({ name, count, assignments }: TopicToGrow): Promise<Outcome> {
      if (duplicates.has(name)) return duplicateTopic(name);
      if (!authorizer.allows(connection, 'ALTER', 'TOPIC', name)) {
        return { error: 'TOPIC_AUTHORIZATION_FAILED', message: null };
      }
      const assignmentCount = assignments?.length ?? 0;
      if (assignments !== null && assignmentCount > 0) {
        const added = count - (catalogue.byName(name)?.partitionCount ?? 0);
        const isOnThisNode = assignments.every(({ brokerIds }) =>
          isThisNode(brokerIds, identity.nodeId),
        );
        if (assignmentCount !== added || !isOnThisNode)
          return invalidReplicaAssignment(name, identity.nodeId);
      }
      return catalogue.grow(name, count, { validateOnly });
    }
  };
}

/** Handles DeleteTopics, and removes every group's committed offsets for the deleted topics. */
export function handleDeleteTopics(
  dependencies: Pick<Dependencies, 'catalogue' | 'coordinator' | 'authorizer'>,
): ApiHandler<'DeleteTopics'> {
  const { catalogue, coordinator, authorizer } = dependencies;

  return async (request, { apiVersion, connection }) => {
    const requested: readonly TopicToDelete[] =
      apiVersion >= MIN_VERSION_WITH_TOPIC_IDS
        ? request.topics
        : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }));
    const deleted: CatalogueTopic[] = [];
    const responses: DeletedTopic[] = [];
    for (const topic of requested) responses.push(await remove(topic));
    if (deleted.length > 0) coordinator.topicsDeleted(deleted);
    return { responses };

    async function remove({ name, topicId }: TopicToDelete): Promise<DeletedTopic> {
      const isById = topicId !== ZERO_UUID;
      if ((name !== null) === isById) {
        const message = 'Cannot delete topic: specify exactly one of its name and its id';
        return deletionError('INVALID_REQUEST', message);
      }
      const existing = isById ? catalogue.byId(topicId) : undefined;
      if (isById && existing === undefined) return deletionError('UNKNOWN_TOPIC_ID', null);
      const topicName = existing?.name ?? name ?? '';
      if (!mayDelete(topicName)) {
        const isKnownMissing =
          catalogue.byName(topicName) === undefined &&
          authorizer.allows(connection, 'DESCRIBE', 'TOPIC', topicName, 'filter');
        if (isKnownMissing) return deletionError('UNKNOWN_TOPIC_OR_PARTITION', null);
        // Do not reveal to an unauthorized client which topic has this id.
        return deletionError(isById ? 'UNKNOWN_TOPIC_ID' : 'TOPIC_AUTHORIZATION_FAILED', null);
      }
      const { error, message, topic } = await catalogue.delete(topicName);
      if (topic === undefined) return deletionError(error, message);
      deleted.push(topic);
      return { name: topic.name, topicId: topic.topicId, errorCode: errorCode(error) };

      function deletionError(failure: WireErrorName, text: string | null): DeletedTopic {
        return { name, topicId, errorCode: errorCode(failure), errorMessage: text };
      }
    }

    function mayDelete(topic: string): boolean {
      return (
        authorizer.allows(connection, 'DELETE', 'CLUSTER', CLUSTER_RESOURCE, 'filter') ||
        authorizer.allows(connection, 'DELETE', 'TOPIC', topic)
      );
    }
  };
}

/** Returns an empty list, because a single node never reassigns partitions. */
export function handleListPartitionReassignments({
  authorizer,
}: Pick<Dependencies, 'authorizer'>): ApiHandler<'ListPartitionReassignments'> {
  return (_, { connection }) => {
    const isAllowed = authorizer.allows(connection, 'DESCRIBE', 'CLUSTER', CLUSTER_RESOURCE);
    return {
      errorCode: errorCode(isAllowed ? 'NONE' : 'CLUSTER_AUTHORIZATION_FAILED'),
      errorMessage: null,
    };
  };
}
