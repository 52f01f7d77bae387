import type { Holders } from '../model/group.ts';
import { byCodeUnits, JOIN_EPOCH } from '../model/ids.ts';
import type { LineFacts } from '../model/line-facts.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import type { Role, TaskList, TasksByRole } from '../model/tasks.ts';
import { ROLES } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { explainTasks } from './explain-tasks.ts';

/**
 * Journals a reconciliation step: the tasks that a member gained, must revoke or is waiting for.
 */
export function explainReconciliation(
  builder: DecisionBuilder,
  before: Member,
  after: Member,
  waitingFor: TasksByRole,
): void {
  const { memberId } = after;
  // In a large group, most members only advance their epoch. A line for each would hide the moves.
  const remainsStable =
    before.memberEpoch !== JOIN_EPOCH && before.state === 'stable' && after.state === 'stable';
  if (remainsStable && after.assigned === before.assigned) return;
  const explainByRole = (
    kind: LineFacts['kind'],
    tasksOf: (role: Role) => TaskList,
    sentence: (list: string) => string,
  ) => {
    for (const role of ROLES) {
      const tasks = tasksOf(role);
      if (tasks.length > 0)
        explainTasks(builder, kind, tasks, (list) => sentence(ROLE_PREFIX[role] + list));
    }
  };
  explainByRole(
    'assigned',
    (role) => subtractTasks<TaskList[number]>(after.assigned[role], before.assigned[role]),
    (list) => `Member ${memberId} was assigned ${list}`,
  );
  if (after.state === 'unrevokedTasks') {
    explainByRole(
      'note',
      (role) => after.pendingRevocation[role],
      (list) => `Member ${memberId} must revoke ${list} within ${after.rebalanceTimeoutMs} ms`,
    );
    return;
  }
  if (before.state === 'unrevokedTasks') {
    explainByRole(
      'revoked',
      (role) => before.pendingRevocation[role],
      (list) => `Member ${memberId} revoked ${list}`,
    );
  }
  const hasChanged = before.state !== after.state || before.memberEpoch !== after.memberEpoch;
  if (!hasChanged) return;
  if (after.state === 'stable') {
    builder.explain(`Member ${memberId} is reconciled at epoch ${after.memberEpoch}`);
    return;
  }
  const blockers = blockingProcessesText(builder.group.holders, after, waitingFor);
  explainTasks(
    builder,
    'note',
    allTasks(waitingFor),
    (list) => `Member ${memberId} is waiting for ${blockers} to release ${list}`,
  );
}

const ROLE_PREFIX = { active: '', standby: 'standby of ', warmup: 'warm-up of ' } as const;

function allTasks(tasks: TasksByRole): TaskList {
  return unionTasks(unionTasks(tasks.active, tasks.standby), tasks.warmup);
}

/** Names the blocking processes. Only the member's own process can block a standby or warm-up. */
function blockingProcessesText(holders: Holders, member: Member, waitingFor: TasksByRole): string {
  const processes = new Set<string>();
  forEachTask(waitingFor.active, (subtopologyId, partition) => {
    processes.add(holders.active.get(taskKey(subtopologyId, partition)) ?? member.processId);
  });
  if (waitingFor.standby.length + waitingFor.warmup.length > 0) processes.add(member.processId);
  const names = [...processes].sort(byCodeUnits);
  return names.length === 1 ? `process ${names[0]}` : `processes ${names.join(', ')}`;
}
