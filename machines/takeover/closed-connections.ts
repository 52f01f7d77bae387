/**
 * Removes the members of a process that has died, without waiting for their session timeout. The
 * operating system closes the connections of a killed process, whereas a live client reconnects and
 * sends a heartbeat. See docs/internals/protocol.md#closed-connections.
 *
 * A false removal is an outage, so every doubt leaves the members to their session timeout. In
 * particular, processes that lose their connections together point to the network. A group therefore
 * has at most one suspect.
 */

import { findLateWriteRisk } from '../membership/late-writes.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { GroupEntry } from '../model/group.ts';
import { NOTE } from '../model/line-facts.ts';
import { isClosedByClient } from '../model/presence.ts';
import type { Reachability } from '../model/reachability.ts';
import {
  disconnectTimeoutOf,
  hasMissedHeartbeat,
  INTERVALS,
  liveSilenceMaxMs,
  MEASUREMENT_LEAD_MS,
  SUSPECT_CHECK_INTERVAL_MS,
} from '../model/timing.ts';
import type { ConnectionLoss, Suspect } from '../model/transient-state.ts';
import type { Client } from '../state/commands.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { findHeirs, removeProcess } from './remove-process.ts';
import {
  findTaskObstacle,
  findUnloggedStore,
  HAS_STATIC_MEMBER,
  type Reason,
} from './takeover-obstacles.ts';
import { examineTasks, UNEXAMINED } from './task-protection.ts';

/** The end of a connection on which a member has sent heartbeats. */
export type ClosedConnection = {
  readonly memberId: string;
  readonly connectionId: number;
  /** False if Headgate closed the connection, or if it is unknown who did. */
  readonly isClosedByClient: boolean;
};

const NO_RESPONSE = { kind: 'response', value: undefined } as const;

/** Records the connection of a heartbeat that did not arrive on the member's previous one. */
export function recordConnection(
  builder: DecisionBuilder,
  memberId: string,
  { connectionId: id }: Client,
): void {
  const connection = id === undefined ? undefined : ({ id, state: 'open' } as const);
  builder.updateMemberTransient(memberId, { connection });
}

/** Records a closed connection, and starts the countdown if it was the last of its process. */
export function decideConnectionClosed(
  entry: GroupEntry | undefined,
  { memberId, connectionId, isClosedByClient }: ClosedConnection,
  { silenceMs }: Reachability,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const member = entry?.group?.members.get(memberId);
  if (entry === undefined || member === undefined || hasTemporarilyLeft(member)) return undefined;
  const builder = new DecisionBuilder(entry, context);
  if (builder.transientOf(memberId).connection?.id !== connectionId) return undefined;
  const { settings, nowMs } = context;
  // A close that follows a silence is a request timeout or an idle timeout, and no sign of death.
  const isAbrupt = isClosedByClient && silenceMs(memberId) <= liveSilenceMaxMs(settings);
  builder.updateMemberTransient(memberId, {
    connection: { id: connectionId, state: isAbrupt ? 'closedByClient' : 'lost', endedAtMs: nowMs },
  });
  const { processId } = member;
  const previous = builder.transient.connectionLoss;
  const isShared =
    previous !== undefined &&
    nowMs - previous.atMs < disconnectTimeoutOf(settings) &&
    (previous.isShared || previous.processId !== processId);
  const isEnabled = settings.disconnectTimeoutMs >= 0;
  const suspect = isEnabled && !isShared ? findSuspect(builder, processId, silenceMs) : undefined;
  watch(builder, { processId, atMs: nowMs, isShared, suspect });
  return builder.build(NO_RESPONSE);
}

/**
 * Checks the group's suspect, and removes its members once the deadline has passed and nothing
 * stands in the way. The checks continue until then, or until a member returns or expires.
 */
