import type { Holders } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { hasTask, taskKey } from '../model/task-list.ts';
import type { Role } from '../model/tasks.ts';

/**
 * Returns whether a member must wait for a task to be released before receiving it in `role`.
 *
 * A task has one active owner in the group and at most one replica per process. A member that is
 * already assigned the task can change its role without waiting, except from active to warm-up. A
 * member that is revoking the task must wait until that revocation has been recorded.
 */
export function isBlocked(
  holders: Holders,
  member: Member,
  role: Role,
  subtopologyId: string,
  partition: number,
): boolean {
  const key = taskKey(subtopologyId, partition);
  const { processId, assigned } = member;
  const othersHold = (replicaRole: 'standby' | 'warmup'): boolean => {
    const holderCount = holders[replicaRole].get(key)?.get(processId) ?? 0;
    return holderCount > (hasTask(assigned[replicaRole], subtopologyId, partition) ? 1 : 0);
  };
  switch (role) {
    case 'active':
      return holders.active.has(key) || othersHold('standby') || othersHold('warmup');
    case 'standby':
      return (
        (holders.active.get(key) === processId &&
          !hasTask(assigned.active, subtopologyId, partition)) ||
        othersHold('warmup') ||
        othersHold('standby')
      );
    case 'warmup':
      return holders.active.get(key) === processId || othersHold('warmup') || othersHold('standby');
  }
}
