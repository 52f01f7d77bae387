import type { ChangelogQuery, ChangelogSizes } from '../../../machines/model/changelog-sizes.ts';
import type { Scenario, Store } from './scenario.ts';

/** The records of a source topic that the application has yet to process. No replica may read them. */
const INPUT_BACKLOG = 40_000;
/** The records of a second store, which are more than the acceptable lag. */
const SECOND_STORE_RECORDS = 45_000;

/** For each store, the next offset to read. It is 0 until a record has been applied. */
export type Positions = number[];

type Partition = { start: number; end: number };

export function topicOf({ changelog }: Store, index: number): string {
  return changelog === 'source' ? 'in' : `log${index}`;
}

/** The true contents of the changelogs. A source topic ends at the group's committed offset. */
export class Changelogs {
  readonly #stores: readonly Store[];
  readonly #tasks: readonly (readonly Partition[])[];

  constructor({ stores, changelogs }: Scenario) {
    this.#stores = stores;
    this.#tasks = changelogs.map(({ records }) =>
      stores.map(({ changelog }, index) => {
        const size = index === 0 ? records : Math.min(records, SECOND_STORE_RECORDS);
        const end = changelog === 'empty' ? 0 : size;
        return { start: changelog === 'expired' ? end : 0, end };
      }),
    );
  }

  partitionsOf(task: number): readonly Readonly<Partition>[] {
    return this.#tasks[task] ?? [];
  }

  /** Counts the records that exist and that a copy has not applied. Without a copy, that is all. */
  lagOf(task: number, positions: Positions | undefined): number {
    let [lag, store] = [0, 0];
    for (const { start, end } of this.partitionsOf(task))
      lag += end - Math.max(start, positions?.[store++] ?? 0);
    return lag;
  }

  /** Only the first store of a task gets new records. */
  append(task: number, records: number, positions: Positions): void {
    const [first] = this.#tasks[task] ?? [];
    if (first === undefined) return;
    first.end += records;
    positions[0] = first.end;
  }

  /** Deletes all records of the changelogs that have a retention time. */
  expire(): void {
    for (const partitions of this.#tasks)
      partitions.forEach((partition, store) => {
        if (this.#stores[store]?.changelog === 'expiring') partition.start = partition.end;
      });
  }

  measure({ partitions }: ChangelogQuery, measuredAtMs: number): ChangelogSizes {
    const topics = this.#stores.map(topicOf);
    const byTopic = new Map(topics.map((topic) => [topic, new Map<number, bigint>()]));
    const endOffsets = new Map(topics.map((topic) => [topic, new Map<number, bigint>()]));
    for (const { topic, partition, isSource } of partitions) {
      const { start = 0, end = 0 } = this.partitionsOf(partition)[topics.indexOf(topic)] ?? {};
      const backlog = topic === 'in' && isSource !== true ? INPUT_BACKLOG : 0;
      byTopic.get(topic)?.set(partition, BigInt(end + backlog - start));
      endOffsets.get(topic)?.set(partition, BigInt(end + backlog));
    }
    return { measuredAtMs, byTopic, endOffsets, highWatermarks: endOffsets };
  }
}
