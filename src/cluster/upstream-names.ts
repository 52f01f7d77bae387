import type { TopicList } from '../../actors/ports.ts';

/** No list is wanted any more when nobody asked for one this long: longer than groups that have patterns wait. */
const IDLE_EXPIRY_MS = 900_000;
/** A list this young is not asked for again. */
const MAX_AGE_MS = 5_000;
/** While topics are being changed through the gateway, lists are so far apart. */
const FAST_POLL_INTERVAL_MS = 500;

/**
 * The names of all topics upstream, kept only while someone asks for lists now and then: an answer with all topics is
 * large.
 */
export class TopicListCache {
  private readonly pollMs: number;
  private list: TopicList | undefined;
  private version = 0;
  private listedAtMs = Number.NEGATIVE_INFINITY;
  private requestedAtMs = Number.NEGATIVE_INFINITY;

  /** @param pollMs `upstream.topic.list.poll.ms`. */
  constructor(pollMs: number) {
    this.pollMs = pollMs;
  }

  /** The list, if it is young enough; from now on lists are wanted. */
  getIfFresh(nowMs: number): TopicList | undefined {
    this.requestedAtMs = nowMs;
    return nowMs - this.listedAtMs < MAX_AGE_MS ? this.list : undefined;
  }

  /** Says whether the next look is to be at all topics; drops a list that nobody wants. */
  isDue(nowMs: number, isFastPolling: boolean): boolean {
    if (nowMs - this.requestedAtMs > IDLE_EXPIRY_MS) {
      this.list = undefined;
      return false;
    }
    return nowMs - this.listedAtMs >= (isFastPolling ? FAST_POLL_INTERVAL_MS : this.pollMs);
  }

  /** Takes a new list. @returns the names that came or went; none for a first list, of which nobody knows another. */
  update(names: Iterable<string>, nowMs: number): readonly string[] {
    this.listedAtMs = nowMs;
    const after = new Set(names);
    const before = this.list && new Set(this.list.names);
    const added = before === undefined ? [] : [...after].filter((name) => !before.has(name));
    const removed = before === undefined ? [] : [...before].filter((name) => !after.has(name));
    const changed = [...added, ...removed];
    if (before !== undefined && changed.length === 0) return changed;
    this.version += 1;
    this.list = { version: this.version, names: [...after].sort() };
    return changed;
  }

  /** The list that was taken last. */
  get latest(): TopicList | undefined {
    return this.list;
  }
}
