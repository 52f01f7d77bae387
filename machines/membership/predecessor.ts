/**
 * A client does not leave if it crashes, closes with REMAIN_IN_GROUP or uses the classic protocol.
 * When its process restarts, the old members are removed, so that their tasks do not stand still
 * until their sessions expire.
 */

import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { isClosedByClient } from '../model/presence.ts';
import { isFirstThread, isSameInstance } from '../model/stream-thread.ts';
import { disconnectTimeoutOf, INTERVALS } from '../model/timing.ts';
import type { Client, HeartbeatRequest } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { abandonTransaction } from './abandoned-transaction.ts';
import { findLateWriteRisk } from './late-writes.ts';
import { removeMember } from './remove-member.ts';
import { leaveTemporarily } from './static-member.ts';

/** Returns the disconnected classic members that have the process id of a streams member. */
export function findPredecessors(
  { members }: Group,
  successor: Member,
  disconnectedMemberIds: readonly string[],
): Member[] {
  if (successor.classic !== undefined) return [];
  return disconnectedMemberIds.flatMap((memberId) => {
    const member = members.get(memberId);
    if (member?.classic === undefined || member.processId !== successor.processId) return [];
    // A static member is replaced by its own successor, which keeps its tasks.
    return member.instanceId !== null && successor.instanceId !== null ? [] : [member];
  });
}

/**
 * Removes a predecessor in the decision that has just added its successor. A rejected join therefore
 * removes no member, and the group is never empty.
 *
 * Only one is removed. Otherwise the first thread of a process would start an assignment that gives
 * the tasks of its other threads, which are about to join, to other processes.
 *
 * @returns The reasons to bump the group epoch.
 */
export function removePredecessor(
  builder: DecisionBuilder,
  successor: Member,
  { disconnectedMemberIds = [] }: HeartbeatRequest,
  client: Client,
): string[] {
  const [predecessor] = findPredecessors(builder.group, successor, disconnectedMemberIds);
  if (predecessor === undefined) return supersedeThread(builder, successor, client);
  removeMember(builder, predecessor.memberId, { type: 'REPLACED' });
  return [`it replaces classic member ${predecessor.memberId} of the same process`];
}

/**
 * A Java client's id names its stream thread, so a second member with the same process id and client
 * id is the thread's next run. It could also be a process with a copy of the state directory, so a
 * member that may still be connected has two heartbeat intervals in which to show that it is alive.
 */
function supersedeThread(builder: DecisionBuilder, successor: Member, client: Client): string[] {
  const { behaviour, settings } = builder.context;
  if (!behaviour.restartRemovesMember || client.connectionId === undefined) return [];
  let closedId: string | undefined;
  for (const member of membersOfProcess(builder.group, successor.processId)) {
    const { memberId } = member;
    if (!mayPrecede(member, successor)) continue;
    if (member.clientId !== successor.clientId) {
      watchOtherThread(builder, member, successor);
      continue;
    }
    const silenceMs = INTERVALS.reconnection * settings.heartbeatIntervalMs;
    if (closedId === undefined && isClosedByClient(builder.transientOf(memberId)))
      closedId = memberId;
    else builder.addEffect({ type: 'armPredecessor', memberId, silenceMs });
  }
  if (closedId === undefined) return [];
  removeMember(builder, closedId, { type: 'REPLACED', hasCrashed: true });
  return [`it replaces ${closedId}, whose process has restarted`];
}

/**
 * Records the temporary leave that a static member did not send before it closed its connection, so that
 * its successor can replace it. One with another process id may be a duplicate beside a live holder,
 * which therefore has the disconnect timeout in which to reconnect, or its session if its writes could
 * arrive late.
 *
 * @returns Whether the instance id was released.
 */
export function releaseCrashedHolder(
  builder: DecisionBuilder,
  holder: Member,
  successorProcessId: string | null,
): boolean {
  const { settings, nowMs, ownDelayMs } = builder.context;
  if (successorProcessId !== holder.processId) {
    const { endedAtMs = nowMs } = builder.transientOf(holder.memberId).connection ?? {};
    const timeoutMs = disconnectTimeoutOf(settings);
    const hasTimedOut = nowMs - endedAtMs >= timeoutMs + (ownDelayMs?.(timeoutMs) ?? 0);
    if (settings.disconnectTimeoutMs < 0 || !hasTimedOut) return false;
    if (findLateWriteRisk([holder], builder) !== undefined) return false;
  }
  abandonTransaction(builder, holder);
  leaveTemporarily(builder, holder);
  builder.explain(
    `${holder.memberId} closed its connection without leaving, and instance ${holder.instanceId} has restarted`,
  );
  return true;
}

/** Journals why {@link releaseCrashedHolder} will wait beyond the disconnect timeout, if it will. */
export function explainCrashedHolder(
  builder: DecisionBuilder,
  holder: Member,
  successorProcessId: string | null,
): void {
  if (successorProcessId === holder.processId || builder.context.settings.disconnectTimeoutMs < 0)
    return;
  const risk = findLateWriteRisk([holder], builder);
  if (risk === undefined) return;
  builder.explain(
    `Another process has the instance id of ${holder.memberId}, which has disconnected but stays, because ${risk}`,
  );
}

/** Returns the members that the join of a Java thread would supersede. */
export function findSupersededMembers(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  { clientId }: Client,
): Member[] {
  const { processId } = request;
  if (!builder.context.behaviour.restartRemovesMember || processId === null) return [];
  return membersOfProcess(builder.group, processId).filter(
    (member) => member.clientId === clientId && mayPrecede(member, request),
  );
}

function mayPrecede(member: Member, successor: Pick<Member, 'memberId'>): boolean {
  return (
    member.memberId !== successor.memberId &&
    member.instanceId === null &&
    member.classic === undefined
  );
}

/**
 * The last run may have had threads whose numbers do not return, because it added or replaced some.
 * One that has closed its connection is removed after the disconnect timeout, but not before the new
 * run's other threads have had time to join. A live process can start a new thread 1 too, so the thread
 * keeps its session if its writes could arrive late.
 */
function watchOtherThread(builder: DecisionBuilder, member: Member, successor: Member): void {
  const { settings } = builder.context;
  const { memberId } = member;
  const mayHaveRestarted = isFirstThread(successor) && isSameInstance(member, successor);
  if (
    !mayHaveRestarted ||
    settings.disconnectTimeoutMs < 0 ||
    !isClosedByClient(builder.transientOf(memberId))
  )
    return;
  const risk = findLateWriteRisk([member], builder);
  if (risk !== undefined) {
    builder.explain(`${memberId} has disconnected but stays, because ${risk}`);
    return;
  }
  const [silenceMs, minDelayMs] = [disconnectTimeoutOf(settings), settings.heartbeatIntervalMs];
  builder.addEffect({ type: 'armPredecessor', memberId, silenceMs, minDelayMs });
}
