import type { JournalDraft, JournalPort, Log } from '../ports.ts';

/** A journal entry that is still being computed. The promise settles in bounded time. */
export type PendingEntry = { readonly groupId: string; readonly promise: Promise<JournalDraft> };

/** The most entries that a group may queue. Further entries are written out of order. */
const WAITING_MAX = 1_000;

/** Writes each group's journal entries in decision order, even if some are computed later. */
export class OrderedJournal {
  readonly #journal: JournalPort;
  readonly #log: Pick<Log, 'error'>;
  /** The entries queued behind a pending entry, by group id. */
  readonly #waiting = new Map<string, (JournalDraft | PendingEntry)[]>();

  constructor({ journal, log }: { journal: JournalPort; log: Pick<Log, 'error'> }) {
    this.#journal = journal;
    this.#log = log;
  }

  write(entry: JournalDraft | PendingEntry): void {
    const waiting = this.#waiting.get(entry.groupId);
    // Each draft has the whole group, so a queued check is superseded, and checks cannot fill the queue.
    if (isCheck(waiting?.at(-1))) waiting?.pop();
    if (waiting !== undefined && waiting.length < WAITING_MAX) waiting.push(entry);
    else if ('promise' in entry) this.#writeWhenReady(entry);
    else if (isCheck(entry)) this.#journal.checkWaits?.(entry);
    else this.#journal.write(entry);
  }

  #writeWhenReady({ groupId, promise }: PendingEntry): void {
    const isFirst = !this.#waiting.has(groupId);
    if (isFirst) this.#waiting.set(groupId, []);
    promise
      .then(
        (entry) => this.#journal.write(entry),
        (cause: unknown) =>
          this.#log.error({ err: cause, groupId }, 'Failed to explain task movements'),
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

function isCheck(entry: JournalDraft | PendingEntry | undefined): boolean {
  return entry !== undefined && 'cause' in entry && entry.cause === 'waits changed';
}
