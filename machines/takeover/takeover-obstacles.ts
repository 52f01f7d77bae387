/**
 * Lists the *obstacles*: the reasons why a silent process stays in its group beyond the takeover
 * timeout. The decision, the journal and the diagnosis all read this list, and the first entry that
 * applies is the reason that they give. `silent-processes.ts` defines the terms.
 *
 * The list asks three questions, in this order:
 *
 * 1. Does the timeout apply to the group at the moment?
 * 2. Is the silence evidence of a failure, or does something else explain it? After a disturbance, only
 *    the changelogs can show a failure.
 * 3. Can other processes continue the tasks at once? Otherwise a removal gains little, and the removal
 *    of a live process is expensive, because a removed exactly-once member wipes the state of its
 *    active tasks.
 *
 * The periodic check consults the list only for overdue processes, and only while the timeout applies.
 * The obstacles of the first question, and "another thread of its process has been heard", therefore
 * appear only in the diagnosis.
 *
 * For example, a process freezes just before a broker restarts, and one of its standbys is far behind.
 * It stays "because it has not been heard since a broker was unreachable", until the changelogs show that
 * it has stopped working. It then stays "because task 0_3 has no caught-up standby".
 */

import { isMigrating } from '../membership/migration-phase.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { STREAM_THREAD } from '../model/stream-thread.ts';
import { isStandbyOptional } from '../model/takeover.ts';
import { intersectTasks, taskKeys } from '../model/task-list.ts';
import type { TaskList } from '../model/tasks.ts';
import { hasMissedHeartbeat, INTERVALS } from '../model/timing.ts';
import type { MemberTransientState, TaskProtection } from '../model/transient-state.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { isSampledAfterRecovery, writesOf } from './changelog-samples.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';
import { activeTasksOf, findHeirs, statefulTasksOf } from './remove-process.ts';

export type Obstacle = {
  /** A clause that follows "because". */
  readonly text: string;
  /** The task that the text names, if any. */
  readonly task?: string;
  /**
   * Set if the obstacle is not journaled, because an earlier line has already reported its cause. A
   * line for every silence would flood the journal.
   */
  readonly isAnnounced?: true;
  /**
   * The part of `text` that comes from `CHANGELOG_RULES`, if any. Each distinct condition is
   * journaled once while the process is silent.
   */
  readonly condition?: string;
};

/** What `TASK_RULES` need to know about a process. */
type Holdings = {
  readonly members: readonly Member[];
  /** The result of `examineTasks`, which may cover the tasks of other processes too. */
  readonly protection: TaskProtection;
};

/** Returns false if the obstacle does not apply. */
type Rule<Process> = (process: Process, view: SilenceView) => Obstacle | string | false;

/**
 * The rules for a process that has not been heard since a disturbance. Each gives a reason why the
 * changelogs do not show that the process has died. Silence alone is not enough, because a working
 * process can be stuck on a dead connection for 30 s.
 */
const CHANGELOG_RULES: readonly Rule<ProcessSilence>[] = [
  ({ members }, { group }) =>
    findHeirs(group, members).size === 0 &&
    'it has no task with a standby, so the changelogs cannot show a failure',
  // Every member must have the client id of a Java stream thread. Nothing else identifies a Java
  // client that has not been heard since the group was loaded.
  ({ members }) =>
    !members.every(({ clientId }) => STREAM_THREAD.test(clientId)) &&
    'it has a member that is not a Java stream thread',
  // A process that was last heard before the checks began may still use the heartbeat interval from
  // before a config change. This rule skips a process that has not been heard since the group was
  // loaded, because loading does not change the interval.
  ({ knowsInterval, states }) =>
    !knowsInterval &&
    states.some(isHeardSinceLoad) &&
    'it may still have a longer heartbeat interval',
  (_, { transient, context }) =>
    (transient.silenceWatch?.findings.evidence?.clusterReachedForMs ?? 0) <
      context.settings.sessionTimeoutMs &&
    'Headgate has reached the cluster for less than a session timeout',
  ({ recoveryEndMs }, { context }) =>
    context.nowMs < recoveryEndMs && 'clients may still be reconnecting',
  (process, view) =>
    !(writesOf(process.members, view).areKnown && isSampledAfterRecovery(process, view)) &&
    'its changelogs have not been measured three times in a row',
  ({ members }, view) => !writesOf(members, view).haveStopped && 'it still writes its changelogs',
  // More than half of the heirs must write their own changelogs steadily. Otherwise the lack of
  // writes proves nothing, because the application may be idle, cache its stores or be unable to
  // reach the brokers.
  ({ members }, view) => {
    const heirIds = [...findHeirs(view.group, members)];
    const writerIds = heirIds.filter(
      (id) => writesOf(membersOfProcess(view.group, id), view).areSteady,
    );
    return (
      2 * writerIds.length <= heirIds.length &&
      'too few of the processes with its standbys write their own changelogs every 2 s'
    );
  },
];

/**
 * The rules for the first two questions: whether the timeout applies, and whether the silence is
 * evidence of a failure.
 */
