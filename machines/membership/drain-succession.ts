/**
 * Passes a drain mark on to the stream threads that a process starts while it drains, but not to
 * those of its next run. The protocol identifies no run, so these facts tell them apart:
 *
 * - Two runs never overlap. A marked thread that is still alive vouches for those that have joined.
 * - A run starts with thread 1. A replacement starts before the failed thread stops, so it has
 *   another number, and it joins at once.
 *
 * In doubt the drain ends, because a waiting command reports that, whereas a process that is drained
 * by mistake stays idle unnoticed.
 */

import type { DrainDeparture, DrainMark } from '../model/drain.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits, STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import {
  isFirstThread,
  isSameInstance,
  STREAM_THREAD,
  type ThreadIdentity,
} from '../model/stream-thread.ts';
import { isWithin, REPLACEMENT_JOIN_MS } from '../model/timing.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';

/** The part of a mark that passes from one thread to another. */
type Terms = Pick<DrainMark, 'expiresAtMs' | 'isRefused'>;
type Departure = DrainDeparture & Pick<Member, 'memberId'> & Terms;

const unmarkedCache = new WeakMap<
  Group['drainMarks'],
  { readonly members: Group['members']; readonly unmarked: readonly Member[] }
>();

/** Marks the other threads of a marked member that has just shown that it is alive. */
export function vouchForThreads(builder: DecisionBuilder, member: Member): void {
  const mark = builder.group.drainMarks.get(member.memberId);
  if (mark === undefined || member.memberEpoch === STATIC_LEAVE_EPOCH) return;
  const threads = unmarkedThreads(builder.group, member);
  // If its next run has joined, this request was delayed.
  if (threads.some(({ clientId }) => clientId === member.clientId)) return;
  markThreads(builder, threads, termsOf(mark));
}

/**
 * Passes on the mark of a member that has just been deleted, or keeps it for a thread that has yet
 * to join.
 */
export function recordDeparture(
  builder: DecisionBuilder,
  { memberId, processId, clientId, assigned, pendingRevocation }: Member,
  mark: DrainMark,
  hasLeft: boolean,
): void {
  if (!STREAM_THREAD.test(clientId)) return;
  const { group, context } = builder;
  // A thread fails on a record, whereas a drained process stops when it has no active task.
  const mayHaveFailed = hasLeft && assigned.active.length + pendingRevocation.active.length > 0;
  const departure = { processId, clientId, atMs: context.nowMs, mayHaveFailed };
  const value = { ...termsOf(mark), departure };
  builder.write({ type: 'drainMark', groupId: group.groupId, memberId, value });
  if (!markedProcesses(group).has(processId)) inheritMark(builder, departure);
}

/** Continues or ends the drain of a new member's process. The join bumps the group epoch. */
export function admitThread(builder: DecisionBuilder, member: Member): void {
  const { group, context } = builder;
  if (!context.behaviour.drains) return;
  const marked = [...group.drainMarks].filter(([id]) => isSameInstance(builder.member(id), member));
  if (marked.length === 0) {
    inheritMark(builder, member);
    return;
  }
  // A run with more threads than the last one may join with a new number first. A thread that has
  // had no time to fail is not being replaced.
  const isMistaken = ([memberId, { inheritedAtMs = Number.NaN }]: (typeof marked)[number]) =>
    context.nowMs - inheritedAtMs < context.settings.heartbeatIntervalMs &&
    builder.member(memberId).assigned.active.length === 0;
  if (isFirstThread(member) && marked.every(isMistaken))
    for (const [memberId] of marked) deleteMark(builder, memberId);
}

/** Deletes the departures that are too old to have a successor, and those that `isOver` selects. */
export function forgetDepartures(
  builder: DecisionBuilder,
  isOver: (departure: Departure) => boolean,
): void {
  if (builder.group.drainDepartures.size === 0) return;
  for (const departure of departuresOf(builder.group)) {
    if (isOver(departure) || !isRecent(builder, departure)) deleteMark(builder, departure.memberId);
  }
}

export function deleteMark(builder: DecisionBuilder, memberId: string): void {
  builder.write({ type: 'drainMark', groupId: builder.group.groupId, memberId, value: null });
}

/** Decides by their numbers whether an instance's threads continue the run of those that have gone. */
function inheritMark(builder: DecisionBuilder, instance: ThreadIdentity): void {
  const { group, context } = builder;
  const departures = departuresOf(group).filter(
    (departure) => isSameInstance(departure, instance) && isRecent(builder, departure),
  );
  const [first] = departures;
  if (first === undefined) return;
  const threads = membersOfProcess(group, instance.processId).filter((member) =>
    isSameInstance(member, instance),
  );
  if (threads.length === 0) return;
  const isReplacementDue = departures.some(
    ({ mayHaveFailed, atMs }) => mayHaveFailed && context.nowMs - atMs < REPLACEMENT_JOIN_MS,
  );
  // A thread keeps its member id when it rejoins after a timeout.
  const isSameThread = threads.some(({ memberId }) => group.drainDepartures.has(memberId));
  const hasRestarted = threads.some(
    (thread) =>
      departures.some(({ clientId }) => clientId === thread.clientId) ||
      (isFirstThread(thread) && !isReplacementDue),
  );
  forgetDepartures(builder, ({ processId }) => processId === instance.processId);
  if (isSameThread || (!hasRestarted && threads.some(isFirstThread)))
    markThreads(builder, threads, termsOf(first));
  else if (!hasRestarted)
    markThreads(builder, threads, { ...termsOf(first), inheritedAtMs: context.nowMs });
}

function termsOf({ expiresAtMs, isRefused }: Terms): Terms {
  return isRefused ? { expiresAtMs, isRefused } : { expiresAtMs };
}

function markThreads(builder: DecisionBuilder, threads: readonly Member[], value: DrainMark): void {
  const { groupId } = builder.group;
  for (const memberId of threads.map((thread) => thread.memberId).sort(byCodeUnits)) {
    builder.write({ type: 'drainMark', groupId, memberId, value });
    builder.explain(`${memberId} continues the drain of its process`);
  }
}

/** Every heartbeat of a marked member calls this, so it scans the members only after a change. */
function unmarkedThreads(group: Group, member: Member): readonly Member[] {
  const { drainMarks, members } = group;
  let cached = unmarkedCache.get(drainMarks);
  if (cached?.members !== members) {
    const marked = markedProcesses(group);
    const unmarked = [...members.values()].filter(
      ({ memberId, processId }) => marked.has(processId) && !drainMarks.has(memberId),
    );
    cached = { members, unmarked };
    unmarkedCache.set(drainMarks, cached);
  }
  return cached.unmarked.filter((other) => isSameInstance(other, member));
}

function departuresOf({ drainDepartures }: Group): readonly Departure[] {
  return [...drainDepartures]
    .map(([memberId, mark]) => ({ ...mark.departure, ...termsOf(mark), memberId }))
    .sort((a, b) => byCodeUnits(a.memberId, b.memberId));
}

/** A failover can delay a replacement's join, but a member tolerates no longer outage. */
function isRecent({ context }: DecisionBuilder, { atMs }: DrainDeparture): boolean {
  return isWithin(context.settings.sessionTimeoutMs, atMs, context.nowMs);
}
