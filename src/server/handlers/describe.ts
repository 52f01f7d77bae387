import { ApiError } from '../../../machines/model/errors.ts';
import type { DescribedGroup, DescribedTopology } from '../../../machines/state/commands.ts';
import { AUTHORIZED_OPERATIONS_OMITTED } from '../../security/authorize.ts';
import type { ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { DescriptionLookup } from '../description-service.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { authorizedOperations } from '../security/authorizer.ts';

type Entry = NonNullable<ResponseInput<'StreamsGroupDescribe'>['groups']>[number];

/** Wire values of TopologyDescriptionStatus. */
const DESCRIPTION_STATUS = { NOT_REQUESTED: 0, NOT_STORED: 1, ERROR: 2, AVAILABLE: 3 } as const;
const MIN_VERSION_WITH_DESCRIPTION = 1;

/**
 * Handles StreamsGroupDescribe. Each requested id, including a duplicate, gets its own entry with
 * its own error code.
 */
export function handleDescribe(
  dependencies: Pick<
    HandlerDependencies,
    'coordinator' | 'descriptions' | 'authorizer' | 'streamsEnabled'
  >,
): ApiHandler<'StreamsGroupDescribe'> {
  const { coordinator, descriptions, authorizer, streamsEnabled } = dependencies;

  return async (request, { apiVersion, connection }) => {
    const { groupIds, includeAuthorizedOperations } = request;
    if (!streamsEnabled) {
      return { groups: groupIds.map((id) => errorEntry(id, 'UNSUPPORTED_VERSION', null)) };
    }
    const allowed = new Set(
      groupIds.filter((id) => authorizer.allows(connection, 'DESCRIBE', 'GROUP', id)),
    );
    const mayDescribe = (id: string) => allowed.has(id);
    const unauthorized = groupIds
      .filter((id) => !mayDescribe(id))
      .map((id) => errorEntry(id, 'GROUP_AUTHORIZATION_FAILED', null));
    const described = await coordinator.describe(groupIds.filter(mayDescribe));
    return { groups: [...unauthorized, ...(await Promise.all(described.map(toEntry)))] };

    async function toEntry(group: DescribedGroup): Promise<Entry> {
      const { groupId, topology } = group;
      if (topology !== null && !topicNamesOf(topology).every(mayDescribeTopic)) {
        const text =
          'Cannot describe group: the client is not authorized to describe all of its topics';
        return errorEntry(groupId, 'TOPIC_AUTHORIZATION_FAILED', text);
      }
      const { status, description = null } = await lookUpDescription(group);
      return {
        errorCode: errorCode(group.error),
        errorMessage: group.errorMessage,
        groupId,
        groupState: group.groupState,
        groupEpoch: group.groupEpoch,
        assignmentEpoch: group.assignmentEpoch,
        topology,
        members: group.members,
        authorizedOperations:
          includeAuthorizedOperations && group.error === 'NONE'
            ? authorizedOperations(authorizer, connection, 'GROUP', groupId)
            : AUTHORIZED_OPERATIONS_OMITTED,
        topologyDescription: description,
        topologyDescriptionStatus: DESCRIPTION_STATUS[status],
        assignorName: group.assignorName,
      };
    }

    async function lookUpDescription(group: DescribedGroup): Promise<DescriptionLookup> {
      const isRequested =
        request.includeTopologyDescription && apiVersion >= MIN_VERSION_WITH_DESCRIPTION;
      if (!isRequested || group.error !== 'NONE') return { status: 'NOT_REQUESTED' };
      if (descriptions === undefined || group.topology === null) return { status: 'NOT_STORED' };
      return descriptions.lookUp(group.groupId, group.topology.epoch);
    }

    function mayDescribeTopic(topic: string): boolean {
      return authorizer.allows(connection, 'DESCRIBE', 'TOPIC', topic);
    }
  };
}

function errorEntry(groupId: string, error: WireErrorName, message: string | null): Entry {
  return { groupId, errorCode: errorCode(error), errorMessage: message };
}

function topicNamesOf({ subtopologies }: DescribedTopology): string[] {
  return subtopologies.flatMap((subtopology) => [
    ...subtopology.sourceTopics,
    ...subtopology.repartitionSinkTopics,
    ...subtopology.stateChangelogTopics.map(({ name }) => name),
    ...subtopology.repartitionSourceTopics.map(({ name }) => name),
  ]);
}

/**
 * Handles StreamsGroupTopologyDescriptionUpdate. If descriptions are disabled, an authorized
 * request gets UNSUPPORTED_VERSION without further validation.
 */
export function handleTopologyDescription(
  dependencies: Pick<HandlerDependencies, 'descriptions' | 'authorizer' | 'streamsEnabled'>,
): ApiHandler<'StreamsGroupTopologyDescriptionUpdate'> {
  const { descriptions, authorizer, streamsEnabled } = dependencies;
  return async (request, { connection }) => {
    if (!streamsEnabled) return { errorCode: errorCode('UNSUPPORTED_VERSION') };
    if (!authorizer.allows(connection, 'READ', 'GROUP', request.groupId)) {
      return { errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') };
    }
    if (descriptions === undefined) {
      return {
        errorCode: errorCode('UNSUPPORTED_VERSION'),
        errorMessage: 'Cannot store topology description: no plugin is configured',
      };
    }
    try {
      await descriptions.push(request);
      return { errorCode: errorCode('NONE') };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { errorCode: errorCode(error.error), errorMessage: error.text };
    }
  };
}
