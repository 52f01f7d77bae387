/** Finds the members that stopped in the middle of a drain, which pauses the tasks that they still ran. */

import type { EventOf } from '../../machines/explain/events.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { taskKeys, unionTasks } from '../../machines/model/task-list.ts';
import { listTasks } from './entry-text.ts';

/**
 * Returns the event for a member that has been removed or has temporarily left, if it was draining
 * and had active tasks. A drain that was refused has not begun.
 *
 * @param group The group before the member's departure.
 * @param predicate A phrase such as "left the group".
 */
export function unfinishedDrainEvents(
  group: Group | undefined,
  member: Member,
  name: string,
  predicate: string,
): EventOf<'drainUnfinished'>[] {
  const { memberId, assigned, pendingRevocation } = member;
  const mark = group?.drainMarks.get(memberId);
  // A static member is reported when it leaves, and not again when it is removed or replaced.
  if (mark === undefined || mark.isRefused || hasTemporarilyLeft(member)) return [];
  const active = unionTasks(assigned.active, pendingRevocation.active);
  const tasks = taskKeys(active, Number.POSITIVE_INFINITY);
  if (tasks.length === 0) return [];
  const text = `${name} ${predicate} while it was draining and still had active tasks: ${listTasks(tasks)}`;
  return [{ type: 'drainUnfinished', member: { memberId, name }, text }];
}
