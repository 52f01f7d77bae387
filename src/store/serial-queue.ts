import { StoreError } from './store-error.ts';

/**
 * Runs asynchronous operations one at a time, in call order. A failure does not stop later
 * operations. Beyond `waitingMax` pending operations, `run` rejects with fault `busy`.
 */
export class SerialQueue {
  readonly #waitingMax: number;
  #waiting = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(waitingMax = 10_000) {
    this.#waitingMax = waitingMax;
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting >= this.#waitingMax) {
      return Promise.reject(
        new StoreError('busy', `The store is busy: ${this.#waiting} changes are already queued`),
      );
    }
    this.#waiting++;
    const done = this.#last.then(work).finally(() => {
      this.#waiting--;
    });
    this.#last = done.catch(() => undefined);
    return done;
  }
}
