/** Diagnoses which members a group is waiting for, and why. */

import { predecessorKey, rebalanceKey, sessionKey } from '../../../../actors/shard/shard-timers.ts';
import type { Wait as RecordedWait } from '../../../../machines/explain/events.ts';
import { type metHolds, sliceOf } from '../../../../machines/handover/holds.ts';
import { findLateWriteRisk } from '../../../../machines/membership/late-writes.ts';
import type { Hold } from '../../../../machines/model/handover.ts';
import { byCodeUnits } from '../../../../machines/model/ids.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { presenceOf } from '../../../../machines/model/presence.ts';
import { sameTasksByRole, taskKeys } from '../../../../machines/model/task-list.ts';
import { ROLES } from '../../../../machines/model/tasks.ts';
import { flooredIntervalMs } from '../../../../machines/model/timing.ts';
import { hasUnloggedStore } from '../../../../machines/state/reported-stores.ts';
import { isStandbyOptional } from '../../../../machines/state/takeover-timeout.ts';
import { takeoverTimeoutOf } from '../../../../machines/takeover/false-removals.ts';
import { statefulTasksOf } from '../../../../machines/takeover/remove-process.ts';
import { deferralRemainingMs } from '../../../../machines/warmup/defer-replicas.ts';
import { generatedIdsIn, withNames } from '../../../history/member-names.ts';
import { waitText } from '../../../history/wait-text.ts';
import { formatCount } from '../../../lib/format.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { findHolds } from '../../holds.ts';
import { PendingTasks } from '../../pending-tasks.ts';
import { countAllRoles, countHeld } from '../views/members.ts';
import {
  type Context,
  type Draft,
  duration,
  LISTED_MAX,
  named,
  reportDelayMs,
  who,
} from './finding.ts';
import { holdFindings, THREAD_OVERDUE_MS, threadAdvice } from './hold-findings.ts';
import {
  falseRemoval,
  statelessAdvice,
  takeoverCondition,
  takeoverOutlook,
} from './takeover-outlook.ts';

const HEARTBEAT_GRACE_MIN_MS = 2_000;

/**
 * A member that will be removed in `remainingMs` unless it sends a heartbeat (`silent`), rejoins
 * (`away`) or releases its tasks (`revoking`).
 */
type Wait = {
  readonly reason: 'silent' | 'away' | 'revoking';
  readonly member: Member;
  readonly elapsedMs: number;
  readonly remainingMs: number;
};

/** @param holdsFor The default is the holds that each member's next heartbeat would meet now. */
export function* memberFindings(
  context: Context,
  holdsFor?: typeof metHolds,
): Work<readonly (Draft | undefined)[]> {
  const { group, transient } = context;
  const waits: Wait[] = [];
  const behind: Member[] = [];
  const disconnected = disconnectedMembers(context);
  for (const member of group.members.values()) {
    const wait = waitFor(member, context);
    if (wait !== undefined) waits.push(wait);
    else if (member.state !== 'stable' || member.memberEpoch !== group.assignmentEpoch)
      behind.push(member);
    yield;
  }
  waits.sort((a, b) => a.remainingMs - b.remainingMs);
  behind.sort((a, b) => byCodeUnits(a.memberId, b.memberId));
  const holds = yield* findHolds({ group, transient, context }, holdsFor);
  // Another finding says more about a member that is silent or away.
  const absent = new Set(
    waits.flatMap(({ reason, member }) => (reason === 'revoking' ? [] : member.memberId)),
  );
  const select = (reason: Wait['reason']) => waits.filter((wait) => wait.reason === reason);
  const isDrained = ({ member }: Wait): boolean =>
    group.drainMarks.has(member.memberId) && countHeld(member).active === 0;
  return [
    disconnection(disconnected, context),
    silence(
      select('silent').filter(({ member }) => !disconnected.includes(member)),
      context,
    ),
    absence(
      select('away').filter((wait) => !isDrained(wait)),
      context,
    ),
    drainedAbsence(select('away').filter(isDrained), context),
    falseRemoval(context),
    revocation(select('revoking'), context),
    ...(yield* holdFindings([...holds.values()].flat(), absent, context)),
    ...(group.state === 'Reconciling' ? yield* handovers(behind, holds, context) : []),
  ];
}

