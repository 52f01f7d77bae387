import type { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import type { Group, GroupState } from '../../../machines/model/group.ts';
import { forEachTask, taskKey } from '../../../machines/model/task-list.ts';

/** A group as nothing but objects, arrays and values, in a fixed order: what two groups are compared by. */
export function plainGroup(group: Group | undefined): unknown {
  if (group === undefined) return undefined;
  return {
    ...group,
    members: plainMap(group.members),
    staticMembers: plainMap(group.staticMembers),
    targets: plainMap(group.targets),
    offTarget: plainMap(group.offTarget),
    stableMembersByEpoch: plainMap(group.stableMembersByEpoch),
    holders: plainHolders(group.holders),
  };
}

/** Entries by key, maps inside too. */
export function plainMap(map: PersistentMap<unknown>): unknown {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => [key, plain(value)]);
}

function plainHolders(holders: Group['holders']): unknown {
  return {
    active: plainMap(holders.active),
    standby: plainMap(holders.standby),
    warmup: plainMap(holders.warmup),
  };
}

function plain(value: unknown): unknown {
  return value instanceof Map ? [...value].sort() : value;
}

/** The state by looking at every member (coordination, section 5). */
export function referenceState(group: Group): GroupState {
  const members = [...group.members.values()];
  if (members.length === 0) return 'Empty';
  if (group.topology?.epoch !== group.validatedTopologyEpoch) return 'NotReady';
  if (group.groupEpoch > group.assignmentEpoch) return 'Assigning';
  const isReconciled = members.every(
    ({ state, memberEpoch }) => state === 'stable' && memberEpoch === group.assignmentEpoch,
  );
  return isReconciled ? 'Stable' : 'Reconciling';
}

/** Per task and role the processes of every member that has it, assigned or pending revocation. */
export function referenceHolders(group: Group): {
  readonly active: ReadonlyMap<string, readonly string[]>;
  readonly replicas: ReadonlyMap<string, ReadonlyMap<string, readonly string[]>>;
} {
  const active = new Map<string, string[]>();
  const replicas = new Map<string, Map<string, string[]>>();
  for (const { memberId, processId, assigned, pendingRevocation } of group.members.values()) {
    for (const held of [assigned, pendingRevocation]) {
      forEachTask(held.active, (id, partition) => {
        active.set(taskKey(id, partition), [
          ...(active.get(taskKey(id, partition)) ?? []),
          memberId,
        ]);
      });
      for (const list of [held.active, held.standby, held.warmup]) {
        forEachTask(list, (id, partition) => {
          const byProcess = replicas.get(taskKey(id, partition)) ?? new Map<string, string[]>();
          const members = byProcess.get(processId) ?? [];
          if (!members.includes(memberId)) byProcess.set(processId, [...members, memberId]);
          replicas.set(taskKey(id, partition), byProcess);
        });
      }
    }
  }
  return { active, replicas };
}
