import type { Clock, Log } from '../../../../actors/ports.ts';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import { rateLimitedWarnings } from '../../../lib/rate-limited-warnings.ts';
import type { GroupLag } from '../types.ts';

const REFRESH_AFTER_MS = 10_000;
const EXPIRE_AFTER_MS = 60_000;
const CONCURRENCY = 2;
const QUEUED_MAX = 1_000;

type Dependencies = {
  readonly measure: (groupId: string) => Promise<bigint | undefined>;
  readonly clock: Clock;
  readonly log: Log;
};

/** Serves the last known lag of a group at once, and measures it again in the background. */
export class LagCache {
  readonly #dependencies: Dependencies;
  readonly #log: Pick<Log, 'warn'>;
  /** The latest attempt for each group, oldest first. */
  readonly #results = new Map<string, { readonly lag: GroupLag | null; readonly atMs: number }>();
  readonly #queued = new Set<string>();
  readonly #measuring = new Set<string>();
  #revision = 0;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    this.#log = rateLimitedWarnings(dependencies.log, dependencies.clock);
  }

  /** Increases whenever a measurement changes a lag. */
  get revision(): number {
    return this.#revision;
  }

  get(groupId: string): GroupLag | null {
    const nowMs = this.#dependencies.clock.monotonicMs();
    for (const [id, { atMs }] of this.#results) {
      if (nowMs - atMs < EXPIRE_AFTER_MS) break;
      this.#results.delete(id);
    }
    const result = this.#results.get(groupId);
    const isDue = result === undefined || nowMs - result.atMs >= REFRESH_AFTER_MS;
    if (isDue && !this.#measuring.has(groupId) && this.#queued.size < QUEUED_MAX) {
      this.#queued.add(groupId);
      void this.#measureNext();
    }
    return result?.lag ?? null;
  }

  close(): void {
    this.#queued.clear();
  }

  async #measureNext(): Promise<void> {
    const [groupId] = this.#queued;
    if (groupId === undefined || this.#measuring.size === CONCURRENCY) return;
    const { measure, clock } = this.#dependencies;
    this.#queued.delete(groupId);
    this.#measuring.add(groupId);
    const records = await measure(groupId).catch((error: unknown) => {
      this.#log.warn({ groupId, reason: errorMessage(error) }, 'Cannot measure the lag of a group');
      return undefined;
    });
    const lag =
      records === undefined ? null : { records: Number(records), measuredAtMs: clock.nowMs() };
    if (lag?.records !== this.#results.get(groupId)?.lag?.records) this.#revision++;
    this.#results.delete(groupId);
    this.#results.set(groupId, { lag, atMs: clock.monotonicMs() });
    this.#measuring.delete(groupId);
    void this.#measureNext();
  }
}
