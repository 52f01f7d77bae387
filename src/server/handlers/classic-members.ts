/** Handlers for the classic members of a streams group. See docs/internals/mixed-groups.md. */

import { randomUUID } from 'node:crypto';
import type { ClassicRequest } from '../../../machines/migration/commands.ts';
import {
  CLASSIC_PROTOCOL_NAME,
  CLASSIC_PROTOCOL_TYPE,
  type ClassicSubscription,
} from '../../../machines/model/classic-metadata.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { RequestOf } from '../../wire/apis.ts';
import { encodeAssignment } from '../../wire/classic-streams/assignment.ts';
import { decodeSubscription } from '../../wire/classic-streams/subscription.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { MIN_VERSION_WITH_NULL_PROTOCOL } from '../../wire/messages/join-group.ts';
import { WireError } from '../../wire/wire-error.ts';
import type { ApiHandler, ApiHandlers } from '../api-handler.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import { hideMatches, withTopicVerdict } from './classic-topic-rights.ts';
import { lendRights } from './hidden-topics.ts';
import { MIN_VERSION_WITH_BATCH_LEAVE } from './other-groups.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'authorizer' | 'visiblePatterns'>;

/** From this version, a dynamic member fetches its id first, so a lost response adds no member. */
const MIN_VERSION_WITH_REQUIRED_ID = 4;
const MEMBER_ID_PREFIX_MAX = 255;
/** Bounds the cost of decoding. This is enough for the offsets of about 200,000 tasks. */
const SUBSCRIPTION_BYTES_MAX = 4 * 1024 * 1024;
const PROTOCOL = { protocolType: CLASSIC_PROTOCOL_TYPE, protocolName: CLASSIC_PROTOCOL_NAME };
const TOPICS_DENIED =
  "Its user needs the DESCRIBE permission on all topics of the group's topology";
/**
 * The errors of SyncGroup and Heartbeat. A client would repeat a heartbeat forever after a topic
 * error, so it is sent to JoinGroup, where the error stops it. Its session is not extended.
 */
const VERDICT_ERRORS = {
  denied: 'REBALANCE_IN_PROGRESS',
  undecided: 'COORDINATOR_NOT_AVAILABLE',
} as const;

export function classicMemberHandlers(
  dependencies: Dependencies,
): ApiHandlers<'JoinGroup' | 'SyncGroup' | 'Heartbeat' | 'LeaveGroup'> {
  return {
    JoinGroup: handleJoin(dependencies),
    SyncGroup: handleSync(dependencies),
    Heartbeat: handleHeartbeat(dependencies),
    LeaveGroup: handleLeave(dependencies),
  };
}

/** The response names no leader, so no client runs its own assignor. */
function handleJoin(dependencies: Dependencies): ApiHandler<'JoinGroup'> {
  return async (request, incoming) => {
    const { groupId, groupInstanceId: instanceId, sessionTimeoutMs } = request;
    const {
      apiVersion,
      clientId,
      connection: { clientHost },
    } = incoming;
    const reject = (error: WireErrorName, memberId = request.memberId) => ({
      errorCode: errorCode(error),
      protocolName: apiVersion >= MIN_VERSION_WITH_NULL_PROTOCOL ? null : '',
      memberId,
    });
    const fail = ({ error, text }: ApiError) => {
      // JoinGroup has no error message.
      if (text !== null) incoming.explainRefusal?.(text);
      // Kafka omits the member id when it refuses a classic member for a streams group.
      return reject(error, error === 'INCONSISTENT_GROUP_PROTOCOL' ? '' : request.memberId);
    };
    if (!mayRead(dependencies, incoming, groupId)) return reject('GROUP_AUTHORIZATION_FAILED');
    const subscription = readSubscription(request);
    if (subscription instanceof ApiError) {
      // Any classic client may replace an empty group, once it has dropped its old member id.
      const isEmpty = dependencies.coordinator.view(groupId)?.group.state === 'Empty';
      return isEmpty && request.memberId !== '' ? reject('UNKNOWN_MEMBER_ID') : fail(subscription);
    }
    return withTopicVerdict(dependencies, incoming, { groupId }, async (verdict) => {
      if (verdict === 'undecided') return reject('COORDINATOR_LOAD_IN_PROGRESS');
      if (verdict === 'denied')
        return fail(new ApiError('TOPIC_AUTHORIZATION_FAILED', TOPICS_DENIED));
      lendRights(dependencies, request, incoming, false);
      const hasGeneratedId = request.memberId === '';
      const memberId = hasGeneratedId ? generateMemberId(instanceId ?? clientId) : request.memberId;
      if (hasGeneratedId && instanceId === null && apiVersion >= MIN_VERSION_WITH_REQUIRED_ID) {
        return reject('MEMBER_ID_REQUIRED', memberId);
      }
      const result = await dependencies.coordinator.migration.join({
        groupId,
        memberId,
        hasGeneratedId,
        instanceId,
        clientId,
        clientHost,
        sessionTimeoutMs,
        rebalanceTimeoutMs:
          request.rebalanceTimeoutMs > 0 ? request.rebalanceTimeoutMs : sessionTimeoutMs,
        subscription,
      });
      return result instanceof ApiError
        ? fail(result)
        : { ...PROTOCOL, generationId: result, memberId };
    });
  };
}

function generateMemberId(prefix: string): string {
  return `${[...prefix].slice(0, MEMBER_ID_PREFIX_MAX).join('')}-${randomUUID()}`;
}

