import type { Clock } from '../../../actors/ports.ts';
import { withTimeout } from '../../lib/with-timeout.ts';

/** Requests that are in flight should finish well within this time, unless the cluster is down. */
const DRAIN_TIMEOUT_MS = 3_000;

/**
 * Tracks the requests of each group that are in flight, and makes new ones wait while the group's
 * upstream membership changes. A group uses no memory unless it has requests or is held.
 */
export class RequestGate {
  readonly #clock: Clock;
  readonly #inFlight = new Map<string, Map<Promise<unknown>, string>>();
  readonly #holds = new Map<string, { readonly released: Promise<void>; release(): void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a request as in flight until `response` settles. */
  track(groupId: string, api: string, response: Promise<unknown>): void {
    const requests = this.#inFlight.getOrInsertComputed(groupId, () => new Map());
    requests.set(response, api);
    const finish = (): void => {
      requests.delete(response);
      if (requests.size === 0) this.#inFlight.delete(groupId);
    };
    response.then(finish, finish);
  }

  /** Returns the responses that are awaited for the given APIs. */
  inFlight(groupId: string, apis: readonly string[]): readonly Promise<unknown>[] {
    const requests = [...(this.#inFlight.get(groupId) ?? [])];
    return requests.filter(([, api]) => apis.includes(api)).map(([response]) => response);
  }

  /** Waits for the requests that are in flight now. Returns false if they take too long. */
  async drain(groupId: string, apis: readonly string[]): Promise<boolean> {
    const responses = Promise.allSettled(this.inFlight(groupId, apis));
    return (await withTimeout(this.#clock, DRAIN_TIMEOUT_MS, responses)) !== undefined;
  }

  /** Returns a promise for the end of the group's hold, or undefined if the group is not held. */
  released(groupId: string): Promise<void> | undefined {
    return this.#holds.get(groupId)?.released;
  }

  /** Holds the group's new requests from now until `work` settles. */
  async hold<T>(groupId: string, work: () => Promise<T>): Promise<T> {
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    this.#holds.set(groupId, { released, release });
    try {
      return await work();
    } finally {
      // If the shard was reloaded in the meantime, a later hold has replaced this one.
      if (this.released(groupId) === released) this.#holds.delete(groupId);
      release();
    }
  }

  /**
   * Ends the holds of unloaded groups. Their work may await a slow request, and a hold that outlasted
   * the next load would keep heartbeats from members whose sessions are running.
   */
  release(matches: (groupId: string) => boolean): void {
    for (const [groupId, hold] of this.#holds) {
      if (!matches(groupId)) continue;
      this.#holds.delete(groupId);
      hold.release();
    }
  }
}
