import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { lagBetween, offsetsByTask } from '../../../../machines/model/lag.ts';
import { forEachTask, taskKey } from '../../../../machines/model/task-list.ts';
import { ROLES } from '../../../../machines/model/tasks.ts';
import { addLag, NO_LAG, unknownLag } from '../../../lag/totals.ts';
import type {
  Lag,
  LagResponse,
  ProgressCounts,
  ReplicaLag,
  TaskLag,
  TaskLagRow,
} from '../../../lag/types.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { limit, type QueryValues, text } from '../../parameters.ts';
import { namesOf } from './members.ts';

export const LAG_QUERY = {
  member: text('Selects the active tasks of a member, by id or name'),
  subtopology: text('Selects the tasks of a subtopology'),
  task: text('Selects a task, such as 0_3'),
  limit: limit(1_000, 100_000),
};

type Holders = { owner: TaskLagRow['owner']; readonly replicas: ReplicaLag[] };
type Subtotal = {
  readonly lag: Lag;
  readonly tasks: number;
  readonly uncommittedPartitions?: number;
};

/** Joins a group's latest lag sample with the current owners of its tasks. */
export function* lagView(
  view: GroupView,
  query: QueryValues<typeof LAG_QUERY>,
  { lag, clock }: Pick<AdminDependencies, 'lag' | 'clock'>,
): Work<LagResponse> {
  const { groupId } = view.group;
  const sample = lag.sample(groupId);
  const holders = yield* findHolders(view);
  const selected: TaskLag[] = [];
  const byMember = new Map<NonNullable<Holders['owner']>, Subtotal>();
  const bySubtopology = new Map<string, Subtotal>();
  const progress: ProgressCounts = {};
  let [total, uncommittedPartitions] = [NO_LAG, 0];
  for (const task of sample?.tasks ?? []) {
    yield;
    const owner = holders.get(task.task)?.owner;
    if (owner) addTo(byMember, owner, task);
    addTo(bySubtopology, task.subtopologyId, task);
    if (!isSelected(task, owner, query)) continue;
    selected.push(task);
    progress[task.progress] = (progress[task.progress] ?? 0) + 1;
    total = addLag(total, task, task.progress);
    uncommittedPartitions += countUncommitted(task);
  }
  if (sample === undefined) total = unknownLag(lag.unsampledReason());
  else if (selected.length === 0)
    total = unknownLag(sample.unknownReason ?? 'no task matches the selection');
  const members = yield* mapInSteps(byMember, ([owner, { lag, ...counts }]) => ({
    ...owner,
    ...lag,
    ...counts,
  }));
  const subtopologies = yield* mapInSteps(bySubtopology, ([subtopologyId, { lag, ...counts }]) => ({
    subtopologyId,
    ...lag,
    ...counts,
  }));
  return {
    nowMs: clock.nowMs(),
    measuredAtMs: sample?.measuredAtMs ?? null,
    total,
    uncommittedPartitions,
    taskCount: selected.length,
    progress,
    tasks: yield* mapInSteps(selected.sort(byLag).slice(0, query.limit), (task) => ({
      ...task,
      ...(holders.get(task.task) ?? { owner: null, replicas: [] }),
    })),
    members: members.sort(byLag),
    subtopologies: subtopologies.sort(byLag),
    history:
      selected.length === 0
        ? []
        : yield* lag.history(groupId, new Set(selected.map(({ task }) => task))),
  };
}

function isSelected(
  { task, subtopologyId }: TaskLag,
  owner: Holders['owner'] | undefined,
  query: QueryValues<typeof LAG_QUERY>,
): boolean {
  return (
    (!query.task || query.task === task) &&
    (!query.subtopology || query.subtopology === subtopologyId) &&
    (!query.member || query.member === owner?.memberId || query.member === owner?.name)
  );
}

function addTo<K>(subtotals: Map<K, Subtotal>, key: K, task: TaskLag): void {
  const { lag, tasks } = subtotals.get(key) ?? { lag: NO_LAG, tasks: 0 };
  const uncommittedPartitions =
    (subtotals.get(key)?.uncommittedPartitions ?? 0) + countUncommitted(task);
  subtotals.set(key, {
    lag: addLag(lag, task, task.progress),
    tasks: tasks + 1,
    ...(uncommittedPartitions > 0 && { uncommittedPartitions }),
  });
}

function countUncommitted({ partitions }: TaskLag): number {
  return partitions.filter(
    ({ committedOffset, records }) => committedOffset === null && records !== null,
  ).length;
}

/** An unknown lag comes first, so that `limit` does not hide it. */
function byLag(a: Lag, b: Lag): number {
  return (b.records ?? Number.MAX_VALUE) - (a.records ?? Number.MAX_VALUE);
}

/** A member holds a task until it has revoked it. */
function* findHolders({ group, transient }: GroupView): Work<ReadonlyMap<string, Holders>> {
  const names = yield* namesOf(group);
  const holders = new Map<string, Holders>();
  for (const member of group.members.values()) {
    const { memberId, assigned, pendingRevocation } = member;
    const identity = { memberId, name: names.identityOf(member).name };
    const reported = transient.members.get(memberId);
    const offsets = offsetsByTask(reported?.taskOffsets ?? [], () => true);
    const ends = offsetsByTask(reported?.taskEndOffsets ?? [], () => true);
    for (const role of ROLES) {
      forEachTask([...assigned[role], ...pendingRevocation[role]], (subtopologyId, partition) => {
        const task = taskKey(subtopologyId, partition);
        const entry = holders.get(task) ?? { owner: null, replicas: [] };
        holders.set(task, entry);
        if (role === 'active') {
          entry.owner = identity;
          return;
        }
        const behind = lagBetween(offsets.get(task), ends.get(task));
        const records = behind === undefined ? null : Math.max(0, Number(behind));
        entry.replicas.push({ role, ...identity, records });
      });
    }
    yield;
  }
  return holders;
}
