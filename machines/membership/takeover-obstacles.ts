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
import { isStandbyOptional } from '../model/takeover.ts';
import { intersectTasks, subtractTasks, taskKeys } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import { hasMissedHeartbeat, INTERVALS } from '../model/timing.ts';
import type { TaskProtection } from '../model/transient-state.ts';
import { isExempt } from './false-removals.ts';
import { isMigrating } from './migration-phase.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';
import { activeTasksOf, statefulTasksOf } from './remove-process.ts';
import { hasTemporarilyLeft } from './static-member.ts';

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
  /** It may cover the tasks of other processes too. */
  readonly protection: TaskProtection;
};

/** Returns false if the obstacle does not apply. */
type Rule<Process> = (process: Process, view: SilenceView) => Obstacle | string | false;

/** The first two questions. */
const EVIDENCE_RULES: readonly Rule<ProcessSilence>[] = [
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
  // Without standbys, a static member keeps its tasks while it restarts.
  ({ members }, { context }) =>
    context.settings.numStandbyReplicas === 0 &&
    members.some(hasTemporarilyLeft) && { text: 'it has left temporarily', isAnnounced: true },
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
const TASK_RULES: readonly Rule<Holdings>[] = [
  (_, { transient: { configured } }) =>
    (configured === undefined || configured.problem !== undefined) && 'the topology is not ready',
  ({ members, protection }) =>
    !protection.hasReceiver &&
    activeTasksOf(members).length > 0 &&
    'no other process can take its tasks',
  ({ members }, view) =>
    activeTasksOf(members).length > 0 &&
    statefulTasksOf(members, view.transient.configured).length === 0 &&
    requireStandby('its active tasks are all stateless', members, view),
  ({ members, protection }, view) => {
    const task = firstTaskOf(members, protection.withoutStandby);
    if (task === undefined) return false;
    const text = requireStandby(`task ${task} has no caught-up standby`, members, view);
    return text && { text, task };
  },
  ({ members, protection }) => {
    const task = firstTaskOf(members, protection.unmeasured);
    const text = `task ${task} has no caught-up standby, and no recent measurement of its size`;
    return task !== undefined && { text, task };
  },
  // The process may return with its disk sooner than another process can restore the task.
  ({ members, protection: { withoutStandby, small } }) => {
    const task = firstTaskOf(members, subtractTasks(withoutStandby, small));
    const text = `task ${task} has no caught-up standby, and too much state to move without one`;
    return task !== undefined && { text, task };
  },
];

/**
 * Returns the text of an obstacle, or false if the process's tasks may move without a standby. The group
 * must allow that, because a store without a changelog looks stateless, and a false removal would lose it.
 * The client must be of 4.4 or later, because a removal can end a thread of 4.2 (KAFKA-20321).
 */
function requireStandby(
  text: string,
  members: readonly Member[],
  { group, transient, context }: SilenceView,
): string | false {
  if (!isStandbyOptional(group, context.settings)) return text;
  // Clients before 4.4 send version 0.
  const isRecent = ({ memberId }: Member) =>
    (transient.members.get(memberId)?.heartbeatVersion ?? 0) > 0;
  return !members.every(isRecent) && `${text}, and its client may be older than 4.4`;
}

function firstTaskOf(members: readonly Member[], tasks: TaskList): string | undefined {
  return taskKeys(intersectTasks(activeTasksOf(members), tasks), 1)[0];
}

/** Returns why a silent process stays, or undefined if it is removed at the timeout. */
export function findObstacle(
  process: ProcessSilence,
  protection: TaskProtection,
  view: SilenceView,
): Obstacle | undefined {
  return (
    firstObstacle(EVIDENCE_RULES, process, view) ??
    findTaskObstacle({ members: process.members, protection }, view)
  );
}

/** Whether only its tasks can keep the process in the group, so that they are worth a measurement. */
export function isSuspect(process: ProcessSilence, view: SilenceView): boolean {
  return firstObstacle(EVIDENCE_RULES, process, view) === undefined;
}

/** Asks only the third question, which applies to a process with closed connections too. */
export function findTaskObstacle(holdings: Holdings, view: SilenceView): Obstacle | undefined {
  return firstObstacle(TASK_RULES, holdings, view);
}

function firstObstacle<Process>(
  rules: readonly Rule<Process>[],
  process: Process,
  view: SilenceView,
): Obstacle | undefined {
  for (const rule of rules) {
    const result = rule(process, view);
    if (result !== false) return typeof result === 'string' ? { text: result } : result;
  }
  return undefined;
}
