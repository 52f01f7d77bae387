/** The offset operations that the library's admin client and group member share. */

import type { AdminClient } from './admin.ts';
import type { PartitionOffset, TopicPartition } from './client-api.js';
import { comparePartitions } from './partitions.ts';
import { invalidArgument, requireArray, requireInteger, requireText } from './validate.ts';

export const OFFSET_MAX = 2n ** 63n - 1n;

export async function listOffsets(
  admin: Pick<AdminClient, 'committedOffsets'>,
  groupId: string,
): Promise<readonly Required<PartitionOffset>[]> {
  return (await admin.committedOffsets(groupId))
    .map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }))
    .sort(comparePartitions);
}

export function validatePartitions(partitions: readonly TopicPartition[]): void {
  requireArray('partitions', partitions, 0);
  for (const { topic, partition } of partitions) {
    requireText('topic', topic);
    requireInteger('partition', partition, 0);
  }
}

export function validateOffsets(offsets: readonly PartitionOffset[]): void {
  validatePartitions(offsets);
  for (const { offset, metadata = '' } of offsets) {
    if (typeof offset !== 'bigint' || offset < 0n || offset > OFFSET_MAX) {
      throw invalidArgument('offset', offset, `a bigint from 0 to ${OFFSET_MAX}`);
    }
    if (typeof metadata !== 'string') throw invalidArgument('metadata', metadata, 'a string');
  }
}
