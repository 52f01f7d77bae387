import type { ResponseOf } from '../../src/wire/apis.ts';

type CommitApi = 'OffsetCommit' | 'TxnOffsetCommit';

/** The member of group `g` that commits. */
export const MEMBER = { memberId: 'm', generationIdOrMemberEpoch: 3 };

/** Builds a request that commits offset 7 for these partitions of topic `in`. */
export function commitRequest(
  partitions: readonly number[],
  member: object = MEMBER,
  groupId = 'g',
) {
  return {
    groupId,
    ...member,
    topics: [
      {
        name: 'in',
        partitions: partitions.map((partitionIndex) => ({
          partitionIndex,
          committedOffset: 7n,
          committedLeaderEpoch: 4,
          committedMetadata: 'meta',
        })),
      },
    ],
  };
}

/** Returns the partition error codes in response order. */
export function partitionErrors(response: ResponseOf<CommitApi>): readonly number[] {
  return response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
}
