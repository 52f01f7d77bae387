import { nextMemberState } from '../charts/member-machine.ts';
import type { Holders } from '../model/group.ts';
import type { CurrentAssignment, Member } from '../model/member.ts';
import {
  areDisjoint,
  intersectTasks,
  sameActiveTasks,
  sameTasks,
  sameTasksByRole,
  selectTasks,
  subtractTasks,
  unionActiveTasks,
  unionTasks,
  withEpoch,
} from '../model/task-list.ts';
import {
  type HeldTasks,
  type TaskList,
  type TasksByRole,
  NO_HELD_TASKS,
  NO_TASKS_BY_ROLE,
} from '../model/tasks.ts';
import { isBlocked } from './blocked.ts';

export type ReconcileInput = {
  readonly member: Member;
  /** The epoch of the installed target. */
  readonly assignmentEpoch: number;
  /** The member's tasks in the intermediate assignment. */
  readonly target: TasksByRole;
  /** The tasks that the member reports. Undefined unless the heartbeat carried all three lists. */
  readonly owned: TasksByRole | undefined;
  /** The task holders of the whole group, including this member. */
  readonly holders: Holders;
};

export type ReconcileResult = {
  readonly member: Member;
  /** Target tasks that have not been released yet. */
  readonly waitingFor: TasksByRole;
};

/** Whether the member has finished reconciling the target of the given epoch. */
export function isReconciledTo(member: Member, assignmentEpoch: number): boolean {
  return member.state === 'stable' && member.memberEpoch === assignmentEpoch;
}

/**
 * Moves a member one step toward its target (KIP-1071). Compares its tasks with the target, sends
 * the findings to the member machine, and executes the actions that change its assignment.
 */
export function reconcile(input: ReconcileInput): ReconcileResult {
  const { member, assignmentEpoch, owned } = input;
  if (isReconciledTo(member, assignmentEpoch)) return unchanged(member);
  switch (member.state) {
    case 'stable':
    case 'unreleasedTasks':
      return stepFrom(input, member.memberEpoch);
    case 'unrevokedTasks':
      if (!isReleased(member.pendingRevocation, owned)) return unchanged(member);
      // Never above the target: after a load the target's slice may be another one than what is owed follows from (WU-4).
      return stepFrom(input, Math.min(member.memberEpoch + 1, assignmentEpoch));
    case 'unknown':
      return stepFrom(input, assignmentEpoch);
  }
}

function unchanged(member: Member): ReconcileResult {
  return { member, waitingFor: NO_TASKS_BY_ROLE };
}

/** Whether the member has reported its tasks and owns none of `tasks` in the same role. */
function isReleased(tasks: HeldTasks, owned: TasksByRole | undefined): boolean {
  return (
    owned !== undefined &&
    areDisjoint(tasks.active, owned.active) &&
    areDisjoint(tasks.standby, owned.standby) &&
    areDisjoint(tasks.warmup, owned.warmup)
  );
}

/** STEP(epoch): REC-4 to REC-9, ROL-1 to ROL-3, OUT-1 to OUT-4. */
function stepFrom(input: ReconcileInput, epoch: number): ReconcileResult {
  const { member, assignmentEpoch, owned } = input;
  const wanted = diffTasks(input);
  const mustRevoke = !isEmpty(wanted.revoke) && !isReleased(wanted.revoke, owned);
  const mustWait = !isEmpty(wanted.blocked);
  const state = nextMemberState(member.state, {
    type: 'HEARTBEAT',
    letGo: true,
    mustRevoke,
    mustWait,
  });
  const assigned = mustRevoke ? wanted.duringRevocation : wanted.afterRevocation;
  const next: CurrentAssignment = {
    memberEpoch: mustRevoke ? epoch : assignmentEpoch,
    previousMemberEpoch: member.memberEpoch,
    state,
    assigned: sameHeld(assigned, member.assigned) ? member.assigned : assigned,
    pendingRevocation: mustRevoke ? wanted.revoke : NO_HELD_TASKS,
  };
  return {
    member: sameAssignment(next, member) ? member : { ...member, ...next },
    waitingFor: wanted.blocked,
  };
}

