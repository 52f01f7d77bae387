import type { Holders } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { hasTask, taskKey } from '../model/task-list.ts';
import type { Role } from '../model/tasks.ts';

/**
 * Whether a member must wait for a task to be released before it can have it in the given role.
 *
 * A task has one active owner in the group and at most one replica per process. A member's own
 * assigned replica does not block a role change, except from active to warm-up. A task that the
 * member is revoking blocks until the record that drops it is applied.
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
