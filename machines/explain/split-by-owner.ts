import type { Group } from '../model/group.ts';
import { appendTask, forEachTask, type MutableTaskList } from '../model/task-list.ts';
import type { MoveGroup } from './moves.ts';

/** `owner` is the member that runs the active tasks now, if there is one. */
export type OwnedMoveGroup = MoveGroup & { readonly owner?: string | undefined };

const MEMBERS_PER_YIELD = 100;

/**
 * Splits each group of moves by the member that currently runs the tasks. That member can differ
 * from the owner in the previous target, if that target was replaced before its moves completed.
 */
export function* splitByOwner(
  moveGroups: readonly MoveGroup[],
  { members }: Group,
): Generator<void, readonly OwnedMoveGroup[]> {
  const owners = new Map<string, string[]>();
  let visited = 0;
  for (const { memberId, assigned, pendingRevocation } of members.values()) {
    for (const { subtopologyId, partitions } of [...assigned.active, ...pendingRevocation.active]) {
      const byPartition = owners.getOrInsert(subtopologyId, []);
      for (const partition of partitions) byPartition[partition] = memberId;
    }
    if (++visited % MEMBERS_PER_YIELD === 0) yield;
  }
  return moveGroups.flatMap((moveGroup): OwnedMoveGroup[] => {
    if (moveGroup.role === 'standby') return [moveGroup];
    const byOwner = new Map<string | undefined, MutableTaskList>();
    forEachTask(moveGroup.tasks, (subtopologyId, partition) => {
      const owner = owners.get(subtopologyId)?.[partition];
      appendTask(byOwner.getOrInsert(owner, []), subtopologyId, partition);
    });
    return Array.from(byOwner, ([owner, tasks]) => ({ ...moveGroup, owner, tasks }));
  });
}
