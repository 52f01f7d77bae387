/**
 * Lists the *obstacles*: the reasons why a silent process stays in its group beyond the takeover
 * timeout. The decision, the journal and the diagnosis all read this list, and the first entry that
 * applies is the reason that they give. `silent-processes.ts` defines the terms.
 *
 * The list asks three questions, in this order:
 *
 * 1. Does the timeout apply to the group at the moment?
 * 2. Is the silence evidence of a failure, or does something else explain it?
 * 3. Can other processes continue the tasks at once? Otherwise a removal gains little, and a false
 *    one is expensive, because a removed exactly-once member wipes the state of its active tasks.
 *
 * No check reaches the list while the timeout does not apply, or while a thread of the process is heard.
 * Only the diagnosis names those reasons.
 *
 * For example, a process freezes just before a broker restarts, and one of its standbys is far behind.
 * It stays "because it has not been heard since a broker was unreachable". Without the restart, it
 * would stay "because task 0_3 has no caught-up standby", until that standby has caught up.
 */

import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { intersectTasks, taskKeys } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import { hasMissedHeartbeat, INTERVALS } from '../model/timing.ts';
import { isExempt } from './false-removals.ts';
import { isMigrating } from './migration-phase.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';
import { activeTasksOf, statefulTasksOf } from './remove-process.ts';

export type Obstacle = {
  /** A clause that follows "because". */
  readonly text: string;
  /** The task that the text names, if any. */
  readonly task?: string;
  /** Set if the journal has said this in advance. A line for every silence would flood the journal. */
  readonly isAnnounced?: true;
};

/** What the third question needs to know about a process. */
type Holdings = {
  readonly members: readonly Member[];
  /** The result of `findUnprotectedTasks`. It may include the tasks of other processes. */
  readonly unprotected: TaskList;
};
type TaskView = Pick<SilenceView, 'transient' | 'context'>;

/** Returns false if the obstacle does not apply. */
type Rule<Process, View> = (process: Process, view: View) => Obstacle | string | false;

/** The first two questions. */
const EVIDENCE_RULES: readonly Rule<ProcessSilence, SilenceView>[] = [
  // The heartbeats of classic members follow their own interval, and are not recorded.
  (_, { group }) => isMigrating(group) && 'the group is migrating',
  // A removed instance of the old version could not rejoin.
  (_, { group }) => group.membersByTopologyEpoch.size > 1 && 'the topology is being updated',
  (_, { transient }) =>
    transient.silenceWatch === undefined &&
    'no heartbeat has been accepted since the group was loaded or its topics became ready',

  // The threads of a dead process fall silent within one interval of each other.
  ({ isOverdue, spreadMs }, { context }) =>
    !isOverdue &&
    hasMissedHeartbeat(spreadMs, context.settings) &&
    'another thread of its process has been heard',
  // `false-removals.ts` says for how long a false removal counts.
  ({ members }, view) =>
    members.some(({ memberId }) => isExempt(view, memberId)) && {
      text: 'it was alive when it was last removed for its silence',
      isAnnounced: true,
    },
  // Clients return from a disturbance many seconds apart.
  ({ disturbance }) => disturbance !== undefined && `it has not been heard since ${disturbance}`,
  // Only a Java client is known to send heartbeats while its thread is busy.
  ({ states }) => !states.every(isJavaClient) && 'it has a member that is not a Java client',
  ({ states }) =>
    states.some(({ connection }) => connection?.state === 'lost') &&
    'it has lost a connection and may be reconnecting',
  // A rejected heartbeat extends the session, as does the outage of a group in direct mode.
  ({ isExtended, remainingMs }, { context }) =>
    isExtended &&
    remainingMs > INTERVALS.overdue * context.settings.heartbeatIntervalMs &&
    'its session has been extended',
];

/**
 * The third question. A process without active tasks passes: it has no state to wipe, and its share of
 * the target assignment would hold up other moves.
 */
const TASK_RULES: readonly Rule<Holdings, TaskView>[] = [
  (_, { transient: { configured } }) =>
    (configured === undefined || configured.problem !== undefined) && 'the topology is not ready',
  // A store without a changelog looks stateless, and a false removal would lose it.
  ({ members }, { transient }) =>
    activeTasksOf(members).length > 0 &&
    statefulTasksOf(members, transient.configured).length === 0 &&
    'its active tasks are all stateless',
  ({ members, unprotected }) => {
    const [task] = taskKeys(intersectTasks(activeTasksOf(members), unprotected), 1);
    return task !== undefined && { text: `task ${task} has no caught-up standby`, task };
  },
];

/** Returns why a silent process stays, or undefined if it is removed at the timeout. */
export function findObstacle(
  process: ProcessSilence,
  unprotected: TaskList,
  view: SilenceView,
): Obstacle | undefined {
  return (
    firstObstacle(EVIDENCE_RULES, process, view) ??
    findTaskObstacle({ members: process.members, unprotected }, view)
  );
}

/** Whether only its tasks can keep the process in the group, so that they are worth a measurement. */
export function isSuspect(process: ProcessSilence, view: SilenceView): boolean {
  return firstObstacle(EVIDENCE_RULES, process, view) === undefined;
}

/** Asks only the third question, which applies to a process with closed connections too. */
export function findTaskObstacle(holdings: Holdings, view: TaskView): Obstacle | undefined {
  return firstObstacle(TASK_RULES, holdings, view);
}

function firstObstacle<Process, View>(
  rules: readonly Rule<Process, View>[],
  process: Process,
  view: View,
): Obstacle | undefined {
  for (const rule of rules) {
    const result = rule(process, view);
    if (result !== false) return typeof result === 'string' ? { text: result } : result;
  }
  return undefined;
}
