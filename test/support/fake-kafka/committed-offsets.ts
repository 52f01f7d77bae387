import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { ClassicGroup } from './classic-group.ts';

export type OffsetCommit = {
  readonly groupId: string;
  readonly key: string;
  readonly offset: bigint;
  readonly metadata?: string | null;
};

type Groups = {
  readonly groups: ReadonlyMap<string, ClassicGroup>;
  group(groupId: string): ClassicGroup;
};

const NO_OFFSET = -1n;
/** What Kafka Streams commits with a stream time of 1,700,000,000,000. */
export const STREAMS_METADATA = 'AgAAAYvP5WgA';

export function offsetKey(topic: string, partition: number): string {
  return `${topic} ${partition}`;
}

/**
 * Writes and reads the offsets of groups, and holds those of open transactions. Every transaction
 * has a producer id of its own, which fences late requests as KIP-890 does with epochs.
 */
export class CommittedOffsets {
  onCommit: (commit: OffsetCommit, previous: bigint) => void = () => {};
  onUnstableFetch: () => void = () => {};
  readonly #groups: Groups;
  readonly #open = new Map<bigint, OffsetCommit[]>();
  #lastProducerId = 0n;

  constructor(groups: Groups) {
    this.#groups = groups;
  }

  /**
   * Returns the error code. The commit takes effect at once unless {@link beginTransaction} issued
   * its producer id.
   */
  commit(commit: OffsetCommit, producerId = 0n): number {
    if (producerId > 0n && producerId <= this.#lastProducerId) {
      const pending = this.#open.get(producerId);
      if (pending === undefined) return ERROR_CODES.INVALID_PRODUCER_EPOCH;
      this.#open.set(producerId, [...pending.filter((other) => !isSame(other, commit)), commit]);
    } else {
      const { offsets, offsetMetadata } = this.#groups.group(commit.groupId);
      this.onCommit(commit, offsets.get(commit.key) ?? NO_OFFSET);
      offsets.set(commit.key, commit.offset);
      offsetMetadata.set(commit.key, commit.metadata ?? '');
    }
    return ERROR_CODES.NONE;
  }

  fetch(groupId: string, key: string, requireStable: boolean) {
    const isPending = [...this.#open.values()]
      .flat()
      .some((commit) => isSame(commit, { groupId, key }));
    if (requireStable && isPending) {
      this.onUnstableFetch();
      return { committedOffset: NO_OFFSET, errorCode: ERROR_CODES.UNSTABLE_OFFSET_COMMIT };
    }
    const group = this.#groups.groups.get(groupId);
    const committedOffset = group?.offsets.get(key) ?? NO_OFFSET;
    const metadata = (committedOffset !== NO_OFFSET && group?.offsetMetadata.get(key)) || '';
    return { committedOffset, metadata, errorCode: ERROR_CODES.NONE };
  }

  /** Returns the transaction's producer id. */
  beginTransaction(): bigint {
    this.#open.set(++this.#lastProducerId, []);
    return this.#lastProducerId;
  }

  /** Returns the transaction's commits, or undefined if it has already ended. */
  endTransaction(
    producerId: bigint,
    result: 'committed' | 'aborted',
  ): readonly OffsetCommit[] | undefined {
    const pending = this.#open.get(producerId);
    this.#open.delete(producerId);
    if (result === 'committed') for (const commit of pending ?? []) this.commit(commit);
    return pending;
  }
}

function isSame(a: OffsetCommit, b: Omit<OffsetCommit, 'offset'>): boolean {
  return a.groupId === b.groupId && a.key === b.key;
}
