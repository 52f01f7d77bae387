import type { Clock, PatternsPort } from '../../../actors/ports.ts';
import type { PatternSearch } from '../../../machines/model/patterns.ts';
import type { IncomingRequest } from '../dispatch.ts';
import { type Authorizer, describableTopics, isChecked } from './authorizer.ts';

const HEARTBEAT_WAIT_MS = 60_000;

/**
 * Restricts the matches of source topic patterns to the topics that a member may describe. A search
 * that a shard starts is not tied to any client, so it waits for the next heartbeat of one of the
 * group's members and uses that member's rights.
 */
export class VisiblePatterns implements PatternsPort {
  readonly #patterns: PatternsPort;
  readonly #authorizer: Authorizer;
  readonly #clock: Clock;
  /** At most one waiting search per group. */
  readonly #waiting = new Map<string, (heartbeat?: IncomingRequest) => void>();

  constructor(patterns: PatternsPort, authorizer: Authorizer, clock: Clock) {
    this.#patterns = patterns;
    this.#authorizer = authorizer;
    this.#clock = clock;
  }

  /**
   * Without a group id, the matches are not filtered. The takeover of a classic group searches that
   * way, and then keeps only the topics to which the group's members subscribe.
   */
  async search(patterns: readonly string[], groupId?: string): Promise<PatternSearch> {
    if (groupId === undefined || this.#authorizer.isDormant) return this.#searchAllTopics(patterns);
    const heartbeat = await this.#nextHeartbeat(groupId);
    if (heartbeat === undefined)
      return { kind: 'failed', reason: 'No member has sent a heartbeat' };
    return this.searchAs(heartbeat, patterns);
  }

  async searchAs(heartbeat: IncomingRequest, patterns: readonly string[]): Promise<PatternSearch> {
    const search = await this.#searchAllTopics(patterns);
    if (search.kind !== 'found' || !isChecked(this.#authorizer, heartbeat.connection))
      return search;
    const visible = await describableTopics(
      this.#authorizer,
      heartbeat,
      search.matches.flatMap(({ topics }) => topics),
    );
    if (visible === undefined)
      return { kind: 'failed', reason: 'Cannot authorize the matching topics' };
    const matches = search.matches.map(({ pattern, topics }) => ({
      pattern,
      topics: topics.filter((name) => visible.has(name)),
    }));
    return { ...search, matches };
  }

  isWaiting(groupId: string): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(groupId);
  }

  /** Must be called only for an authorized heartbeat of a member. */
  heartbeatReceived(groupId: string, heartbeat: IncomingRequest): void {
    this.#waiting.get(groupId)?.(heartbeat);
  }

  /** Fails the waiting searches. */
  close(): void {
    for (const finish of this.#waiting.values()) finish();
  }

  async #searchAllTopics(patterns: readonly string[]): Promise<PatternSearch> {
    const search = await this.#patterns.search(patterns);
    // The original reason contains a count that includes hidden topics.
    return search.kind === 'unusable' && !this.#authorizer.isDormant
      ? { ...search, reason: 'a pattern matches too many topics' }
      : search;
  }

  #nextHeartbeat(groupId: string): Promise<IncomingRequest | undefined> {
    this.#waiting.get(groupId)?.();
    return new Promise((resolve) => {
      const cancelTimer = this.#clock.after(HEARTBEAT_WAIT_MS, () => finish());
      const finish = (heartbeat?: IncomingRequest): void => {
        cancelTimer();
        this.#waiting.delete(groupId);
        resolve(heartbeat);
      };
      this.#waiting.set(groupId, finish);
    });
  }
}
