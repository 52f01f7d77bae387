/** Gathers the circumstances of a group's tasks under either protocol, and has the tasks judged. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { Member } from '../../../../machines/model/member.ts';
import type { GroupSettings } from '../../../../machines/model/settings.ts';
import { forEachTask, taskKey } from '../../../../machines/model/task-list.ts';
import type { ObservedGroup } from '../../../history/classic/observed-group.ts';
import { heldTasks } from '../../../history/group-history.ts';
import type { LagReader } from '../../../lag/ports.ts';
import { inputNames } from '../../../lag/stale-inputs.ts';
import type { JudgedTask, Progress, TaskLag } from '../../../lag/types.ts';
import { type Circumstances, judgeTask } from '../../../lag/verdict.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import {
  ongoingRestorations,
  type ReportContext,
  type RestorationReport,
  showsPause,
} from './restoring-tasks.ts';
import { pollPeriodMaxMs, showsSlowThread } from './slow-threads.ts';
import {
  classicMove,
  isRestartLoop,
  keepsRestarting,
  MOVE_GRACE_MS,
  type Move,
} from './task-moves.ts';

const LATE: readonly Progress[] = ['stalled', 'fallingBehind', 'neverCommitted'];
const NOTABLE: readonly Progress[] = [...LATE, 'unknown'];
/** A report follows the task offset interval by up to a heartbeat interval, and is noticed by a scan. */
const REPORT_MARGIN_MS = 30_000;

/**
 * An input of a task's subtopology that has no partition with the task's number. Under the streams
 * protocol, Kafka's client waits for that partition, which the Java library prevents from 0.10.0 on.
 */
type NarrowInput = { readonly topic: string; readonly hasLibrary: boolean };

/** What is known about an active task that has an owner. */
type Holding = {
  readonly memberId: string;
  /** Whether the owner might be restoring state without reporting it. */
  readonly mayRestore: (task: TaskLag) => boolean;
  readonly narrowInputOf?: (task: TaskLag) => NarrowInput | undefined;
  readonly startedAtMs?: number | undefined;
  readonly pollPeriodMaxMs?: number;
};

export type Ownership = {
  readonly isClassic: boolean;
  readonly hasMembers: boolean;
  readonly holdings: ReadonlyMap<string, Holding>;
  readonly restoring: ReadonlyMap<string, RestorationReport & { readonly isConclusive: boolean }>;
  readonly moveOf: (task: TaskLag) => Move | undefined;
};

export type ExplainedTask = JudgedTask & {
  readonly ownerId: string | undefined;
  readonly move: Pick<Move, 'startedAtMs'> & Partial<Move>;
  readonly restoringRecords: number | undefined;
  readonly narrowInput?: NarrowInput | undefined;
};

export type Judgement = {
  readonly tasks: readonly ExplainedTask[];
  /** The active tasks that are being restored and have no warning, whether or not they were sampled. */
  readonly restoring: ReadonlyMap<string, RestorationReport>;
};

/** Returns a group's tasks if any of them could have a finding. Building them is costly. */
export function tasksOfNote(
  lag: LagReader,
  groupId: string,
  moves?: ReadonlyMap<string, Move>,
): readonly TaskLag[] {
  const counts = lag.total(groupId)?.progress;
  // A task whose restoration is stuck counts as catching up while its thread works off other backlogs.
  const mayBeStuck =
    counts?.catchingUp && [...(moves?.values() ?? [])].some(({ restoration }) => restoration);
  const isOfNote = mayBeStuck || NOTABLE.some((progress) => counts?.[progress]);
  return isOfNote ? (lag.sample(groupId)?.tasks ?? []) : [];
}