function readSubscription({
  protocolType,
  protocols,
}: RequestOf<'JoinGroup'>): ClassicSubscription | ApiError {
  const refuse = (text: string) => new ApiError('INCONSISTENT_GROUP_PROTOCOL', text);
  const metadata = protocols.find(({ name }) => name === CLASSIC_PROTOCOL_NAME)?.metadata;
  if (protocolType !== CLASSIC_PROTOCOL_TYPE || metadata === undefined) {
    return refuse('The client is not a Kafka Streams application. Give it a group id of its own.');
  }
  if (metadata.length > SUBSCRIPTION_BYTES_MAX) {
    return refuse(
      `The subscription has ${metadata.length} bytes, but the limit is ${SUBSCRIPTION_BYTES_MAX}`,
    );
  }
  try {
    return decodeSubscription(metadata);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return refuse(
      `Cannot decode the subscription: ${error.message}. Use Kafka Streams 2.8 to 4.4 without upgrade.from.`,
    );
  }
}

function handleSync(dependencies: Dependencies): ApiHandler<'SyncGroup'> {
  return async (request, incoming) => {
    if (!mayRead(dependencies, incoming, request.groupId))
      return respond('GROUP_AUTHORIZATION_FAILED');
    const isSameProtocol =
      (request.protocolType ?? CLASSIC_PROTOCOL_TYPE) === CLASSIC_PROTOCOL_TYPE &&
      (request.protocolName ?? CLASSIC_PROTOCOL_NAME) === CLASSIC_PROTOCOL_NAME;
    if (!isSameProtocol) {
      // Kafka validates the member before its protocol.
      const { members } = dependencies.coordinator.view(request.groupId)?.group ?? {};
      const isMember = members?.get(request.memberId)?.classic !== undefined;
      return respond(isMember ? 'INCONSISTENT_GROUP_PROTOCOL' : 'UNKNOWN_MEMBER_ID');
    }
    return withTopicVerdict(dependencies, incoming, request, async (verdict) => {
      if (verdict !== 'allowed') return respond(VERDICT_ERRORS[verdict]);
      const result = await dependencies.coordinator.migration.sync(toClassicRequest(request));
      if (result instanceof ApiError)
        return respond(replaceLoading(result, 'REBALANCE_IN_PROGRESS'));
      const assignment = await hideMatches(dependencies, incoming, request.groupId, result);
      if (assignment === undefined) return respond(VERDICT_ERRORS.undecided);
      return { ...PROTOCOL, assignment: encodeAssignment(assignment) };
    });
  };
}

function handleHeartbeat(dependencies: Dependencies): ApiHandler<'Heartbeat'> {
  return async (request, incoming) => {
    if (!mayRead(dependencies, incoming, request.groupId))
      return respond('GROUP_AUTHORIZATION_FAILED');
    return withTopicVerdict(dependencies, incoming, request, async (verdict) => {
      if (verdict !== 'allowed') return respond(VERDICT_ERRORS[verdict]);
      lendRights(dependencies, request, incoming, false);
      const result = await dependencies.coordinator.migration.heartbeat(toClassicRequest(request));
      return respond(result instanceof ApiError ? replaceLoading(result, 'NONE') : result);
    });
  };
}

function handleLeave(dependencies: Dependencies): ApiHandler<'LeaveGroup'> {
  return async (request, incoming) => {
    const { groupId } = request;
    if (!mayRead(dependencies, incoming, groupId)) return respond('GROUP_AUTHORIZATION_FAILED');
    const leave = async (memberId: string, instanceId: string | null) => {
      const error = await dependencies.coordinator.migration.leave({
        groupId,
        memberId,
        instanceId,
      });
      return error === undefined ? 'NONE' : replaceLoading(error, 'COORDINATOR_NOT_AVAILABLE');
    };
    if (incoming.apiVersion < MIN_VERSION_WITH_BATCH_LEAVE)
      return respond(await leave(request.memberId, null));
    const members = [];
    // Send one command at a time, so that a long list cannot fill the shard's mailbox.
    for (const { memberId, groupInstanceId } of request.members) {
      const error = await leave(memberId, groupInstanceId);
      const concernsMember =
        error === 'NONE' || error === 'UNKNOWN_MEMBER_ID' || error === 'FENCED_INSTANCE_ID';
      if (!concernsMember) return respond(error);
      members.push({ memberId, groupInstanceId, errorCode: errorCode(error) });
    }
    return { members };
  };
}

/** Of these four APIs, clients expect COORDINATOR_LOAD_IN_PROGRESS only from JoinGroup. */
function replaceLoading({ error }: ApiError, replacement: WireErrorName): WireErrorName {
  return error === 'COORDINATOR_LOAD_IN_PROGRESS' ? replacement : error;
}

function toClassicRequest({
  groupId,
  memberId,
  groupInstanceId,
  generationId,
}: RequestOf<'Heartbeat'>): ClassicRequest {
  return { groupId, memberId, instanceId: groupInstanceId, generationId };
}

function mayRead(
  { authorizer }: Dependencies,
  incoming: IncomingRequest,
  groupId: string,
): boolean {
  return authorizer.allows(incoming.connection, 'READ', 'GROUP', groupId);
}

function respond(error: WireErrorName): { readonly errorCode: number } {
  return { errorCode: errorCode(error) };
}
