import type { HandlerResult } from './dispatch.ts';

/** A request's entry in the queue. */
export type Slot = {
  /** Undefined until the handler finishes. */
  result: HandlerResult | undefined;
  /** The parts of a streamed response that have not left the queue yet. */
  parts: Buffer[] | undefined;
  next: Slot | undefined;
};

export function responseBytes(result: HandlerResult): number {
  if (typeof result === 'string') return 0;
  if (Buffer.isBuffer(result)) return result.length;
  return result.reduce((sum, piece) => sum + piece.length, 0);
}

/**
 * A FIFO that releases responses in request order, as the Kafka protocol requires. Each request
 * gets a slot at dispatch, and a slot leaves the queue once it is at the head and has its result.
 */
export class ResponseQueue {
  private head: Slot | undefined;
  private tail: Slot | undefined;
  private count = 0;
  private byteCount = 0;

  /** The number of requests that are unfinished or waiting behind an unfinished one. */
  get size(): number {
    return this.count;
  }

  /** The total size of the responses and parts that are still in the queue. */
  get bufferedBytes(): number {
    return this.byteCount;
  }

  /** Adds a slot at the tail, with its result if that is already known. */
  append(result?: HandlerResult): Slot {
    const slot: Slot = { result, parts: undefined, next: undefined };
    if (this.tail === undefined) this.head = slot;
    else this.tail.next = slot;
    this.tail = slot;
    this.count += 1;
    if (result !== undefined) this.byteCount += responseBytes(result);
    return slot;
  }

  /** Adds a part of a response. It can leave the queue as soon as its slot is at the head. */
  addPart(slot: Slot, part: Buffer): void {
    slot.parts ??= [];
    slot.parts.push(part);
    this.byteCount += part.length;
  }

  settle(slot: Slot, result: HandlerResult): void {
    slot.result = result;
    this.byteCount += responseBytes(result);
  }

  /** Removes and returns the next parts or result, or returns undefined if nothing is ready. */
  take(): HandlerResult | undefined {
    const { head } = this;
    if (head?.parts !== undefined) {
      const { parts } = head;
      head.parts = undefined;
      this.byteCount -= responseBytes(parts);
      return parts;
    }
    if (head?.result === undefined) return undefined;
    this.head = head.next;
    if (this.head === undefined) this.tail = undefined;
    this.count -= 1;
    this.byteCount -= responseBytes(head.result);
    return head.result;
  }
}
