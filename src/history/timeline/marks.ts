/** Finds the joins, drains and removals that a timeline marks on its axis. */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { MemberIdentity } from '../../../machines/explain/events.ts';
import { joinText, LEFT_TEMPORARILY } from '../../../machines/model/member-steps.ts';
import { formatCount } from '../../lib/format.ts';
import { withNames } from '../member-names.ts';
import type { TimelineMark } from './types.ts';

export type MemberMark = TimelineMark & { readonly memberId: string | null };

/** The threads of a process that join or leave within this time share a mark. */
const SAME_MARK_MS = 10_000;

/** Says how a member left in an entry, if it did. */
export function departureText(entry: JournalEntry, memberId: string | null): string | undefined {
  const event = entry.events?.findLast(
    (each) => 'text' in each && each.member.memberId === memberId,
  );
  if (event !== undefined && 'text' in event) return event.text;
  return entry.memberId === memberId ? temporaryLeaveText(entry) : undefined;
}

/** A static member that shuts down has no event, so only this line shows that its leave was accepted. */
export function temporaryLeaveText(entry: JournalEntry): string | undefined {
  if (entry.cause !== 'leave') return undefined;
  const line = entry.because.find((each) => each.includes(LEFT_TEMPORARILY));
  return line && withNames(line, entry.names, entry.processNames);
}

export function* marksOf(entry: JournalEntry): Generator<MemberMark> {
  const { atMs, memberId, events = [] } = entry;
  const text = entry.cause === 'leave' ? departureText(entry, memberId) : undefined;
  if (text !== undefined) return yield { atMs, kind: 'removal', memberId, text };
  for (const event of events) {
    if (event.type === 'epochBumped' && event.trigger.kind === 'drain')
      yield { atMs, kind: 'drain', memberId: null, text: event.trigger.text };
    if (event.type === 'memberJoined')
      yield {
        atMs,
        kind: 'join',
        memberId: event.member.memberId,
        text: joinText(event.member.name),
      };
    if (event.type === 'memberRemoved' && event.reason !== 'replaced')
      yield { atMs, kind: 'removal', memberId: event.member.memberId, text: event.text };
  }
}

export function mergeMarks(
  marks: readonly MemberMark[],
  identities: ReadonlyMap<string, MemberIdentity>,
): TimelineMark[] {
  const merged: { readonly first: MemberMark; others: number }[] = [];
  const latestByProcess = new Map<string | undefined, (typeof merged)[number]>();
  for (const mark of marks) {
    const processId = identities.get(mark.memberId ?? '')?.processId;
    const latest = processId === undefined ? undefined : latestByProcess.get(processId);
    const isSibling = latest?.first.kind === mark.kind && latest.first.memberId !== mark.memberId;
    if (isSibling && mark.atMs - latest.first.atMs <= SAME_MARK_MS) latest.others++;
    else {
      const added = { first: mark, others: 0 };
      merged.push(added);
      latestByProcess.set(processId, added);
    }
  }
  return merged.map(({ first: { atMs, kind, text }, others }) => ({
    atMs,
    kind,
    text: others === 0 ? text : `${text}; ${formatCount(others, 'other thread')} followed`,
  }));
}
