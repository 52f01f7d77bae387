import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { lagBetween, offsetsByTask } from '../../../../machines/model/lag.ts';
import type { Behaviour } from '../../../../machines/model/profile.ts';
import { forEachTask, taskKey } from '../../../../machines/model/task-list.ts';
import { ROLES } from '../../../../machines/model/tasks.ts';
import { describeMarkedLoss } from '../../../../machines/topology/lost-topics.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import { selectSubject } from '../../../lag/inputs.ts';
import type { LagReader } from '../../../lag/ports.ts';
import { addLag, completeTotal, NO_LAG, unknownLag } from '../../../lag/totals.ts';
import type {
  JudgedTask,
  Lag,
  LagResponse,
  LagSample,
  ProgressCounts,
  ReplicaLag,
  TaskLag,
  TaskLagRow,
} from '../../../lag/types.ts';
import { withUncountedRecords } from '../../../lag/uncounted-records.ts';
import { isDelayedByRestoration, subjectOf, verdictOf } from '../../../lag/verdict.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { limit, type QueryValues, text } from '../../parameters.ts';
import { requireSubject } from '../../route.ts';
import { absenceOf } from '../diagnosis/diagnose-classic.ts';
import { toClause } from '../diagnosis/finding.ts';
import {
  classicOwnership,
  type Judgement,
  judgeStreamsGroup,
  judgeTasks,
  tasksOfNote,
} from '../diagnosis/task-verdicts.ts';
import type { GroupRow, TasksResponse } from '../types.ts';
import { namesOf } from './members.ts';

export const LAG_QUERY = {
  member: text('Selects the active tasks of a member, by id or name'),
  subtopology: text('Selects the tasks of a subtopology'),
  task: text('Selects a task, such as 0_3'),
  limit: limit(1_000, 100_000),
};

type Dependencies = Pick<
  AdminDependencies,
  'coordinator' | 'classic' | 'migrations' | 'observer' | 'settings' | 'behaviour' | 'lag' | 'clock'
>;
type Holders = { owner: TaskLagRow['owner']; readonly replicas: ReplicaLag[] };
type Subtotal = {
  readonly lag: Lag;
  readonly tasks: number;
  readonly uncommittedPartitions?: number;
};

