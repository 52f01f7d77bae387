/**
 * Lists the holds, which keep a member from reconciling to its slice after the plan is made. The
 * decision and every explanation of it read them here. `refine.ts` defines the terms.
 */

import { isReconciledTo } from '../assignment/reconcile.ts';
import { handoverTransition } from '../charts/handover-machine.ts';
import type { Hold, MemberHoldReason } from '../model/handover.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { sameTasks, sameTasksByRole, subtractTasks, unionTasks } from '../model/task-list.ts';
import {
  NO_TASKS,
  NO_TASKS_BY_ROLE,
  ROLES,
  type TaskList,
  type TasksByRole,
} from '../model/tasks.ts';
import { hasMissedHeartbeat, isWithin, PROMOTION_MS } from '../model/timing.ts';
import { frozenAssignment } from '../warmup/intermediate.ts';
import { latestTasksOf } from './receivers.ts';
import { roleChangeEndMs } from './role-changes.ts';
import { protectsHandovers, taskHolds } from './task-holds.ts';
import type { HandoverView, HeartbeatFacts } from './view.ts';

type Rule = (view: HandoverView, member: Member, facts: HeartbeatFacts) => readonly Hold[];

export const NO_HOLDS: readonly Hold[] = [];

/** The first rule that finds a hold decides. */
const RULES: readonly Rule[] = [
  epochUnconfirmed,
  roleChangePending,
  taskHolds,
  standbysLater,
  promotionPending,
];

/** @param facts The default is the member's next heartbeat, if it has nothing new to report. */
export function holdsOf(
  view: HandoverView,
  member: Member,
  facts: HeartbeatFacts = quietHeartbeat(view, member),
): readonly Hold[] {
  if (isReconciledTo(member, view.group.assignmentEpoch)) return NO_HOLDS;
  for (const rule of RULES) {
    const holds = rule(view, member, facts);
    if (holds.length > 0) return holds;
  }
  return NO_HOLDS;
}

/**
 * Returns the holds that a member's latest heartbeat met, which the history records. `holdsOf` is no
 * substitute: a receiver that is always late can be live at most times, yet silent at each heartbeat of
 * the holder. The holds lapse with their epoch, and when the member misses a heartbeat.
 */
export function metHolds(view: HandoverView, member: Member): readonly Hold[] {
  const { group, transient, context } = view;
  const heard = transient.members.get(member.memberId)?.heard;
  const haveLapsed =
    heard?.epoch !== group.assignmentEpoch ||
    isReconciledTo(member, group.assignmentEpoch) ||
    hasMissedHeartbeat(context.nowMs - heard.atMs, context.settings);
  return haveLapsed ? NO_HOLDS : heard.holds;
}

export function sameHolds(a: readonly Hold[], b: readonly Hold[]): boolean {
  const isSame = ({ reason, memberId, tasks }: Hold, other: Hold | undefined): boolean =>
    reason === other?.reason && memberId === other.memberId && sameTasks(tasks, other.tasks);
  return a.length === b.length && a.every((hold, index) => isSame(hold, b[index]));
}

/** Until the epoch's first heartbeat has derived the plan, no task is known to move. */
export function sliceOf(view: HandoverView, { memberId, assigned }: Member): TasksByRole {
  const target = view.group.targets.get(memberId);
  if (target === undefined || !view.context.behaviour.warmups) return target ?? NO_TASKS_BY_ROLE;
  const frozen = frozenAssignment(view);
  return frozen === undefined ? assigned : (frozen.refinement.slices.get(memberId) ?? target);
}

function quietHeartbeat(view: HandoverView, member: Member): HeartbeatFacts {
  return {
    slice: sliceOf(view, member),
    owned: undefined,
    isUnconfirmed: false,
    isJavaClient: isJavaClient(view.transient.members.get(member.memberId)),
    isJoin: member.memberEpoch === JOIN_EPOCH,
  };
}

/** The task lists of such a heartbeat predate the member's assignment, so they release nothing. */
function epochUnconfirmed(_: HandoverView, member: Member, facts: HeartbeatFacts): readonly Hold[] {
  return facts.isUnconfirmed ? hold('epochUnconfirmed', member, NO_TASKS) : NO_HOLDS;
}

/** A second assignment would close a task that the member is still opening. */
function roleChangePending(
  view: HandoverView,
  member: Member,
  { slice }: HeartbeatFacts,
): readonly Hold[] {
  const { assigned } = member;
  if (!protectsHandovers(view, member)) return NO_HOLDS;
  const untilMs = roleChangeEndMs(view, member.memberId);
  const event = { type: 'RECEIVER_HEARTBEAT', isRoleChangePending: untilMs !== undefined } as const;
  if (handoverTransition('opening', event).to === 'running' || sameTasksByRole(assigned, slice))
    return NO_HOLDS;
  const changing = ROLES.flatMap((role) => [
    subtractTasks(assigned[role], slice[role]),
    subtractTasks(slice[role], assigned[role]),
  ]);
  return hold('roleChangePending', member, changing.reduce(unionTasks), untilMs);
}

/** A holder confirms a revocation only after it has closed every store that it loses. */
function standbysLater(view: HandoverView, member: Member, facts: HeartbeatFacts): readonly Hold[] {
  const { assigned } = member;
  const { slice } = facts;
  if (!isIsolated(view, member, facts) || subtractTasks(assigned.active, slice.active).length === 0)
    return NO_HOLDS;
  const dropped = subtractTasks(assigned.standby, replicasOf(slice));
  return dropped.length > 0 ? hold('standbysLater', member, dropped) : NO_HOLDS;
}

/** A new replica's first request waits behind a pending fetch, and the promotion waits with it. */
function promotionPending(
  view: HandoverView,
  member: Member,
  facts: HeartbeatFacts,
): readonly Hold[] {
  const { memberId, assigned } = member;
  const { slice } = facts;
  const changedAtMs = view.transient.members.get(memberId)?.tasksChangedAtMs ?? Number.NaN;
  const isPromoting =
    isWithin(PROMOTION_MS, changedAtMs, view.context.nowMs) &&
    isIsolated(view, member, facts) &&
    subtractTasks(assigned.active, slice.active).length === 0 &&
    latestTasksOf(member).length > 0;
  const added = isPromoting ? subtractTasks(replicasOf(slice), replicasOf(assigned)) : NO_TASKS;
  if (added.length === 0) return NO_HOLDS;
  return hold('promotionPending', member, added, changedAtMs + PROMOTION_MS);
}

/**
 * Whether changes of replicas stay out of the member's handovers. Kafka Streams applies an assignment
 * as a whole, and one thread restores all of a member's tasks. A new active task never waits for that.
 */
function isIsolated(view: HandoverView, member: Member, facts: HeartbeatFacts): boolean {
  return (
    facts.isJavaClient &&
    member.state === 'stable' &&
    protectsHandovers(view, member) &&
    subtractTasks(facts.slice.active, member.assigned.active).length === 0
  );
}

function replicasOf({ standby, warmup }: Pick<TasksByRole, 'standby' | 'warmup'>): TaskList {
  return unionTasks(standby, warmup);
}

function hold(
  reason: MemberHoldReason,
  { memberId }: Member,
  tasks: TaskList,
  untilMs?: number,
): readonly Hold[] {
  return [{ reason, tasks, memberId, untilMs }];
}
