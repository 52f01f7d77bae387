/**
 * Records each load of a group in the journal, and when the group's members have been heard again.
 *
 * A crash leaves no entry, so only the next load shows that Headgate was away. For example, Headgate is
 * killed at 10 s and loads the group at 25 s, and the last member reconnects at 27 s. The entries of 25 s
 * and 27 s tell every later timeline that the time from the group's previous entry until 27 s is unknown.
 */

import type { GroupView } from '../../actors/group-coordinator.ts';
import type { UnwordedEntry } from '../../actors/ports.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import { NOTE } from '../../machines/model/line-facts.ts';

export const LOAD_TEXT = 'Headgate loaded the group after a restart or failover';
/** A tenth of the journal's write buffer, because a dropped entry would hide its group's earlier times. */
const ENTRIES_PER_POLL_MAX = 1_000;

type Header = Omit<UnwordedEntry, 'cause' | 'because'>;

export class LoadTracker {
  readonly #write: (entry: UnwordedEntry) => void;
  /** The entries of loads that wait for their turn, by group. */
  readonly #unwritten = new Map<string, UnwordedEntry>();
  /** The groups whose load is written, and whose members have not all been heard since. */
  readonly #unheard = new Set<string>();

  constructor(write: (entry: UnwordedEntry) => void) {
    this.#write = write;
  }

  get needsPoll(): boolean {
    return this.#unwritten.size + this.#unheard.size > 0;
  }

  loaded(header: Header): void {
    this.#unwritten.set(header.groupId, {
      ...header,
      cause: 'coordinator loaded',
      because: [LOAD_TEXT],
      lines: [NOTE],
      events: [{ type: 'coordinatorLoaded' }],
    });
    if (this.#unheard.size < ENTRIES_PER_POLL_MAX) this.flush(header.groupId);
  }

  /** Writes a group's load if it still waits. The load must precede every other entry of the group. */
  flush(groupId: string): void {
    const entry = this.#unwritten.get(groupId);
    if (entry === undefined) return;
    this.#unwritten.delete(groupId);
    this.#unheard.add(groupId);
    this.#write(entry);
  }

  forget(groupId: string): void {
    this.#unwritten.delete(groupId);
    this.#unheard.delete(groupId);
  }

  poll(
    viewOf: (groupId: string) => GroupView | undefined,
    headerOf: (view: GroupView) => Header,
  ): void {
    for (const groupId of this.#unwritten.keys().take(ENTRIES_PER_POLL_MAX)) this.flush(groupId);
    const heard = this.#unheard
      .values()
      .map(viewOf)
      .filter((view) => view !== undefined)
      .filter(hasHeardAll);
    for (const view of heard.take(ENTRIES_PER_POLL_MAX)) {
      this.#unheard.delete(view.group.groupId);
      const events = [{ type: 'membersHeard' } as const];
      this.#write({ ...headerOf(view), cause: 'members heard', because: [], lines: [], events });
    }
  }
}

/** A static member that has left runs no task, and the heartbeats of a classic member leave no state. */
function hasHeardAll({ group, transient }: GroupView): boolean {
  for (const member of group.members.values()) {
    if (hasTemporarilyLeft(member) || member.classic !== undefined) continue;
    if (transient.members.get(member.memberId)?.heartbeatVersion === undefined) return false;
  }
  return true;
}
