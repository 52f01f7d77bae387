import type { EventOf, JournalEvent, MemberRef, Trigger } from '../../machines/explain/events.ts';
import { flatMap } from '../../machines/lib/flat-map.ts';
import type { Group } from '../../machines/model/group.ts';
import { hasTask } from '../../machines/model/task-list.ts';
import { NO_TASKS } from '../../machines/model/tasks.ts';
import { qualify } from './member-names.ts';

/** A change of the target assignment. The maps are shared with the group, not copied. */
type Plan = {
  readonly before: Group['targets'];
  readonly after: Group['targets'];
  readonly cause: string | null;
  /** The description of each join that led to this target assignment, by member id. */
  readonly joins: ReadonlyMap<string | null, string>;
};

/** The previous owner of a task. `removal` is set if that member was removed from the group. */
type Release = { readonly from: MemberRef; readonly removal: EventOf<'memberRemoved'> | undefined };

const PLANS_MAX = 16;
const TRIGGERS_MAX = 2_000;
const RELEASES_MAX = 100_000;
const CAUSES_SHOWN = 3;

/** Pairs the release of an active task with its next assignment, and finds the cause of the move. */
export class MoveTracker {
  /** The reasons for the group epoch bumps that no target assignment covers yet. */
  #triggers: { readonly groupEpoch: number; readonly trigger: Trigger }[] = [];
  #plans: Plan[] = [];
  readonly #releases = new Map<string, Release>();

  addTrigger(groupEpoch: number, trigger: Trigger): void {
    if (this.#triggers.length < TRIGGERS_MAX) this.#triggers.push({ groupEpoch, trigger });
  }

  /**
   * Records a new target assignment and returns its cause. Triggers with a later group epoch are
   * kept for the next target assignment.
   */
  plan(before: Group, after: Group): string | null {
    const covered = this.#triggers.filter(({ groupEpoch }) => groupEpoch <= after.assignmentEpoch);
    this.#triggers = this.#triggers.slice(covered.length);
    const triggers = covered.map(({ trigger }) => trigger);
    const cause = summarizeTriggers(triggers);
    const joins = new Map(
      triggers
        .filter(({ kind }) => kind === 'joined')
        .map(({ memberId, text }) => [memberId, text]),
    );
    this.#plans.push({ before: before.targets, after: after.targets, cause, joins });
    if (this.#plans.length > PLANS_MAX) this.#plans.shift();
    return cause;
  }

  /**
   * Processes the events of one journal entry, and returns a `tasksMoved` event for each finished
   * move.
   */
  complete(events: readonly JournalEvent[]): JournalEvent[] {
    const removals = events.filter((event) => event.type === 'memberRemoved');
    return flatMap(events, (event) => {
      if (event.type !== 'tasksChanged') return [];
      const removal = removals.find(({ member }) => member.memberId === event.member.memberId);
      const release = { from: event.member, removal };
      for (const task of event.removed.active ?? []) {
        if (this.#releases.size < RELEASES_MAX) this.#releases.set(task, release);
      }
      return this.#assign(event.member, event.added.active ?? []);
    });
  }

  clear(): void {
    this.#triggers = [];
    this.#plans = [];
    this.#releases.clear();
  }

  #assign(owner: MemberRef, tasks: readonly string[]): JournalEvent[] {
    const moves = new Map<string, EventOf<'tasksMoved'> & { tasks: string[] }>();
    for (const task of tasks) {
      const release = this.#releases.get(task);
      if (release === undefined) continue;
      this.#releases.delete(task);
      const { from, removal } = release;
      // A restarted static member is the same owner under a new id.
      if (from.memberId === owner.memberId || removal?.reason === 'replaced') continue;
      const cause = removal?.text ?? this.#plannedCause(task, from, owner);
      const key = `${from.memberId}\n${cause}`;
      const to = owner.name === from.name ? qualify(owner) : owner;
      if (!moves.has(key)) moves.set(key, { type: 'tasksMoved', tasks: [], from, to, cause });
      moves.get(key)?.tasks.push(task);
    }
    return [...moves.values()];
  }

  /**
   * Finds the target assignment that planned a move, and returns why that assignment was computed.
   * Newer target assignments may have been installed since then.
   */
  #plannedCause(task: string, from: MemberRef, to: MemberRef): string | null {
    const separator = task.lastIndexOf('_');
    const [subtopologyId, partition] = [
      task.slice(0, separator),
      Number(task.slice(separator + 1)),
    ];
    const owns = (targets: Group['targets'], { memberId }: MemberRef) =>
      hasTask(targets.get(memberId)?.active ?? NO_TASKS, subtopologyId, partition);
    // A member can run a task temporarily without being its target owner. In that case, use the
    // plan that took the task from its previous owner.
    const plan =
      this.#plans.findLast(({ before, after }) => owns(after, to) && !owns(before, to)) ??
      this.#plans.findLast(({ before, after }) => owns(before, from) && !owns(after, from));
    return plan?.joins.get(to.memberId) ?? plan?.cause ?? null;
  }
}

export function summarizeTriggers(triggers: readonly Trigger[]): string | null {
  if (triggers.length === 0) return null;
  const shown = triggers.slice(0, CAUSES_SHOWN).map(({ text }) => text);
  return `${shown.join(' and ')}${triggers.length > CAUSES_SHOWN ? ', among other changes' : ''}`;
}
