import { taskKey } from '../../machines/model/task-list.ts';
import type { Deletion } from './deletion-log.ts';
import type { UnreadTopic } from './inputs.ts';
import { type Moment, PartitionTracker } from './partition-tracker.ts';
import type { RoundReader } from './round-reader.ts';
import type { UnreadPartition } from './types.ts';

/**
 * Follows the partitions that nobody reads during or after a rollout. Their records count for no
 * task, because no owner is at fault, but the group is not idle while they wait.
 */
export class UnreadInputs {
  waiting: readonly UnreadPartition[] = [];
  deletions: readonly Deletion[] = [];
  #trackers = new Map<string, PartitionTracker>();

  async read(
    groupId: string,
    topics: readonly UnreadTopic[],
    reader: RoundReader,
    moment: Moment,
  ): Promise<void> {
    const known = this.#trackers;
    this.#trackers = new Map();
    const waiting: UnreadPartition[] = [];
    const deletions: Deletion[] = [];
    const readTopic = async (input: UnreadTopic): Promise<void> => {
      const { name: topic, topicId, partitionCount: length, subtopologyId, unread } = input;
      const isRemoved = input.isRemoved === true;
      const trackers = Array.from({ length }, (_, partition) => {
        if (unread?.has(partition) === false) return undefined;
        const key = `${topic} ${topicId} ${partition}`;
        const tracker = known.get(key) ?? new PartitionTracker(input.isRepartition);
        tracker.readsOldRecords = true;
        this.#trackers.set(key, tracker);
        return tracker;
      });
      const readingOf = await reader.read(groupId, input, trackers, moment);
      for (const [partition, tracker] of trackers.entries()) {
        if (tracker === undefined) continue;
        const task = subtopologyId === undefined ? undefined : taskKey(subtopologyId, partition);
        tracker.observe(readingOf(partition), moment, false);
        const records = typeof tracker.records === 'number' ? tracker.backlog : null;
        if (records !== 0) waiting.push({ topic, partition, task, records, isRemoved });
        if (tracker.deleted && !isRemoved)
          deletions.push({ input, partition, task, ...tracker.deleted });
      }
    };
    await Promise.all(topics.map(readTopic));
    this.waiting = waiting;
    this.deletions = deletions;
  }
}
