import { Fifo } from './fifo.ts';

/**
 * What a message takes: `short` is a matter of microseconds, whatever the size of its group; `long` may take a
 * millisecond or more.
 */
export type MessageCost = 'short' | 'long';

/** What a {@link Mailbox} has to know about what it holds. */
export type MailboxOptions<T> = {
  /** Messages from outside that may wait. */
  readonly limit: number;
  /** Messages of one line keep their order: those of a group, as a rule. */
  readonly queueKeyOf: (item: T) => string | symbol;
  readonly costOf: (item: T) => MessageCost;
};

/** The messages of one line that wait: never empty. */
type GroupQueue<T> = { readonly key: string | symbol; readonly messages: Fifo<T> };

/**
 * The messages of a shard that wait, a line for each group. Within a group they come out as they went in. The groups take
 * turns, one message at a time, among those whose next message is of the same length: so one with a thousand messages
 * holds up nobody, and a short message does not wait behind the long ones of other groups.
 *
 * It is bounded for what comes from outside. What comes from inside (a timer, a finished run) is always taken: there is
 * at most one of it per group or member, and to lose it would strand them.
 */
export class Mailbox<T> {
  readonly #options: MailboxOptions<T>;
  readonly #queues = new Map<string | symbol, GroupQueue<T>>();
  /** Each line once, by the length of its next message. */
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

  /** Whether {@link take} would give a message. */
  has(cost: MessageCost): boolean {
    return this.#ready[cost].size > 0;
  }

  /** False when the mailbox is full: the message was not taken. */
  offer(item: T): boolean {
    if (this.#size >= this.#options.limit) return false;
    this.push(item);
    return true;
  }

  /** For messages from inside; never refused. */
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

  /** The next message of this length: that of the group which waits for its turn the longest. */
  take(cost: MessageCost): T | undefined {
    const queue = this.#ready[cost].take();
    if (queue === undefined) return undefined;
    this.#size--;
    const item = queue.messages.take();
    const next = queue.messages.first;
    if (next === undefined) this.#queues.delete(queue.key);
    else this.#markReady(queue, next);
    return item;
  }

  /** Empties the mailbox and hands over what was in it, group by group. */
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

  #markReady(queue: GroupQueue<T>, next: T): void {
    this.#ready[this.#options.costOf(next)].push(queue);
  }
}
