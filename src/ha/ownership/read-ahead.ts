import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { SharedLog } from '../../store/kafka/shared-log.ts';

/** After this time, a shard moves even if its successor has not finished reading it. */
export const READ_AHEAD_TIMEOUT_MS = 30_000;
/** A read that takes longer continues beside the next one, so that a bad shard delays no other. */
const TURN_MS = 2_000;

type Read = { state: 'queued' | 'reading' | 'finished'; readonly abort: AbortController };

/**
 * Reads the shards that this instance expects to own, while their owners still serve them. The
 * reads take turns, because decoding several at once would delay every request of its clients.
 */
export class ReadAhead {
  readonly #read: SharedLog['readAhead'];
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #reads = new Map<number, Read>();
  #nextTurn: Promise<unknown> = Promise.resolve();

  constructor(read: SharedLog['readAhead'], { clock, log }: { clock: Clock; log: Log }) {
    this.#read = read;
    this.#clock = clock;
    this.#log = log;
  }

  /** Starts to read these shards, and cancels the reads of all others. */
  want(shards: readonly number[]): void {
    for (const [shard, { abort }] of this.#reads) {
      if (shards.includes(shard)) continue;
      this.#reads.delete(shard);
      abort.abort();
    }
    for (const shard of shards) if (!this.#reads.has(shard)) void this.#enqueue(shard);
  }

  isReading(shard: number): boolean {
    return this.#reads.get(shard)?.state === 'reading';
  }

  /** A read that failed or timed out also counts, so that a bad shard cannot block a handover. */
  finished(): number[] {
    return [...this.#reads].filter(([, { state }]) => state === 'finished').map(([shard]) => shard);
  }

  async #enqueue(shard: number): Promise<void> {
    const read: Read = { state: 'queued', abort: new AbortController() };
    this.#reads.set(shard, read);
    const work = this.#nextTurn.then(() => this.#run(shard, read));
    this.#nextTurn = this.#nextTurn.then(() => withTimeout(this.#clock, TURN_MS, work));
    await withTimeout(this.#clock, READ_AHEAD_TIMEOUT_MS, work);
    read.state = 'finished';
    read.abort.abort();
  }

  async #run(shard: number, read: Read): Promise<void> {
    const { signal } = read.abort;
    if (signal.aborted) return;
    read.state = 'reading';
    try {
      await this.#read(shard, signal);
    } catch (error) {
      if (!signal.aborted)
        this.#log.info({ shard, reason: errorMessage(error) }, 'Cannot read a shard ahead');
    }
  }
}
