import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Member } from '../../machines/model/member.ts';
import { type Nameable, processName } from './member-names.ts';

/** A process is named after its first member. Few names are ever shown, so none is stored. */
type Process = Nameable & { readonly processId: string; memberCount: number };

/** Tracks the display names of a group's processes. */
export class ProcessNames {
  #members = PersistentMap.empty<Member>();
  readonly #processes = new Map<string, Process>();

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
      const entry = this.#processes.get(id);
      if (entry !== undefined) names.push([id, processName(entry)]);
    }
    return names.length === 0 ? undefined : Object.fromEntries(names);
  }

  #count(member: Member, delta: number): void {
    const { processId, memberId, instanceId, clientId } = member;
    const entry = this.#processes.get(processId) ?? {
      processId,
      memberId,
      instanceId,
      clientId,
      memberCount: 0,
    };
    entry.memberCount += delta;
    if (entry.memberCount === 0) this.#processes.delete(processId);
    else this.#processes.set(processId, entry);
  }
}