function waitFor(
  member: Member,
  { group, transient, timers, settings }: Context,
): Wait | undefined {
  const session = sessionKey(group.groupId, member.memberId);
  const elapsedMs = timers.elapsedMs(session) ?? 0;
  const expiresInMs = Math.min(
    timers.remainingMs(session) ?? 0,
    timers.remainingMs(predecessorKey(group.groupId, member.memberId)) ?? Number.POSITIVE_INFINITY,
  );
  const state = transient.members.get(member.memberId);
  const presence = presenceOf(
    member,
    state,
    elapsedMs > silenceThresholdMs({ settings, transient }),
  );
  if (presence === 'left') return { reason: 'away', member, elapsedMs, remainingMs: expiresInMs };
  // The timer is absent only while the end of the revocation is being committed.
  const fencedInMs =
    member.state === 'unrevokedTasks'
      ? timers.remainingMs(rebalanceKey(group.groupId, member.memberId))
      : undefined;
  if (presence === 'overdue') {
    return {
      reason: 'silent',
      member,
      elapsedMs,
      remainingMs: Math.min(expiresInMs, fencedInMs ?? expiresInMs),
    };
  }
  if (fencedInMs === undefined) return undefined;
  return {
    reason: 'revoking',
    member,
    elapsedMs: member.rebalanceTimeoutMs - fencedInMs,
    remainingMs: fencedInMs,
  };
}

/**
 * Returns how long a member may go without a heartbeat before it is reported as silent. This is
 * normally two heartbeat intervals, but less if the session timeout is short.
 */
export function silenceThresholdMs({
  settings,
  transient,
}: Pick<Context, 'settings' | 'transient'>): number {
  const { sessionTimeoutMs, takeoverTimeoutMs } = settings;
  // With a takeover timeout, members that wait for their topics have a longer interval.
  const heartbeatIntervalMs =
    takeoverTimeoutMs > 0 && transient.configured?.problem !== undefined
      ? flooredIntervalMs(settings)
      : settings.heartbeatIntervalMs;
  const graceMs = Math.max(heartbeatIntervalMs, HEARTBEAT_GRACE_MIN_MS);
  return heartbeatIntervalMs + Math.min(graceMs, (sessionTimeoutMs - heartbeatIntervalMs) / 2);
}

/** Returns the members of the process that has closed its connections and may have died. */
function disconnectedMembers({ group, transient }: Context): readonly Member[] {
  const memberIds = transient.connectionLoss?.suspect?.memberIds ?? [];
  const members = memberIds.flatMap((memberId) => group.members.get(memberId) ?? []);
  const hasReturned = members.some(
    ({ memberId }) => transient.members.get(memberId)?.connection?.state === 'open',
  );
  return hasReturned ? [] : members;
}

function disconnection(members: readonly Member[], context: Context): Draft | undefined {
  const { group, transient, timers, names, nowMs } = context;
  const suspect = transient.connectionLoss?.suspect;
  if (members[0] === undefined || suspect === undefined) return undefined;
  const { processId, memberId } = members[0];
  const name = names.processes.nameOf(processId);
  const { heirProcessIds } = suspect;
  // The default timeout moves no task that the disconnect timeout has found unprotected.
  const isUnprotected = context.settings.takeoverTimeoutMs === 0 && suspect.isUnprotected === true;
  const takeover = isUnprotected ? undefined : takeoverOutlook(processId, context);
  const needsStandbys = members.some(
    ({ assigned, pendingRevocation }) =>
      assigned.active.length + pendingRevocation.active.length > 0,
  );
  const lacksStandbys =
    needsStandbys && heirProcessIds.size === 0 && !isStandbyOptional(group, context.settings);
  // Either rule can remove the process, and the takeover timeout also applies to static members.
  const isTakenOver = takeover !== undefined && takeover.obstacle === undefined;
  const risk = findLateWriteRisk(members, { group, transient, context });
  const expected = suspect.obstacle ?? (lacksStandbys ? undefined : risk);
  const refusal = isTakenOver ? undefined : expected && (takeover?.obstacle ?? expected);
  const obstacle = refusal ?? (lacksStandbys ? 'no standby can take over' : undefined);
  const deadlineMs = Math.min(
    risk === undefined && suspect.obstacle === undefined ? suspect.deadlineMs : Infinity,
    isTakenOver ? nowMs + takeover.remainingMs : Infinity,
  );
  const wouldStandbyHelp =
    lacksStandbys &&
    !hasUnloggedStore(group, context.settings) &&
    deferralRemainingMs(context, context) === 0 &&
    members.every(({ instanceId }) => instanceId === null) &&
    statefulTasksOf(members, transient.configured).length > 0;
  const standbyAdvice =
    risk === undefined
      ? ' With a standby, its tasks would move sooner.'
      : ' With a standby, its tasks would move sooner under exactly-once, or if streams.disconnect.timeout.ms is set.';
  const mentioned = generatedIdsIn(obstacle ?? '').map((id) => names.refOf(id));
  const expiresInMs = timers.remainingMs(sessionKey(group.groupId, memberId)) ?? 0;
  const remainingMs = obstacle === undefined ? Math.max(0, deadlineMs - nowMs) : expiresInMs;
  const outcome =
    obstacle === undefined
      ? `it is removed in ${duration(remainingMs)}${needsStandbys ? takeoverCondition(context) : ''}`
      : `it stays until its session ends in ${duration(remainingMs)}, because ${withNames(obstacle, mentioned)}`;
  const wait = { reason: 'disconnected', names: [name], tasks: countActive(members) } as const;
  return {
    kind: 'disconnectedProcess',
    severity: 'warning',
    text: `${waitText(wait)}; ${outcome}`,
    waits: [wait],
    advice: `Check whether the process has crashed, has ended on an uncaught exception, or has stopped without leaving the group.${wouldStandbyHelp ? standbyAdvice : statelessAdvice(processId, context)}`,
    members,
    tasks: activeTasks(members),
    remainingMs,
  };
}

