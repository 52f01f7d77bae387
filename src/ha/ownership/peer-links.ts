import type { Clock } from '../../../actors/ports.ts';
import type { LinkReport } from './group-protocol.ts';

type Link = {
  isConnected: boolean;
  /** When `isConnected` last changed. */
  sinceMs: number;
  isUnreachable: boolean;
  /** How often the link has become unreachable. */
  failures: number;
};

/** With the default session timeout, a link that keeps failing must work for about five minutes. */
const HOLD_DOUBLINGS_MAX = 5;

/**
 * Judges the connections to the other instances, with enough delay that shards do not follow a
 * flapping link. A link becomes unreachable after half a session timeout without a connection. It
 * must then stay connected for two session timeouts, and twice as long after each further failure.
 */
export class PeerLinks {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #sessionTimeoutMs: number;
  #links = new Map<string, Link>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, sessionTimeoutMs: number) {
    this.#clock = clock;
    this.#sessionTimeoutMs = sessionTimeoutMs;
  }

  /** Records the current state of the links to these instances, and forgets all others. */
  update(ids: readonly string[], isConnected: (id: string) => boolean): void {
    this.#links = new Map(ids.map((id) => [id, this.#advance(id, isConnected(id))]));
  }

  report(): LinkReport {
    return {
      reached: this.#select((link) => link.isConnected && !link.isUnreachable),
      unreachable: this.#select((link) => link.isUnreachable),
    };
  }

  /** Lists the instances that have had no connection for at least this long. */
  disconnectedFor(durationMs: number): string[] {
    const limitMs = this.#clock.monotonicMs() - durationMs;
    return this.#select((link) => !link.isConnected && link.sinceMs <= limitMs);
  }

  #advance(id: string, isConnected: boolean): Link {
    const nowMs = this.#clock.monotonicMs();
    const link = { isConnected, sinceMs: nowMs, isUnreachable: false, failures: 0 };
    Object.assign(link, this.#links.get(id));
    if (link.isConnected !== isConnected) Object.assign(link, { isConnected, sinceMs: nowMs });
    const sessions = (nowMs - link.sinceMs) / this.#sessionTimeoutMs;
    if (isConnected) {
      if (sessions >= 2 ** Math.min(link.failures, HOLD_DOUBLINGS_MAX)) link.isUnreachable = false;
    } else if (sessions >= 0.5 && !link.isUnreachable) {
      link.isUnreachable = true;
      link.failures += 1;
    }
    return link;
  }

  #select(predicate: (link: Link) => boolean): string[] {
    return [...this.#links].filter(([, link]) => predicate(link)).map(([id]) => id);
  }
}
