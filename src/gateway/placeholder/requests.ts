/** The classic group protocol requests that a placeholder sends to the upstream cluster. */

import type { UpstreamConnection } from '../../upstream/connection.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

/** The placeholder's upstream membership, which is sent with offset commits. */
export type PlaceholderIdentity = {
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId: string;
};

/** The result of one join attempt. `taken` means that a group of another type uses the id. */
export type JoinResult =
  | { readonly kind: 'joined'; readonly identity: PlaceholderIdentity }
  | { readonly kind: 'taken'; readonly type: 'consumer' }
  | { readonly kind: 'rejected'; readonly step: 'join' | 'sync'; readonly code: number };

export type JoinOptions = {
  readonly groupId: string;
  readonly instanceId: string;
  readonly sessionTimeoutMs: number;
};

/** With a type other than `consumer`, consumers cannot join and a live group keeps its offsets. */
export const PROTOCOL_TYPE = 'streams-gateway';
/** Constant, so that one placeholder can replace another without a rebalance. */
const PROTOCOL_NAME = 'placeholder';
const NO_BYTES = Buffer.alloc(0);
const REBALANCE_TIMEOUT_MS = 20_000;
/** Covers the broker's initial rebalance delay, or a rebalance that waits for a former member. */
const JOIN_TIMEOUT_MS = 40_000;
const CONSUMER_GROUP_DESCRIBE_KEY = apis.ConsumerGroupDescribe.key;
/** The first JoinGroup version with an instance id (KIP-345). */
const STATIC_MEMBERSHIP_SINCE = 5;

/**
 * Sends JoinGroup and SyncGroup, replacing any placeholder with the same instance id.
 *
 * Does not join a consumer group (KIP-848), even an empty one. The broker would convert it for a
 * classic member, whereas Kafka rejects a streams member in that case.
 *
 * @param connection A dedicated connection, because a pending join blocks later responses.
 * @throws UpstreamError
 */
export async function joinAsPlaceholder(
  connection: UpstreamConnection,
  { groupId, instanceId, sessionTimeoutMs }: JoinOptions,
): Promise<JoinResult> {
  requireStaticMembership(connection);
  if (await isConsumerGroup(connection, groupId)) return { kind: 'taken', type: 'consumer' };
  const joined = await connection.request(
    'JoinGroup',
    {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      memberId: '',
      groupInstanceId: instanceId,
      protocolType: PROTOCOL_TYPE,
      protocols: [{ name: PROTOCOL_NAME, metadata: NO_BYTES }],
      reason: 'This group is coordinated by Headgate',
    },
    { timeoutMs: JOIN_TIMEOUT_MS },
  );
  if (joined.errorCode !== ERROR_CODES.NONE) {
    return { kind: 'rejected', step: 'join', code: joined.errorCode };
  }
  const { generationId, memberId } = joined;
  const isLeader = joined.leader === memberId;
  const synced = await connection.request('SyncGroup', {
    groupId,
    generationId,
    memberId,
    groupInstanceId: instanceId,
    protocolType: PROTOCOL_TYPE,
    protocolName: PROTOCOL_NAME,
    assignments: isLeader ? [{ memberId, assignment: NO_BYTES }] : [],
  });
  if (synced.errorCode !== ERROR_CODES.NONE) {
    return { kind: 'rejected', step: 'sync', code: synced.errorCode };
  }
  return { kind: 'joined', identity: { generationId, memberId, instanceId } };
}

/** Returns the heartbeat's error code. @throws UpstreamError */
export async function sendPlaceholderHeartbeat(
  connection: UpstreamConnection,
  groupId: string,
  { generationId, memberId, instanceId }: PlaceholderIdentity,
): Promise<number> {
  const response = await connection.request('Heartbeat', {
    groupId,
    generationId,
    memberId,
    groupInstanceId: instanceId,
  });
  return response.errorCode;
}

/**
 * Removes the placeholder by instance id, which also works for one left by an earlier process.
 *
 * @returns The error code. It is NONE if there was no placeholder.
 * @throws UpstreamError
 */
export async function removePlaceholder(
  connection: UpstreamConnection,
  groupId: string,
  instanceId: string,
): Promise<number> {
  const response = await connection.request('LeaveGroup', {
    groupId,
    members: [{ memberId: '', groupInstanceId: instanceId, reason: 'The group is empty' }],
  });
  const code =
    response.errorCode === ERROR_CODES.NONE
      ? (response.members[0]?.errorCode ?? ERROR_CODES.NONE)
      : response.errorCode;
  return code === ERROR_CODES.UNKNOWN_MEMBER_ID ? ERROR_CODES.NONE : code;
}

/** Whether the id names a consumer group, even an empty one. False if the broker lacks the API. */
async function isConsumerGroup(connection: UpstreamConnection, groupId: string): Promise<boolean> {
  if (connection.versions.ranges.get(CONSUMER_GROUP_DESCRIBE_KEY) === undefined) return false;
  const { groups } = await connection.request('ConsumerGroupDescribe', { groupIds: [groupId] });
  return groups.some((group) => group.groupId === groupId && group.errorCode === ERROR_CODES.NONE);
}

function requireStaticMembership(connection: UpstreamConnection): void {
  const range = connection.versions.ranges.get(apis.JoinGroup.key);
  if (range !== undefined && range.max >= STATIC_MEMBERSHIP_SINCE) return;
  throw new UpstreamError(
    'unsupported',
    `Cannot join an upstream group: JoinGroup version ${STATIC_MEMBERSHIP_SINCE} or later is required (highest broker version: ${range?.max ?? 'none'})`,
  );
}
