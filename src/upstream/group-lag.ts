import { ERROR_CODES } from '../wire/errors.ts';
import { LATEST } from '../wire/messages/list-offsets.ts';
import { SINGLE_GROUP_FETCH_MAX } from '../wire/messages/offset-fetch.ts';
import type { UpstreamClient } from './client.ts';
import { listOffsets } from './list-offsets.ts';
import { formatErrorCode } from './upstream-error.ts';

/**
 * Sums a group's lag over the partitions of `topics` that have a committed offset. Resolves to
 * undefined if there are no such partitions. Rejects if any offset is unavailable, because the sum
 * would be too low.
 */
export type LagReader = (
  groupId: string,
  topics: ReadonlySet<string>,
) => Promise<bigint | undefined>;

export function lagReader(
  upstream: Pick<UpstreamClient, 'withCoordinator' | 'requestLeaders'>,
): LagReader {
  return async (groupId, topics) => {
    const response = await upstream.withCoordinator(groupId, (coordinator) =>
      coordinator.request(
        'OffsetFetch',
        { groupId, topics: null },
        { cap: SINGLE_GROUP_FETCH_MAX },
      ),
    );
    const fetched = response.topics
      .filter(({ name }) => topics.has(name))
      .flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, committedOffset, errorCode }) => ({
          topic: name,
          partition: partitionIndex,
          committedOffset,
          errorCode,
        })),
      );
    const failed = [response, ...fetched].find(({ errorCode }) => errorCode !== ERROR_CODES.NONE);
    if (failed !== undefined)
      throw new Error(`Cannot fetch committed offsets: ${formatErrorCode(failed.errorCode)}`);
    const committed = fetched.filter(({ committedOffset }) => committedOffset >= 0n);
    if (committed.length === 0) return undefined;
    const endOf = await listOffsets(upstream, committed, LATEST);
    return committed.reduce((lag, entry) => {
      const end = endOf(entry);
      if (typeof end !== 'bigint')
        throw new Error(`Cannot read the end of ${entry.topic}-${entry.partition}: ${end.reason}`);
      return end > entry.committedOffset ? lag + end - entry.committedOffset : lag;
    }, 0n);
  };
}
