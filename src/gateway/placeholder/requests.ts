/**
 * The classic group protocol requests of a placeholder, which is the member that the gateway keeps
 * in an upstream group in order to commit offsets. See docs/internals/gateway.md#placeholders.
 */

import { CLASSIC_PROTOCOL_TYPE } from '../../../machines/model/classic-metadata.ts';
import { type BrokerRequester, COORDINATOR_ERRORS } from '../../upstream/client.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { type Failure, rejection } from './failure.ts';
import {
  consumerProtocol,
  gatewayProtocol,
  type PlaceholderProtocol,
  PROTOCOL_NAME,
} from './protocols.ts';
import { describeMembership, type PlaceholderOwner } from './upstream-group.ts';

/** The placeholder's upstream membership, which is sent with offset commits. */
export type PlaceholderIdentity = {
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId: string;
};

export type Joined = {
  readonly kind: 'joined';
  readonly identity: PlaceholderIdentity;
  /** The session timeout that the broker accepted. */
  readonly sessionTimeoutMs: number;
  /** The subscription of a placeholder with the protocol type `consumer`. */
  readonly topics?: ReadonlySet<string>;
};

export type JoinOutcome = Joined | Failure | { readonly kind: 'fenced' };

/** The result of one join attempt. */
export type JoinResult =
  | JoinOutcome
  | { readonly kind: 'rejected'; readonly api: 'JoinGroup' | 'SyncGroup'; readonly code: number };

export type JoinOptions = PlaceholderOwner & {
  /** Whether to replace another gateway's placeholder. */
  readonly mayTakeOver: boolean;
  /** Tried in order until the broker accepts one. */
  readonly sessionTimeoutsMs: readonly number[];
  /** The topics whose offsets must not expire. */
  readonly topics: readonly string[];
};

/** Covers the broker's initial rebalance delay, or a rebalance that waits for a former member. */
const JOIN_TIMEOUT_MS = 40_000;
const CONSUMER_GROUP_DESCRIBE_KEY = apis.ConsumerGroupDescribe.key;
/** The first JoinGroup version with an instance id (KIP-345). */
const STATIC_MEMBERSHIP_SINCE = 5;
/** LeaveGroup results which show that the placeholder is not in the group. */
const ABSENT_CODES: readonly number[] = [
  ERROR_CODES.NONE,
  ERROR_CODES.UNKNOWN_MEMBER_ID,
  ERROR_CODES.GROUP_ID_NOT_FOUND,
  ERROR_CODES.INVALID_GROUP_ID,
];

/**
 * Sends JoinGroup and SyncGroup, which replaces a placeholder with the same instance id.
 *
 * Does not join a consumer group (KIP-848), even an empty one. The broker would convert it for a
 * classic member, whereas Kafka rejects a streams member in that case.
 *
 * @param connection A dedicated connection, because a pending join blocks later responses.
 * @throws UpstreamError
 */
export async function joinAsPlaceholder(
  connection: BrokerRequester,
  options: JoinOptions,
): Promise<JoinResult> {
  requireStaticMembership(connection);
  if (await isConsumerGroup(connection, options.groupId)) {
    return { kind: 'conflict', reason: 'The group id is in use by a consumer group' };
  }
  if (
    !options.mayTakeOver &&
    (await describeMembership(connection, options)).placeholder?.isForeign
  ) {
    return { kind: 'fenced' };
  }
  const result = await joinWithProtocol(connection, options, gatewayProtocol(options.storeId));
  if (result.kind !== 'rejected' || result.code !== ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL)
    return result;
  // A group that was taken over keeps the protocol type `consumer` until its placeholder leaves.
  const { placeholder, protocolType } = await describeMembership(connection, options);
  if (placeholder === undefined || protocolType !== CLASSIC_PROTOCOL_TYPE) return result;
  // Earlier topics stay subscribed, because patterns have no matches right after a restart.
  const topics = [...new Set([...placeholder.topics, ...options.topics])];
  return joinWithProtocol(connection, options, consumerProtocol(options.storeId, topics, 'closed'));
}

/** Joins with the first session timeout that the broker accepts. @throws UpstreamError */
export async function joinWithProtocol(
  connection: BrokerRequester,
  options: JoinOptions,
  protocol: PlaceholderProtocol,
): Promise<JoinResult> {
  for (const sessionTimeoutMs of options.sessionTimeoutsMs) {
    const result = await joinAndSync(connection, options, protocol, sessionTimeoutMs);
    if (result.kind !== 'rejected' || result.code !== ERROR_CODES.INVALID_SESSION_TIMEOUT) {
      return result;
    }
  }
  return {
    kind: 'incompatible',
    reason:
      `The upstream broker returned INVALID_SESSION_TIMEOUT for ${options.sessionTimeoutsMs.join(', ')} ms. ` +
      "Set gateway.placeholder.session.timeout.ms to the broker's group.max.session.timeout.ms.",
  };
}

