import type { HandlerResult } from './dispatch.ts';

/** A request's place in the order of answers. */
export type Slot = { result: HandlerResult | undefined; next: Slot | undefined };

/** Length of an answer in bytes; 0 for one that is no bytes. */
export function responseBytes(result: HandlerResult): number {
  if (typeof result === 'string') return 0;
  if (Buffer.isBuffer(result)) return result.length;
  return result.reduce((sum, piece) => sum + piece.length, 0);
}

/**
 * Answers in the order of their requests: a place is taken when a request is, and given up when its answer is ready
 * and every earlier one is gone.
 *
 * Source: wire.md 4.5.
 */
export class ResponseQueue {
  private head: Slot | undefined;
  private tail: Slot | undefined;
  private count = 0;
  private byteCount = 0;

  /** Requests whose answers are still to come or not yet in turn. */
  get size(): number {
    return this.count;
  }

  /** Bytes of answers that are ready and not yet taken. */
  get bufferedBytes(): number {
    return this.byteCount;
  }

  /** Takes the last place; an answer that is ready already can be given with it. */
  append(result?: HandlerResult): Slot {
    const slot: Slot = { result, next: undefined };
    if (this.tail === undefined) this.head = slot;
    else this.tail.next = slot;
    this.tail = slot;
    this.count += 1;
    if (result !== undefined) this.byteCount += responseBytes(result);
    return slot;
  }

  settle(slot: Slot, result: HandlerResult): void {
    slot.result = result;
    this.byteCount += responseBytes(result);
  }

  /** Takes the first answer out if it is ready. */
  take(): HandlerResult | undefined {
    const { head } = this;
    if (head?.result === undefined) return undefined;
    this.head = head.next;
    if (this.head === undefined) this.tail = undefined;
    this.count -= 1;
    this.byteCount -= responseBytes(head.result);
    return head.result;
  }
}
