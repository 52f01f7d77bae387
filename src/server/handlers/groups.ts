import type { ErrorName } from '../../../machines/model/errors.ts';
import type { ListedGroup } from '../../../machines/state/commands.ts';
import { AUTHORIZED_OPERATIONS_OMITTED, CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { ResponseInput } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { authorizedOperations } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer'>;
type ClassicEntry = NonNullable<ResponseInput<'DescribeGroups'>['groups']>[number];

/** From this version, DescribeGroups reports an unknown group with GROUP_ID_NOT_FOUND. */
const MIN_VERSION_WITH_NOT_FOUND = 6;
const MIN_VERSION_WITH_DELETION_FAILED = 3;

/** Handles ListGroups from the coordinator's committed state. */
export function handleListGroups({
  coordinator,
  authorizer,
}: Dependencies): ApiHandler<'ListGroups'> {
  return async ({ statesFilter, typesFilter }, { connection }) => {
    const { error, groups } = await coordinator.list({ states: statesFilter, types: typesFilter });
    const mayDescribeCluster = authorizer.allows(
      connection,
      'DESCRIBE',
      'CLUSTER',
      CLUSTER_RESOURCE,
      'filter',
    );
    const visible = groups.filter(
      ({ groupId }) =>
        mayDescribeCluster || authorizer.allows(connection, 'DESCRIBE', 'GROUP', groupId, 'filter'),
    );
    return { errorCode: errorCode(error), groups: visible };
  };
}

/**
 * Handles DescribeGroups, which covers only classic groups. A simple group (offsets but no members)
 * is reported as Empty, and any other id as Dead.
 */
export function handleDescribeGroups(dependencies: Dependencies): ApiHandler<'DescribeGroups'> {
  const { coordinator, authorizer } = dependencies;
  return async (request, { apiVersion, connection }) => {
    const { error, groups } = await coordinator.list({ states: [], types: ['classic'] });
    const classic = new Map(groups.map((group) => [group.groupId, group]));
    const entries = request.groups.map((groupId): ClassicEntry => {
      if (!authorizer.allows(connection, 'DESCRIBE', 'GROUP', groupId)) {
        return { groupId, errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') };
      }
      const entry = classicEntry(groupId, { error, group: classic.get(groupId), apiVersion });
      const includesOperations =
        request.includeAuthorizedOperations && (entry.errorCode ?? 0) === 0;
      const operations = includesOperations
        ? authorizedOperations(authorizer, connection, 'GROUP', groupId)
        : AUTHORIZED_OPERATIONS_OMITTED;
      return { ...entry, authorizedOperations: operations };
    });
    return { groups: entries };
  };
}

type GroupLookup = {
  readonly error: ErrorName;
  readonly group: ListedGroup | undefined;
  readonly apiVersion: number;
};

function classicEntry(groupId: string, { error, group, apiVersion }: GroupLookup): ClassicEntry {
  if (error !== 'NONE') return { groupId, errorCode: errorCode(error) };
  if (group !== undefined) {
    return { groupId, groupState: group.groupState, protocolType: group.protocolType };
  }
  if (apiVersion < MIN_VERSION_WITH_NOT_FOUND) return { groupId, groupState: 'Dead' };
  return {
    groupId,
    groupState: 'Dead',
    errorCode: errorCode('GROUP_ID_NOT_FOUND'),
    errorMessage: `Cannot find classic group "${groupId}"`,
  };
}

/** Handles DeleteGroups. Duplicate ids get a single result. */
export function handleDeleteGroups({
  coordinator,
  authorizer,
}: Dependencies): ApiHandler<'DeleteGroups'> {
  return async ({ groupsNames }, { apiVersion, connection }) => {
    const ids = [...new Set(groupsNames)];
    const allowed = new Set(
      ids.filter((id) => authorizer.allows(connection, 'DELETE', 'GROUP', id)),
    );
    const unauthorized = ids
      .filter((id) => !allowed.has(id))
      .map((groupId) => ({ groupId, errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') }));
    const deleted = await coordinator.delete([...allowed]);
    const results = deleted.map(({ groupId, error, message }) => ({
      groupId,
      errorCode: errorCode(errorForVersion(apiVersion, error)),
      errorMessage: message,
    }));
    return { results: [...unauthorized, ...results] };
  };
}

/** Replaces GROUP_DELETION_FAILED in versions that predate that error code. */
function errorForVersion(apiVersion: number, error: ErrorName): ErrorName {
  const isUnknownToClient =
    error === 'GROUP_DELETION_FAILED' && apiVersion < MIN_VERSION_WITH_DELETION_FAILED;
  return isUnknownToClient ? 'UNKNOWN_SERVER_ERROR' : error;
}