/** Joins a group's latest lag sample with the current owners of its tasks. */
export function* lagView(
  groupId: string,
  query: QueryValues<typeof LAG_QUERY>,
  dependencies: Dependencies,
): Work<LagResponse> {
  const { lag, classic, clock } = dependencies;
  const subject = requireSubject(groupId, dependencies);
  const sample = lag.sample(groupId);
  const { tasks: judged, restoring } = yield* judge(groupId, sample?.tasks ?? [], dependencies);
  const holders = yield* 'inputs' in subject
    ? findClassicHolders(classic?.group(groupId))
    : findHolders(subject);
  const selected: JudgedTask[] = [];
  const byMember = new Map<NonNullable<Holders['owner']>, Subtotal>();
  const bySubtopology = new Map<string, Subtotal>();
  const progress: ProgressCounts = {};
  let [total, uncommittedPartitions] = [NO_LAG, 0];
  for (const { ownerId, move, restoringRecords, narrowInput, ...task } of judged) {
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
  total = completeTotal(total, progress);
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
  const obstacle = 'inputs' in subject ? undefined : obstacleOf(subject, dependencies.behaviour);
  const owners = selected.flatMap(({ task }) => holders.get(task)?.owner ?? []);
  const absence =
    'inputs' in subject ? absenceOf(groupId, owners, dependencies) : changeSince(sample, subject);
  const name = subjectOf(groupId, query);
  const taskIds = new Set(selected.map(({ task }) => task));
  const restoringIds = [...restoring.keys()].filter((task) => {
    const subtopologyId = task.slice(0, task.lastIndexOf('_'));
    return isSelected({ task, subtopologyId }, holders.get(task)?.owner, query);
  });
  const verdict = verdictOf(name, selected, total, obstacle, absence, restoringIds);
  return {
    nowMs: clock.nowMs(),
    measuredAtMs: sample?.measuredAtMs ?? null,
    verdict: withUncountedRecords(verdict, name, taskIds, sample),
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
    history: selected.length === 0 ? [] : yield* lag.history(groupId, taskIds),
  };
}

export function lagSummary(
  lag: LagReader,
  groupId: string,
): Pick<GroupRow, 'lag' | 'lagUnknownReason'> {
  const total = lag.total(groupId);
  if (total === undefined) return { lag: null, lagUnknownReason: lag.unsampledReason() };
  const { records, measuredAtMs, behindMs, unknownReason, uncommittedPartitions } = total;
  const bound = total.isBehindMsLowerBound && { isBehindMsLowerBound: true as const };
  return records === null
    ? { lag: null, lagUnknownReason: unknownReason }
    : { lag: { records, measuredAtMs, behindMs, uncommittedPartitions, ...bound } };
}

export function* troubledTasks(
  groupId: string,
  dependencies: Dependencies,
): Work<Pick<TasksResponse, 'troubled' | 'restoring'>> {
  const { coordinator, observer, lag } = dependencies;
  const view = coordinator.view(groupId);
  const { tasks, restoring } = yield* judge(
    groupId,
    tasksOfNote(lag, groupId, view && observer?.of(view).moves),
    dependencies,
  );
  const troubled = tasks
    .filter(({ severity }) => severity === 'warning')
    .map(({ task, progress, cause }) => ({ task, progress, cause }));
  return {
    ...(troubled.length > 0 && { troubled }),
    ...(restoring.size > 0 && { restoring: [...restoring.keys()] }),
  };
}

/** Counts the tasks whose records wait for a restoration. Returns null if no lag is known to tell. */
export function* countDelayedByRestoration(
  groupId: string,
  dependencies: Dependencies,
): Work<number | null> {
  const sample = dependencies.lag.sample(groupId);
  const { tasks } = yield* judge(groupId, sample?.tasks ?? [], dependencies);
  const { silencedCauses = [] } = dependencies.settings.group(groupId);
  const count = tasks.filter((task) => isDelayedByRestoration(task, silencedCauses)).length;
  return count > 0 || typeof sample?.records === 'number' ? count : null;
}

function* judge(
  groupId: string,
  sampled: readonly TaskLag[],
  dependencies: Dependencies,
): Work<Judgement> {
  const { coordinator, classic, observer, behaviour, clock } = dependencies;
  const subject = selectSubject(coordinator.view(groupId), () => classic?.subject(groupId));
  const [settings, nowMs] = [dependencies.settings.group(groupId), clock.nowMs()];
  if (subject !== undefined && !('inputs' in subject)) {
    const context = { ...subject, behaviour, settings, nowMs };
    return yield* judgeStreamsGroup(context, sampled, observer?.of(subject).moves);
  }
  if (sampled.length === 0) return { tasks: [], restoring: new Map() };
  const ownership = yield* classicOwnership(classic?.group(groupId));
  return { tasks: yield* judgeTasks(sampled, ownership, settings, nowMs), restoring: new Map() };
}

/** Operators delete topics on the strength of the verdict, so it must not be about other inputs. */
function changeSince(sample: LagSample | undefined, { group }: GroupView): string | undefined {
  const isCurrent =
    sample?.topologyEpoch === undefined || sample.topologyEpoch === group.topology?.epoch;
  return isCurrent ? undefined : 'its topology has changed since the last sample';
}

function obstacleOf({ group, transient }: GroupView, behaviour: Behaviour): string | undefined {
  const loss = describeMarkedLoss(group, behaviour);
  if (loss !== undefined) return toClause(loss.cause);
  if (group.members.size === 0) return undefined;
  if (transient.shutdownRequestedBy !== undefined) return 'a member requested a shutdown';
  const problem = transient.configured?.problem;
  const isLasting =
    problem !== undefined && !problem.isLoss && problem.status !== 'MISSING_INTERNAL_TOPICS';
  return isLasting ? toClause(problem.detail) : undefined;
}

function isSelected(
  { task, subtopologyId }: Pick<TaskLag, 'task' | 'subtopologyId'>,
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

/** A classic member reports no lag for its standbys. */
function* findClassicHolders(group: ObservedGroup | undefined): Work<ReadonlyMap<string, Holders>> {
  const holders = new Map<string, Holders>();
  const entryOf = (task: string): Holders => {
    const entry = holders.get(task) ?? { owner: null, replicas: [] };
    holders.set(task, entry);
    return entry;
  };
  for (const { memberId, name, active, standby } of group?.recorder.members.values() ?? []) {
    const identity = { memberId, name };
    for (const task of active) entryOf(task).owner = identity;
    for (const task of standby)
      entryOf(task).replicas.push({ role: 'standby', ...identity, records: null });
    yield;
  }
  return holders;
}
