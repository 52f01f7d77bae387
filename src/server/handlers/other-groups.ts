/** Handlers that reject classic, consumer and share group requests in standalone mode. */

import type { ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { MIN_VERSION_WITH_NULL_PROTOCOL } from '../../wire/messages/join-group.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { logOncePerClient } from '../log-once-per-client.ts';
import type { Requester } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer' | 'log'>;
type OtherDescribe = 'ConsumerGroupDescribe' | 'ShareGroupDescribe';
type OtherHeartbeat = 'ConsumerGroupHeartbeat' | 'ShareGroupHeartbeat';

const UNSUPPORTED_GROUP_MESSAGE =
  'Rejected a member: classic, consumer and share groups require --upstream';
/** From this version, LeaveGroup lists several members and each gets its own error code. */
export const MIN_VERSION_WITH_BATCH_LEAVE = 3;
/** From this version, SyncGroup must include the protocol type and name. */
const MIN_VERSION_WITH_SYNC_PROTOCOL = 5;

/**
 * Rejects a classic JoinGroup with the first error that applies:
 * - INCONSISTENT_GROUP_PROTOCOL if the id belongs to a streams group with members.
 * - UNKNOWN_MEMBER_ID if the request has a member id.
 * - UNSUPPORTED_VERSION, which is what a broker returns for a disabled protocol.
 *
 * An empty streams group is left unchanged, because no classic group can replace it.
 */
export function handleJoinGroup(dependencies: Dependencies): ApiHandler<'JoinGroup'> {
  const logOnce = logOncePerClient(dependencies.log, UNSUPPORTED_GROUP_MESSAGE);
  return async ({ groupId, memberId }, { apiVersion, clientId, connection }) => {
    const { error, state } = await lookUpClassic(dependencies, connection, groupId);
    const hasMembers = state !== undefined && state !== 'Empty';
    const errorIfEmpty = memberId === '' ? 'UNSUPPORTED_VERSION' : 'UNKNOWN_MEMBER_ID';
    const joinError = hasMembers ? 'INCONSISTENT_GROUP_PROTOCOL' : errorIfEmpty;
    if (error === 'NONE' && joinError === 'UNSUPPORTED_VERSION') logOnce(clientId, groupId);
    return {
      errorCode: errorCode(error === 'NONE' ? joinError : error),
      ...(apiVersion >= MIN_VERSION_WITH_NULL_PROTOCOL ? { protocolName: null } : {}),
      memberId: hasMembers ? '' : memberId,
    };
  };
}

/**
 * Rejects SyncGroup with INCONSISTENT_GROUP_PROTOCOL if a required protocol field is missing, and
 * otherwise with UNKNOWN_MEMBER_ID.
 */
export function handleSyncGroup(dependencies: Dependencies): ApiHandler<'SyncGroup'> {
  return async (request, { apiVersion, connection }) => {
    const { groupId, protocolType, protocolName } = request;
    const lacksProtocol = protocolType === null || protocolName === null;
    if (lacksProtocol && apiVersion >= MIN_VERSION_WITH_SYNC_PROTOCOL) {
      return { errorCode: errorCode('INCONSISTENT_GROUP_PROTOCOL') };
    }
    return { errorCode: errorCode(await classicMemberError(dependencies, connection, groupId)) };
  };
}

/** Rejects a classic Heartbeat with UNKNOWN_MEMBER_ID. */
export function handleClassicHeartbeat(dependencies: Dependencies): ApiHandler<'Heartbeat'> {
  return async ({ groupId }, { connection }) => ({
    errorCode: errorCode(await classicMemberError(dependencies, connection, groupId)),
  });
}

/** Rejects LeaveGroup with UNKNOWN_MEMBER_ID, per member where the version allows it. */
export function handleLeaveGroup(dependencies: Dependencies): ApiHandler<'LeaveGroup'> {
  return async ({ groupId, members }, { apiVersion, connection }) => {
    const error = await classicMemberError(dependencies, connection, groupId);
    const hasPerMemberErrors =
      apiVersion >= MIN_VERSION_WITH_BATCH_LEAVE && error === 'UNKNOWN_MEMBER_ID';
    if (!hasPerMemberErrors) return { errorCode: errorCode(error) };
    return {
      members: members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        errorCode: errorCode(error),
      })),
    };
  };
}

/**
 * Rejects a consumer or share group heartbeat. The error is GROUP_ID_NOT_FOUND if the id belongs to
 * a streams group, even an empty one, and otherwise UNSUPPORTED_VERSION, which is what a broker
 * returns for a disabled protocol.
 */
export function handleOtherHeartbeat(dependencies: Dependencies): ApiHandler<OtherHeartbeat> {
  const logOnce = logOncePerClient(dependencies.log, UNSUPPORTED_GROUP_MESSAGE);
  return async ({ groupId }, { clientId, connection }) => {
    const { error, state } = await lookUp(dependencies, connection, groupId);
    if (error !== 'NONE') return { errorCode: errorCode(error) };
    if (state === undefined) {
      logOnce(clientId, groupId);
      return { errorCode: errorCode('UNSUPPORTED_VERSION') };
    }
    return {
      errorCode: errorCode('GROUP_ID_NOT_FOUND'),
      errorMessage: `Cannot join group "${groupId}": it is a streams group`,
    };
  };
}

/** Reports every consumer or share group as GROUP_ID_NOT_FOUND. */
export function handleOtherDescribe(
  { authorizer }: Pick<Dependencies, 'authorizer'>,
  kind: 'consumer' | 'share',
): ApiHandler<OtherDescribe> {
  return ({ groupIds }, { connection }): ResponseInput<OtherDescribe> => ({
    groups: groupIds.map((groupId) => {
      if (!authorizer.allows(connection, 'DESCRIBE', 'GROUP', groupId)) {
        return { groupId, errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') };
      }
      if (groupId === '') return { groupId, errorCode: errorCode('INVALID_GROUP_ID') };
      return {
        groupId,
        errorCode: errorCode('GROUP_ID_NOT_FOUND'),
        errorMessage: `Cannot find ${kind} group "${groupId}"`,
      };
    }),
  });
}

/** Checks the READ permission, then returns the state of the streams group with this id, if any. */
async function lookUp(
  { coordinator, authorizer }: Dependencies,
  connection: Requester,
  groupId: string,
) {
  if (authorizer.allows(connection, 'READ', 'GROUP', groupId)) {
    return coordinator.streamsGroup(groupId);
  }
  return { error: 'GROUP_AUTHORIZATION_FAILED', state: undefined } as const;
}

/** Like {@link lookUp}, but rejects an empty group id as the classic protocol does. */
async function lookUpClassic(dependencies: Dependencies, connection: Requester, groupId: string) {
  const result = await lookUp(dependencies, connection, groupId);
  const isEmptyId = groupId === '' && result.error === 'NONE';
  return isEmptyId ? ({ error: 'INVALID_GROUP_ID', state: undefined } as const) : result;
}

/** Returns the lookup error or else UNKNOWN_MEMBER_ID, since no classic member can exist. */
async function classicMemberError(
  dependencies: Dependencies,
  connection: Requester,
  groupId: string,
): Promise<WireErrorName> {
  const { error } = await lookUpClassic(dependencies, connection, groupId);
  return error === 'NONE' ? 'UNKNOWN_MEMBER_ID' : error;
}