function silence(waits: readonly Wait[], context: Context): Draft | undefined {
  const [first] = waits;
  if (first === undefined) return undefined;
  const members = waits.map(({ member }) => member);
  const [has, holds] = waits.length === 1 ? ['has', 'holds'] : ['have', 'hold'];
  const silentMs = waits.reduce(
    (least, { elapsedMs }) => Math.min(least, elapsedMs),
    first.elapsedMs,
  );
  // The process that fell silent first may have a doubled timeout.
  const view = { group: context.group, transient: context.transient, context };
  const orderOf = (wait: Wait): number => wait.remainingMs + takeoverTimeoutOf(view, [wait.member]);
  const next = waits.reduce((best, wait) => (orderOf(wait) < orderOf(best) ? wait : best));
  const takeover = takeoverOutlook(next.member.processId, context);
  const isTakenOver = takeover !== undefined && takeover.obstacle === undefined;
  const remainingMs = Math.min(first.remainingMs, isTakenOver ? takeover.remainingMs : Infinity);
  let condition = '';
  if (remainingMs < first.remainingMs) condition = takeoverCondition(context);
  else if (takeover?.obstacle !== undefined)
    condition = `, and stays beyond the takeover timeout because ${takeover.obstacle}`;
  const tasks = countActive(members);
  return {
    kind: 'silentMember',
    severity: 'warning',
    waits: [{ reason: 'silent', ...named(members, context), tasks }],
    text: `${who(members, context)} ${has} sent no heartbeat for ${duration(silentMs)} and ${holds} ${formatCount(tasks, 'active task')}; ${firstOf(waits)} is removed in ${duration(remainingMs)}${condition}`,
    advice: `Check whether the instance has crashed, is paused or cannot reach the coordinator.${statelessAdvice(first.member.processId, context)}`,
    members,
    tasks: activeTasks(members),
    remainingMs,
  };
}

function absence(waits: readonly Wait[], context: Context): Draft | undefined {
  const [first] = waits;
  if (first === undefined) return undefined;
  const members = waits.map(({ member }) => member);
  const wait = { reason: 'away', ...named(members, context), tasks: countActive(members) } as const;
  return {
    kind: 'staticMemberAway',
    severity: 'warning',
    waits: [wait],
    text: `${waitText(wait)}; ${firstOf(waits)} is removed in ${duration(first.remainingMs)}`,
    advice:
      'A static member keeps its tasks while it is away, and no other member processes them. Restart it with the same group.instance.id.',
    members,
    tasks: activeTasks(members),
    remainingMs: first.remainingMs,
  };
}

function drainedAbsence(waits: readonly Wait[], context: Context): Draft | undefined {
  const [first] = waits;
  if (first === undefined) return undefined;
  const members = waits.map(({ member }) => member);
  const wait = { reason: 'drained', ...named(members, context) } as const;
  return {
    kind: 'drained',
    severity: 'info',
    waits: [wait],
    text: `${waitText(wait)}; ${firstOf(waits)} is removed in ${duration(first.remainingMs)}`,
    members,
    remainingMs: first.remainingMs,
  };
}

