import type { Clock, Log } from '../../actors/ports.ts';

/** A connection, as seen by the {@link BufferBudget}. */
export interface BufferHolder {
  /** Closes the connection and discards its buffers. */
  evict(): void;
  readonly clientHost: string;
}

/** The bytes that one connection buffers, and the time at which it last made progress. */
export type BufferAccount = { bytes: number; sinceMs: number; isOpen: boolean };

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
  readonly #accounts = new Map<BufferAccount, BufferHolder>();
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

  open(holder: BufferHolder): BufferAccount {
    const account = { bytes: 0, sinceMs: 0, isOpen: true };
    this.#accounts.set(account, holder);
    return account;
  }

  /** Releases the account's bytes. Later updates are ignored. */
  close(account: BufferAccount): void {
    if (this.#accounts.delete(account)) this.#bytes -= account.bytes;
    account.isOpen = false;
  }

  /** Sets a holder's buffered bytes. A decrease counts as progress. May evict any holder. */
  update(account: BufferAccount, bytes: number): void {
    if (!account.isOpen || account.bytes === bytes) return;
    const isProgress = account.bytes === 0 || bytes < account.bytes;
    if (isProgress && bytes > 0) account.sinceMs = this.#clock.monotonicMs();
    this.#bytes += bytes - account.bytes;
    account.bytes = bytes;
    while (this.#bytes > this.#bytesMax) this.#evictOne();
  }

  #evictOne(): void {
    const nowMs = this.#clock.monotonicMs();
    const cost = ({ bytes, sinceMs }: BufferAccount) => bytes * (nowMs - sinceMs + 1);
    const [account, holder] = [...this.#accounts].reduce((a, b) =>
      cost(b[0]) > cost(a[0]) ? b : a,
    );
    const { bytes } = account;
    const reason = `Connections buffer ${this.#bytes} bytes, but the limit is ${this.#bytesMax} (connections.buffer.max.bytes)`;
    this.#log.warn({ client: holder.clientHost, bytes, reason }, 'Connection closed: buffer limit');
    this.close(account);
    holder.evict();
  }
}
