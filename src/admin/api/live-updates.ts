import { Readable } from 'node:stream';
import type { Clock, Log } from '../../../actors/ports.ts';
import { HttpError } from '../http-error.ts';
import { RecentCache } from './recent-cache.ts';
import type { LiveEvent } from './types.ts';

const POLL_INTERVAL_MS = 1_000;
const POLLS_PER_PING = 5;
/**
 * After this many polls without a change, consoles are told to refresh anyway, because a
 * fingerprint does not cover everything that they show, such as topic metadata.
 */
const POLLS_PER_REFRESH = 15;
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
  idlePolls: number;
  cancelPoll?: () => void;
};

type Dependencies = {
  readonly fingerprint: (subject: Subject) => Promise<Fingerprint>;
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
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
      idlePolls: 0,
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
    try {
      this.#publish(watch, await fingerprint(subject));
    } catch (err) {
      log.error({ err, groupId: subject }, 'Live update failed');
      for (const stream of watch.streams) stream.destroy();
    }
    if (watch.streams.size > 0)
      watch.cancelPoll = clock.after(POLL_INTERVAL_MS, () => void this.#poll(subject, watch));
  }

  #publish(watch: Watch<Response>, current: Fingerprint): void {
    const previous = watch.fingerprint;
    const isUnchanged =
      previous?.length === current.length &&
      previous.every((value, index) => value === current[index]);
    watch.fingerprint = current;
    watch.responses.clear();
    watch.idlePolls = isUnchanged ? (watch.idlePolls + 1) % POLLS_PER_REFRESH : 0;
    if (watch.idlePolls === 0) this.#send(watch.streams, 'changed');
    else if (watch.idlePolls % POLLS_PER_PING === 0) this.#send(watch.streams, 'ping');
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
