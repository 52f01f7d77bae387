import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { SINGLE_GROUP_FETCH_MAX } from '../wire/messages/offset-fetch.ts';
import type { BrokerRequester, UpstreamClient } from './client.ts';
import { rejection } from './upstream-error.ts';

export type GroupOffsetsQuery = {
  /** By default, every partition with a committed offset is returned. */
  readonly topics?: readonly { name: string; partitionIndexes: readonly number[] }[];
  /** Whether a partition with a commit pending in a transaction gets UNSTABLE_OFFSET_COMMIT. */
  readonly requireStable?: boolean;
};

export type FetchedTopics = ResponseOf<'OffsetFetch'>['topics'];

const NO_COMMIT = {
  committedOffset: -1n,
  committedLeaderEpoch: -1,
  metadata: '',
  errorCode: ERROR_CODES.NONE,
};

/**
 * Fetches one group's committed offsets. A partition without a commit has the offset -1. So has a
 * partition with an error code, whose offset is unknown, so the caller must tell the two apart.
 *
 * A group that does not exist has no commits. Apache Kafka reports that without an error, and
 * GROUP_ID_NOT_FOUND gives the same result. Any other error of the group leaves its offsets unknown.
 *
 * @param source A client that finds the group's coordinator, or a connection to that coordinator.
 * @throws UpstreamError if the group's offsets are unknown.
 */
export async function fetchGroupOffsets(
  source: Pick<UpstreamClient, 'withCoordinator'> | BrokerRequester,
  groupId: string,
  { topics, requireStable = false }: GroupOffsetsQuery = {},
): Promise<FetchedTopics> {
  const request = { groupId, topics: topics ?? null, requireStable };
  const send = (coordinator: BrokerRequester) =>
    coordinator.request('OffsetFetch', request, { cap: SINGLE_GROUP_FETCH_MAX });
  // The error code is checked afterwards, because `withCoordinator` forgets the coordinator if its work throws.
  const response = await ('withCoordinator' in source
    ? source.withCoordinator(groupId, send)
    : send(source));
  if (response.errorCode === ERROR_CODES.NONE) return response.topics;
  if (response.errorCode !== ERROR_CODES.GROUP_ID_NOT_FOUND)
    throw rejection('OffsetFetch', response.errorCode);
  return (topics ?? []).map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...NO_COMMIT })),
  }));
}
