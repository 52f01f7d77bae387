/**
 * Collects the pauses of single tasks from the journal, and joins those that a load of the group split.
 *
 * For example, the journal lists a restoration as open at 55 s. Headgate stops at 60 s and loads the
 * group at 70 s, and the same owner is still restoring the task. The task cannot have run in between,
 * so the first pause is extended to 70 s, where the second begins.
 */

import type { JournalEvent, TaskPause } from '../../../machines/explain/events.ts';

/** `account` is the start of the rebalance whose final list will have the pause, or null if it has none. */
type OpenPause = { readonly pause: TaskPause; readonly account: number | null };

export class MeasuredPauses {
  /** The pauses by task and start. */
  readonly byTask = new Map<string, Map<number, TaskPause>>();
  /** The pauses that are open on their task's present owner, as far as the journal has been read. */
  readonly #open = new Map<string, OpenPause>();

  read(event: JournalEvent): void {
    if (event.type === 'tasksChanged')
      for (const task of event.removed.active ?? []) this.#open.delete(task);
    if (event.type !== 'rebalanceEnded' && !('of' in event)) return;
    const account = ('of' in event ? event.of : event.rebalance)?.startedAtMs ?? null;
    const pauses = event.longestPauses ?? [];
    for (const pause of pauses) {
      // An open pause was lost from sight, unless a later entry or the tracker replaces it.
      this.add(pause.isOpen ? { ...pause, gap: 'unobserved' } : pause);
      this.#open.delete(pause.task);
    }
    // A list replaces the earlier ones of its account. A rebalance takes over the pauses that had none.
    const replaced = event.type === 'rebalanceEnded' ? [account, null] : [account];
    for (const [task, open] of this.#open)
      if (replaced.includes(open.account)) this.#open.delete(task);
    for (const pause of pauses) if (pause.isOpen) this.#open.set(pause.task, { pause, account });
  }

  add(pause: TaskPause): void {
    const byStart = this.byTask.getOrInsertComputed(pause.task, () => new Map());
    const earlier = pause.followsLoad ? this.#open.get(pause.task)?.pause : undefined;
    if (earlier !== undefined && earlier.startMs < pause.startMs) {
      const { isOpen, ...closed } = earlier;
      byStart.set(earlier.startMs, { ...closed, endMs: Math.max(earlier.endMs, pause.startMs) });
    }
    const known = byStart.get(pause.startMs);
    // A new owner that crashes at once is last heard at the start of the task's previous pause.
    if (known === undefined || known.isOpen || pause.endMs > known.endMs)
      byStart.set(pause.startMs, pause);
  }

  /** Returns the time until which each task with an open pause is known to have stood still. */
  openUntilMs(): ReadonlyMap<string, number> {
    return new Map(Array.from(this.#open, ([task, { pause }]) => [task, pause.endMs]));
  }
}
