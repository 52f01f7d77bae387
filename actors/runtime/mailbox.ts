import { Fifo } from './fifo.ts';

/**
 * The expected processing time of a message. A `short` message takes microseconds regardless of
 * group size, and a `long` one may take a millisecond or more.
 */
export type MessageCost = 'short' | 'long';

export type MailboxOptions<T> = {
  /** The mailbox size at which `offer` starts rejecting messages. */
  readonly limit: number;
  /** Messages with the same key, usually the group id, are delivered in order. */
  readonly queueKeyOf: (item: T) => string | symbol;
  readonly costOf: (item: T) => MessageCost;
};

/** The pending messages of one key. A queue is removed as soon as it is empty. */
type GroupQueue<T> = { readonly key: string | symbol; readonly messages: Fifo<T> };

/**
 * A shard's pending messages, in one FIFO queue per group.
 *
 * Groups whose next message has the same cost are served round-robin. A busy group therefore cannot
 * starve the others, and a short message never waits behind another group's long ones.
 *
 * The size limit applies only to client requests. Internal messages (an expired timer, a finished
 * run) are always accepted: their number is bounded by the number of groups and members, and
 * dropping one would leave its group stuck.
 */
export class Mailbox<T> {
  readonly #options: MailboxOptions<T>;
  #queues = new Map<string | symbol, GroupQueue<T>>();
  /** The queues in round-robin order. Each is listed once, under the cost of its next message. */
  readonly #ready: Readonly<Record<MessageCost, Fifo<GroupQueue<T>>>> = {
    short: new Fifo(),
    long: new Fifo(),
  };
  #size = 0;

  constructor(options: MailboxOptions<T>) {
    this.#options = options;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns whether {@link take} would return a message. */
  has(cost: MessageCost): boolean {
    return this.#ready[cost].size > 0;
  }

  /** Adds a client request, or returns false if the mailbox is full. */
  offer(item: T): boolean {
    if (this.#size >= this.#options.limit) return false;
    this.push(item);
    return true;
  }

  /** Adds an internal message, ignoring the size limit. */
  push(item: T): void {
    this.#size++;
    const key = this.#options.queueKeyOf(item);
    const existing = this.#queues.get(key);
    if (existing !== undefined) {
      existing.messages.push(item);
      return;
    }
    const queue = { key, messages: new Fifo<T>() };
    queue.messages.push(item);
    this.#queues.set(key, queue);
    this.#markReady(queue, item);
  }

  /** Removes the next message of this cost, from the group that has waited longest. */
  take(cost: MessageCost): T | undefined {
    const queue = this.#ready[cost].take();
    if (queue === undefined) return undefined;
    this.#size--;
    const item = queue.messages.take();
    const next = queue.messages.first;
    if (next === undefined) this.#remove(queue);
    else this.#markReady(queue, next);
    return item;
  }

  /** Removes and returns all messages, group by group. */
  drain(): T[] {
    const drained: T[] = [];
    for (const { messages } of this.#queues.values()) {
      for (let item = messages.take(); item !== undefined; item = messages.take())
        drained.push(item);
    }
    this.#queues.clear();
    for (const queues of [this.#ready.short, this.#ready.long])
      while (queues.size > 0) queues.take();
    this.#size = 0;
    return drained;
  }

  /**
   * Replaces the map instead of emptying it. V8 reallocates the table of a map that becomes empty,
   * and for a long-lived map, only a full garbage collection frees the old table.
   */
  #remove({ key }: GroupQueue<T>): void {
    if (this.#size === 0) this.#queues = new Map();
    else this.#queues.delete(key);
  }

  #markReady(queue: GroupQueue<T>, next: T): void {
    this.#ready[this.#options.costOf(next)].push(queue);
  }
}
