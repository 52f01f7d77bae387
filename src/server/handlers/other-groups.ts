import type { ResponseInput } from '../../wire/apis.ts';
import { type WireErrorName, errorCode } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { logOncePerClient } from '../told-once.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer' | 'log'>;
type OtherDescribe = 'ConsumerGroupDescribe' | 'ShareGroupDescribe';
type OtherHeartbeat = 'ConsumerGroupHeartbeat' | 'ShareGroupHeartbeat';

const UNSUPPORTED_GROUP_MESSAGE =
  'A member of another group type was turned away: such groups need --upstream';
/** From here on a leave names several members, each with an error of its own. */
const FIRST_WITH_BATCH_LEAVE = 3;
/** From here on a join that is refused names no protocol, where it named an empty one. */
const FIRST_WITH_NULL_PROTOCOL = 7;
/** From here on a sync must name the protocol it is about. */
const FIRST_WITH_SYNC_PROTOCOL = 5;

/**
 * Answers JoinGroup of the classic protocol, whose groups are not coordinated here: a streams group with members turns
 * it away with 23; where there is none to protect, 35 says that the protocol is not served, as a broker says of one that
 * is switched off. A member id is nobody's here (25). Nothing is changed, an empty streams group neither: there would be
 * no classic group to go on from it.
 *
 * Source: topology-and-admin 13, O-3; coordination MEM-2.
 */
export function handleJoinGroup(dependencies: Dependencies): ApiHandler<'JoinGroup'> {
  const logOnce = logOncePerClient(dependencies.log, UNSUPPORTED_GROUP_MESSAGE);
  return async ({ groupId, memberId }, { apiVersion, clientId, connection: { principal } }) => {
    const { error, state } = await lookUpClassic(dependencies, principal, groupId);
    const hasMembers = state !== undefined && state !== 'Empty';
    const errorIfEmpty = memberId === '' ? 'UNSUPPORTED_VERSION' : 'UNKNOWN_MEMBER_ID';
    const joinError = hasMembers ? 'INCONSISTENT_GROUP_PROTOCOL' : errorIfEmpty;
    if (error === 'NONE' && joinError === 'UNSUPPORTED_VERSION') logOnce(clientId, groupId);
    return {
      errorCode: errorCode(error === 'NONE' ? joinError : error),
      ...(apiVersion >= FIRST_WITH_NULL_PROTOCOL ? { protocolName: null } : {}),
      memberId: hasMembers ? '' : memberId,
    };
  };
}

/**
 * Answers SyncGroup: no classic member is known here (25); before that, one that names no protocol where it must is told
 * so (23).
 *
 * Source: topology-and-admin 13.
 */
export function handleSyncGroup(dependencies: Dependencies): ApiHandler<'SyncGroup'> {
  return async (request, { apiVersion, connection: { principal } }) => {
    const { groupId, protocolType, protocolName } = request;
    const lacksProtocol = protocolType === null || protocolName === null;
    if (lacksProtocol && apiVersion >= FIRST_WITH_SYNC_PROTOCOL) {
      return { errorCode: errorCode('INCONSISTENT_GROUP_PROTOCOL') };
    }
    return { errorCode: errorCode(await classicMemberError(dependencies, principal, groupId)) };
  };
}

/** Answers Heartbeat of the classic protocol, as {@link handleSyncGroup}. Source: topology-and-admin 13. */
export function handleClassicHeartbeat(dependencies: Dependencies): ApiHandler<'Heartbeat'> {
  return async ({ groupId }, { connection: { principal } }) => ({
    errorCode: errorCode(await classicMemberError(dependencies, principal, groupId)),
  });
}

/**
 * Answers LeaveGroup: no classic member is known here; where the request names several, each has the error of its own.
 *
 * Source: topology-and-admin 13.
 */
export function handleLeaveGroup(dependencies: Dependencies): ApiHandler<'LeaveGroup'> {
  return async ({ groupId, members }, { apiVersion, connection: { principal } }) => {
    const error = await classicMemberError(dependencies, principal, groupId);
    const hasPerMemberErrors =
      apiVersion >= FIRST_WITH_BATCH_LEAVE && error === 'UNKNOWN_MEMBER_ID';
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
 * Answers the heartbeat of a consumer or share group, which are not coordinated here: 69 where a streams group, live or
 * empty, has the id, otherwise 35, as a broker answers for a protocol that is switched off.
 *
 * Source: topology-and-admin 13; coordination MEM-2.
 */
export function handleOtherHeartbeat(dependencies: Dependencies): ApiHandler<OtherHeartbeat> {
  const logOnce = logOncePerClient(dependencies.log, UNSUPPORTED_GROUP_MESSAGE);
  return async ({ groupId }, { clientId, connection: { principal } }) => {
    const { error, state } = await lookUp(dependencies, principal, groupId);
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

/** Answers the description of consumer or share groups: there are none. Source: topology-and-admin 13. */
export function handleOtherDescribe(
  { authorizer }: Pick<Dependencies, 'authorizer'>,
  kind: 'consumer' | 'share',
): ApiHandler<OtherDescribe> {
  return ({ groupIds }, { connection: { principal } }): ResponseInput<OtherDescribe> => ({
    groups: groupIds.map((groupId) => {
      if (!authorizer.allows(principal, 'DESCRIBE', 'GROUP', groupId)) {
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

/** The error that comes before the group's type counts, if any, and the state of the streams group that has the id. */
async function lookUp(
  { coordinator, authorizer }: Dependencies,
  principal: string,
  groupId: string,
) {
  if (authorizer.allows(principal, 'READ', 'GROUP', groupId)) {
    return coordinator.streamsGroup(groupId);
  }
  return { error: 'GROUP_AUTHORIZATION_FAILED', state: undefined } as const;
}

/** As {@link lookUp}, for the classic protocol, which refuses an empty id. */
async function lookUpClassic(dependencies: Dependencies, principal: string, groupId: string) {
  const result = await lookUp(dependencies, principal, groupId);
  const isEmptyId = groupId === '' && result.error === 'NONE';
  return isEmptyId ? ({ error: 'INVALID_GROUP_ID', state: undefined } as const) : result;
}

/** The error for whoever claims to be a classic member of the group. */
async function classicMemberError(
  dependencies: Dependencies,
  principal: string,
  groupId: string,
): Promise<WireErrorName> {
  const { error } = await lookUpClassic(dependencies, principal, groupId);
  return error === 'NONE' ? 'UNKNOWN_MEMBER_ID' : error;
}
