/**
 * Uses the changelogs to tell a dead process from one that is still reconnecting after a disturbance.
 * Silence cannot tell them apart, but a process that works keeps writing its changelogs.
 *
 * A process is *unheard* if it has not been heard since the last disturbance. The *recovery* is the
 * time that it gets to reconnect. `silent-processes.ts` defines the other terms.
 *
 * A *sample* has the changelog end offsets of the active tasks of the unheard processes and of their
 * heirs. Three samples, at least 2 s apart, give two intervals. For example, the task of silent process
 * A ends at 70, 70 and 70, and that of its heir B at 50, 54 and 58. The brokers and the application
 * evidently work, and A does not. If B's ends were 50, 50 and 58, the application might write only now
 * and then, and the samples would prove nothing. `takeover-obstacles.ts` has the conditions.
 *
 * An end is the high watermark, or the committed offset if the changelog is a source topic. The groups of
 * one instance share their requests, so a leader that takes over 2 s fails the measurements of all of
 * them. The broker's abort of a dead process's transaction looks like a write, and can delay the removal
 * by up to three measurements.
 */

import type { Member } from '../model/member.ts';
import { forEachTask, taskKey, taskKeys, unionTasks } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import { isWithin } from '../model/timing.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { ChangelogSample } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { changelogsBySubtopology } from '../warmup/task-sizes.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';
import { findHeirs, statefulTasksOf } from './remove-process.ts';
import { measureTasks } from './standby-lag.ts';

const SAMPLE_COUNT = 3;
const SAMPLE_GAP_MIN_MS = 2_000;
/** All samples are discarded once the latest sample is this old. */
const SAMPLE_AGE_MAX_MS = 5_000;
/**
 * A sample counts as taken after the recovery if it precedes `recoveryEndMs` by at most this long. The
 * last check before that time can thus request the sample, so that it is ready when the recovery ends.
 */
const CONFIRMATION_LEAD_MS = 750;

/**
 * Adds the latest measurement to the samples, and requests the next one when it is due. Nothing is measured
 * until an unheard process has missed a heartbeat while an heir is heard, so a group whose members
 * return promptly after a failover costs the brokers nothing.
 */
export function updateSamples(
  builder: DecisionBuilder,
  overdue: readonly ProcessSilence[],
  previous: readonly ChangelogSample[],
): readonly ChangelogSample[] {
  const { group, transient, context } = builder;
  const { configured } = transient;
  const { heartbeatIntervalMs } = context.settings;
  const unheard = overdue.filter(
    ({ disturbance, silenceMs }) => disturbance && silenceMs >= heartbeatIntervalMs,
  );
  const overdueIds = new Set(overdue.map(({ processId }) => processId));
  const heirIds = [
    ...findHeirs(
      group,
      unheard.flatMap(({ members }) => members),
    ),
  ];
  if (configured === undefined || heirIds.every((id) => overdueIds.has(id))) return [];
  const tasksOf = (processIds: Iterable<string>): TaskList =>
    statefulTasksOf(
      [...processIds].flatMap((id) => membersOfProcess(group, id)),
      configured,
    );
  // Measure the tasks of all overdue processes, although the samples concern only the unheard ones.
  // Each measurement replaces the group's previous measurement, so it must also serve
  // `examineTasks`, which checks whether the standbys of any overdue process are caught up.
  const [overdueTasks, heirTasks] = [tasksOf(overdueIds), tasksOf(heirIds)];
  const isRecent = (sample: ChangelogSample | undefined, ageMs: number): boolean =>
    isWithin(ageMs, sample?.atMs, context.nowMs);
  const samples = isRecent(previous.at(-1), SAMPLE_AGE_MAX_MS) ? [...previous] : [];
  const next = readSample(unionTasks(overdueTasks, heirTasks), configured, context);
  if (next !== undefined && isRecent(next, SAMPLE_AGE_MAX_MS)) {
    // A measurement that follows the last sample too soon replaces it, so that no write goes unnoticed.
    if (isWithin(SAMPLE_GAP_MIN_MS, samples.at(-1)?.atMs, next.atMs)) samples.pop();
    samples.push(next);
  }
  const last = samples.at(-1);
  const needsConfirmation =
    samples.length >= SAMPLE_COUNT &&
    unheard.some(
      (process) => isAfterRecovery(context.nowMs, process) && !isAfterRecovery(last?.atMs, process),
    );
  if (needsConfirmation || !isRecent(last, SAMPLE_GAP_MIN_MS))
    measureTasks(builder, configured, overdueTasks, heirTasks);
  return samples.slice(-SAMPLE_COUNT);
}

/**
 * Whether the last sample was taken after the recovery. An earlier sample could miss the writes of
 * a process that has only just reconnected.
 */
export function isSampledAfterRecovery(
  process: ProcessSilence,
  { transient }: SilenceView,
): boolean {
  return isAfterRecovery(transient.silenceWatch?.findings.evidence?.samples.at(-1)?.atMs, process);
}

function isAfterRecovery(atMs: number | undefined, { recoveryEndMs }: ProcessSilence): boolean {
  return atMs !== undefined && atMs >= recoveryEndMs - CONFIRMATION_LEAD_MS;
}

/** What the samples say about the stateful active tasks of one process. */
type Writes = {
  /** Whether all three samples have the end of every task. */
  readonly areKnown: boolean;
  /**
   * Whether no end offset has changed. A task that is missing from a sample is ignored, both here
   * and in `areSteady`.
   */
  readonly haveStopped: boolean;
  /**
   * Whether the end offset of a single task grew in both intervals. Growth of a different task in
   * each interval is not enough, because two threads could be flushing their caches in turn.
   */
  readonly areSteady: boolean;
};

export function writesOf(members: readonly Member[], { transient }: SilenceView): Writes {
  const samples = transient.silenceWatch?.findings.evidence?.samples ?? [];
  const tasks = taskKeys(statefulTasksOf(members, transient.configured), Number.POSITIVE_INFINITY);
  const growths = tasks.flatMap((task) => {
    const [first, second, third] = samples.map(({ ends }) => ends.get(task));
    if (first === undefined || second === undefined || third === undefined) return [];
    return { earlier: second - first, later: third - second };
  });
  return {
    areKnown: growths.length === tasks.length,
    haveStopped: growths.every(({ earlier, later }) => earlier === 0n && later === 0n),
    areSteady: growths.some(({ earlier, later }) => earlier > 0n && later > 0n),
  };
}

/**
 * Builds a sample of the tasks from the group's latest measurement. Returns undefined if there is no
 * measurement, or if its request did not include all these tasks.
 */
function readSample(
  tasks: TaskList,
  configured: ConfiguredTopology,
  { changelogSizes }: DecisionContext,
): ChangelogSample | undefined {
  if (changelogSizes === undefined) return undefined;
  const { highWatermarks, measuredAtMs } = changelogSizes;
  const changelogs = changelogsBySubtopology(configured);
  const ends = new Map<string, bigint>();
  let isComplete = true;
  forEachTask(tasks, (subtopologyId, partition) => {
    let sum = 0n;
    for (const { name } of changelogs.get(subtopologyId) ?? []) {
      const end = highWatermarks?.get(name)?.get(partition);
      isComplete &&= end !== undefined;
      if (typeof end !== 'bigint') return;
      sum += end;
    }
    ends.set(taskKey(subtopologyId, partition), sum);
  });
  return isComplete ? { atMs: measuredAtMs, ends } : undefined;
}
