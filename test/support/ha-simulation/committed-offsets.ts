import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { TRANSACTION_TIMEOUT_MS } from './parameters.ts';
import type { World } from './world.ts';

type Transaction = { readonly pending: Map<string, bigint>; readonly cancelTimeout: () => void };

const NO_OFFSET = -1n;

/**
 * The offsets in Kafka, by group id and partition, and the applications' transactions. Every
 * transaction has a producer id of its own, which fences late requests as KIP-890 does with epochs.
 */
export class CommittedOffsets {
  readonly byTask = new Map<string, bigint>();
  readonly #world: World;
  readonly #open = new Map<bigint, Transaction>();
  #lastProducerId = 0n;

  constructor(world: World) {
    this.#world = world;
  }

  commit(task: string, offset: bigint): void {
    this.#world.commits.applied(task, this.byTask.get(task) ?? NO_OFFSET, offset);
    this.byTask.set(task, offset);
  }

  fetch(task: string, requireStable: boolean): { committedOffset: bigint; errorCode: number } {
    if (requireStable && [...this.#open.values()].some(({ pending }) => pending.has(task))) {
      this.#world.reached('fetch during a transaction');
      return { committedOffset: NO_OFFSET, errorCode: ERROR_CODES.UNSTABLE_OFFSET_COMMIT };
    }
    return { committedOffset: this.byTask.get(task) ?? NO_OFFSET, errorCode: ERROR_CODES.NONE };
  }

  /** Returns the transaction's producer id. */
  beginTransaction(): bigint {
    const producerId = ++this.#lastProducerId;
    const cancelTimeout = this.#world.time.after(TRANSACTION_TIMEOUT_MS, () => {
      this.#world.reached('transaction timed out');
      this.#open.delete(producerId);
    });
    this.#open.set(producerId, { pending: new Map(), cancelTimeout });
    return producerId;
  }

  /** Returns the error code. */
  addToTransaction(producerId: bigint, task: string, offset: bigint): number {
    const pending = this.#open.get(producerId)?.pending.set(task, offset);
    return pending === undefined ? ERROR_CODES.INVALID_PRODUCER_EPOCH : ERROR_CODES.NONE;
  }

  /** Returns false if the transaction has timed out. */
  endTransaction(producerId: bigint, result: 'committed' | 'aborted'): boolean {
    const transaction = this.#open.get(producerId);
    if (transaction === undefined) return false;
    this.#open.delete(producerId);
    transaction.cancelTimeout();
    for (const [task, offset] of transaction.pending) {
      this.#world.reached(`transaction ${result}`);
      if (result === 'committed') this.commit(task, offset);
    }
    return true;
  }
}
