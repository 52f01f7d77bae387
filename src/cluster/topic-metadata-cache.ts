import { isDeepStrictEqual } from 'node:util';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import {
  type TopicMetadata,
  type TopicsView,
  UNKNOWN_TOPIC_ID,
} from '../../machines/model/topics.ts';

/** One topic in a metadata response. */
export type TopicSnapshot = {
  readonly name: string;
  /** `unavailable` is a transient error. `forbidden` does not reveal whether the topic exists. */
  readonly metadata: TopicMetadata | 'missing' | 'unavailable' | 'forbidden';
  /** Identifies the broker that responded. */
  readonly source: string;
};

/** The first report that a topic was deleted, recreated or shrunk, kept until it is confirmed. */
type Report = {
  readonly metadata: TopicMetadata | null;
  readonly source: string;
  readonly atMs: number;
};

/** Several groups can have stored different former ids of one topic. */
const GONE_IDS_MAX = 8;

/**
 * Holds upstream topic metadata and decides which reports to accept.
 *
 * New topics and partitions take effect immediately. A loss, which is a deletion, a lower partition
 * count or a new topic id, must be confirmed after a delay, by another broker if one responds.
 * Otherwise one lagging broker could make a group lose its tasks. The return of a deleted id must be
 * confirmed too, or that broker could restart a group that the deletion has stopped. After a restart or a failover, the
 * cache has no earlier report to compare with, so a group names the ids that it {@link expect}s.
 */
export class TopicMetadataCache {
  readonly #confirmationDelayMs: number;
  /** Null marks a topic that is known not to exist. */
  #topics = PersistentMap.empty<TopicMetadata | null>();
  readonly #unconfirmed = new Map<string, Report>();
  /** The stored ids that are neither found nor confirmed to be gone, by topic. */
  readonly #expectedIds = new Map<string, ReadonlySet<string>>();
  #goneIds = PersistentMap.empty<readonly string[]>();
  readonly #forbidden = new Set<string>();
  #unwrittenIds: ReadonlySet<string> = new Set();
  #view: TopicsView | undefined;

  constructor(confirmationDelayMs: number) {
    this.#confirmationDelayMs = confirmationDelayMs;
  }

  /** Returns an immutable view, which is the same object until the metadata changes. */
  view(): TopicsView {
    if (this.#view === undefined) {
      const [topics, goneIds, unwrittenIds] = [this.#topics, this.#goneIds, this.#unwrittenIds];
      this.#view = {
        topic: (name) => topics.get(name) ?? undefined,
        isGone: (name, topicId) => goneIds.get(name)?.includes(topicId) ?? false,
        isUnwritten: (topicId) => unwrittenIds.has(topicId),
      };
    }
    return this.#view;
  }

  setUnwritten(topicIds: ReadonlySet<string>): void {
    if (topicIds.symmetricDifference(this.#unwrittenIds).size === 0) return;
    this.#unwrittenIds = topicIds;
    this.#view = undefined;
  }

  /** Whether the topic is known to exist or known to be missing. */
  has(name: string): boolean {
    return this.#topics.has(name);
  }

  exists(name: string): boolean {
    return Boolean(this.#topics.get(name));
  }

  isForbidden(name: string): boolean {
    return this.#forbidden.has(name);
  }

  isUnconfirmed(name: string): boolean {
    return this.#unconfirmed.has(name);
  }

  /** Whether a report differs from the cache in the topic's existence or in a known id. */
  isContradictedBy({ name, metadata }: TopicSnapshot): boolean {
    if (metadata === 'forbidden' || metadata === 'unavailable') return false;
    const cachedId = this.#topics.get(name)?.topicId;
    if (metadata === 'missing') return cachedId !== undefined;
    return cachedId === undefined || (cachedId !== UNKNOWN_TOPIC_ID && isGone(cachedId, metadata));
  }

  /** Treats a later report without this id as a loss, which must be confirmed. */
  expect(name: string, topicId: string): void {
    this.#expectedIds.set(name, new Set(this.#expectedIds.get(name)).add(topicId));
  }

  /** The broker that reported the oldest unconfirmed loss. The next fetch should avoid it. */
  get unconfirmedSource(): string | undefined {
    return this.#unconfirmed.values().next().value?.source;
  }

  /**
   * Applies a broker's report about a topic and returns whether the view changed.
   *
   * @param avoided The broker that the fetch tried last. If the report comes from that broker, no
   *   other broker responded, so it may confirm its own earlier report.
   */
  apply({ name, metadata, source }: TopicSnapshot, nowMs: number, avoided?: string): boolean {
    if (metadata === 'forbidden') this.#forbidden.add(name);
    else this.#forbidden.delete(name);
    if (metadata === 'forbidden' || metadata === 'unavailable') {
      this.#unconfirmed.delete(name);
      return false;
    }
    const before = this.#topics.get(name) ?? null;
    const after = metadata === 'missing' ? null : metadata;
    const expectedIds = this.#expectedIds.get(name) ?? new Set();
    // A report of an expected id refutes the cached one, which may have come from a lagging broker.
    const trusted = after !== null && expectedIds.has(after.topicId) ? null : before;
    const goneIds = [trusted?.topicId ?? [], ...expectedIds]
      .flat()
      .filter((id) => isGone(id, after));
    const isReturn = before === null && after !== null && this.view().isGone?.(name, after.topicId);
    if (isLoss(trusted, after) || goneIds.length > 0 || isReturn) {
      const first = this.#unconfirmed.get(name);
      if (first === undefined || !isDeepStrictEqual(first.metadata, after)) {
        this.#unconfirmed.set(name, { metadata: after, source, atMs: nowMs });
        return false;
      }
      const mayConfirm = source !== first.source || source === avoided;
      if (!mayConfirm || nowMs - first.atMs < this.#confirmationDelayMs) return false;
    }
    this.#unconfirmed.delete(name);
    this.#expectedIds.delete(name);
    if (goneIds.length > 0) {
      const all = new Set([...(this.#goneIds.get(name) ?? []), ...goneIds]);
      const latest = [...all].filter((id) => id !== after?.topicId).slice(-GONE_IDS_MAX);
      this.#goneIds = this.#goneIds.set(name, latest);
      this.#view = undefined;
    }
    const hasChanged = !isDeepStrictEqual(before, after);
    // An equal value stays in place, so that views share it.
    if (hasChanged || !this.#topics.has(name)) this.#topics = this.#topics.set(name, after);
    if (hasChanged) this.#view = undefined;
    return hasChanged;
  }

  delete(name: string): void {
    this.#unconfirmed.delete(name);
    this.#forbidden.delete(name);
    this.#expectedIds.delete(name);
    if (!this.#topics.has(name)) return;
    this.#goneIds = this.#goneIds.delete(name);
    this.#topics = this.#topics.delete(name);
    this.#view = undefined;
  }
}

/** A broker or a proxy that reports no ids says nothing about a topic that exists. */
function isGone(topicId: string, after: TopicMetadata | null): boolean {
  return after === null || (after.topicId !== topicId && after.topicId !== UNKNOWN_TOPIC_ID);
}

function isLoss(before: TopicMetadata | null, after: TopicMetadata | null): boolean {
  if (before === null) return false;
  return (
    after === null ||
    after.topicId !== before.topicId ||
    after.partitionCount < before.partitionCount
  );
}
