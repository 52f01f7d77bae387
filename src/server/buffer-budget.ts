import type { Clock, Log } from '../../actors/ports.ts';

/** A connection, as seen by the {@link BufferBudget}. */
export interface BufferHolder {
  /** Closes the connection and discards its buffers. */
  evict(): void;
  readonly clientHost: string;
}

/** The bytes that one connection buffers, and the time at which it last made progress. */
type Account = { bytes: number; sinceMs: number };

/**
 * Bounds the request and response bytes that all connections buffer together.
 *
 * Waiting for space would deadlock once partial frames fill the budget, and would let stalled
 * clients lock the others out. The budget therefore evicts the holder with the largest product of
 * bytes and time without progress.
 */
export class BufferBudget {
  readonly #bytesMax: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #accounts = new Map<BufferHolder, Account>();
  #bytes = 0;

  constructor(bytesMax: number, clock: Pick<Clock, 'monotonicMs'>, log: Pick<Log, 'warn'>) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#log = log;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Whether more than half of the budget is used. Connections then stop pipelining, so that a slow
   * upstream broker does not fill the budget and cause evictions.
   */
  get isUnderPressure(): boolean {
    return this.#bytes > this.#bytesMax / 2;
  }

  add(holder: BufferHolder): void {
    this.#accounts.set(holder, { bytes: 0, sinceMs: 0 });
  }

  remove(holder: BufferHolder): void {
    this.#bytes -= this.#accounts.get(holder)?.bytes ?? 0;
    this.#accounts.delete(holder);
  }

  /** Sets a holder's buffered bytes. A decrease counts as progress. May evict any holder. */
  update(holder: BufferHolder, bytes: number): void {
    const account = this.#accounts.get(holder);
    if (account === undefined || account.bytes === bytes) return;
    const isProgress = account.bytes === 0 || bytes < account.bytes;
    if (isProgress && bytes > 0) account.sinceMs = this.#clock.monotonicMs();
    this.#bytes += bytes - account.bytes;
    account.bytes = bytes;
    while (this.#bytes > this.#bytesMax) this.#evictOne();
  }

  #evictOne(): void {
    const nowMs = this.#clock.monotonicMs();
    const cost = ({ bytes, sinceMs }: Account) => bytes * (nowMs - sinceMs + 1);
    const [holder, { bytes }] = [...this.#accounts].reduce((a, b) =>
      cost(b[1]) > cost(a[1]) ? b : a,
    );
    const reason = `Connections buffer ${this.#bytes} bytes, but the limit is ${this.#bytesMax} (connections.buffer.max.bytes)`;
    this.#log.warn({ client: holder.clientHost, bytes, reason }, 'Connection closed: buffer limit');
    this.remove(holder);
    holder.evict();
  }
}
