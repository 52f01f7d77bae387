import type { Writable } from 'node:stream';
import { bufferPool } from './buffer-pool.ts';

/** Writes the buffers that are added in one tick with a single system call. */
export class BatchWriter {
  readonly #socket: Writable;
  readonly #afterTick: (() => void) | undefined;
  readonly #batch: Buffer[] = [];
  #batchBytes = 0;
  #isScheduled = false;

  /** @param afterTick Called after each write that {@link flushSoon} has deferred. */
  constructor(socket: Writable, afterTick?: () => void) {
    this.#socket = socket;
    this.#afterTick = afterTick;
  }

  /** The bytes that the operating system has not accepted yet. */
  get unsentBytes(): number {
    return this.#batchBytes + this.#socket.writableLength;
  }

  /** Adds a buffer to the batch. A pooled buffer must not be used afterwards. */
  add(bytes: Buffer): void {
    this.#batch.push(bytes);
    this.#batchBytes += bytes.length;
  }

  flushSoon(): void {
    if (this.#isScheduled || this.#batch.length === 0) return;
    this.#isScheduled = true;
    process.nextTick(() => {
      this.#isScheduled = false;
      this.flush();
      this.#afterTick?.();
    });
  }

  flush(): void {
    const batch = this.#batch;
    const socket = this.#socket;
    if (batch.length > 1) socket.cork();
    for (const bytes of batch) bufferPool.write(socket, bytes);
    if (batch.length > 1) socket.uncork();
    // Clear the array instead of replacing it. A discarded array in the old generation would keep
    // its buffers alive until the next full garbage collection. Popping keeps its capacity.
    while (batch.length > 0) batch.pop();
    this.#batchBytes = 0;
  }
}
