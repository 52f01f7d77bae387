/**
 * Keeps the tasks of a restarted process in a group that has an unmovable store without a changelog.
 *
 * Such a store reports no offsets, so an assignor cannot see which disk has it. If the restarted threads
 * joined as new members, their tasks would be dealt out again, and some would go to other processes. Each
 * thread therefore replaces a member of its process's last run, its *predecessor*, and inherits its tasks,
 * as a static member does. The group epoch does not change, and no assignor runs.
 *
 * The predecessor could be alive, in a process with a copy of the state directory. Unless the same thread
 * has evidently stopped, the predecessor is *challenged*: the join must be repeated until it has been silent
 * for two heartbeat intervals. For example, a host fails at 0 s without closing its connections, and its
 * process joins again at 20 s. It gets its tasks at 30 s. If the predecessor had sent a heartbeat at 23 s,
 * the thread would have joined as a new member then.
 */

import type { Member } from '../model/member.ts';
import { isConnected, type Presence, presenceOf } from '../model/presence.ts';
import { isSameInstance, STREAM_THREAD, type ThreadIdentity } from '../model/stream-thread.ts';
import { INTERVALS, isWithin } from '../model/timing.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { HeartbeatDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { hasUnloggedStore, updateReportCounts } from '../state/reported-stores.ts';
import { extendSession } from '../state/session-timer.ts';
import { abandonTransaction } from './abandoned-transaction.ts';
import { leaveTemporarily } from './static-member.ts';

/** Both fields are absent if the usual rules apply to the join. */
export type Restart = {
  /** The member that the join replaces. */
  readonly predecessor?: Member;
  /** Asks for a repetition of the join. */
  readonly waiting?: HeartbeatDecision;
};

export const NO_RESTART: Restart = {};

/** Finds the predecessor of a joining Java thread, and challenges those that may be alive. */
export function recognizeRestart(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  { clientId, connectionId }: Client,
): Restart {
  const { group, context } = builder;
  const { memberId, instanceId, processId } = request;
  if (!context.behaviour.restartRemovesMember || connectionId === undefined) return NO_RESTART;
  if (processId === null || group.members.has(memberId)) return NO_RESTART;
  // The join's own report counts, because its predecessor may have had an earlier library.
  const clientTags = request.clientTags ?? [];
  const reportCounts = updateReportCounts(group.reportCounts, undefined, { clientTags });
  const { unloggedStores } = group;
  if (!hasUnloggedStore({ reportCounts, unloggedStores }, context.settings)) return NO_RESTART;
  const candidates = findCandidates(builder, { processId, clientId }, instanceId).filter(
    (member) => !hasAnswered(builder, member),
  );
  const predecessor = candidates.find(
    (member) =>
      (member.clientId === clientId && presenceIn(builder, member) === 'closed') ||
      hasFailedChallenge(builder, member),
  );
  if (predecessor !== undefined) return { predecessor };
  const [first] = candidates;
  if (first === undefined) return NO_RESTART;
  for (const member of candidates) challenge(builder, member);
  const text = `The join would take over the tasks of member "${first.memberId}" of the same process, which may still be running`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return { waiting: builder.build({ kind: 'response', value }) };
}

/** Ends a predecessor's run, so that `replaceMember` can pass its tasks on. Returns its new state. */
export function releasePredecessor(builder: DecisionBuilder, predecessor: Member): Member {
  abandonTransaction(builder, predecessor);
  leaveTemporarily(builder, predecessor);
  return builder.member(predecessor.memberId);
}

/** Notes an accepted heartbeat of a member that a join may be waiting to replace. */
export function answerChallenge(builder: DecisionBuilder, memberId: string): void {
  if (builder.transientOf(memberId).challenge?.state !== 'open') return;
  const atMs = builder.context.nowMs;
  builder.updateMemberTransient(memberId, { challenge: { state: 'answered', atMs } });
}

/**
 * A restart can change the client id, and the thread numbers if the last run replaced a thread. Any
 * other thread of the process can therefore be the predecessor, except for a connected one of this run.
 */
function findCandidates(
  builder: DecisionBuilder,
  successor: ThreadIdentity,
  instanceId: string | null,
): readonly Member[] {
  const members = membersOfProcess(builder.group, successor.processId).filter(
    (member) => member.instanceId === instanceId && member.classic === undefined,
  );
  // `awaitStaticPredecessor` and `classifyJoin` handle a static member that has evidently stopped.
  if (instanceId !== null)
    return members.filter((member) => !['left', 'closed'].includes(presenceIn(builder, member)));
  const namesakes = members.filter(({ clientId }) => clientId === successor.clientId);
  if (namesakes.length > 0) return namesakes;
  return members.filter(
    (member) =>
      STREAM_THREAD.test(member.clientId) &&
      !(isSameInstance(member, successor) && isConnected(presenceIn(builder, member))),
  );
}

/** Extends the member's session too, or its tasks could move while the restarted process waits for them. */
function challenge(builder: DecisionBuilder, member: Member): void {
  const { memberId } = member;
  const { nowMs } = builder.context;
  const current = builder.transientOf(memberId).challenge;
  // A challenge from the future follows a step of the wall clock.
  if (current?.state === 'open' && current.atMs <= nowMs) return;
  builder.updateMemberTransient(memberId, { challenge: { state: 'open', atMs: nowMs } });
  extendSession(builder, member);
}

/** An answer counts for a limited time, because the member can still stop afterwards. */
function hasAnswered(builder: DecisionBuilder, member: Member): boolean {
  const { challenge } = builder.transientOf(member.memberId);
  return (
    challenge?.state === 'answered' &&
    presenceIn(builder, member) !== 'closed' &&
    isWithin(challengeMs(builder), challenge.atMs, builder.context.nowMs)
  );
}

function hasFailedChallenge(builder: DecisionBuilder, { memberId }: Member): boolean {
  const { challenge } = builder.transientOf(memberId);
  const { nowMs, ownDelayMs } = builder.context;
  const timeoutMs = challengeMs(builder);
  return (
    challenge?.state === 'open' &&
    nowMs - challenge.atMs >= timeoutMs + (ownDelayMs?.(timeoutMs) ?? 0)
  );
}

function challengeMs({ context }: DecisionBuilder): number {
  return INTERVALS.reconnection * context.settings.heartbeatIntervalMs;
}

function presenceIn(builder: DecisionBuilder, member: Member): Presence {
  return presenceOf(member, builder.transientOf(member.memberId));
}
