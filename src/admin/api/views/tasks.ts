import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { NOT_STARTED } from '../../../../machines/model/lag.ts';
import type { GroupSettings } from '../../../../machines/model/settings.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { ROLES, type Role, type TasksByRole } from '../../../../machines/model/tasks.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { InspectedShard } from '../../dependencies.ts';
import type { HoldView } from '../../holds.ts';
import { PendingTasks } from '../../pending-tasks.ts';
import { silenceThresholdMs } from '../diagnosis/member-findings.ts';
import type { TaskRow, TasksResponse } from '../types.ts';
import { membersView } from './members.ts';
import { TaskTable } from './task-table.ts';

type Owners = { [R in Role]?: number[] };
type Row = Pick<TaskRow, 'task' | 'stateful'> & {
  current: Owners;
  target: Owners;
  revoking?: Owners;
};

type Ownership = Omit<TasksResponse, 'acceptableRecoveryLag'>;
type Warmup = NonNullable<TaskRow['warmup']>;

/**
 * Caches the task rows, because most console refreshes change no task owner. Rebuilding a large
 * group's rows on every refresh would cause garbage collection pauses that delay heartbeats.
 */
const ownershipCache = new WeakMap<
  GroupView['group'],
  { readonly configured: GroupView['transient']['configured']; readonly ownership: Ownership }
>();

/** Lists each task's current owners, target owners and warm-up progress for the console. */
export function* tasksView(
  view: GroupView,
  settings: GroupSettings,
  timers?: InspectedShard['timers'],
  holds: ReadonlyMap<string, HoldView> = new Map(),
): Work<TasksResponse> {
  const { configured } = view.transient;
  const cached = ownershipCache.get(view.group);
  const ownership =
    cached !== undefined && cached.configured === configured
      ? cached.ownership
      : yield* findOwnership(view);
  ownershipCache.set(view.group, { configured, ownership });
  const warmups = yield* findWarmups(view);
  const { keptStandbys, deferred } = new PendingTasks(view.group, view.transient, []);
  const kept = new Map(
    keptStandbys.map(({ subtopologyId, partition, lag }) => [
      taskKey(subtopologyId, partition),
      { lag: lag === undefined ? null : Math.max(0, Number(lag)) },
    ]),
  );
  const withWaits = (row: TaskRow): TaskRow => {
    const [warmup, keptStandby] = [warmups.get(row.task), kept.get(row.task)];
    const hold = holds.get(row.task);
    const isDeferred = deferred.has(row.task);
    if (warmup === undefined && keptStandby === undefined && hold === undefined && !isDeferred)
      return row;
    return {
      ...row,
      ...(hold && { hold }),
      ...(warmup && { warmup }),
      ...(keptStandby && { keptStandby }),
      ...(isDeferred && { isDeferred }),
    };
  };
  const silent: number[] = [];
  const thresholdMs = silenceThresholdMs({ settings, transient: view.transient });
  for (const [index, { memberId, state }] of ownership.members.entries()) {
    const elapsedMs = timers?.elapsedMs(sessionKey(view.group.groupId, memberId)) ?? 0;
    if (state !== 'away' && elapsedMs > thresholdMs) silent.push(index);
    yield;
  }
  return {
    ...ownership,
    ...(silent.length > 0 && { silent }),
    acceptableRecoveryLag: Number(settings.acceptableRecoveryLag),
    tasks:
      warmups.size + kept.size + holds.size + deferred.size === 0
        ? ownership.tasks
        : yield* mapInSteps(ownership.tasks, withWaits),
  };
}

function* findOwnership(view: GroupView): Work<Ownership> {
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
  return { processes, members, tasks: yield* table.sorted() };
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

function* findWarmups(view: GroupView): Work<ReadonlyMap<string, Warmup>> {
  const warmups = new Map<string, Warmup>();
  const { staged } = new PendingTasks(view.group, view.transient, []);
  // Only heartbeats update the warm-up plan, so an empty group may still have an outdated plan.
  if (staged.length === 0 || view.group.members.size === 0) return warmups;
  const ends = yield* changelogEnds(view);
  for (const move of staged) {
    const task = taskKey(move.subtopologyId, move.partition);
    const lag = move.lag === undefined ? null : Math.max(0, Number(move.lag));
    const end = ends.get(task);
    const progress = lag === null || end === undefined ? null : Math.max(0, 1 - lag / Number(end));
    const { warming: status, interim } = move;
    warmups.set(task, { status, lag, progress, ...(interim && { interim }) });
    yield;
  }
  return warmups;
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
