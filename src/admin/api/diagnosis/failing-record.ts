/** The advice for tasks whose threads fail, which a record may cause. Headgate never sees the exception. */

import type { TaskLag } from '../../../lag/types.ts';

const PARTITIONS_LISTED_MAX = 4;
/** Tasks that stop together are up to one default commit interval apart in their last commits. */
const AT_ONCE_MS = 35_000;
const COMMON_CAUSES =
  "The tasks stopped at about the same time. Read the exception's cause first: it may be something that they share, such as a full disk, a withdrawn right or a changed password.";
const POSSIBLE_CAUSES =
  "Read the exception's cause first. A record that cannot be deserialized or processed is one possible cause, but a full disk or a withdrawn right looks the same. If it is a record, deploy a version that can process it, which loses nothing.";

/**
 * Suggests causes, and says where the uncommitted records begin. The offsets are always given,
 * because a record that ends an only instance also stops all tasks at once.
 *
 * @param followsTasks Whether the failure has moved with these tasks to another instance.
 */
export function failingRecordAdvice(tasks: readonly TaskLag[], followsTasks = false): string {
  const offsets = tasks.flatMap(({ task, partitions }) =>
    partitions
      .filter(({ waiting, committedOffset }) => waiting === 'work' && committedOffset !== null)
      .map(
        ({ topic, partition, committedOffset }) =>
          `${task} at offset ${committedOffset} in partition ${partition} of ${topic}`,
      ),
  );
  const others =
    offsets.length > PARTITIONS_LISTED_MAX ? '; "headgate groups offsets" lists the others' : '';
  const start =
    offsets.length === 0
      ? ''
      : ` The uncommitted records begin with ${offsets.slice(0, PARTITIONS_LISTED_MAX).join(', ')}${others}.`;
  return (!followsTasks && haveStoppedAtOnce(tasks) ? COMMON_CAUSES : POSSIBLE_CAUSES) + start;
}

function haveStoppedAtOnce(tasks: readonly TaskLag[]): boolean {
  const firstMs = tasks.reduce(
    (ms, task) => Math.min(ms, task.progressSinceMs),
    Number.POSITIVE_INFINITY,
  );
  return tasks.length > 1 && tasks.every((task) => task.progressSinceMs - firstMs <= AT_ONCE_MS);
}