const EVIDENCE_RULES: readonly Rule<ProcessSilence>[] = [
  // Every process stays during a migration, because the heartbeats of classic members follow their
  // own interval and are not recorded.
  (_, { group }) => isMigrating(group) && 'the group is migrating',
  // Every process stays during a topology update, because an instance with the old topology could
  // not rejoin after its removal.
  (_, { group }) => group.membersByTopologyEpoch.size > 1 && 'the topology is being updated',
  (_, { transient }) =>
    transient.silenceWatch === undefined &&
    'no heartbeat has been accepted since the group was loaded or its topics became ready',

  // A process that is not overdue stays if one of its threads was heard well after another fell
  // silent. The threads of a dead process fall silent within one heartbeat interval of each other.
  ({ isOverdue, spreadMs }, { context }) =>
    !isOverdue &&
    hasMissedHeartbeat(spreadMs, context.settings) &&
    'another thread of its process has been heard',
  // Without standbys, a static member keeps its tasks while it restarts.
  ({ members }, { context }) =>
    context.settings.numStandbyReplicas === 0 &&
    members.some(hasTemporarilyLeft) && { text: 'it has left temporarily', isAnnounced: true },
  // A process that has not been heard since a disturbance stays unless the changelogs show that it has
  // died, because some live clients reconnect many seconds later than others.
  (process, view) => {
    if (process.disturbance === undefined) return false;
    const text = `it has not been heard since ${process.disturbance}`;
    if (view.transient.silenceWatch?.findings.evidence === undefined) return text;
    const condition = firstObstacle(CHANGELOG_RULES, process, view)?.text;
    return condition !== undefined && { text: `${text}, and ${condition}`, condition };
  },
  // A process stays unless all its members are Java clients, because only Java clients are known to
  // send heartbeats while their thread is busy.
  //
  // A member is recognized as a Java client by its heartbeat, which it may not have sent since the
  // group was loaded. If the process has not been heard since a disturbance, this rule skips those
  // members, because `CHANGELOG_RULES` have already recognized them by their client ids.
  ({ states, disturbance }) =>
    !(disturbance === undefined ? states : states.filter(isHeardSinceLoad)).every(isJavaClient) &&
    'it has a member that is not a Java client',
  // A client older than 4.4 stays. These clients all send heartbeat version 0, and a removal can kill
  // a stream thread of Kafka Streams 4.2 (KAFKA-20321). If the process has not been heard since the
  // group was loaded, its version is unknown, so the versions of the other members are used.
  ({ states }, { transient }) =>
    (states.some(isHeardSinceLoad) ? states : [...transient.members.values()]).some(
      ({ heartbeatVersion }) => heartbeatVersion === 0,
    ) && 'its client may be older than 4.4',
  // A process that has lost a connection stays, because it may be reconnecting. This rule applies
  // only if the process has been heard since the last disturbance. Any other process reaches this
  // rule only after the changelogs have shown that it failed, and the disturbance may explain its
  // lost connection.
  ({ states, disturbance }) =>
    disturbance === undefined &&
    states.some(({ connection }) => connection?.state === 'lost') &&
    'it has lost a connection and may be reconnecting',
  // A process stays if its takeover deadline has been postponed because a session was extended
  // without an accepted heartbeat. Headgate extends sessions when it rejects certain heartbeats,
  // and when a whole group in direct mode is cut off from Headgate. The rule stops applying two
  // heartbeat intervals before the new deadline, so that the process can become a suspect and have
  // its changelogs measured in time.
  ({ isExtended, remainingMs }, { context }) =>
    isExtended &&
    remainingMs > INTERVALS.overdue * context.settings.heartbeatIntervalMs &&
    'its session has been extended',
];

/**
 * The rules for the third question: whether other processes can continue the tasks at once. A
 * process without active tasks may be removed: it has no state to wipe, and its share of the target
 * assignment would hold up other moves.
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
];

/**
 * Returns the text of an obstacle, or false if the process's tasks may move without a standby. A
 * move without a standby has two conditions.
 *
 * First, the group's config must make standbys optional, because the removal of a live process can then
 * cost a restoration. The size of the state plays no part: a broker reports only the offset range of a
 * changelog, which keeps growing however few records compaction leaves.
 *
 * Second, every member must run client version 4.4 or later. `EVIDENCE_RULES` check the version
 * too, but they are not applied to a process that is removed for its closed connections.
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

function isHeardSinceLoad({ heartbeatVersion }: MemberTransientState): boolean {
  return heartbeatVersion !== undefined;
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

/**
 * Whether the process is a suspect: no obstacle of the first two questions applies. Its removal then
 * depends on its tasks, so their changelogs are worth measuring.
 */
export function isSuspect(process: ProcessSilence, view: SilenceView): boolean {
  return firstObstacle(EVIDENCE_RULES, process, view) === undefined;
}

/**
 * Returns why other processes cannot continue the tasks, or undefined if they can. These rules also
 * apply to a process whose connections have closed.
 */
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
