import type { OffsetRange } from './deletion-watch.ts';
import type { InputTopic } from './inputs.ts';
import type { DeletedRange, Deletions } from './types.ts';

/** How long deletions are reported after the latest one. */
const DELETIONS_LAST_MS = 3_600_000;

export type Deletion = OffsetRange & {
  readonly input: Pick<InputTopic, 'name' | 'topicId'>;
  readonly partition: number;
  readonly task: string | undefined;
};

/** Adds up a group's deletions, for as long as each follows the previous one within an hour. */
export class DeletionLog {
  /** All records that have been reported since sampling began. */
  totalRecords = 0;
  current: Deletions | undefined;
  /**
   * What the latest update adds to the journal. Retention can delete from a backlog for days, so
   * deletions are journaled only when they begin, when they have doubled, and when they end.
   */
  toJournal: Deletions | undefined;
  readonly #ranges = new Map<string, DeletedRange>();
  #publishedRecords = 0;
  #expiresAtMs = 0;

  update(deletions: readonly Deletion[], nowMs: number, wallMs: number): void {
    const added = deletions.reduce((sum, deletion) => sum + this.#add(deletion), 0);
    if (added > 0) {
      this.totalRecords += added;
      this.#expiresAtMs = nowMs + DELETIONS_LAST_MS;
      const ranges = [...this.#ranges.values()].sort((a, b) => b.records - a.records);
      this.current = { records: (this.current?.records ?? 0) + added, atMs: wallMs, ranges };
    }
    const records = this.current?.records ?? 0;
    const isOver = records > 0 && nowMs >= this.#expiresAtMs;
    const isDue =
      records > this.#publishedRecords && (isOver || records >= 2 * this.#publishedRecords);
    this.toJournal = isDue ? this.current : undefined;
    if (isDue) this.#publishedRecords = records;
    if (!isOver) return;
    this.current = undefined;
    this.#ranges.clear();
    this.#publishedRecords = 0;
  }

  /** Returns the number of new offsets. A partition that is tracked anew reports its gap again. */
  #add({ input, partition, task, from, to }: Deletion): number {
    const key = `${input.name} ${input.topicId} ${partition}`;
    const known = this.#ranges.get(key);
    const added = to - Math.max(from, (known?.lastOffset ?? -1) + 1);
    if (added <= 0) return 0;
    this.#ranges.set(key, {
      topic: input.name,
      partition,
      task,
      firstOffset: known?.firstOffset ?? from,
      lastOffset: to - 1,
      records: (known?.records ?? 0) + added,
    });
    return added;
  }
}
