import type { JournalEntry } from '../../actors/ports.ts';
import type { MemberIdentity, MemberRef } from '../../machines/explain/events.ts';
import type { Group } from '../../machines/model/group.ts';
import { hostAddress } from '../lib/format.ts';
import type { Work } from '../lib/time-slicer.ts';
import { containsWord } from './contains-word.ts';
import { baseName, memberNames } from './member-names.ts';
import { withProcessId } from './process-names.ts';
import { narrowToTask } from './task-history.ts';

export type JournalFilter = {
  /** A task id, such as `0_2`. Only the parts of entries that concern this task are returned. */
  readonly task?: string | undefined;
  /** A display name, member id, instance id, client id, process id or host. */
  readonly member?: string | undefined;
};

/**
 * Returns the journal entries that concern the filter's member and task.
 *
 * @param group The live group, which identifies members whose join is no longer in `entries`.
 * @param context Further entries that serve only to identify members.
 */
export function* filterJournal(
  entries: readonly JournalEntry[],
  { task, member }: JournalFilter,
  group: Group | undefined,
  context: readonly JournalEntry[],
): Work<readonly JournalEntry[]> {
  const memberIds =
    member === undefined
      ? new Set<string>()
      : yield* resolveMember(member, [...context, ...entries], group);
  const matching: JournalEntry[] = [];
  for (const entry of entries) {
    yield;
    if (member !== undefined && !mentions(entry, member, memberIds)) continue;
    const narrowed = task === undefined ? entry : narrowToTask(entry, task);
    if (narrowed !== undefined) matching.push(narrowed);
  }
  return matching;
}

function* resolveMember(
  query: string,
  entries: readonly JournalEntry[],
  group: Group | undefined,
): Work<Set<string>> {
  const memberIds = new Set([query]);
  for (const member of knownMembers(entries, group)) {
    if (aliasesOf(member).includes(query)) memberIds.add(member.memberId);
    yield;
  }
  return memberIds;
}

function* knownMembers(
  entries: readonly JournalEntry[],
  group: Group | undefined,
): Generator<MemberRef> {
  for (const entry of entries) yield* membersOf(entry);
  if (group === undefined) return;
  const names = memberNames(group);
  for (const member of group.members.values()) yield names.identityOf(member);
}

/** Returns the names that match a member, with and without Kafka Streams' thread suffix. */
function aliasesOf(member: MemberRef | MemberIdentity): readonly (string | null | undefined)[] {
  if (!('clientId' in member)) return [member.name];
  const { name, instanceId, clientId, clientHost, processId } = member;
  // A member's name changes when a namesake joins or leaves, so both of its forms match.
  const base = baseName(member);
  const forms = [base, withProcessId(base, processId)];
  return [
    name,
    ...forms,
    ...forms.map((form) => form.replace(/-t\d+$/, '')),
    instanceId,
    instanceId?.replace(/-\d+$/, ''),
    clientId,
    clientId.replace(/-StreamThread-\d+-consumer$/, ''),
    clientHost,
    hostAddress(clientHost),
    processId,
  ];
}

function membersOf({ names = [], events = [] }: JournalEntry): MemberRef[] {
  const members = [...names];
  for (const event of events) {
    if ('member' in event) members.push(event.member);
    else if (event.type === 'tasksMoved') members.push(event.from, event.to);
  }
  return members;
}

function mentions(entry: JournalEntry, query: string, memberIds: ReadonlySet<string>): boolean {
  if (entry.memberId !== null && memberIds.has(entry.memberId)) return true;
  if (membersOf(entry).some(({ memberId }) => memberIds.has(memberId))) return true;
  return [...entry.because, ...(entry.report?.moves.map(({ said }) => said) ?? [])].some(
    (text) => containsWord(text, query) || text.split(/[ ,;:]/).some((word) => memberIds.has(word)),
  );
}
