import type { JournalEntry, JournalPort, Log } from '../ports.ts';

/** An entry that takes a while to be made. Settles in bounded time. */
export type PendingEntry = { readonly groupId: string; readonly promise: Promise<JournalEntry> };

/** Entries of one group that wait for an earlier one; more are told at once, out of order. */
const WAITING_MAX = 1_000;

/** Tells the journal in the order of decisions: what follows an entry that is not made yet waits for it, in its group. */
export class OrderedJournal {
  readonly #journal: JournalPort;
  readonly #log: Pick<Log, 'error'>;
  /** By group that has an entry in the making: what is to follow it. */
  readonly #waiting = new Map<string, (JournalEntry | PendingEntry)[]>();

  constructor({ journal, log }: { journal: JournalPort; log: Pick<Log, 'error'> }) {
    this.#journal = journal;
    this.#log = log;
  }

  write(entry: JournalEntry | PendingEntry): void {
    const waiting = this.#waiting.get(entry.groupId);
    if (waiting !== undefined && waiting.length < WAITING_MAX) waiting.push(entry);
    else if ('promise' in entry) this.#writeWhenReady(entry);
    else this.#journal.write(entry);
  }

  #writeWhenReady({ groupId, promise }: PendingEntry): void {
    const isFirst = !this.#waiting.has(groupId);
    if (isFirst) this.#waiting.set(groupId, []);
    promise
      .then(
        (entry) => this.#journal.write(entry),
        (cause: unknown) => this.#log.error({ err: cause, groupId }, 'Cannot tell why tasks move'),
      )
      .finally(() => {
        if (isFirst) this.#flushWaiting(groupId);
      });
  }

  #flushWaiting(groupId: string): void {
    const waiting = this.#waiting.get(groupId) ?? [];
    this.#waiting.delete(groupId);
    for (const entry of waiting) this.write(entry);
  }
}
