import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { SharedLog } from '../../store/kafka/shared-log.ts';

/** After this time, a shard moves even if its successor has not finished reading it. */
export const READ_AHEAD_TIMEOUT_MS = 30_000;

/** Reads the shards that this instance expects to own, while their owners still serve them. */
export class ReadAhead {
  readonly #read: SharedLog['readAhead'];
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #reads = new Map<number, AbortController | 'finished'>();

  constructor(read: SharedLog['readAhead'], { clock, log }: { clock: Clock; log: Log }) {
    this.#read = read;
    this.#clock = clock;
    this.#log = log;
  }

  /** Starts to read these shards, and cancels the reads of all others. */
  want(shards: readonly number[]): void {
    for (const [shard, read] of this.#reads) {
      if (shards.includes(shard)) continue;
      this.#reads.delete(shard);
      if (read !== 'finished') read.abort();
    }
    for (const shard of shards) if (!this.#reads.has(shard)) void this.#start(shard);
  }

  isReading(shard: number): boolean {
    return this.#reads.get(shard) instanceof AbortController;
  }

  /** A read that failed or timed out also counts, so that a bad shard cannot block a handover. */
  finished(): number[] {
    return [...this.#reads].filter(([, read]) => read === 'finished').map(([shard]) => shard);
  }

  async #start(shard: number): Promise<void> {
    const read = new AbortController();
    this.#reads.set(shard, read);
    try {
      await withTimeout(this.#clock, READ_AHEAD_TIMEOUT_MS, this.#read(shard, read.signal));
    } catch (error) {
      if (!read.signal.aborted)
        this.#log.info({ shard, reason: errorMessage(error) }, 'Cannot read a shard ahead');
    }
    if (this.#reads.get(shard) === read) this.#reads.set(shard, 'finished');
    read.abort();
  }
}
