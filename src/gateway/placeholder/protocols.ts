/**
 * The JoinGroup and SyncGroup contents of a placeholder, which is the classic member that a gateway
 * keeps in the upstream group in order to commit offsets. See docs/internals/gateway.md#placeholders.
 */

import {
  CLASSIC_PROTOCOL_NAME,
  CLASSIC_PROTOCOL_TYPE,
} from '../../../machines/model/classic-metadata.ts';
import {
  decodeConsumerAssignment,
  decodeConsumerSubscription,
  encodeConsumerAssignment,
  encodeConsumerSubscription,
} from '../../wire/classic-streams/consumer-protocol.ts';
import { WireError } from '../../wire/wire-error.ts';

export type PlaceholderProtocol = {
  readonly protocolType: string;
  readonly protocols: readonly { readonly name: string; readonly metadata: Buffer }[];
  readonly assignment: Buffer;
  readonly rebalanceTimeoutMs: number;
  /** The subscribed topics, if the protocol type has a subscription. */
  readonly topics?: readonly string[];
};

/**
 * The usual protocol type is not `consumer`, so consumers cannot join the upstream group and the
 * broker does not expire its offsets while the placeholder is a member.
 */
export const PROTOCOL_TYPE = 'streams-gateway';
/** All gateways use this name, so that one placeholder can replace another without a rebalance. */
export const PROTOCOL_NAME = 'placeholder';
/** The shard's number completes a placeholder's instance id. */
export const INSTANCE_ID_PREFIX = 'headgate-shard-';
const REBALANCE_TIMEOUT_MS = 20_000;
/**
 * The rebalance timeout while a migrated group is returned to the broker's coordinator. It is long,
 * because the broker must keep waiting for the placeholder even if the gateway is down.
 */
const OPEN_REBALANCE_TIMEOUT_MS = 3_600_000;

export function gatewayProtocol(storeId: string): PlaceholderProtocol {
  return {
    protocolType: PROTOCOL_TYPE,
    protocols: [{ name: PROTOCOL_NAME, metadata: Buffer.from(storeId) }],
    assignment: Buffer.alloc(0),
    rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
  };
}

/**
 * Returns the placeholder protocol for a group that was migrated from the classic protocol. Its
 * type is `consumer`, because a group's protocol type cannot change while the group has members.
 *
 * @param topics The topics to subscribe to. The broker expires the offsets of all other topics.
 * @param access `open` also offers the Streams protocol name, so that classic members can join.
 */
export function consumerProtocol(
  storeId: string,
  topics: readonly string[],
  access: 'open' | 'closed',
): PlaceholderProtocol {
  // A classic Streams leader fails on null user data, so it cannot assign tasks while the
  // placeholder is a member.
  const metadata = encodeConsumerSubscription({ consumerVersion: 0, topics, userData: null });
  const names = access === 'open' ? [PROTOCOL_NAME, CLASSIC_PROTOCOL_NAME] : [PROTOCOL_NAME];
  return {
    protocolType: CLASSIC_PROTOCOL_TYPE,
    protocols: names.map((name) => ({ name, metadata })),
    // User data also prevents the broker from converting the group for a ConsumerGroupHeartbeat.
    assignment: encodeConsumerAssignment({ consumerVersion: 0, userData: Buffer.from(storeId) }),
    rebalanceTimeoutMs: access === 'open' ? OPEN_REBALANCE_TIMEOUT_MS : REBALANCE_TIMEOUT_MS,
    topics,
  };
}

/**
 * Reads a placeholder's store id and topics from DescribeGroups. Both are empty during a rebalance.
 */
export function readPlaceholder(
  protocolType: string,
  member: { readonly memberMetadata: Buffer; readonly memberAssignment: Buffer },
): { readonly storeId: string; readonly topics: readonly string[] } {
  const { memberMetadata, memberAssignment } = member;
  if (protocolType !== CLASSIC_PROTOCOL_TYPE)
    return { storeId: memberMetadata.toString(), topics: [] };
  try {
    return {
      storeId: decodeConsumerAssignment(memberAssignment).userData?.toString() ?? '',
      topics: decodeConsumerSubscription(memberMetadata).topics,
    };
  } catch (error) {
    if (error instanceof WireError) return { storeId: '', topics: [] };
    throw error;
  }
}
