import type { InputTopic } from './inputs.ts';
import type { LogStarts } from './log-starts.ts';
import type { Moment, PartitionTracker, Reading } from './partition-tracker.ts';
import { NO_COMMIT, type Offset, type OffsetSource, type Unknown } from './ports.ts';

const NOT_READ: Unknown = { reason: 'the cluster returned no offset' };

/** Reads the offsets for the groups that are sampled together. They share each topic's ends. */
export class RoundReader {
  readonly #source: OffsetSource;
  readonly #starts: LogStarts;
  readonly #ends = new Map<string, Promise<readonly Offset[]>>();

  constructor(source: OffsetSource, starts: LogStarts) {
    this.#starts = starts;
    this.#source = source;
  }

  /** Reads a group's offsets in a topic, and examines the partitions that may be stalled. */
  async read(
    groupId: string,
    { name, topicId, isPattern }: InputTopic,
    trackers: readonly (PartitionTracker | undefined)[],
    moment: Moment,
  ): Promise<(partition: number) => Reading> {
    if (topicId === undefined) {
      const reason = isPattern
        ? 'the source topic patterns are matched only when a member connects'
        : `topic ${name} does not exist, or Headgate lacks the DESCRIBE permission on it or has not looked it up yet`;
      const missing = { reason };
      return () => ({ committed: missing, start: missing, end: missing });
    }
    const all = trackers.map((_, partition) => partition);
    const [committed, ends, knownStarts = []] = await Promise.all([
      this.#source.committedOffsets(groupId, name, all),
      this.#endsOf(name, all),
      this.#starts.get(name),
    ]);
    const reachable = all.filter((partition) => typeof ends[partition] === 'number');
    const suspects = reachable.filter((p) => trackers[p]?.isSuspect(committed[p], moment));
    const uncommitted = reachable.filter((p) => committed[p] === NO_COMMIT && ends[p] !== 0);
    const unasked = [...new Set([...uncommitted, ...suspects])].filter(
      (partition) => knownStarts[partition] === undefined,
    );
    const [starts, stableEnds] = await Promise.all([
      this.#byPartition('start', name, unasked),
      this.#byPartition('stable', name, suspects),
    ]);
    const startOf = (partition: number) => knownStarts[partition] ?? starts.get(partition);
    // Records may have been committed and then deleted between the two reads.
    const confirmed = reachable.some((p) =>
      trackers[p]?.showsDeletion(committed[p], startOf(p), moment),
    )
      ? await this.#source.committedOffsets(groupId, name, all)
      : committed;
    const inspect = async (partition: number): Promise<void> => {
      const tracker = trackers[partition] as PartitionTracker;
      const [start, stable] = [startOf(partition), stableEnds.get(partition)];
      if (typeof start !== 'number' || typeof stable !== 'number') return;
      tracker.inspect(start, stable, ends[partition] as number, moment);
      if (!tracker.needsSearch(moment)) return;
      const readsUncommitted = tracker.readsBeyond(stable);
      const found = this.#source.findRecord(name, partition, tracker.position, readsUncommitted);
      tracker.searched(await found, moment);
    };
    await Promise.all(suspects.map(inspect));
    return (partition) => ({
      committed: confirmed[partition] ?? NOT_READ,
      start: startOf(partition),
      end: ends[partition] ?? NOT_READ,
    });
  }

  #endsOf(topic: string, partitions: readonly number[]): Promise<readonly Offset[]> {
    const key = `${topic}:${partitions.length}`;
    const ends = this.#ends.get(key) ?? this.#source.logOffsets('end', topic, partitions);
    this.#ends.set(key, ends);
    return ends;
  }

  async #byPartition(
    position: 'start' | 'stable',
    topic: string,
    partitions: readonly number[],
  ): Promise<ReadonlyMap<number, Offset>> {
    if (partitions.length === 0) return new Map();
    const offsets = await this.#source.logOffsets(position, topic, partitions);
    return new Map(partitions.map((partition, index) => [partition, offsets[index] ?? NOT_READ]));
  }
}
