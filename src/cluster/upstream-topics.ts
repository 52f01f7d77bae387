import type { Clock, Log, TopicList, TopicsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import type { ErrorName } from '../../machines/model/errors.ts';
import type { KnownTopic } from '../../machines/model/known-topics.ts';
import type { TopicsView } from '../../machines/model/topics.ts';
import { conditionOf } from '../../machines/topology/known-topics.ts';
import type { UpstreamConfig } from '../config/config.ts';
import { sleep } from '../lib/clock.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { TopicListCache } from './topic-list-cache.ts';
import { TopicMetadataCache, type TopicSnapshot } from './topic-metadata-cache.ts';

/**
 * Fetches the metadata of each topic, preferring brokers other than `avoid`. Rejects on failure.
 */
export type FetchTopics = (
  names: readonly string[],
  avoid?: string,
) => Promise<readonly TopicSnapshot[]>;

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
  readonly upstreamConfig: Pick<UpstreamConfig, 'metadataPollMs' | 'topicListPollMs'>;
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
/** The time between the first report of a lost topic and its confirmation. */
const CONFIRMATION_DELAY_MS = 2_000;
const CONFIRMATION_POLL_MS = 500;

/** Polls the metadata of the upstream topics that are in use, and fetches it on demand. */
export class UpstreamTopics implements TopicsPort {
  private readonly deps: UpstreamTopicsDependencies;
  private readonly cache: TopicMetadataCache;
  private readonly lastUsedMs = new Map<string, number>();
  private readonly pendingFetches = new Map<string, Promise<void>>();
  private readonly topicList: TopicListCache;
  private readonly warnings: Pick<Log, 'warn'>;
  private listing: Promise<void> | undefined;
  private readonly listeners: ((names: readonly string[]) => void)[] = [];
  private nextBatch: Set<string> | undefined;
  private lastBatchResult = Promise.resolve(true);
  private fastPollIndex = 0;
  private polling: Promise<void> | undefined;
  private isRefreshQueued = false;
  private isStopped = true;
  private cancelTimer = (): void => undefined;

  constructor(deps: UpstreamTopicsDependencies) {
    this.deps = deps;
    this.warnings = rateLimitedWarnings(deps.log, deps.clock);
    const { metadataPollMs, topicListPollMs } = deps.upstreamConfig;
    this.cache = new TopicMetadataCache(Math.min(CONFIRMATION_DELAY_MS, metadataPollMs));
    this.topicList = new TopicListCache(topicListPollMs);
  }

  view(): TopicsView {
    return this.cache.view();
  }

  /** Replaces the ids for which {@link TopicsView.isUnwritten} is true. */
  setUnwritten(topicIds: ReadonlySet<string>): void {
    this.cache.setUnwritten(topicIds);
  }

  onChange(listener: (names: readonly string[]) => void): void {
    this.listeners.push(listener);
  }

  /** Whether the cache knows, for each of these topics, that it exists or that it is missing. */
  isCached(names: readonly string[]): boolean {
    return names.every((name) => this.cache.has(name));
  }

  /**
   * Like {@link ensureKnown}, but skips the fetch if all topics are cached, even as missing. Returns
   * whether each topic is now cached or known to be forbidden.
   */
  async ensureCached(names: readonly string[]): Promise<boolean> {
    return this.isCached(names) || (await this.ensureKnown(names)) || this.isResolved(names);
  }

  /**
   * Fetches the topics that are uncached or cached as missing, waiting up to `FETCH_WAIT_MS`.
   * Returns whether all topics are now cached. Never rejects.
   */
  async ensureKnown(names: readonly string[]): Promise<boolean> {
    this.trackRequested(names);
    const unresolved = names.filter(
      (name) => !this.cache.exists(name) && this.lastUsedMs.has(name),
    );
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

  /**
   * Fetches the topics even if they are cached. If one appears deleted, recreated or shrunk, waits
   * until that is confirmed or refuted. Returns whether the view became current within
   * `FETCH_WAIT_MS`. Never rejects.
   */
  async ensureCurrent(names: readonly string[]): Promise<boolean> {
    const { clock } = this.deps;
    const startMs = clock.monotonicMs();
    this.trackRequested(names);
    for (let pending = names; pending.length > 0;) {
      const remainingMs = startMs + FETCH_WAIT_MS - clock.monotonicMs();
      if (remainingMs <= 0) return false;
      if (!(await withTimeout(clock, remainingMs, this.fetchInNextBatch(pending)))) return false;
      pending = pending.filter((name) => this.cache.isUnconfirmed(name));
      if (pending.length > 0) {
        await sleep(clock, CONFIRMATION_POLL_MS);
      }
    }
    return this.isResolved(names);
  }

  async confirmIds(topics: readonly Pick<KnownTopic, 'name' | 'topicId'>[]): Promise<void> {
    const doubted = topics.filter((topic) => conditionOf(topic, this.view()) === 'unconfirmed');
    if (doubted.length === 0) return;
    for (const { name, topicId } of doubted) this.cache.expect(name, topicId);
    await this.ensureCurrent(doubted.map(({ name }) => name));
  }

  /** Asks two brokers whether one contradicts the cache on a topic's existence or id. Rejects on failure. */
  async isDisputed(names: readonly string[]): Promise<boolean> {
    if (names.length === 0) return false;
    const first = await this.deps.fetchTopics(names);
    const second = await this.deps.fetchTopics(names, first[0]?.source);
    return [...first, ...second].some((snapshot) => this.cache.isContradictedBy(snapshot));
  }

  /** Names the missing permission if the latest fetch of any of these topics was denied. */
  authorizationFailure(names: readonly string[]): string | undefined {
    const forbidden = names.filter((name) => this.cache.isForbidden(name));
    return forbidden.length === 0 ? undefined : describeForbidden(forbidden);
  }

  /** Replaces an unknown-topic error with an authorization error if ACLs hide the topic. */
  refineError(name: string, error: ErrorName): ErrorName {
    const isHidden = error === 'UNKNOWN_TOPIC_OR_PARTITION' && this.cache.isForbidden(name);
    return isHidden ? 'TOPIC_AUTHORIZATION_FAILED' : error;
  }

  async listAll({ once } = { once: false }): Promise<TopicList> {
    const nowMs = this.deps.clock.monotonicMs();
    if (!once) this.topicList.markInUse(nowMs);
    const fresh = this.topicList.getIfFresh(nowMs);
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
    this.schedulePoll(this.deps.upstreamConfig.metadataPollMs);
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

  private isResolved(names: readonly string[]): boolean {
    return names.every((name) => this.cache.has(name) || this.cache.isForbidden(name));
  }

  private trackRequested(names: readonly string[]): void {
    const countWithNew = () =>
      this.lastUsedMs.size + names.filter((name) => !this.lastUsedMs.has(name)).length;
    if (countWithNew() > TRACKED_TOPICS_MAX) {
      // Evict unused entries for missing topics. Otherwise one client could fill the cache with
      // nonexistent names and keep members of other groups from joining.
      const needed = new Set([...names, ...this.deps.namesInUse()]);
      for (const name of this.lastUsedMs.keys()) {
        if (!needed.has(name) && !this.cache.exists(name)) this.evict(name);
      }
      const count = countWithNew();
      if (count > TRACKED_TOPICS_MAX) {
        this.warnings.warn({ count, limit: TRACKED_TOPICS_MAX }, 'Too many upstream topics in use');
      }
    }
    const nowMs = this.deps.clock.monotonicMs();
    for (const name of names) this.track(name, nowMs);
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
    const { upstreamConfig, random } = this.deps;
    const pollMs = upstreamConfig.metadataPollMs;
    const fastDelayMs = FAST_POLL_DELAYS_MS[this.fastPollIndex] ?? Number.POSITIVE_INFINITY;
    this.fastPollIndex += 1;
    if (this.cache.unconfirmedSource !== undefined) {
      return Math.min(fastDelayMs, pollMs, CONFIRMATION_POLL_MS);
    }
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

  private async fetchAllTopics(): Promise<void> {
    const tracked = [...this.lastUsedMs.keys()];
    const { names, snapshots } = await this.deps.fetchAllTopics((name) =>
      this.lastUsedMs.has(name),
    );
    this.applySnapshots(snapshots);
    const existing = new Set(names);
    const absent = tracked.filter((name) => !existing.has(name));
    // An unlisted topic is either missing or forbidden. Request it by name to find out which.
    await this.fetchTopics(absent);
    // A topic stays in the list until its deletion is confirmed.
    const unconfirmedDeletions = absent.filter((name) => this.cache.exists(name));
    const changed = this.topicList.update(
      [...names, ...unconfirmedDeletions],
      this.deps.clock.monotonicMs(),
    );
    if (changed.length > 0) for (const listener of this.listeners) listener(changed);
  }

  private evict(name: string): void {
    this.lastUsedMs.delete(name);
    // No group uses the topic, so listeners are not notified.
    this.cache.delete(name);
  }

  /**
   * Fetches the topics with a request that starts after this call, and returns whether it succeeded.
   * Calls made while a batch is in flight are combined into the next batch.
   */
  private fetchInNextBatch(names: readonly string[]): Promise<boolean> {
    if (this.nextBatch === undefined) {
      const batch = new Set<string>();
      this.nextBatch = batch;
      this.lastBatchResult = this.lastBatchResult.then(async () => {
        this.nextBatch = undefined;
        try {
          await this.fetchTopics([...batch]);
          return true;
        } catch (error) {
          this.logFailure(error);
          return false;
        }
      });
    }
    for (const name of names) if (this.lastUsedMs.has(name)) this.nextBatch.add(name);
    return this.lastBatchResult;
  }

  private async fetchTopics(names: readonly string[]): Promise<void> {
    for (let from = 0; from < names.length; from += TOPICS_PER_REQUEST) {
      const avoid = this.cache.unconfirmedSource;
      const chunk = names.slice(from, from + TOPICS_PER_REQUEST);
      this.applySnapshots(await this.deps.fetchTopics(chunk, avoid), avoid);
    }
  }

  private applySnapshots(fetched: readonly TopicSnapshot[], avoided?: string): void {
    // A topic that was evicted during its fetch is no longer polled, so it must not be cached.
    const snapshots = fetched.filter(({ name }) => this.lastUsedMs.has(name));
    this.warnIfNewlyForbidden(snapshots);
    const nowMs = this.deps.clock.monotonicMs();
    const changed = snapshots.flatMap((snapshot) =>
      this.cache.apply(snapshot, nowMs, avoided) ? snapshot.name : [],
    );
    if (changed.length === 0) return;
    this.topicList.remove(changed.filter((name) => !this.cache.exists(name)));
    this.deps.log.debug({ topics: changed }, 'Upstream topic metadata changed');
    for (const listener of this.listeners) listener(changed);
  }

  private warnIfNewlyForbidden(snapshots: readonly TopicSnapshot[]): void {
    const names = snapshots
      .filter(({ name, metadata }) => metadata === 'forbidden' && !this.cache.isForbidden(name))
      .map(({ name }) => name);
    if (names.length > 0) this.warnings.warn({ count: names.length }, describeForbidden(names));
  }

  private logFailure(error: unknown): void {
    const reason = errorMessage(error);
    this.deps.log.debug({ reason }, 'Failed to fetch upstream topic metadata');
  }
}

function describeForbidden(names: readonly string[]): string {
  return `The gateway needs the DESCRIBE permission on these upstream topics: ${truncateList(names)}`;
}
