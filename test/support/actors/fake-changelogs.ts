import { expect } from 'chai';
import type { ChangelogsPort, Clock } from '../../../actors/ports.ts';
import { type ChangelogQuery, NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';

const LATENCY_MS = 20;

/** Measures like a gateway: one query at a time, whose result replaces the previous one. */
export class FakeChangelogs implements ChangelogsPort {
  /** The size of a partition, which is also its stable end. */
  sizeOf = (_partition: number): bigint | 'unknown' => 1_000n;
  /** The records of an open transaction, which only the high watermark shows. */
  writtenTo = (_partition: number): number => 0;
  isHung = false;
  queries = 0;
  wasBatched: boolean | undefined;
  readonly #clock: Clock;
  #sizes = NOT_MEASURED;
  #isMeasuring = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  sizesOf = () => this.#sizes;
  endOffsets = () => expect.fail();

  measure(_groupId: string, { partitions, isBatched }: ChangelogQuery): void {
    this.wasBatched = isBatched;
    if (this.#isMeasuring || this.isHung) return;
    this.#isMeasuring = true;
    this.queries += 1;
    const sizes = new Map(partitions.map(({ partition }) => [partition, this.sizeOf(partition)]));
    const ends = [...sizes].filter((entry): entry is [number, bigint] => entry[1] !== 'unknown');
    const byTopic = <T>(values: Iterable<readonly [number, T]>) =>
      new Map(partitions.map(({ topic }) => [topic, new Map(values)]));
    const result = {
      measuredAtMs: this.#clock.nowMs(),
      byTopic: byTopic(sizes),
      endOffsets: byTopic(ends),
      highWatermarks: byTopic(
        [...sizes].map(
          ([index, end]) =>
            [index, end === 'unknown' ? end : end + BigInt(this.writtenTo(index))] as const,
        ),
      ),
    };
    this.#clock.after(LATENCY_MS, () => {
      this.#sizes = result;
      this.#isMeasuring = false;
    });
  }
}