/** Judges the given tasks of a streams group, and finds its restorations, which need no lag sample. */
export function* judgeStreamsGroup(
  context: ReportContext,
  sampled: readonly TaskLag[],
  moves: ReadonlyMap<string, Move> | undefined,
): Work<Judgement> {
  const reports = new Map(
    yield* mapInSteps(yield* ongoingRestorations(context), ([task, report]) => {
      const movedAtMs = moves?.get(task)?.lastAtMs;
      return [task, { ...report, isConclusive: showsPause(report, movedAtMs, context) }] as const;
    }),
  );
  const restoring = new Map([...reports].filter(([, report]) => report.isConclusive));
  if (sampled.length === 0) return { tasks: [], restoring };
  const ownership = yield* streamsOwnership(context, reports, moves);
  const tasks = yield* judgeTasks(sampled, ownership, context.settings, context.nowMs);
  for (const { task, severity, cause } of tasks) {
    const report = reports.get(task);
    if (severity === 'warning') restoring.delete(task);
    else if (cause === 'restoring' && report !== undefined) restoring.set(task, report);
  }
  return { tasks, restoring };
}

function* streamsOwnership(
  view: GroupView,
  restoring: Ownership['restoring'],
  moves: ReadonlyMap<string, Move> | undefined,
): Work<Ownership> {
  const { group, transient } = view;
  const isStateful = ({ subtopologyId }: TaskLag): boolean =>
    transient.configured?.subtopologies.some(
      (subtopology) => subtopology.subtopologyId === subtopologyId && subtopology.stateful,
    ) === true;
  const holdings = new Map<string, Holding>();
  for (const member of group.members.values()) {
    const { memberId, classic } = member;
    const isSilent =
      classic !== undefined || transient.members.get(memberId)?.heartbeatVersion === 0;
    const holding = {
      memberId,
      mayRestore: (task: TaskLag) => isSilent && isStateful(task),
      narrowInputOf: (task: TaskLag) => findNarrowInput(view, member, task),
      pollPeriodMaxMs: pollPeriodMaxMs(member),
    };
    forEachTask(heldTasks(member, 'active'), (subtopologyId, partition) => {
      holdings.set(taskKey(subtopologyId, partition), holding);
    });
    yield;
  }
  const moveOf = ({ task }: TaskLag) => moves?.get(task);
  return { isClassic: false, hasMembers: group.members.size > 0, holdings, restoring, moveOf };
}

function findNarrowInput(
  { transient: { configured, members } }: GroupView,
  { memberId, classic, topologyEpoch }: Member,
  { subtopologyId, progress, partitions }: TaskLag,
): NarrowInput | undefined {
  if (progress !== 'stalled' && progress !== 'neverCommitted') return undefined;
  // The sample also lacks the inputs that a stale member does not read.
  if (classic !== undefined || topologyEpoch !== configured?.topologyEpoch) return undefined;
  const subtopology = configured.subtopologies.find((each) => each.subtopologyId === subtopologyId);
  const inputs = subtopology === undefined ? [] : inputNames(subtopology);
  const topic = inputs.find((name) => partitions.every((each) => each.topic !== name));
  if (topic === undefined) return undefined;
  return { topic, hasLibrary: members.get(memberId)?.libraryRoute !== undefined };
}

export function* classicOwnership(group: ObservedGroup | undefined): Work<Ownership> {
  const holdings = new Map<string, Holding>();
  const members = group?.recorder.members ?? new Map<string, never>();
  for (const [key, { memberId, active }] of members) {
    const startedAtMs = group?.recorder.gainedAtMs(key) ?? 0;
    // Before Kafka 3.8, a thread that restores one task processes none. A sample can show a commit
    // of the previous owner, so only one after the grace period ends the doubt.
    const mayRestore = ({ committedAtMs }: TaskLag): boolean =>
      (committedAtMs ?? 0) < startedAtMs + MOVE_GRACE_MS;
    for (const task of active) holdings.set(task, { memberId, mayRestore, startedAtMs });
    yield;
  }
  const hasMembers = members.size > 0;
  const moveOf = (task: TaskLag) =>
    classicMove(group?.recorder.handovers.assignedAtMs(task.task) ?? [], task);
  return { isClassic: true, hasMembers, holdings, restoring: new Map(), moveOf };
}

