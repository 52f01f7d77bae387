import type { ChangelogsPort, Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import {
  type ChangelogPartition,
  type ChangelogQuery,
  type ChangelogSizes,
  NOT_MEASURED,
  type OpenTransaction,
} from '../../machines/model/changelog-sizes.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { batchedListOffsets } from '../upstream/batched-list-offsets.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { committedOffsets, type ListedOffset, listOffsets } from '../upstream/list-offsets.ts';
import { EARLIEST, LATEST, READ_UNCOMMITTED } from '../wire/messages/list-offsets.ts';
import { findOpenTransactions, keyOf, type Tail } from './open-transactions.ts';

const UNKNOWN_SIZE = 'Cannot read the size of a changelog, so its task needs a warm-up';
const UNKNOWN_END = "Cannot read the end of a changelog, so a classic member's lag is unknown";
/** Only the moves of running tasks wait for a longer search for transactions. */
const TRANSACTIONS_WAIT_MS = 1_000;

type Dependencies = {
  readonly upstream: Pick<
    UpstreamClient,
    'requestLeaders' | 'withCoordinator' | 'withTransactionCoordinator'
  >;
  readonly clock: Clock;
  readonly log: Log;
};

type Range = { readonly start: bigint; readonly end: bigint; readonly highWatermark: bigint };
/** Returns a partition's offsets, or why they are unknown. */
type RangeLookup = (partition: ChangelogPartition) => Range | Exclude<ListedOffset, bigint>;

/**
 * Measures the sizes and end offsets of changelog partitions in the upstream cluster. Each group's
 * result is cached until it expires.
 */
export class UpstreamChangelogs implements ChangelogsPort {
  readonly #deps: Dependencies;
  readonly #results = new Map<string, { sizes: ChangelogSizes; cancelExpiry: () => void }>();
  readonly #measuring = new Set<string>();
  readonly #log: Pick<Log, 'warn'>;
  readonly #batchedList: typeof listOffsets;
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#batchedList = batchedListOffsets(deps.clock);
    this.#log = rateLimitedWarnings(deps.log, deps.clock);
  }

  sizesOf(groupId: string): ChangelogSizes {
    return this.#results.get(groupId)?.sizes ?? NOT_MEASURED;
  }

  measure(groupId: string, query: ChangelogQuery): void {
    if (this.#isClosed || this.#measuring.has(groupId)) return;
    this.#measuring.add(groupId);
    void this.#measure(groupId, query).finally(() => this.#measuring.delete(groupId));
  }

  async endOffsets(groupId: string, { partitions, timeoutMs }: Omit<ChangelogQuery, 'ttlMs'>) {
    const ranges = this.#fetchRanges(groupId, partitions);
    const rangeOf = await withTimeout(this.#deps.clock, timeoutMs, ranges);
    return (entry: ChangelogPartition): bigint | undefined => {
      const range = rangeOf?.(entry) ?? { reason: `no response within ${timeoutMs} ms` };
      if ('end' in range) return range.end;
      this.#log.warn({ groupId, ...entry, ...range }, UNKNOWN_END);
      return undefined;
    };
  }

  close(): void {
    this.#isClosed = true;
    for (const { cancelExpiry } of this.#results.values()) cancelExpiry();
  }

  async #measure(groupId: string, query: ChangelogQuery): Promise<void> {
    const { clock } = this.#deps;
    const measuredAtMs = clock.nowMs();
    const rangeOf = await withTimeout(
      clock,
      query.timeoutMs,
      this.#fetchRanges(
        groupId,
        query.partitions,
        query.isBatched ? this.#batchedList : listOffsets,
      ),
    );
    if (this.#isClosed) return;
    const byTopic = new Map<string, Map<number, bigint | 'unknown'>>();
    const endOffsets = new Map<string, Map<number, bigint>>();
    const highWatermarks = new Map<string, Map<number, bigint | 'unknown'>>();
    for (const entry of query.partitions) {
      const { topic, partition } = entry;
      const range = rangeOf?.(entry) ?? { reason: `no response within ${query.timeoutMs} ms` };
      const highWatermark = 'end' in range ? range.highWatermark : 'unknown';
      highWatermarks.getOrInsertComputed(topic, () => new Map()).set(partition, highWatermark);
      if (entry.isOnlySampled) continue;
      const size = 'end' in range ? range.end - range.start : 'unknown';
      byTopic.getOrInsertComputed(topic, () => new Map()).set(partition, size);
      if ('end' in range)
        endOffsets.getOrInsertComputed(topic, () => new Map()).set(partition, range.end);
      else this.#log.warn({ groupId, ...entry, ...range }, UNKNOWN_SIZE);
    }
    const sizes = { measuredAtMs, byTopic, endOffsets, highWatermarks };
    const openTransactions = this.sizesOf(groupId).openTransactions ?? [];
    const searched = query.partitions.filter(({ isOnlySampled }) => !isOnlySampled);
    const search = this.#findTransactions(openTransactions, searched, rangeOf);
    if ((await withTimeout(clock, TRANSACTIONS_WAIT_MS, search)) === undefined)
      this.#publish(groupId, query, { ...sizes, openTransactions, areTransactionsPending: true });
    this.#publish(groupId, query, { ...sizes, openTransactions: await search });
  }

  #publish(groupId: string, { ttlMs }: ChangelogQuery, sizes: ChangelogSizes): void {
    if (this.#isClosed) return;
    this.#results.get(groupId)?.cancelExpiry();
    const cancelExpiry = this.#deps.clock.after(ttlMs, () => this.#results.delete(groupId));
    this.#results.set(groupId, { sizes, cancelExpiry });
  }

  /** A transaction that was found earlier still counts while its partition cannot be measured. */
  async #findTransactions(
    previous: readonly OpenTransaction[],
    partitions: readonly ChangelogPartition[],
    rangeOf: RangeLookup | undefined,
  ): Promise<readonly OpenTransaction[]> {
    const tails = new Map<string, Tail>();
    const unknown = new Set<string>();
    for (const entry of partitions) {
      const range = rangeOf?.(entry);
      if (range === undefined || !('end' in range)) unknown.add(keyOf(entry));
      else
        tails.set(keyOf(entry), {
          ...entry,
          stable: range.end,
          highWatermark: range.highWatermark,
        });
    }
    const found = await findOpenTransactions(this.#deps, [...tails.values()], previous);
    return [...found, ...previous.filter((transaction) => unknown.has(keyOf(transaction)))];
  }

  /** A replica reads a source topic only up to the group's committed offset. */
  async #fetchRanges(
    groupId: string,
    partitions: readonly ChangelogPartition[],
    list: typeof listOffsets = listOffsets,
  ): Promise<RangeLookup> {
    const { upstream } = this.#deps;
    const failed = (error: unknown) => () => ({ reason: errorMessage(error) });
    const sources = partitions.filter(({ isSource }) => isSource);
    // Read the start first, so that writes and deletions in between cannot understate the size.
    const [startOf, highWatermarkOf] = await Promise.all([
      list(upstream, partitions, EARLIEST).catch(failed),
      list(upstream, partitions, LATEST, READ_UNCOMMITTED).catch(failed),
    ]);
    const [stableOf, committedOf] = await Promise.all([
      list(upstream, partitions, LATEST).catch(failed),
      sources.length > 0 ? committedOffsets(upstream, groupId, sources).catch(failed) : undefined,
    ]);
    return (partition) => {
      const endOf = (partition.isSource && committedOf) || stableOf;
      const [start, end] = [startOf(partition), endOf(partition)];
      if (typeof start !== 'bigint') return start;
      if (typeof end !== 'bigint') return end;
      const highWatermark = partition.isSource ? end : highWatermarkOf(partition);
      if (typeof highWatermark !== 'bigint') return highWatermark;
      if (end >= start) return { start, end, highWatermark };
      // Retention can pass the committed offset.
      return partition.isSource
        ? { start: end, end, highWatermark }
        : { reason: 'the log was truncated' };
    };
  }
}
