/** Reads a group's commits from the cluster, and tells the application's own from those of a tool. */

import { xxh3 } from '../../machines/lib/xxh3.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { KNOWN_TOPICS_MAX, type TopicCommits } from '../../machines/model/known-topics.ts';
import { type TopicsView, UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { fetchGroupOffsets } from '../upstream/fetch-group-offsets.ts';
import { rejection } from '../upstream/upstream-error.ts';
import { ERROR_CODES } from '../wire/errors.ts';

type Commit = { readonly offset: bigint; readonly isOwn: boolean };
/** The commits of a group by topic and partition. */
export type Commits = ReadonlyMap<string, ReadonlyMap<number, Commit>>;

/** Kafka Streams commits the version 1 or 2, eight bytes of stream time and its processors' data, in Base64. */
const STREAMS_METADATA = /^A[Q-Za-v][A-Za-z0-9+/]{10,}={0,2}$/;

/**
 * Fails while a transaction has pending offsets, whose later commit would look like a run elsewhere.
 *
 * @throws UpstreamError
 */
export async function readCommits(
  upstream: Pick<UpstreamClient, 'withCoordinator'>,
  groupId: string,
): Promise<Commits> {
  const topics = await fetchGroupOffsets(upstream, groupId, { requireStable: true });
  const commits = new Map<string, Map<number, Commit>>();
  for (const { name, partitions } of topics) {
    for (const { partitionIndex, committedOffset: offset, metadata, errorCode } of partitions) {
      if (errorCode !== ERROR_CODES.NONE) throw rejection('OffsetFetch', errorCode);
      const isOwn = STREAMS_METADATA.test(metadata ?? '');
      if (offset >= 0n) commits.getOrInsert(name, new Map()).set(partitionIndex, { offset, isOwn });
    }
  }
  return commits;
}

export function summarizeCommits(commits: Commits, topics: TopicsView): readonly TopicCommits[] {
  return [...commits]
    .sort(([a], [b]) => byCodeUnits(a, b))
    .slice(0, KNOWN_TOPICS_MAX)
    .map(([name, partitions]) => ({
      name,
      topicId: topics.topic(name)?.topicId ?? UNKNOWN_TOPIC_ID,
      digest: digestOf(partitions),
      partitions: partitions.size,
      hasOwn: partitions.values().some(({ isOwn }) => isOwn),
      hasTools: partitions.values().some(({ isOwn }) => !isOwn),
    }));
}

/** Digests are stored, so this must not change. See docs/internals/formats.md. */
function digestOf(partitions: ReadonlyMap<number, Commit>): bigint {
  if (partitions.values().every(({ offset }) => offset === 0n)) return 0n;
  const sorted = [...partitions].sort(([a], [b]) => a - b);
  return xxh3(Buffer.from(sorted.map(([index, { offset }]) => `${index},${offset}`).join(';')));
}
