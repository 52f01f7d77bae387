/** Reconstructs a group as it was after one event of its state machines. */

import type { MemberRef, TaskIdsByRole } from '../../machines/explain/events.ts';
import { phaseOf } from '../../machines/membership/migration-phase.ts';
import type { Group, GroupState } from '../../machines/model/group.ts';
import { rewind } from './assignment-at.ts';
import { entryLines } from './entry-text.ts';
import type { MachineEvent, NumberedEntry } from './machine-events.ts';

const MEMBERS_MAX = 20;
const LINES_MAX = 20;

export type MomentMember = MemberRef & {
  /** A state of the member machine, or null if the journal no longer has it. */
  readonly state: string | null;
  /** Includes the tasks that the member has yet to revoke. */
  readonly held: TaskIdsByRole;
  /** What the event changed. */
  readonly added: TaskIdsByRole;
  readonly removed: TaskIdsByRole;
};

export type Moment = {
  /** Null for the present. */
  readonly event: MachineEvent | null;
  readonly state: GroupState;
  readonly migrationPhase: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  /** The first lines of the entry's explanation. */
  readonly lines: readonly string[];
  /**
   * How well the members are known. `approximate` means that entries are missing, and
   * `unknown` that this entry or a later one has no events, in which case no members are listed.
   */
  readonly accuracy: 'exact' | 'approximate' | 'unknown';
  /** The number of members in each state, or only the state of the requested member. */
  readonly memberStates: readonly { readonly state: string | null; readonly count: number }[];
  /** The requested member if it was in the group, or else the first members of the event. */
  readonly members: readonly MomentMember[];
};

export type History = {
  /** Undefined if the group has been deleted. */
  readonly group: Group | undefined;
  readonly entries: readonly NumberedEntry[];
  readonly events: readonly MachineEvent[];
};

/** Returns the group after `event`, or the present group if `event` is null. */
export function* reconstructMoment(
  history: History,
  event: MachineEvent | null,
  memberId: string | undefined,
): Generator<void, Moment> {
  const { group, entries } = history;
  const index = entries.findIndex(({ sequence }) => sequence === event?.sequence);
  const entry = entries[index];
  const { accuracy, members: holders } = yield* holdersAfter(history, index);
  const states = yield* statesAfter(history, event?.sequence ?? Number.POSITIVE_INFINITY);
  // Like its tasks, a member's state is derived from what followed.
  const stateOf = (id: string) =>
    (states.next.has(id) ? states.next.get(id) : group?.members.get(id)?.state) ?? null;
  const hasLostChange = ({ memberId: id }: MemberRef) =>
    event !== null && (states.last.get(id) ?? stateOf(id)) !== stateOf(id);

  const members: MomentMember[] = [];
  const ids =
    memberId === undefined ? (event?.members.map((ref) => ref.memberId) ?? []) : [memberId];
  for (const id of accuracy === 'unknown' ? [] : ids.slice(0, MEMBERS_MAX)) {
    const holder = holders.find((candidate) => candidate.memberId === id);
    const name = (holder ?? states.removed.get(id))?.name;
    if (name === undefined) continue;
    const { active = [], standby = [], warmup = [] } = holder ?? {};
    const { added = {}, removed = {} } =
      entry?.events
        ?.filter((candidate) => candidate.type === 'tasksChanged')
        .find(({ member }) => member.memberId === id) ?? {};
    const state = holder === undefined ? 'removed' : stateOf(id);
    members.push({ memberId: id, name, state, held: { active, standby, warmup }, added, removed });
  }

  const counts = new Map<string | null, number>();
  const shownStates = [
    ...(memberId === undefined ? holders.map((holder) => stateOf(holder.memberId)) : []),
    ...members
      .map(({ state }) => state)
      .filter((state) => memberId !== undefined || state === 'removed'),
  ];
  for (const state of shownStates) counts.set(state, (counts.get(state) ?? 0) + 1);
  const { state = 'Dead', groupEpoch = 0, assignmentEpoch = 0 } = entry ?? group ?? {};
  const phase = (event === null ? undefined : states.migrationPhase) ?? phaseOf(group);
  return {
    event,
    state,
    // The creation and the deletion of a native group record no phase.
    migrationPhase: state === 'Dead' ? 'Upstream' : phase === 'Upstream' ? 'Native' : phase,
    groupEpoch,
    assignmentEpoch,
    lines: entry === undefined ? [] : entryLines(entry).slice(0, LINES_MAX),
    accuracy: holders.some(hasLostChange) ? 'approximate' : accuracy,
    memberStates: Array.from(counts, ([state, count]) => ({ state, count })),
    members,
  };
}

/** Returns the members after the entry at `index`, or the present ones if `index` is negative. */
function* holdersAfter({ group, entries }: History, index: number) {
  if (index < 0) return { ...(yield* rewind([], group, 0)), accuracy: 'exact' as const };
  // A group that was deleted later is rewound from its deletion, even if its id is in use again.
  const later = entries.slice(index);
  const end = later.findIndex(({ state }) => state === 'Dead');
  const undone = end < 0 ? later : later.slice(0, end + 1);
  if (undone.some(({ events }) => events === undefined))
    return { members: [], accuracy: 'unknown' as const };
  const { members, isExact } = yield* rewind(undone, end < 0 ? group : undefined, 0);
  // A target's entry, and those behind it, are written only after the target has been analysed.
  const isBehind = end < 0 && undone.at(-1)?.assignmentEpoch !== group?.assignmentEpoch;
  return {
    members,
    accuracy: isExact && !isBehind ? ('exact' as const) : ('approximate' as const),
  };
}

/** Finds the target of each member's last change up to `sequence`, and the source of its next. */
function* statesAfter({ events }: History, sequence: number) {
  const last = new Map<string, string>();
  const next = new Map<string, string | null>();
  const removed = new Map<string, MemberRef>();
  let migrationPhase: string | undefined;
  for (const event of events) {
    const isPast = event.sequence <= sequence;
    for (const { machine, member, from, to } of event.changes) {
      if (machine === 'migration')
        migrationPhase = isPast ? to : (migrationPhase ?? from ?? undefined);
      if (member === null) continue;
      if (isPast) last.set(member.memberId, to);
      else if (!next.has(member.memberId)) next.set(member.memberId, from);
      if (isPast && to === 'removed') removed.set(member.memberId, member);
    }
    yield;
  }
  return { last, next, removed, migrationPhase };
}
