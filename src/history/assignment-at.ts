/**
 * Reconstructs past assignments by undoing journal events, starting from the live group. No
 * snapshots are needed, and pruning old journal entries does not affect the epochs that remain.
 */

import type { JournalEntry } from '../../actors/ports.ts';
import type { JournalEvent, MemberIdentity } from '../../machines/explain/events.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { taskKeys } from '../../machines/model/task-list.ts';
import { ROLES, type Role } from '../../machines/model/tasks.ts';
import { heldTasks } from './group-history.ts';
import { memberNames } from './member-names.ts';

export type PastAssignment = {
  readonly epoch: number;
  /** False if later entries are missing or are inconsistent with the live group. */
  readonly isExact: boolean;
  /** Sorted by name. */
  readonly members: readonly (MemberIdentity & Readonly<Record<Role, readonly string[]>>)[];
};

export type Holder = { readonly identity: MemberIdentity } & Readonly<Record<Role, Set<string>>>;

const naturalOrder = new Intl.Collator('en', { numeric: true }).compare;

/** Lists the assignment epochs that {@link reconstructAssignment} can show, oldest first. */
export function retainedEpochs(
  entries: readonly JournalEntry[],
): { epoch: number; atMs: number }[] {
  const epochs: { epoch: number; atMs: number }[] = [];
  for (const { assignmentEpoch: epoch, atMs } of undoableEntries(entries)) {
    // A new group starts at epoch 1, which has no assignment.
    if (epoch > (epochs.at(-1)?.epoch ?? 1)) epochs.push({ epoch, atMs });
  }
  return epochs;
}

/**
 * Returns the tasks that members held after the last reconciliation step of an assignment epoch, or
 * undefined if the epoch is not retained. Yields after each member and entry, so that it can be paused.
 *
 * @param latest The group's latest entries, oldest first.
 * @param group Undefined if the group has been deleted.
 */
export function* reconstructAssignment(
  latest: readonly JournalEntry[],
  group: Group | undefined,
  epoch: number,
): Generator<void, PastAssignment | undefined> {
  const entries = undoableEntries(latest);
  const first = entries.findIndex(({ assignmentEpoch }) => assignmentEpoch === epoch);
  if (first < 0) return undefined;
  const last = Math.max(
    first,
    entries.findLastIndex((entry) => isStepOf(entry, epoch)),
  );
  return { epoch, ...(yield* rewind(entries, group, last)) };
}

/** Returns the members and their tasks after `entries[last]`, by undoing the later entries. */
export function* rewind(
  entries: readonly JournalEntry[],
  group: Group | undefined,
  last: number,
): Generator<void, Omit<PastAssignment, 'epoch'>> {
  const holders = yield* liveHolders(group);
  let isExact = entries.at(-1)?.groupEpoch === (group?.groupEpoch ?? 0);
  for (let index = entries.length - 1; index > last; index--) {
    const { events = [], groupEpoch, assignmentEpoch, cause } = entries[index] as JournalEntry;
    const previous = entries[index - 1] as JournalEntry;
    const bumps = events.filter(({ type }) => type === 'epochBumped').length;
    if (groupEpoch - bumps > previous.groupEpoch) isExact = false;
    // A load computes no target, so a new assignment epoch shows that a crash has lost entries.
    if (cause === 'coordinator loaded' && assignmentEpoch !== previous.assignmentEpoch)
      isExact = false;
    for (const event of events.toReversed()) if (!undo(holders, event)) isExact = false;
    yield;
  }
  const members: PastAssignment['members'][number][] = [];
  for (const { identity, active, standby, warmup } of holders.values()) {
    members.push({
      ...identity,
      active: [...active].sort(naturalOrder),
      standby: [...standby].sort(naturalOrder),
      warmup: [...warmup].sort(naturalOrder),
    });
    yield;
  }
  return { isExact, members: members.sort((a, b) => naturalOrder(a.name, b.name)) };
}

/**
 * Returns the latest unbroken run of entries that have an `events` field, excluding the entries of
 * an earlier group with the same id.
 */
export function undoableEntries(entries: readonly JournalEntry[]): readonly JournalEntry[] {
  const created = entries.findLastIndex(({ events }) =>
    events?.some((event) => event.type === 'stateChanged' && event.from === null),
  );
  return entries.slice(Math.max(created, entries.findLastIndex(({ events }) => !events) + 1));
}

/**
 * Whether an entry is a reconciliation step of the epoch. Member removals are excluded, so that the
 * epoch still shows the tasks of a member that left.
 */
function isStepOf({ assignmentEpoch, events = [] }: JournalEntry, epoch: number): boolean {
  return (
    assignmentEpoch === epoch &&
    events.some(({ type }) => type === 'tasksChanged') &&
    !events.some((event) => event.type === 'memberRemoved' && event.reason !== 'replaced')
  );
}

export function* liveHolders(group: Group | undefined): Generator<void, Map<string, Holder>> {
  const holders = new Map<string, Holder>();
  if (group === undefined) return holders;
  const names = memberNames(group);
  for (const member of group.members.values()) {
    holders.set(member.memberId, toHolder(names.identityOf(member), member));
    yield;
  }
  return holders;
}

function toHolder(identity: MemberIdentity, member?: Member): Holder {
  const held = (role: Role) => new Set(taskKeys(heldTasks(member, role), Number.POSITIVE_INFINITY));
  return { identity, active: held('active'), standby: held('standby'), warmup: held('warmup') };
}

/** Reverts an event in `holders`. Returns false if their state was inconsistent with the event. */
function undo(holders: Map<string, Holder>, event: JournalEvent): boolean {
  if (!('member' in event)) return true;
  const { memberId } = event.member;
  const holder = holders.get(memberId);
  if (event.type === 'memberRemoved') {
    holders.set(memberId, toHolder(event.member));
    return holder === undefined;
  }
  if (holder === undefined) return false;
  if (event.type === 'memberJoined') {
    holders.delete(memberId);
    return ROLES.every((role) => holder[role].size === 0);
  }
  if (event.type !== 'tasksChanged') return true;
  const matches = ROLES.map((role) => {
    const [tasks, added = [], removed = []] = [
      holder[role],
      event.added[role],
      event.removed[role],
    ];
    const isConsistent =
      added.every((task) => tasks.has(task)) && !removed.some((task) => tasks.has(task));
    for (const task of added) tasks.delete(task);
    for (const task of removed) tasks.add(task);
    return isConsistent;
  });
  return !matches.includes(false);
}
