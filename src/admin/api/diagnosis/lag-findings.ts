/** Findings about whether a group processes its input. The lag sampler classifies the tasks. */

import type { Member } from '../../../../machines/model/member.ts';
import { forEachTask, taskKey } from '../../../../machines/model/task-list.ts';
import { heldTasks } from '../../../history/group-history.ts';
import type { TaskLag } from '../../../lag/types.ts';
import { formatCount } from '../../../lib/format.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { type Context, type Draft, duration } from './finding.ts';
import { LOOP_PAUSE_MS, type Observations } from './group-observer.ts';
import { restoringTasks } from './restoring-tasks.ts';
import { MOVE_GRACE_MS, type Move } from './task-moves.ts';

/** A leader election or a broker restart makes a sample or two fail. */
const UNKNOWN_LASTS_MS = 60_000;
const LOOP_ASSIGNMENTS = 3;

type LaggingTask = TaskLag & {
  readonly owner: Member | undefined;
  /** Why the task is expected to be behind, as a clause. */
  readonly circumstance: string | undefined;
  /** Whether the circumstance is a sufficient explanation. */
  readonly isExcused: boolean;
};

export function* lagFindings(
  context: Context,
  observed: Observations,
): Work<readonly (Draft | undefined)[]> {
  const tasks = yield* explainTasks(context, observed);
  const select = (progress: TaskLag['progress']) => tasks.filter((t) => t.progress === progress);
  const stalled = select('stalled');
  return [
    stall(
      stalled.filter(({ isExcused }) => !isExcused),
      context,
    ),
    stall(
      stalled.filter(({ isExcused }) => isExcused),
      context,
    ),
    fallingBehind(
      select('fallingBehind').filter(({ isExcused }) => !isExcused),
      context,
    ),
    neverCommitted(select('neverCommitted'), context),
  ];
}

export function unknownLag(
  { group, nowMs }: Context,
  { lag, lagUnknownSinceMs = nowMs }: Observations,
): Draft | undefined {
  // Another finding names the topics that keep a group from being ready.
  if (lag?.records !== null || group.state === 'NotReady') return undefined;
  if (nowMs - lagUnknownSinceMs < UNKNOWN_LASTS_MS) return undefined;
  return {
    kind: 'lagUnknown',
    severity: 'info',
    text: `the lag is unknown, because ${lag.unknownReason}`,
    advice: 'A task whose lag is unknown is never reported as stalled or falling behind.',
  };
}

/** Returns the tasks with their owners, the largest lag first. */
function* explainTasks(
  context: Context,
  { laggingTasks, moves }: Observations,
): Work<LaggingTask[]> {
  if (laggingTasks.length === 0) return [];
  const { group, nowMs } = context;
  const owners = new Map<string, Member>();
  for (const member of group.members.values()) {
    forEachTask(heldTasks(member, 'active'), (subtopologyId, partition) => {
      owners.set(taskKey(subtopologyId, partition), member);
    });
    yield;
  }
  const restoring = yield* restoringTasks(context);
  const explain = (task: string): [circumstance: string | undefined, isExcused: boolean] => {
    const move = moves?.get(task);
    if (move !== undefined && isRestartLoop(move, owners.has(task), nowMs))
      return [
        `it has been assigned ${move.count} times in ${duration(nowMs - move.firstAtMs)}`,
        false,
      ];
    if (!owners.has(task)) return ['it has no owner', true];
    if (restoring.has(task)) {
      const left = restoring.get(task);
      const rest = left === undefined ? '' : `, with ${formatCount(left, 'record')} to go`;
      return [`its state is being restored${rest}`, true];
    }
    if (move === undefined || nowMs - move.startedAtMs >= MOVE_GRACE_MS) return [undefined, false];
    return [`it started there ${duration(nowMs - move.startedAtMs)} ago`, true];
  };
  const tasks: LaggingTask[] = [];
  for (const lag of laggingTasks) {
    const [circumstance, isExcused] = explain(lag.task);
    tasks.push({ ...lag, owner: owners.get(lag.task), circumstance, isExcused });
    yield;
  }
  return tasks.sort((a, b) => (b.records ?? 0) - (a.records ?? 0));
}

