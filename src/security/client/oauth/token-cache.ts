import type { Clock } from '../../../../actors/ports.ts';
import { withTimeout } from '../../../lib/with-timeout.ts';

export type TokenSource = {
  get(): Promise<string>;
  /** Reports that a broker has rejected the current token. */
  markRejected?(): void;
};

export type IssuedToken = { readonly token: string; readonly lifetimeMs: number };

/** A token is refreshed earlier than a session, so that re-authentication uses a new token. */
const REFRESH_FRACTION = 0.75;
/** How long a login waits for a new token while the previous one is still valid. */
const REFRESH_WAIT_MS = 1_000;
const REQUEST_INTERVAL_MIN_MS = 1_000;

/** Shares a token between connections, and keeps using it while its issuer is unavailable. */
export class TokenCache implements TokenSource {
  readonly #issue: () => Promise<IssuedToken>;
  readonly #clock: Clock;
  #current:
    | { readonly token: string; refreshAtMs: number; readonly expiresAtMs: number }
    | undefined;
  #request: Promise<string> | undefined;
  #nextRequestAtMs = 0;

  constructor(issue: () => Promise<IssuedToken>, clock: Clock) {
    this.#issue = issue;
    this.#clock = clock;
  }

  async get(): Promise<string> {
    const clock = this.#clock;
    const current = this.#current;
    if (current !== undefined && clock.monotonicMs() < current.refreshAtMs) return current.token;
    if (this.#request === undefined || clock.monotonicMs() >= this.#nextRequestAtMs) {
      this.#request = this.#refresh();
    }
    if (current === undefined || clock.monotonicMs() + REFRESH_WAIT_MS >= current.expiresAtMs) {
      return this.#request;
    }
    const refreshed = this.#request.catch(() => undefined);
    return (await withTimeout(clock, REFRESH_WAIT_MS, refreshed)) ?? current.token;
  }

  markRejected(): void {
    if (this.#current !== undefined) this.#current.refreshAtMs = 0;
  }

  async #refresh(): Promise<string> {
    const startMs = this.#clock.monotonicMs();
    this.#nextRequestAtMs = Number.POSITIVE_INFINITY;
    try {
      const { token, lifetimeMs } = await this.#issue();
      this.#current = {
        token,
        refreshAtMs: startMs + REFRESH_FRACTION * lifetimeMs,
        expiresAtMs: startMs + lifetimeMs,
      };
      return token;
    } finally {
      this.#nextRequestAtMs = this.#clock.monotonicMs() + REQUEST_INTERVAL_MIN_MS;
    }
  }
}
