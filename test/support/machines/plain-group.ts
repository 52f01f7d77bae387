import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import type { Group, GroupState } from '../../../machines/model/group.ts';
import { forEachTask, taskKey } from '../../../machines/model/task-list.ts';

/** Converts a group to plain objects and sorted arrays, for deep comparison. */
export function plainGroup(group: Group | undefined): unknown {
  if (group === undefined) return undefined;
  return {
    ...group,
    members: plainMap(group.members),
    staticMembers: plainMap(group.staticMembers),
    processMembers: plainMap(group.processMembers),
    targets: plainMap(group.targets),
    drainMarks: plainMap(group.drainMarks),
    drainDepartures: plainMap(group.drainDepartures),
    offTarget: plainMap(group.offTarget),
    stableMembersByEpoch: plainMap(group.stableMembersByEpoch),
    membersByTopologyEpoch: plainMap(group.membersByTopologyEpoch),
    reportCounts: plainMap(group.reportCounts),
    holders: plainHolders(group.holders),
  };
}

/** Returns the entries sorted by key. Nested maps are converted too. */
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
  if (value instanceof PersistentMap) return plainMap(value);
  return value instanceof Map ? [...value].sort() : value;
}

/** Computes the group state by scanning all members, to check the incremental computation. */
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

/**
 * Scans all members for the holders of each task, counting tasks pending revocation. Returns the
 * active owners by task, and the holders in any role by task and process.
 */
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
