import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { NOT_STARTED } from '../../../../machines/model/lag.ts';
import type { GroupSettings } from '../../../../machines/model/settings.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { ROLES, type Role, type TasksByRole } from '../../../../machines/model/tasks.ts';
import { PendingTasks } from '../../pending-tasks.ts';
import type { Work } from '../time-slicer.ts';
import type { TaskRow, TasksResponse } from '../types.ts';
import { membersView } from './members.ts';
import { TaskTable } from './task-table.ts';

type Owners = { [R in Role]?: number[] };
type Row = Pick<TaskRow, 'task' | 'stateful'> & {
  current: Owners;
  target: Owners;
  revoking?: Owners;
  warmup?: NonNullable<TaskRow['warmup']>;
};

export function* tasksView(view: GroupView, settings: GroupSettings): Work<TasksResponse> {
  const { group } = view;
  const { processes, members } = yield* membersView(group);
  const table = yield* createTable(view);
  for (const [index, { memberId }] of members.entries()) {
    const member = group.members.get(memberId);
    yield* addOwner(table, 'current', index, member?.assigned);
    yield* addOwner(table, 'current', index, member?.pendingRevocation);
    yield* addOwner(table, 'revoking', index, member?.pendingRevocation);
    yield* addOwner(table, 'target', index, group.targets.get(memberId));
  }
  // Only heartbeats replace a refinement, so an empty group may still have its last one.
  if (members.length > 0) yield* addWarmups(table, view);
  const acceptableRecoveryLag = Number(settings.acceptableRecoveryLag);
  return { processes, members, acceptableRecoveryLag, tasks: yield* table.sorted() };
}

function* createTable({ group, transient }: GroupView): Work<TaskTable<Row>> {
  const statefulIds = new Set(
    group.topology?.subtopologies
      .filter(({ stateChangelogTopics }) => stateChangelogTopics.length > 0)
      .map(({ subtopologyId }) => subtopologyId),
  );
  const table = new TaskTable<Row>(({ task, subtopologyId }) => ({
    task,
    stateful: statefulIds.has(subtopologyId),
    current: {},
    target: {},
  }));
  for (const { subtopologyId, taskCount } of transient.configured?.subtopologies ?? []) {
    for (let partition = 0; partition < taskCount; partition++) {
      table.row(subtopologyId, partition);
      yield;
    }
  }
  return table;
}

function* addOwner(
  table: TaskTable<Row>,
  column: 'current' | 'target' | 'revoking',
  memberIndex: number,
  tasks: TasksByRole | undefined,
): Work<void> {
  for (const role of ROLES) {
    yield* table.update(tasks?.[role] ?? [], (row) => {
      row[column] ??= {};
      row[column][role] = row[column][role]?.concat(memberIndex) ?? [memberIndex];
    });
  }
}

function* addWarmups(table: TaskTable<Row>, view: GroupView): Work<void> {
  const { staged } = new PendingTasks(view.group, view.transient, []);
  if (staged.length === 0) return;
  const ends = yield* changelogEnds(view);
  for (const move of staged) {
    const row = table.row(move.subtopologyId, move.partition);
    const lag = move.lag === undefined ? null : Math.max(0, Number(move.lag));
    const end = ends.get(row.task);
    const progress = lag === null || end === undefined ? null : Math.max(0, 1 - lag / Number(end));
    row.warmup = { status: move.warming, lag, progress };
    yield;
  }
}

/** Returns the highest positive end offset that any member has reported for each task. */
function* changelogEnds({ transient }: GroupView): Work<ReadonlyMap<string, bigint>> {
  const ends = new Map<string, bigint>();
  for (const { taskEndOffsets } of transient.members.values()) {
    for (const { subtopologyId, partition, offset } of taskEndOffsets) {
      const task = taskKey(subtopologyId, partition);
      if (offset !== NOT_STARTED && offset > (ends.get(task) ?? 0n)) ends.set(task, offset);
    }
    yield;
  }
  return ends;
}
