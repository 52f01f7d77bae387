import type { Clock } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Unknown } from './ports.ts';

/** How long the first item waits for others. */
const LINGER_MS = 25;

type Queued<Item, Result> = {
  readonly item: Item;
  readonly size: number;
  readonly resolve: (result: Result | Unknown) => void;
};

/**
 * Combines items into batches of a limited size, and sends one batch at a time. A failure also
 * fails the items that are waiting, so that a hung broker costs them only one timeout.
 */
export class Batcher<Item, Result> {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #sizeMax: number;
  readonly #send: (items: readonly Item[]) => Promise<(item: Item) => Result>;
  readonly #queue: Queued<Item, Result>[] = [];
  #queuedSize = 0;
  #isRunning = false;

  constructor(
    clock: Pick<Clock, 'after'>,
    sizeMax: number,
    send: (items: readonly Item[]) => Promise<(item: Item) => Result>,
  ) {
    this.#clock = clock;
    this.#sizeMax = sizeMax;
    this.#send = send;
  }

  get queuedSize(): number {
    return this.#queuedSize;
  }

  add(item: Item, size = 1): Promise<Result | Unknown> {
    return new Promise((resolve) => {
      this.#queue.push({ item, size, resolve });
      this.#queuedSize += size;
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#queue.length > 0) {
      if (this.#queuedSize < this.#sizeMax)
        await new Promise<void>((resolve) => this.#clock.after(LINGER_MS, resolve));
      const batch = this.#take(this.#sizeMax);
      try {
        const resultOf = await this.#send(batch.map(({ item }) => item));
        for (const { item, resolve } of batch) resolve(resultOf(item));
      } catch (error) {
        const unknown = { reason: errorMessage(error) };
        for (const { resolve } of [...batch, ...this.#take(Number.POSITIVE_INFINITY)])
          resolve(unknown);
      }
    }
    this.#isRunning = false;
  }

  #take(sizeMax: number): Queued<Item, Result>[] {
    let [count, total] = [0, 0];
    for (const { size } of this.#queue) {
      if (count > 0 && total + size > sizeMax) break;
      count++;
      total += size;
    }
    this.#queuedSize -= total;
    return this.#queue.splice(0, count);
  }
}