export function decideSuspectCheck(
  entry: GroupEntry | undefined,
  reachability: Reachability,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const loss = entry?.transient.connectionLoss;
  if (entry?.group === undefined || loss?.suspect === undefined) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const { nowMs, settings } = context;
  const { suspect } = loss;
  const memberIds = suspect.memberIds.filter((memberId) => builder.hasMember(memberId));
  const isSuspected =
    settings.disconnectTimeoutMs >= 0 &&
    !isFrozen(entry.group) &&
    memberIds.length > 0 &&
    memberIds.every((memberId) => isClosedByClient(builder.transientOf(memberId)));
  if (!isSuspected) {
    watch(builder, { ...loss, suspect: undefined });
    return builder.build(NO_RESPONSE);
  }
  // No client could reconnect while this process stalled, so that time does not count. The same
  // correction absorbs a step of the wall clock.
  const lateMs = nowMs - suspect.checkAtMs;
  const deadlineMs =
    suspect.deadlineMs + (Math.abs(lateMs) > SUSPECT_CHECK_INTERVAL_MS ? lateMs : 0);
  const members = memberIds.map((memberId) => builder.member(memberId));
  // The tasks are examined before the deadline too, so that their changelogs are measured by then.
  const isNear = deadlineMs - nowMs <= MEASUREMENT_LEAD_MS;
  const protection = isNear
    ? examineTasks(builder, members, (id) => id !== loss.processId)
    : UNEXAMINED;
  if (nowMs < deadlineMs) {
    watch(builder, { ...loss, suspect: { ...suspect, deadlineMs } });
    return builder.build(NO_RESPONSE);
  }
  const text = findConnectionObstacle(
    builder,
    loss.processId,
    { ...suspect, memberIds },
    reachability,
  );
  // The risk of late writes comes last, because its text says that a setting would remove the process.
  const taskObstacle = findTaskObstacle({ members, protection }, builder);
  const obstacle = toReason(text) ?? taskObstacle ?? toReason(findLateWriteRisk(members, builder));
  if (obstacle === undefined) {
    watch(builder, { ...loss, suspect: undefined });
    const cause = `its process closed its connections and did not reconnect within ${disconnectTimeoutOf(settings)} ms`;
    removeProcess(builder, 'DISCONNECTED', new Map(memberIds.map((memberId) => [memberId, cause])));
  } else {
    if (suspect.obstacle === undefined) {
      builder.explain(
        `Process ${loss.processId} has disconnected but stays, because ${obstacle.text}`,
        obstacle.task === undefined ? NOTE : { kind: 'note', tasks: [obstacle.task] },
      );
    }
    const findings = { obstacle: obstacle.text, isUnprotected: taskObstacle !== undefined };
    watch(builder, { ...loss, suspect: { ...suspect, deadlineMs, ...findings } });
  }
  return builder.build(NO_RESPONSE);
}

function toReason(text: string | undefined): Reason | undefined {
  return text === undefined ? undefined : { text };
}

/** Stores the loss, and schedules the next check if it has a suspect. */
function watch(builder: DecisionBuilder, loss: ConnectionLoss): void {
  const { nowMs } = builder.context;
  let { suspect } = loss;
  if (suspect !== undefined) {
    const remainingMs = suspect.deadlineMs - nowMs;
    const delayMs =
      remainingMs > 0
        ? Math.min(remainingMs, SUSPECT_CHECK_INTERVAL_MS)
        : SUSPECT_CHECK_INTERVAL_MS;
    builder.addEffect({ type: 'armSuspectCheck', delayMs });
    suspect = { ...suspect, checkAtMs: nowMs + delayMs };
  }
  builder.updateTransient({ connectionLoss: { ...loss, suspect } });
}

/**
 * Suspects a process that has closed the connections of all its members. A static member keeps its
 * whole session, as does any member of a group with an unmovable store without a changelog. The deadline of
 * such a process only tells the heirs when to send a heartbeat.
 */
function findSuspect(
  builder: DecisionBuilder,
  processId: string,
  silenceMs: Reachability['silenceMs'],
): Suspect | undefined {
  const { group, transient, context } = builder;
  const members = membersOfProcess(group, processId);
  if (!members.every(({ memberId }) => isClosedByClient(builder.transientOf(memberId))))
    return undefined;
  const memberIds = members.map(({ memberId }) => memberId);
  const isStatic = members.some(({ instanceId }) => instanceId !== null);
  const obstacle = isStatic ? HAS_STATIC_MEMBER : findUnloggedStore(builder);
  const timeoutMs =
    obstacle !== undefined
      ? context.settings.sessionTimeoutMs - Math.min(...memberIds.map(silenceMs))
      : disconnectTimeoutOf(context.settings);
  return {
    memberIds,
    heirProcessIds: findHeirs(group, members),
    membersAtClose: transient.members,
    deadlineMs: context.nowMs + timeoutMs,
    checkAtMs: context.nowMs,
    obstacle,
  };
}

/** Returns why the suspect may be alive and merely unable to reconnect, if there is a reason. */
function findConnectionObstacle(
  builder: DecisionBuilder,
  processId: string,
  { memberIds, membersAtClose }: Suspect,
  { silenceMs, msSinceAnyBrokerDown }: Reachability,
): string | undefined {
  const { settings } = builder.context;
  if (memberIds.some((memberId) => builder.member(memberId).instanceId !== null))
    return HAS_STATIC_MEMBER;
  if (msSinceAnyBrokerDown < disconnectTimeoutOf(settings))
    return 'the cluster was not fully reachable';
  // A heartbeat that is rejected or rolled back extends the session, but records no connection.
  if (memberIds.some((memberId) => !hasMissedHeartbeat(silenceMs(memberId), settings)))
    return 'it may still be sending heartbeats';
  // A witness must have been heard since the close, however short the disconnect timeout is.
  const witnessSilenceMaxMs = Math.min(
    liveSilenceMaxMs(settings),
    disconnectTimeoutOf(settings) - INTERVALS.grace * settings.heartbeatIntervalMs,
  );
  let hasWitness = false;
  for (const member of builder.group.members.values()) {
    const { memberId } = member;
    const { connection } = builder.transientOf(memberId);
    if (member.processId === processId || connection === undefined) continue;
    if (connection.state !== 'open') return `${memberId} has lost its connection too`;
    hasWitness ||=
      connection.id === membersAtClose.get(memberId)?.connection?.id &&
      silenceMs(memberId) <= witnessSilenceMaxMs;
  }
  return hasWitness ? undefined : 'no other process has stayed connected';
}
