import { PersistentMap } from '../../../../machines/lib/persistent-map.ts';
import { hasTemporarilyLeft } from '../../../../machines/membership/static-member.ts';
import type { Group } from '../../../../machines/model/group.ts';
import { byCodeUnits } from '../../../../machines/model/ids.ts';
import { type Member, protocolOf } from '../../../../machines/model/member.ts';
import { countTasks } from '../../../../machines/model/task-list.ts';
import { ROLES, type Role, type TasksByRole } from '../../../../machines/model/tasks.ts';
import { markedProcesses } from '../../../../machines/state/draining.ts';
import { MemberNames } from '../../../history/member-names.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { MemberRow, MembersResponse, ProcessRow } from '../types.ts';

const PROCESS_ID_PREFIX_LENGTH = 8;
const namesCache = new WeakMap<Group['members'], MemberNames>();

/** Computes the members' display names. The result is cached, so callers must not modify it. */
export function* namesOf({ members }: Group): Work<MemberNames> {
  const cached = namesCache.get(members);
  if (cached !== undefined) return cached;
  const names = new MemberNames();
  let named = PersistentMap.empty<Member>();
  for (const member of members.values()) {
    named = named.set(member.memberId, member);
    names.update(named);
    yield;
  }
  namesCache.set(members, names);
  return names;
}

/** Lists a group's members and processes for the console. */
export function* membersView(group: Group): Work<MembersResponse> {
  const names = yield* namesOf(group);
  const marked = markedProcesses(group);
  const rows = yield* mapInSteps(
    group.members.values(),
    (member): MemberRow => ({
      ...names.identityOf(member),
      protocol: protocolOf(member),
      state: hasTemporarilyLeft(member) ? 'away' : member.state,
      memberEpoch: member.memberEpoch,
      rackId: member.rackId,
      held: countHeld(member),
      revoking: countAllRoles(member.pendingRevocation),
      draining: marked.has(member.processId),
    }),
  );
  const members = yield* sortNaturally(rows, ({ name }) => name);
  return { processes: yield* processRows(group, members), members };
}

/** Counts a member's tasks by role, including those that the member is still revoking. */
export function countHeld({ assigned, pendingRevocation }: Member): Record<Role, number> {
  const count = (role: Role) => countTasks(assigned[role]) + countTasks(pendingRevocation[role]);
  return { active: count('active'), standby: count('standby'), warmup: count('warmup') };
}

export function countAllRoles(tasks: TasksByRole): number {
  return ROLES.reduce((sum, role) => sum + countTasks(tasks[role]), 0);
}

/**
 * Sorts by name in numeric order, so that "app-2" precedes "app-10". Unlike `Intl.Collator`,
 * precomputed sort keys let most of the work be done in steps that can be paused.
 */
export function* sortNaturally<T>(items: Iterable<T>, nameOf: (item: T) => string): Work<T[]> {
  const keyed = yield* mapInSteps(items, (item) => ({
    item,
    key: nameOf(item).replace(/\d+/g, (digits) => digits.padStart(10, '0')),
  }));
  return keyed.sort((a, b) => byCodeUnits(a.key, b.key)).map(({ item }) => item);
}

type Threads = [MemberRow, ...MemberRow[]];

function* processRows(group: Group, members: readonly MemberRow[]): Work<ProcessRow[]> {
  const byProcess = new Map<string, Threads>();
  for (const member of members) {
    const threads = byProcess.get(member.processId);
    if (threads === undefined) byProcess.set(member.processId, [member]);
    else threads.push(member);
  }
  const rows = yield* mapInSteps(byProcess, ([processId, threads]): ProcessRow => {
    const tags = group.members.get(threads[0].memberId)?.clientTags ?? [];
    return {
      processId,
      name: sharedName(threads.map(({ name }) => name)) ?? shortId(processId),
      host: threads[0].clientHost,
      tags: Object.fromEntries(tags.map(({ key, value }) => [key, value])),
      members: threads.length,
      draining: threads[0].draining,
    };
  });
  const uses = new Map<string, number>();
  for (const { name } of rows) uses.set(name, (uses.get(name) ?? 0) + 1);
  const distinct = rows.map((row) =>
    uses.get(row.name) === 1 ? row : { ...row, name: `${row.name}#${shortId(row.processId)}` },
  );
  return yield* sortNaturally(distinct, ({ name }) => name);
}

/** Names one process from its members' names, which have a suffix if they would not be unique. */
export function nameProcess(processId: string, threads: readonly string[]): string {
  const name = sharedName(threads);
  if (name === undefined) return shortId(processId);
  return threads.some((thread) => thread.includes('#')) ? `${name}#${shortId(processId)}` : name;
}

/**
 * Derives a process name by removing the thread number that Kafka Streams appends to client ids and
 * instance ids. Returns undefined if the threads have no name in common.
 */
function sharedName(threads: readonly string[]): string | undefined {
  const suffix = threads.length === 1 ? /-t\d+(#[\w-]+)?$/ : /-t?\d+(#[\w-]+)?$/;
  const [name, ...others] = new Set(threads.map((thread) => thread.replace(suffix, '')));
  return others.length === 0 && name !== '' ? name : undefined;
}

function shortId(processId: string): string {
  return /^[0-9a-f-]{36}$/.test(processId)
    ? processId.slice(0, PROCESS_ID_PREFIX_LENGTH)
    : processId;
}
