import type { Clock, Log, TopicList, TopicsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { TopicMetadata, TopicsView } from '../../machines/model/topics.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { TopicListCache } from './topic-list-cache.ts';

/** One topic in a metadata response. `unavailable` means a transient error. */
export type TopicSnapshot = {
  readonly name: string;
  readonly metadata: TopicMetadata | 'missing' | 'unavailable';
};

/** Fetches one snapshot per name. Rejects if the request fails. */
export type FetchTopics = (names: readonly string[]) => Promise<readonly TopicSnapshot[]>;

/** Fetches all topic names, and snapshots of the selected topics. Rejects if the request fails. */
export type FetchAllTopics = (isWanted: (name: string) => boolean) => Promise<{
  readonly names: readonly string[];
  readonly snapshots: readonly TopicSnapshot[];
}>;

export type UpstreamTopicsDependencies = {
  readonly fetchTopics: FetchTopics;
  readonly fetchAllTopics: FetchAllTopics;
  readonly clock: Clock;
  readonly log: Log;
  readonly pollMs: number;
  /** `upstream.topic.list.poll.ms`. */
  readonly listPollMs: number;
  /** Returns a number from 0 to 1, for jitter. */
  readonly random: () => number;
  /** Returns the topics that current topologies need. Called before each poll. */
  readonly namesInUse: () => Iterable<string>;
};

/** The fraction by which the poll interval varies in either direction. */
const JITTER = 0.1;
/** Follow-up polls after a refresh, because a change takes time to reach every broker. */
const FAST_POLL_DELAYS_MS = [100, 200, 400, 800, 1_600] as const;
/** A topic is evicted after this long without use. */
const IDLE_EXPIRY_MS = 300_000;
const TOPICS_PER_REQUEST = 2_000;
const TRACKED_TOPICS_MAX = 100_000;
/** How long a caller waits for an on-demand fetch. */
const FETCH_WAIT_MS = 5_000;

/**
 * Caches and polls the metadata of the upstream topics that are in use.
 *
 * New topics and partitions take effect immediately. A deletion, a lower partition count or a new
 * topic id must be reported by two consecutive fetches. Otherwise one lagging broker could make a
 * group lose its tasks.
 */
export class UpstreamTopics implements TopicsPort {
  private readonly deps: UpstreamTopicsDependencies;
  /** Null marks a topic that is known not to exist. */
  private readonly cache = new Map<string, TopicMetadata | null>();
  /** Changes that await confirmation by a second fetch, as JSON by topic name. */
  private readonly unconfirmed = new Map<string, string>();
  private readonly lastUsedMs = new Map<string, number>();
  private readonly pendingFetches = new Map<string, Promise<void>>();
  private readonly topicList: TopicListCache;
  private listing: Promise<void> | undefined;
  private readonly listeners: ((names: readonly string[]) => void)[] = [];
  private currentView: TopicsView = viewOf(new Map());
  private fastPollIndex = 0;
  private polling: Promise<void> | undefined;
  private isRefreshQueued = false;
  private isStopped = true;
  private cancelTimer = (): void => undefined;

  constructor(deps: UpstreamTopicsDependencies) {
    this.deps = deps;
    this.topicList = new TopicListCache(deps.listPollMs);
  }

  view(): TopicsView {
    return this.currentView;
  }

  onChange(listener: (names: readonly string[]) => void): void {
    this.listeners.push(listener);
  }

  /** Whether all these topics have been fetched, so that absence from the view means missing. */
  isCached(names: readonly string[]): boolean {
    return names.every((name) => this.cache.has(name));
  }

  /** Like {@link ensureKnown}, but skips the fetch if all topics are cached, even as missing. */
  async ensureCached(names: readonly string[]): Promise<boolean> {
    return this.isCached(names) || this.ensureKnown(names);
  }

  /**
   * Fetches the topics that are uncached or cached as missing, waiting up to `FETCH_WAIT_MS`.
   * Returns whether all topics are now cached. Never rejects.
   */
  async ensureKnown(names: readonly string[]): Promise<boolean> {
    const nowMs = this.deps.clock.monotonicMs();
    for (const name of names) this.track(name, nowMs);
    const unresolved = names.filter((name) => !this.cache.get(name) && this.lastUsedMs.has(name));
    const toFetch = unresolved.filter((name) => !this.pendingFetches.has(name));
    if (toFetch.length > 0) {
      const fetching = this.fetchTopics(toFetch).catch((error: unknown) => this.logFailure(error));
      const settled = fetching.then(() => {
        for (const name of toFetch) this.pendingFetches.delete(name);
      });
      for (const name of toFetch) this.pendingFetches.set(name, settled);
    }
    const fetches = new Set(unresolved.flatMap((name) => this.pendingFetches.get(name) ?? []));
    if (fetches.size > 0) await withTimeout(this.deps.clock, FETCH_WAIT_MS, Promise.all(fetches));
    return this.isCached(names);
  }

  async listAll(): Promise<TopicList> {
    const fresh = this.topicList.getIfFresh(this.deps.clock.monotonicMs());
    if (fresh !== undefined) return fresh;
    this.listing ??= this.fetchAllTopics().finally(() => {
      this.listing = undefined;
    });
    let failure: unknown = new Error(`Listing upstream topics timed out after ${FETCH_WAIT_MS} ms`);
    let isListed = false;
    const listed = this.listing.then(
      () => {
        isListed = true;
      },
      (error: unknown) => {
        failure = error;
      },
    );
    await withTimeout(this.deps.clock, FETCH_WAIT_MS, listed);
    const list = this.topicList.latest;
    if (!isListed || list === undefined) throw failure;
    return list;
  }

  /** Starts polling. */
  start(): void {
    this.isStopped = false;
    this.schedulePoll(this.deps.pollMs);
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer();
  }

  /** Polls now and several times shortly afterwards. Call this when topics have changed. */
  refresh(): void {
    if (this.isStopped) return;
    this.fastPollIndex = 0;
    if (this.polling === undefined) this.poll();
    else this.isRefreshQueued = true;
  }

  private track(name: string, nowMs: number): void {
    if (this.lastUsedMs.size < TRACKED_TOPICS_MAX || this.lastUsedMs.has(name)) {
      this.lastUsedMs.set(name, nowMs);
    }
  }

  private schedulePoll(delayMs: number): void {
    this.cancelTimer();
    if (!this.isStopped) this.cancelTimer = this.deps.clock.after(delayMs, () => this.poll());
  }

  private poll(): void {
    this.cancelTimer();
    this.polling = this.pollOnce()
      .catch((error: unknown) => this.logFailure(error))
      .then(() => {
        this.polling = undefined;
        if (this.isRefreshQueued) {
          this.isRefreshQueued = false;
          this.poll();
        } else this.schedulePoll(this.nextDelayMs());
      });
  }

  private nextDelayMs(): number {
    const { pollMs, random } = this.deps;
    const fastDelayMs = FAST_POLL_DELAYS_MS[this.fastPollIndex] ?? Number.POSITIVE_INFINITY;
    this.fastPollIndex += 1;
    // Confirm pending changes as soon as possible.
    if (this.unconfirmed.size > 0) return Math.min(fastDelayMs, pollMs, FAST_POLL_DELAYS_MS[0]);
    return Math.min(fastDelayMs, pollMs * (1 + JITTER * (2 * random() - 1)));
  }

  private async pollOnce(): Promise<void> {
    const nowMs = this.deps.clock.monotonicMs();
    for (const name of this.deps.namesInUse()) this.track(name, nowMs);
    for (const [name, lastUsedMs] of this.lastUsedMs) {
      if (nowMs - lastUsedMs > IDLE_EXPIRY_MS) this.evict(name);
    }
    const isFastPolling = this.fastPollIndex <= FAST_POLL_DELAYS_MS.length;
    if (this.topicList.isDue(nowMs, isFastPolling)) {
      try {
        return await this.fetchAllTopics();
      } catch (error) {
        // A cluster that fails to list all topics may still serve the smaller request below.
        this.logFailure(error);
      }
    }
    await this.fetchTopics([...this.lastUsedMs.keys()]);
  }

  /** Lists all topics, and treats tracked topics that are not listed as missing. */
  private async fetchAllTopics(): Promise<void> {
    const tracked = [...this.lastUsedMs.keys()];
    const { names, snapshots } = await this.deps.fetchAllTopics((name) =>
      this.lastUsedMs.has(name),
    );
    const existing = new Set(names);
    const absent = tracked.filter((name) => !existing.has(name));
    this.applySnapshots([
      ...snapshots,
      ...absent.map((name) => ({ name, metadata: 'missing' as const })),
    ]);
    // A topic stays in the list until its deletion is confirmed.
    const unconfirmedDeletions = absent.filter((name) => this.cache.get(name));
    const changed = this.topicList.update(
      [...names, ...unconfirmedDeletions],
      this.deps.clock.monotonicMs(),
    );
    if (changed.length > 0) for (const listener of this.listeners) listener(changed);
  }

  private evict(name: string): void {
    this.lastUsedMs.delete(name);
    this.unconfirmed.delete(name);
    // No group uses the topic, so listeners are not notified.
    if (this.cache.delete(name)) this.currentView = viewOf(this.cache);
  }

  private async fetchTopics(names: readonly string[]): Promise<void> {
    for (let from = 0; from < names.length; from += TOPICS_PER_REQUEST) {
      this.applySnapshots(
        await this.deps.fetchTopics(names.slice(from, from + TOPICS_PER_REQUEST)),
      );
    }
  }

  private applySnapshots(snapshots: readonly TopicSnapshot[]): void {
    const changed = snapshots.flatMap((snapshot) =>
      this.applySnapshot(snapshot) ? snapshot.name : [],
    );
    if (changed.length === 0) return;
    this.currentView = viewOf(this.cache);
    this.deps.log.debug({ topics: changed }, 'Upstream topic metadata changed');
    for (const listener of this.listeners) listener(changed);
  }

  /** Returns whether the topic's visible metadata changed. */
  private applySnapshot({ name, metadata }: TopicSnapshot): boolean {
    if (metadata === 'unavailable') return false;
    const before = this.cache.get(name) ?? null;
    const after = metadata === 'missing' ? null : metadata;
    const serialized = JSON.stringify(after);
    if (needsConfirmation(before, after) && this.unconfirmed.get(name) !== serialized) {
      this.unconfirmed.set(name, serialized);
      return false;
    }
    this.unconfirmed.delete(name);
    this.cache.set(name, after);
    return serialized !== JSON.stringify(before);
  }

  private logFailure(error: unknown): void {
    const reason = errorMessage(error);
    this.deps.log.debug({ reason }, 'Failed to fetch upstream topic metadata');
  }
}

/** Whether the topic was deleted, was recreated or lost partitions. */
function needsConfirmation(before: TopicMetadata | null, after: TopicMetadata | null): boolean {
  if (before === null) return false;
  return (
    after === null ||
    after.topicId !== before.topicId ||
    after.partitionCount < before.partitionCount
  );
}

function viewOf(cache: ReadonlyMap<string, TopicMetadata | null>): TopicsView {
  const topics = new Map(cache);
  return { topic: (name) => topics.get(name) ?? undefined };
}
