/** Helpers for sorting topic partitions, grouping them in requests and checking their errors. */

import { ERROR_CODES, errorName, type WireErrorName } from '../wire/errors.ts';
import type { TopicPartition } from './client-api.js';
import { type Rights, throwIfError } from './client-error.ts';

const FAILURES_SHOWN_MAX = 10;

type TopicResult = {
  readonly name: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[];
};

export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}:${partition}`;
}

export function comparePartitions(a: TopicPartition, b: TopicPartition): number {
  if (a.topic === b.topic) return a.partition - b.partition;
  return a.topic < b.topic ? -1 : 1;
}

/** Builds the `topics` field of a request, adding `fields` to each partition. */
export function nestByTopic<T extends TopicPartition, F>(
  entries: readonly T[],
  fields: (entry: T) => F,
) {
  return [...Map.groupBy(entries, ({ topic }) => topic)].map(([name, partitions]) => ({
    name,
    partitions: partitions.map((entry) => ({ partitionIndex: entry.partition, ...fields(entry) })),
  }));
}

/** Throws the first partition's error, with a message that names the failed partitions. */
export function throwIfPartitionError(
  topics: readonly TopicResult[],
  action: string,
  rights: Rights,
  hints: Partial<Record<WireErrorName, string>> = {},
): void {
  const results = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode }) => ({
      topic: name,
      partition: partitionIndex,
      errorCode,
    })),
  );
  const failed = results.filter(({ errorCode }) => errorCode !== ERROR_CODES.NONE);
  const errorCode = failed[0]?.errorCode;
  if (errorCode === undefined) return;
  const names = failed.slice(0, FAILURES_SHOWN_MAX).map(partitionKey).join(', ');
  const errorMessage =
    hints[errorName(errorCode)] ??
    `${failed.length} of ${results.length} partitions failed (${names})`;
  throwIfError({ errorCode, errorMessage }, action, rights);
}
