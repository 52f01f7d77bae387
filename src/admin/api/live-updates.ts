import { Readable } from 'node:stream';
import type { Clock, Log } from '../../../actors/ports.ts';
import { HttpError } from '../http-error.ts';
import { RecentCache } from './recent-cache.ts';
import type { LiveEvent } from './types.ts';

const POLL_INTERVAL_MS = 1_000;
/** A poll is followed by a wait this many times as long, because it shares the thread with requests. */
const WAIT_FACTOR = 10;
/** A console reconnects after 15 s without an event. */
const POLL_INTERVAL_MS_MAX = 10_000;
const PING_INTERVAL_MS = 5_000;
/**
 * After this time without a change, consoles are told to refresh anyway, because a
 * fingerprint does not cover everything that they show, such as topic metadata.
 */
const REFRESH_INTERVAL_MS = 15_000;
export const STREAMS_MAX = 32;
/** Limits the unsent data for a client that has stopped reading to about twenty events. */
const BACKLOG_BYTES_MAX = 1_024;
const SHARED_RESPONSES_MAX = 16;

/** What a console is watching: a group id, or null for the group list. */
export type Subject = string | null;

/** A list of values that is compared between polls to detect whether a subject has changed. */
export type Fingerprint = readonly unknown[];

type Watch<Response> = {
  readonly streams: Set<Readable>;
  readonly responses: RecentCache<Response>;
  fingerprint?: Fingerprint;
  /** The waits between the last `changed` and the next poll. */
  unchangedMs: number;
  /** The same for the last event of any kind. */
  silentMs: number;
  cancelPoll?: () => void;
};

type Dependencies = {
  readonly fingerprint: (subject: Subject) => Promise<Fingerprint>;
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs' | 'after'>;
  readonly log: Pick<Log, 'error'>;
};

/**
 * Notifies web consoles when the subject that they watch has changed. Consoles with the same
 * subject share one poll, so the cost depends neither on their number nor on the rate of change.
 */
export class LiveUpdates<Response = Buffer> {
  readonly #dependencies: Dependencies;
  readonly #watches = new Map<Subject, Watch<Response>>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns a stream of server-sent events. Destroy it to unsubscribe. */
  subscribe(subject: Subject): Readable {
    if (this.#streams().length >= STREAMS_MAX) {
      throw new HttpError(
        429,
        `The limit of ${STREAMS_MAX} live consoles has been reached. Close one and try again.`,
      );
    }
    const watch: Watch<Response> = this.#watches.get(subject) ?? {
      streams: new Set(),
      responses: new RecentCache(SHARED_RESPONSES_MAX),
      unchangedMs: 0,
      silentMs: 0,
    };
    const stream = new Readable({
      highWaterMark: BACKLOG_BYTES_MAX,
      read() {},
      destroy: (error, done) => {
        watch.streams.delete(stream);
        if (watch.streams.size === 0) {
          watch.cancelPoll?.();
          this.#watches.delete(subject);
        }
        done(error);
      },
    });
    watch.streams.add(stream);
    if (!this.#watches.has(subject)) {
      this.#watches.set(subject, watch);
      void this.#poll(subject, watch);
    } else if (watch.fingerprint !== undefined) this.#send([stream], 'changed');
    return stream;
  }

  /** While a subject is watched, equal requests between two polls share one response. */
  share(subject: Subject, url: string, build: () => Promise<Response>): Promise<Response> {
    return this.#watches.get(subject)?.responses.get(url, build) ?? build();
  }

  close(): void {
    for (const stream of this.#streams()) stream.destroy();
  }

  #streams(): readonly Readable[] {
    return [...this.#watches.values()].flatMap(({ streams }) => [...streams]);
  }

  async #poll(subject: Subject, watch: Watch<Response>): Promise<void> {
    const { fingerprint, clock, log } = this.#dependencies;
    const startMs = clock.monotonicMs();
    try {
      const current = await fingerprint(subject);
      const restMs = WAIT_FACTOR * (clock.monotonicMs() - startMs);
      const waitMs = Math.min(Math.max(POLL_INTERVAL_MS, restMs), POLL_INTERVAL_MS_MAX);
      this.#publish(watch, current, waitMs);
      if (watch.streams.size > 0)
        watch.cancelPoll = clock.after(waitMs, () => void this.#poll(subject, watch));
    } catch (err) {
      log.error({ err, groupId: subject }, 'Live update failed');
      for (const stream of watch.streams) stream.destroy();
    }
  }

  /** @param waitMs The time until the next poll. */
  #publish(watch: Watch<Response>, current: Fingerprint, waitMs: number): void {
    const previous = watch.fingerprint;
    const isUnchanged =
      previous?.length === current.length &&
      previous.every((value, index) => value === current[index]);
    watch.fingerprint = current;
    watch.responses.clear();
    const isRefresh = !isUnchanged || watch.unchangedMs >= REFRESH_INTERVAL_MS;
    const isEventDue = isRefresh || watch.silentMs + waitMs > PING_INTERVAL_MS;
    if (isEventDue) this.#send(watch.streams, isRefresh ? 'changed' : 'ping');
    watch.unchangedMs = (isRefresh ? 0 : watch.unchangedMs) + waitMs;
    watch.silentMs = (isEventDue ? 0 : watch.silentMs) + waitMs;
  }

  /**
   * Sends an event, and disconnects any client whose backlog is full. Such a client misses no
   * change, because it fetches its view again when it reconnects.
   */
  #send(streams: Iterable<Readable>, name: 'changed' | 'ping'): void {
    const event: LiveEvent = { nowMs: this.#dependencies.clock.nowMs() };
    const text = `event: ${name}\ndata: ${JSON.stringify(event)}\n\n`;
    for (const stream of streams) if (!stream.push(text)) stream.destroy();
  }
}