function revocation(waits: readonly Wait[], context: Context): Draft | undefined {
  const [first] = waits;
  if (first === undefined) return undefined;
  const members = waits.map(({ member }) => member);
  const count = members.reduce((sum, member) => sum + countAllRoles(member.pendingRevocation), 0);
  const overdue = waits.flatMap(({ member, elapsedMs, remainingMs }) => {
    const lateMs = elapsedMs - THREAD_OVERDUE_MS;
    const isLate = lateMs >= 0 && lateMs >= reportDelayMs(member.memberId, context);
    return isLate || elapsedMs >= remainingMs ? member : [];
  });
  const isOverdue = overdue.length > 0;
  const wait = { reason: 'revocation', ...named(members, context), tasks: count } as const;
  return {
    kind: 'revocation',
    severity: isOverdue ? 'warning' : 'info',
    waits: [wait],
    text: `${waitText(wait)}; ${firstOf(waits)} is fenced in ${duration(first.remainingMs)}`,
    advice: isOverdue ? threadAdvice(overdue, context) : undefined,
    members,
    tasks: members
      .slice(0, LISTED_MAX)
      .flatMap(({ pendingRevocation }) =>
        ROLES.flatMap((role) => taskKeys(pendingRevocation[role], LISTED_MAX)),
      ),
    remainingMs: first.remainingMs,
  };
}

/**
 * Reports the members that are not reconciled yet. One finding covers those that wait for another
 * member to release tasks. The other covers those that only need to send their next heartbeat.
 */
function* handovers(
  behind: readonly Member[],
  holds: ReadonlyMap<string, readonly Hold[]>,
  context: Context,
): Work<readonly (Draft | undefined)[]> {
  const { blocked, holderIds, tasks } = yield* findBlocked(behind, context);
  const holders = Array.from(holderIds, (memberId) => ({ memberId }));
  const due: Member[] = [];
  const changing: Member[] = [];
  for (const member of behind) {
    if (!blocked.has(member) && !holds.has(member.memberId)) {
      due.push(member);
      if (!sameTasksByRole(member.assigned, sliceOf({ ...context, context }, member)))
        changing.push(member);
    }
    yield;
  }
  const release: Draft = {
    kind: 'release',
    severity: 'info',
    text: `waiting for ${who(holders, context)} to release ${formatCount(tasks.size, 'task')} to ${who([...blocked], context)}`,
    members: [...holders, ...[...blocked].filter(({ memberId }) => !holderIds.has(memberId))],
    tasks: [...tasks],
    // A holder may not have been asked yet. If it is the cause, another wait names it.
    waits: [{ reason: 'release', ...named([...blocked], context), tasks: tasks.size }],
  };
  const heartbeat: Draft = {
    kind: 'heartbeat',
    severity: 'info',
    text: waitText({ reason: 'heartbeat', ...named(due, context) }),
    waits: [heartbeatWait(due, changing, context)],
    members: due,
  };
  return [blocked.size > 0 ? release : undefined, due.length > 0 ? heartbeat : undefined];
}

/**
 * Names the members whose tasks change. The others only move to the new epoch, and a wait that counted
 * them would change with each of their heartbeats. So it names them once a single process remains.
 */
function heartbeatWait(
  due: readonly Member[],
  changing: readonly Member[],
  context: Context,
): RecordedWait {
  if (changing.length > 0) return { reason: 'heartbeat', ...named(changing, context) };
  const [processId, ...others] = new Set(due.map((member) => member.processId));
  if (processId === undefined || others.length > 0) return { reason: 'members' };
  return { reason: 'heartbeat', names: [context.names.processes.nameOf(processId)] };
}

function* findBlocked(
  behind: readonly Member[],
  { group, transient }: Context,
): Work<{ blocked: Set<Member>; holderIds: Set<string>; tasks: Set<string> }> {
  const found = {
    blocked: new Set<Member>(),
    holderIds: new Set<string>(),
    tasks: new Set<string>(),
  };
  const waiting = behind.filter(({ state }) => state === 'unreleasedTasks');
  if (waiting.length === 0) return found;
  const pending = new PendingTasks(group, transient, []);
  for (const member of group.members.values()) {
    pending.addOwner(member);
    yield;
  }
  for (const member of waiting) {
    for (const { task, heldBy } of pending.blockedTasks(member)) {
      for (const { memberId } of heldBy) {
        found.blocked.add(member);
        found.holderIds.add(memberId);
        found.tasks.add(task);
      }
    }
    yield;
  }
  return found;
}

function firstOf(waits: readonly Wait[]): string {
  return waits.length === 1 ? 'it' : 'the first';
}

function countActive(members: readonly Member[]): number {
  return members.reduce((sum, member) => sum + countHeld(member).active, 0);
}

function activeTasks(members: readonly Member[]): readonly string[] {
  return members
    .slice(0, LISTED_MAX)
    .flatMap(({ assigned, pendingRevocation }) => [
      ...taskKeys(pendingRevocation.active, LISTED_MAX),
      ...taskKeys(assigned.active, LISTED_MAX),
    ]);
}