export function* judgeTasks(
  tasks: readonly TaskLag[],
  { isClassic, hasMembers, holdings, restoring, moveOf }: Ownership,
  { silencedCauses: silenced = [], taskOffsetIntervalMs }: GroupSettings,
  nowMs: number,
): Work<ExplainedTask[]> {
  const committedAtMs = new Map<string | undefined, number>();
  const slowOwners = new Set(
    tasks.filter((task) => showsSlowThread(task, nowMs)).map(({ task }) => holdings.get(task)),
  );
  const isAdvancing = (task: TaskLag): boolean => {
    const holding = holdings.get(task.task);
    const delayMs = slowOwners.has(holding) ? (holding?.pollPeriodMaxMs ?? 0) : 0;
    const idleMs = nowMs - (moveOf(task)?.restoration?.advancedAtMs ?? nowMs);
    return idleMs < taskOffsetIntervalMs + REPORT_MARGIN_MS + delayMs;
  };
  // The restorations of one member share a consumer, so they take turns too.
  const advancingOwners = new Set<string | undefined>();
  const restorationOf = (task: TaskLag, holding?: Holding): Circumstances['restoration'] => {
    if (holding === undefined) return 'none';
    if (keepsRestarting(moveOf(task)?.restoration, nowMs) && task.progress === 'stalled')
      return 'stalled';
    const report = restoring.get(task.task);
    if (report === undefined) return holding.mayRestore(task) ? 'possible' : 'none';
    if (!report.isConclusive && !LATE.includes(task.progress)) return 'none';
    if (isAdvancing(task)) return 'advancing';
    return advancingOwners.has(holding.memberId) ? 'waiting' : 'stalled';
  };
  let hasCommits = false;
  for (const task of tasks) {
    const ownerId = holdings.get(task.task)?.memberId;
    committedAtMs.set(ownerId, Math.max(committedAtMs.get(ownerId) ?? 0, task.committedAtMs ?? 0));
    if (restoring.has(task.task) && isAdvancing(task)) advancingOwners.add(ownerId);
    hasCommits ||= task.partitions.some(({ committedOffset }) => committedOffset !== null);
  }
  return yield* mapInSteps(tasks, (task) => {
    const holding = holdings.get(task.task);
    const move = moveOf(task);
    // A classic member does not report a restoration, so only an early move can excuse its task.
    const excusedFromMs = Math.min(holding?.startedAtMs ?? 0, task.progressSinceMs + MOVE_GRACE_MS);
    const startedAtMs = isClassic || move === undefined ? excusedFromMs : move.startedAtMs;
    const ownership = nowMs - startedAtMs < MOVE_GRACE_MS ? 'new' : 'settled';
    // A classic member that has crashed keeps its tasks until its session expires.
    const hasLiveOwner = holding !== undefined && !isClassic;
    const narrowInput = holding?.narrowInputOf?.(task);
    const facts: Circumstances = {
      hasMembers,
      owner: holding !== undefined ? ownership : isClassic ? 'none' : 'awaited',
      isRestartLoop: move !== undefined && isRestartLoop(move, hasLiveOwner, nowMs),
      restoration: restorationOf(task, holding),
      hasOwnerCommitted: hasMembers
        ? (committedAtMs.get(holding?.memberId) ?? 0) >= task.progressSinceMs
        : hasCommits,
      mayAwaitMissingPartition: narrowInput?.hasLibrary === false,
      silenced,
    };
    const verdict = judgeTask(task, facts, nowMs);
    // Until a commit is overdue, the sampler assumes that a task processes at its input rate.
    const isPaused = verdict.cause === 'restoring' && (task.workRecords ?? 0) > 0;
    return {
      ...task,
      ...verdict,
      ...(isPaused && { processingRate: 0, catchUpMs: null }),
      ownerId: holding?.memberId,
      move: { ...move, startedAtMs },
      restoringRecords: restoring.get(task.task)?.records,
      narrowInput,
    };
  });
}
