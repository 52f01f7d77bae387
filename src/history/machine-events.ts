/** Reads a group's journal as the events of its state machines, one for each decision or change of waits. */

import type { JournalEntry } from '../../actors/ports.ts';
import type { MemberRef, RemovalReason, TaskIdsByRole } from '../../machines/explain/events.ts';
import { ROLES } from '../../machines/model/tasks.ts';
import { formatCount } from '../lib/format.ts';
import { type StepWaits, stepWaits } from './step-waits.ts';
import { waitText } from './wait-text.ts';

const ROLE_NOUNS = { active: 'task', standby: 'standby', warmup: 'warm-up' } as const;

export type StateChange = {
  readonly machine: 'group' | 'member' | 'migration' | 'shard' | 'handover';
  readonly member: MemberRef | null;
  /** Null if the group or member is new, or if its earlier state is no longer in the journal. */
  readonly from: string | null;
  readonly to: string;
  readonly removal?: RemovalReason;
};

export type MachineEvent = {
  /** The sequence of the journal entry. */
  readonly sequence: number;
  readonly atMs: number;
  readonly groupEpoch: number;
  readonly text: string;
  /** The members that caused the event or that it changed. */
  readonly members: readonly MemberRef[];
  /** Empty if only tasks, epochs or waits changed. */
  readonly changes: readonly StateChange[];
};

export type NumberedEntry = JournalEntry & { readonly sequence: number };

/** Lists the entries that changed a state, the group epoch, a member's tasks or the waits, oldest first. */
export function* machineEvents(entries: readonly NumberedEntry[]): Generator<void, MachineEvent[]> {
  const result: MachineEvent[] = [];
  const memberStates = new Map<string, string>();
  const steps = yield* stepWaits(entries, null);
  for (const [index, entry] of entries.entries()) {
    const { sequence, atMs, groupEpoch, cause } = entry;
    const changes = stateChanges(entry, entries[index - 1], memberStates);
    const text = describe(entry);
    if (changes.length > 0 || text !== undefined) {
      const members = membersOf(entry);
      result.push({ sequence, atMs, groupEpoch, text: text ?? cause, members, changes });
    } else if (entry.events?.some(({ type }) => type === 'waitsChanged')) {
      const text = describeWaits(steps[index - 1], steps[index]) ?? 'the waits changed';
      result.push({ sequence, atMs, groupEpoch, text, members: membersOf(entry), changes });
    }
    yield;
  }
  return result;
}

/** Updates `memberStates`, because a removal does not record the state that the member was in. */
function stateChanges(
  { events, state }: JournalEntry,
  previous: JournalEntry | undefined,
  memberStates: Map<string, string>,
): StateChange[] {
  if (events === undefined) {
    // The first release stored no events, but each of its entries has the group's state.
    memberStates.clear();
    if (previous === undefined || previous.state === state) return [];
    return [{ machine: 'group', member: null, from: previous.state, to: state }];
  }
  const changes: StateChange[] = [];
  const members = new Map<string, StateChange>();
  const move = (member: MemberRef, change: Pick<StateChange, 'from' | 'to' | 'removal'>) => {
    members.set(member.memberId, { machine: 'member', member: toRef(member), ...change });
    memberStates.set(member.memberId, change.to);
  };
  for (const event of events) {
    if (event.type === 'stateChanged' || event.type === 'migrationPhaseChanged') {
      const machine = event.type === 'stateChanged' ? 'group' : 'migration';
      changes.push({ machine, member: null, from: event.from, to: event.to });
    } else if (event.type === 'memberJoined') move(event.member, { from: null, to: 'stable' });
    else if (event.type === 'memberStateChanged')
      move(event.member, { from: event.from, to: event.to });
    else if (event.type === 'memberRemoved') {
      const from = memberStates.get(event.member.memberId) ?? null;
      move(event.member, { from, to: 'removed', removal: event.reason });
    }
  }
  return [...changes, ...members.values()];
}

/** Returns the entry's most telling clause, or undefined if its events have none. */
function describe({ events = [] }: JournalEntry): string | undefined {
  const transition = events.find((event) => event.type === 'stateChanged');
  const bump = events.find((event) => event.type === 'epochBumped');
  const removal = events.find((event) => event.type === 'memberRemoved');
  const text = transition?.trigger?.text ?? bump?.trigger.text ?? removal?.text;
  if (text !== undefined) return text;
  const tasks = events.find((event) => event.type === 'tasksChanged');
  const clauses = tasks
    ? [...taskClause('released', tasks.removed), ...taskClause('received', tasks.added)]
    : [];
  const step = events.find((event) => event.type === 'memberStateChanged');
  if (step?.to === 'unrevokedTasks') clauses.push('was asked to revoke tasks');
  if (step?.to === 'unreleasedTasks') clauses.push('waits for tasks that others hold');
  if (step?.to === 'stable' && clauses.length === 0) clauses.push('reached its assignment');
  const member = tasks?.member ?? step?.member;
  if (member !== undefined && clauses.length > 0) return `${member.name} ${clauses.join(' and ')}`;
  const isPlanned = events.some(({ type }) => type === 'targetPlanned');
  return isPlanned ? 'a target assignment was computed' : undefined;
}

/** Names the first wait that is new, or else the first that has ended. */
function describeWaits(
  before: StepWaits | undefined,
  after: StepWaits | undefined,
): string | undefined {
  if (typeof after !== 'object') return undefined;
  const earlier = typeof before === 'object' ? before.waits.map(waitText) : [];
  const later = after.waits.map(waitText);
  const ended = earlier.find((text) => !later.includes(text));
  const begun = later.find((text) => !earlier.includes(text));
  return begun ?? (ended === undefined ? later[0] : `a wait has ended: ${ended}`);
}

function taskClause(verb: string, tasks: TaskIdsByRole): string[] {
  const counts = ROLES.flatMap((role) => {
    const count = tasks[role]?.length ?? 0;
    return count === 0 ? [] : formatCount(count, ROLE_NOUNS[role]);
  });
  return counts.length === 0 ? [] : [`${verb} ${counts.join(', ')}`];
}

function membersOf({ events = [], memberId, names = [] }: JournalEntry): MemberRef[] {
  const members = new Map<string, MemberRef>();
  for (const event of events) {
    if ('member' in event) members.set(event.member.memberId, toRef(event.member));
  }
  if (memberId !== null && !members.has(memberId)) {
    const named = names.find((member) => member.memberId === memberId);
    members.set(memberId, named ?? { memberId, name: memberId });
  }
  return [...members.values()];
}

function toRef({ memberId, name }: MemberRef): MemberRef {
  return { memberId, name };
}