/**
 * Compares the member's assigned tasks with its target. A standby or warm-up task that is to become
 * active is not revoked: it keeps running until it can be promoted.
 */
function diffTasks({ member, target, holders, assignmentEpoch }: ReconcileInput): {
  readonly revoke: HeldTasks;
  readonly blocked: TasksByRole;
  readonly duringRevocation: HeldTasks;
  readonly afterRevocation: HeldTasks;
} {
  const { active, standby, warmup } = member.assigned;
  // In a large group, a rebalance leaves most members unchanged.
  if (sameTasksByRole(target, member.assigned)) return emptyDiff(member.assigned);
  const targetReplicas = unionTasks(target.standby, target.warmup);
  const targetTasks = unionTasks(target.active, targetReplicas);

  const missingActive = subtractTasks(target.active, active);
  const missingStandby = subtractTasks(target.standby, standby);
  const missingWarmup = subtractTasks(target.warmup, warmup);
  const free = {
    active: selectTasks(
      missingActive,
      (id, partition) => !isBlocked(holders, member, 'active', id, partition),
    ),
    standby: selectTasks(
      missingStandby,
      (id, partition) => !isBlocked(holders, member, 'standby', id, partition),
    ),
    warmup: selectTasks(
      missingWarmup,
      (id, partition) => !isBlocked(holders, member, 'warmup', id, partition),
    ),
  };
  // Role changes of the member's own tasks need not wait for its revocations.
  const ownReplicas = unionTasks(standby, warmup);
  const inPlace = {
    standby: intersectTasks(free.standby, unionTasks(active, warmup)),
    warmup: intersectTasks(free.warmup, ownReplicas),
  };
  const retainedActive = intersectTasks(active, target.active);
  const retainReplicas = (held: TaskList, swapped: TaskList, promoted: TaskList): TaskList =>
    subtractTasks(subtractTasks(intersectTasks(held, targetTasks), swapped), promoted);

  return {
    revoke: {
      active: subtractTasks(active, target.active),
      standby: subtractTasks(standby, targetTasks),
      warmup: subtractTasks(warmup, targetTasks),
    },
    blocked: {
      active: subtractTasks(missingActive, free.active),
      standby: subtractTasks(missingStandby, free.standby),
      warmup: subtractTasks(missingWarmup, free.warmup),
    },
    duringRevocation: {
      active: retainedActive,
      standby: unionTasks(retainReplicas(standby, inPlace.warmup, []), inPlace.standby),
      warmup: unionTasks(retainReplicas(warmup, inPlace.standby, []), inPlace.warmup),
    },
    afterRevocation: {
      active: unionActiveTasks(retainedActive, withEpoch(free.active, assignmentEpoch)),
      standby: unionTasks(retainReplicas(standby, free.warmup, free.active), free.standby),
      warmup: unionTasks(retainReplicas(warmup, free.standby, free.active), free.warmup),
    },
  };
}

function emptyDiff(assigned: HeldTasks): ReturnType<typeof diffTasks> {
  return {
    revoke: NO_HELD_TASKS,
    blocked: NO_TASKS_BY_ROLE,
    duringRevocation: assigned,
    afterRevocation: assigned,
  };
}

function isEmpty(tasks: HeldTasks | TasksByRole): boolean {
  return tasks.active.length + tasks.standby.length + tasks.warmup.length === 0;
}

function sameHeld(a: HeldTasks, b: HeldTasks): boolean {
  return (
    sameActiveTasks(a.active, b.active) &&
    sameTasks(a.standby, b.standby) &&
    sameTasks(a.warmup, b.warmup)
  );
}

function sameAssignment(next: CurrentAssignment, member: Member): boolean {
  return (
    next.memberEpoch === member.memberEpoch &&
    next.previousMemberEpoch === member.previousMemberEpoch &&
    next.state === member.state &&
    next.assigned === member.assigned &&
    sameHeld(next.pendingRevocation, member.pendingRevocation)
  );
}
