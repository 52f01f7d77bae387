/**
 * Gives each process one name throughout a timeline.
 *
 * An entry has the names of its moment. For example, the first process with the client id `svc` joins as
 * `svc-t1`, and becomes `svc#3f2a9c1b-t1` when a second one joins. A timeline shows both processes, so it
 * uses the longer name from the start.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { JournalEvent, MemberIdentity, MemberRef } from '../../../machines/explain/events.ts';
import { baseName } from '../member-names.ts';
import { ProcessNames, withProcessId } from '../process-names.ts';

/** The name of a thread ends with its number, and then with a suffix if names collide. */
const THREAD_NAME = /\S+-t?\d+(#[\w-]{6})?/g;
const WORD = /[^\s,]+/g;

export class TimelineNames {
  readonly identities = new Map<string, MemberIdentity>();
  readonly #processes = new ProcessNames();
  /** By each name that a member can have in a text. */
  readonly #processIds = new Map<string, string>();
  /** The text of each latest trigger with the timeline's names, by its recorded text. */
  readonly #triggers = new Map<string, string>();

  /** Adds a present or former member. All members must be added before any name is read. */
  add(member: MemberIdentity): void {
    const { memberId, name, processId } = member;
    const base = baseName(member);
    this.identities.set(memberId, member);
    this.#processes.count(processId, member, base, 1);
    this.#processIds.set(name, processId).set(withProcessId(base, processId), processId);
  }

  processOf({ memberId, name }: MemberRef): string {
    const member = this.identities.get(memberId);
    return member === undefined ? name : this.#processes.nameOf(member.processId);
  }

  /** Replaces the names of threads in a sentence with those of their processes. */
  withProcessNames(text: string): string {
    return text.replace(THREAD_NAME, (name) => {
      const processId = this.#processIds.get(name);
      if (processId === undefined) return name;
      const process = this.#processes.nameOf(processId);
      // Successive processes can have a thread of this name, so it does not tell which one is meant.
      return name.includes('#') ? process : process.replace(/#[^#]*$/, '');
    });
  }

  /** Returns an entry with the timeline's names. Call this for the entries in their order. */
  rename(entry: JournalEntry): JournalEntry {
    const { names = [], processNames = {}, events = [] } = entry;
    const renamed = new Map<string, string>();
    const renameMember = <T extends MemberRef>(member: T): T => {
      const name = this.#nameOf(member);
      if (name === member.name) return member;
      renamed.set(member.name, name);
      return { ...member, name };
    };
    const renameText = (text: string) => text.replace(WORD, (word) => renamed.get(word) ?? word);
    const renameEvent = (event: JournalEvent): JournalEvent => {
      switch (event.type) {
        case 'memberJoined':
          return { ...event, member: renameMember(event.member) };
        case 'memberRemoved':
          return { ...event, member: renameMember(event.member), text: renameText(event.text) };
        case 'tasksChanged':
          return { ...event, member: renameMember(event.member) };
        case 'tasksMoved': {
          const [from, to] = [renameMember(event.from), renameMember(event.to)];
          return { ...event, from, to, cause: this.#renameCause(event.cause) };
        }
        case 'targetPlanned':
          return { ...event, cause: this.#renameCause(event.cause) };
        case 'epochBumped': {
          const text = renameText(event.trigger.text);
          this.#triggers.set(event.trigger.text, text);
          return { ...event, trigger: { ...event.trigger, text } };
        }
        default:
          return event;
      }
    };
    const processes = Object.entries(processNames).map(([processId, name]) => {
      if (!this.#processes.hasNamesake(processId)) return [processId, name];
      renamed.set(name, this.#processes.nameOf(processId));
      return [processId, renamed.get(name)];
    });
    return {
      ...entry,
      names: names.map(renameMember),
      processNames: Object.fromEntries(processes),
      events: events.map(renameEvent),
    };
  }

  /** A cause quotes earlier triggers, whose names can belong to other members by now. */
  #renameCause(cause: string | null): string | null {
    const clauses = cause?.split(' and ').map((clause) => this.#triggers.get(clause) ?? clause);
    return clauses?.join(' and ') ?? null;
  }

  /** As in `MemberNames`, a static member is known by its instance id alone. */
  #nameOf({ memberId, name }: MemberRef): string {
    const member = this.identities.get(memberId);
    if (member === undefined || member.instanceId !== null || name.includes('#')) return name;
    const { processId } = member;
    return this.#processes.hasNamesake(processId) ? withProcessId(name, processId) : name;
  }
}