async function joinAndSync(
  connection: BrokerRequester,
  { groupId, instanceId }: JoinOptions,
  { protocolType, protocols, assignment, rebalanceTimeoutMs, topics }: PlaceholderProtocol,
  sessionTimeoutMs: number,
): Promise<JoinResult> {
  const join = (memberId: string) =>
    connection.request(
      'JoinGroup',
      {
        groupId,
        sessionTimeoutMs,
        rebalanceTimeoutMs,
        memberId,
        groupInstanceId: instanceId,
        protocolType,
        protocols,
        reason: 'This group is coordinated by Headgate',
      },
      { timeoutMs: JOIN_TIMEOUT_MS },
    );
  let joined = await join('');
  // Replacing a static member starts no generation, and a broker accepts a new subscription and
  // assignment only with a new generation. A second join under the member id starts one.
  if (topics !== undefined && joined.errorCode === ERROR_CODES.NONE)
    joined = await join(joined.memberId);
  if (joined.errorCode !== ERROR_CODES.NONE) {
    return { kind: 'rejected', api: 'JoinGroup', code: joined.errorCode };
  }
  const { generationId, memberId } = joined;
  // A SyncGroup would give the other members empty assignments, which stop a Streams client.
  if (joined.members.some((member) => member.memberId !== memberId))
    return { kind: 'conflict', reason: 'Other members have joined the upstream group' };
  const isLeader = joined.leader === memberId;
  const synced = await connection.request('SyncGroup', {
    groupId,
    generationId,
    memberId,
    groupInstanceId: instanceId,
    protocolType,
    protocolName: PROTOCOL_NAME,
    assignments: isLeader ? [{ memberId, assignment }] : [],
  });
  if (synced.errorCode !== ERROR_CODES.NONE) {
    return { kind: 'rejected', api: 'SyncGroup', code: synced.errorCode };
  }
  return {
    kind: 'joined',
    identity: { generationId, memberId, instanceId },
    sessionTimeoutMs,
    ...(topics && { topics: new Set(topics) }),
  };
}

/** Returns the heartbeat's error code. @throws UpstreamError */
export async function sendPlaceholderHeartbeat(
  connection: BrokerRequester,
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
 * Removes the placeholder. Returns `fenced` if another gateway has replaced it.
 *
 * @param knownMemberId Undefined after a restart or a failed join. The id is then looked up, because
 *   a leave without it would also remove another gateway's placeholder.
 * @param confirmOwnership Rejects if a placeholder that was looked up may belong to a later owner
 *   of the group's shard.
 * @throws UpstreamError
 */
export async function removePlaceholder(
  connection: BrokerRequester,
  owner: PlaceholderOwner,
  knownMemberId: string | undefined,
  confirmOwnership?: () => Promise<void>,
): Promise<'absent' | 'fenced'> {
  const { groupId, instanceId } = owner;
  let memberId = knownMemberId;
  if (memberId === undefined) {
    const { placeholder } = await describeMembership(connection, owner);
    if (placeholder === undefined || placeholder.isForeign) return 'absent';
    await confirmOwnership?.();
    memberId = placeholder.memberId;
  }
  const response = await connection.request('LeaveGroup', {
    groupId,
    members: [{ memberId, groupInstanceId: instanceId, reason: 'The group is empty' }],
  });
  const code =
    response.errorCode === ERROR_CODES.NONE
      ? (response.members[0]?.errorCode ?? ERROR_CODES.NONE)
      : response.errorCode;
  if (code === ERROR_CODES.FENCED_INSTANCE_ID) return 'fenced';
  if (ABSENT_CODES.includes(code)) return 'absent';
  throw rejection('LeaveGroup', code);
}

/** Whether the id names a consumer group, even an empty one. False if the broker lacks the API. */
async function isConsumerGroup(connection: BrokerRequester, groupId: string): Promise<boolean> {
  if (connection.versions.ranges.get(CONSUMER_GROUP_DESCRIBE_KEY) === undefined) return false;
  const { groups } = await connection.request('ConsumerGroupDescribe', { groupIds: [groupId] });
  const code = groups[0]?.errorCode ?? ERROR_CODES.GROUP_ID_NOT_FOUND;
  if (COORDINATOR_ERRORS.includes(code)) throw rejection('ConsumerGroupDescribe', code);
  return code === ERROR_CODES.NONE;
}

function requireStaticMembership(connection: BrokerRequester): void {
  const range = connection.versions.ranges.get(apis.JoinGroup.key);
  if (range !== undefined && range.max >= STATIC_MEMBERSHIP_SINCE) return;
  throw new UpstreamError(
    'unsupported',
    `Cannot join an upstream group: JoinGroup version ${STATIC_MEMBERSHIP_SINCE} or later is required (highest broker version: ${range?.max ?? 'none'})`,
  );
}
