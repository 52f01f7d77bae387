import type { ChangelogsPort, Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import {
  type ChangelogQuery,
  type ChangelogSizes,
  NOT_MEASURED,
} from '../../machines/model/changelog-sizes.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { TopicPartition, UpstreamClient } from '../upstream/client.ts';
import { type ListedOffset, listOffsets } from '../upstream/list-offsets.ts';
import { EARLIEST, LATEST } from '../wire/messages/list-offsets.ts';

const UNKNOWN_SIZE = 'Cannot read the size of a changelog, so its task needs a warm-up';
const UNKNOWN_END = "Cannot read the end of a changelog, so a classic member's lag is unknown";

type Dependencies = {
  readonly upstream: Pick<UpstreamClient, 'requestLeaders'>;
  readonly clock: Clock;
  readonly log: Log;
};

/** Returns a partition's start and end offsets, or why they are unknown. */
type RangeLookup = (
  partition: TopicPartition,
) => { readonly start: bigint; readonly end: bigint } | Exclude<ListedOffset, bigint>;

/**
 * Measures the sizes and end offsets of changelog partitions in the upstream cluster. Each group's
 * result is cached until it expires.
 */
export class UpstreamChangelogs implements ChangelogsPort {
  readonly #deps: Dependencies;
  readonly #results = new Map<string, { sizes: ChangelogSizes; cancelExpiry: () => void }>();
  readonly #measuring = new Set<string>();
  readonly #log: Pick<Log, 'warn'>;
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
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
    const { upstream, clock } = this.#deps;
    const listed = listOffsets(upstream, partitions, LATEST).catch((error: unknown) => () => ({
      reason: errorMessage(error),
    }));
    const endOf = await withTimeout(clock, timeoutMs, listed);
    return (partition: TopicPartition): bigint | undefined => {
      const end = endOf?.(partition) ?? { reason: `no response within ${timeoutMs} ms` };
      if (typeof end === 'bigint') return end;
      this.#log.warn({ groupId, ...partition, ...end }, UNKNOWN_END);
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
    const rangeOf = await withTimeout(clock, query.timeoutMs, this.#fetchRanges(query.partitions));
    if (this.#isClosed) return;
    const byTopic = new Map<string, Map<number, bigint | 'unknown'>>();
    const endOffsets = new Map<string, Map<number, bigint>>();
    for (const entry of query.partitions) {
      const { topic, partition } = entry;
      const range = rangeOf?.(entry) ?? { reason: `no response within ${query.timeoutMs} ms` };
      const size = 'end' in range ? range.end - range.start : 'unknown';
      byTopic.set(topic, (byTopic.get(topic) ?? new Map()).set(partition, size));
      if ('end' in range)
        endOffsets.set(topic, (endOffsets.get(topic) ?? new Map()).set(partition, range.end));
      else this.#log.warn({ groupId, ...entry, ...range }, UNKNOWN_SIZE);
    }
    this.#results.get(groupId)?.cancelExpiry();
    const cancelExpiry = clock.after(query.ttlMs, () => this.#results.delete(groupId));
    this.#results.set(groupId, { sizes: { measuredAtMs, byTopic, endOffsets }, cancelExpiry });
  }

  async #fetchRanges(partitions: readonly TopicPartition[]): Promise<RangeLookup> {
    try {
      // Read the start first, so that writes and deletions in between cannot understate the size.
      const startOf = await listOffsets(this.#deps.upstream, partitions, EARLIEST);
      const endOf = await listOffsets(this.#deps.upstream, partitions, LATEST);
      return (partition) => {
        const [start, end] = [startOf(partition), endOf(partition)];
        if (typeof start !== 'bigint') return start;
        if (typeof end !== 'bigint') return end;
        return end >= start ? { start, end } : { reason: 'the log was truncated' };
      };
    } catch (error) {
      return () => ({ reason: errorMessage(error) });
    }
  }
}