/** A task that fails at every start has always just moved or has no owner, which must not excuse it. */
function isRestartLoop(
  { count, firstAtMs, lastAtMs }: Move,
  hasOwner: boolean,
  nowMs: number,
): boolean {
  return (
    count >= LOOP_ASSIGNMENTS &&
    lastAtMs - firstAtMs >= MOVE_GRACE_MS &&
    nowMs - lastAtMs < (hasOwner ? MOVE_GRACE_MS : LOOP_PAUSE_MS)
  );
}

function stall(tasks: readonly LaggingTask[], context: Context): Draft | undefined {
  const [first] = tasks;
  if (first === undefined) return undefined;
  const waited = duration(context.nowMs - first.progressSinceMs);
  const others = first.isExcused ? 'waiting too' : 'stalled too';
  return {
    kind: 'stalledTask',
    severity: first.isExcused ? 'info' : 'warning',
    ...describe(
      tasks,
      `has left records uncommitted for ${waited} and is ${behind(first)}`,
      others,
      context,
    ),
    advice: first.isExcused ? undefined : stallAdvice(first, context),
  };
}

function stallAdvice({ owner, subtopologyId }: LaggingTask, { transient }: Context): string {
  const advice =
    "Take a thread dump, and look in the application's log for a record that keeps failing or a write that is blocked. A paused application, or a commit.interval.ms of over a minute, looks the same.";
  const mayRestoreUnseen =
    (owner?.classic !== undefined ||
      transient.members.get(owner?.memberId ?? '')?.heartbeatVersion === 0) &&
    transient.configured?.subtopologies.some(
      (subtopology) => subtopology.subtopologyId === subtopologyId && subtopology.stateful,
    );
  return mayRestoreUnseen
    ? `${advice} So does a restoration, which this client does not report.`
    : advice;
}

function fallingBehind(tasks: readonly LaggingTask[], context: Context): Draft | undefined {
  const [first] = tasks;
  if (first === undefined) return undefined;
  const { inputRate, processingRate } = first;
  const rates =
    inputRate === null || processingRate === null
      ? ''
      : `, processing ${Math.round(processingRate)} of ${formatCount(Math.round(inputRate), 'record')} per second`;
  return {
    kind: 'fallingBehind',
    severity: 'warning',
    ...describe(
      tasks,
      `is ${behind(first)} and losing ground${rates}`,
      'falling behind too',
      context,
    ),
    advice:
      'Add instances or threads if the owner runs several tasks. Otherwise make the processing faster, or spread the input over more partitions.',
  };
}

function neverCommitted(tasks: readonly LaggingTask[], context: Context): Draft | undefined {
  const [first] = tasks;
  if (first === undefined) return undefined;
  const predicate = `has no committed offset and counts as ${behind(first)}`;
  return {
    kind: 'neverCommitted',
    severity: 'info',
    ...describe(tasks, predicate, 'in the same state', context),
    advice:
      'With auto.offset.reset=latest, the application skips these records and commits after the next one arrives. Otherwise check that it is processing.',
  };
}

/** Describes the first task in full, and counts the others. */
function describe(
  tasks: readonly LaggingTask[],
  predicate: string,
  othersAre: string,
  { names }: Context,
): Pick<Draft, 'text' | 'members' | 'tasks'> {
  const { task, owner, circumstance } = tasks[0] as LaggingTask;
  const others = tasks.length - 1;
  const clauses = [
    `${task}${owner ? ` on ${names.nameOf(owner.memberId)}` : ''} ${predicate}`,
    circumstance,
    others > 0 &&
      `${formatCount(others, 'other task')} ${others === 1 ? 'is' : 'are'} ${othersAre}`,
  ];
  return {
    text: clauses.filter(Boolean).join('; '),
    members: [...new Set(tasks.flatMap((lagging) => lagging.owner ?? []))],
    tasks: tasks.map((lagging) => lagging.task),
  };
}

/** Names the partition with the largest lag. */
function behind({ records, partitions }: TaskLag): string {
  const [worst, next] = partitions.toSorted((a, b) => (b.records ?? 0) - (a.records ?? 0));
  const total = records === null ? 'behind' : `${formatCount(records, 'record')} behind`;
  if (worst === undefined) return total;
  return `${total}${next?.records ? ', most' : ''} in partition ${worst.partition} of ${worst.topic}`;
}
