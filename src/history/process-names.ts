import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Member } from '../../machines/model/member.ts';
import { processName } from './member-names.ts';

/** Tracks the display names of a group's processes. */
export class ProcessNames {
  #members = PersistentMap.empty<Member>();
  readonly #processes = new Map<string, { readonly name: string; memberCount: number }>();

  /** Updates the names for a new set of members, in time proportional to the difference. */
  update(members: PersistentMap<Member>): void {
    this.#members.forEachChange(members, (_, before, after) => {
      if (before?.processId === after?.processId) return;
      if (before !== undefined) this.#count(before, -1);
      if (after !== undefined) this.#count(after, 1);
    });
    this.#members = members;
  }

  /** Returns the names of the processes that have these ids, or undefined if there are none. */
  namesOf(ids: readonly string[]): Record<string, string> | undefined {
    const names: [id: string, name: string][] = [];
    for (const id of ids) {
      const name = this.#processes.get(id)?.name;
      if (name !== undefined) names.push([id, name]);
    }
    return names.length === 0 ? undefined : Object.fromEntries(names);
  }

  #count(member: Member, delta: number): void {
    const { processId } = member;
    const entry = this.#processes.get(processId) ?? { name: processName(member), memberCount: 0 };
    entry.memberCount += delta;
    if (entry.memberCount === 0) this.#processes.delete(processId);
    else this.#processes.set(processId, entry);
  }
}
