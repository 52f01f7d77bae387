import { decodeConsumerSubscription } from '../wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { WireError } from '../wire/wire-error.ts';
import { ClientError, firstEntry, TO_DESCRIBE, throwIfError } from './client-error.ts';
import type { ClientConnection } from './connection.ts';

/** The members of a group that is not a streams group, and the topics that they read. */
export type Subscriptions = {
  readonly memberCount: number;
  /** Undefined if they are unknown, as they are while a classic group is rebalancing. */
  readonly topics: readonly string[] | undefined;
};

const NO_MEMBERS: Subscriptions = { memberCount: 0, topics: [] };

export async function fetchSubscriptions(
  connection: ClientConnection,
  { groupId, groupType }: { readonly groupId: string; readonly groupType: string },
  action: string,
): Promise<Subscriptions> {
  const type = groupType.toLowerCase();
  // A broker that lists no types has only classic groups.
  if (type === 'classic' || type === '') return fetchClassic(connection, groupId, action);
  if (type !== 'consumer' && type !== 'share')
    throw new ClientError('protocol', `Cannot ${action}: its type "${groupType}" is unknown`);
  const api = type === 'share' ? 'ShareGroupDescribe' : 'ConsumerGroupDescribe';
  const { groups } = await connection.request(api, { groupIds: [groupId] });
  const group = firstEntry<(typeof groups)[number]>(groups, api);
  if (group.errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return NO_MEMBERS;
  throwIfError(group, action, TO_DESCRIBE);
  // Only the assignment shows the topics that a pattern matches.
  const topics = group.members.flatMap(({ subscribedTopicNames, assignment }) => [
    ...subscribedTopicNames,
    ...assignment.topicPartitions.map(({ topicName }) => topicName),
  ]);
  return { memberCount: group.members.length, topics };
}

async function fetchClassic(
  connection: ClientConnection,
  groupId: string,
  action: string,
): Promise<Subscriptions> {
  const { groups } = await connection.request('DescribeGroups', { groups: [groupId] });
  const group = firstEntry(groups, 'DescribeGroups');
  if (group.errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return NO_MEMBERS;
  throwIfError(group, action, TO_DESCRIBE);
  const { members, protocolType } = group;
  const memberCount = members.length;
  // Other protocol types, such as Kafka Connect's, do not subscribe to topics.
  if (protocolType !== 'consumer') return { memberCount, topics: [] };
  try {
    const topics = members.flatMap(
      ({ memberMetadata }) => decodeConsumerSubscription(memberMetadata).topics,
    );
    return { memberCount, topics };
  } catch (error) {
    if (error instanceof WireError) return { memberCount, topics: undefined };
    throw error;
  }
}
