/**
 * Lists the *obstacles*: the reasons why a silent process stays in its group beyond the takeover
 * timeout. The decision, the journal and the diagnosis all read these rules, and the first rule that
 * applies is the reason that they give. `silent-processes.ts` defines the terms.
 *
 * The rules ask three questions, in this order:
 *
 * 1. Does the timeout apply to the process at the moment? (`APPLICABILITY_RULES`)
 * 2. Is there evidence of a failure? Silence is the evidence if the process has been heard since the last
 *    disturbance (`SILENCE_RULES`). Otherwise only the changelogs can show a failure (`CHANGELOG_RULES`).
 * 3. Can other processes continue the tasks? (`TASK_RULES`) Unless the group has made standbys optional,
 *    they must be able to do so at once. The removal of a live process is otherwise expensive, because a
 *    removed exactly-once member wipes the state of its active tasks.
 *
 * A rule's key is the id of its obstacle. The ids are internal.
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
import { intersectTasks, taskKeys } from '../model/task-list.ts';
import { hasMissedHeartbeat, INTERVALS } from '../model/timing.ts';
import type { MemberTransientState, TaskProtection } from '../model/transient-state.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { unmovableStores } from '../state/reported-stores.ts';
import { hasStandbyTakeovers, isStandbyOptional } from '../state/takeover-timeout.ts';
import { isSampledAfterRecovery, writesOf } from './changelog-samples.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';
import { activeTasksOf, findHeirs, statefulTasksOf } from './remove-process.ts';

export type ObstacleId =
  | keyof typeof APPLICABILITY_RULES
  | keyof typeof SILENCE_RULES
  | keyof typeof CHANGELOG_RULES
  | keyof typeof TASK_RULES;

export type Reason = {
  /** A clause that follows "because". */
  readonly text: string;
  /** The task that the text names, if any. */
  readonly task?: string;
};

export type Obstacle = Reason & { readonly id: ObstacleId };

/** What `TASK_RULES` need to know about a process. */
type Holdings = {
  readonly members: readonly Member[];
  /** The result of `examineTasks`, which may cover the tasks of other processes too. */
  readonly protection: TaskProtection;
};

export const HAS_STATIC_MEMBER = 'it has a static member';

/** Returns false if the obstacle does not apply. */
type Rule<Process> = (process: Process, view: SilenceView) => Reason | string | false;

/**
 * The periodic check examines only overdue processes, and only while the group's timeout is in effect.
 * The first five of these obstacles therefore appear only in the diagnosis.
 */
const APPLICABILITY_RULES = {
  unloggedStore: (_, view) => findUnloggedStore(view) ?? false,
  // Every process stays during a migration, because the heartbeats of classic members follow their
  // own interval and are not recorded.
  migrating: (_, { group }) => isMigrating(group) && 'the group is migrating',
  // Every process stays during a topology update, because an instance with the old topology could
  // not rejoin after its removal.
  topologyUpdate: (_, { group }) =>
    group.membersByTopologyEpoch.size > 1 && 'the topology is being updated',
  checksNotStarted: (_, { transient }) =>
    transient.silenceWatch === undefined &&
    'no heartbeat has been accepted since the group was loaded or its topics became ready',
  // A process that is not overdue stays if one of its threads was heard well after another fell
  // silent. The threads of a dead process fall silent within one heartbeat interval of each other.
  // A thread that is stuck in the application's code is heard until `max.poll.interval.ms` has passed.
  otherThreadHeard: ({ isOverdue, spreadMs }, { context }) =>
    !isOverdue &&
    hasMissedHeartbeat(spreadMs, context.settings) &&
    'another thread of its process has been heard',
  // A static member keeps its tasks while it restarts, unless the group has set a timeout and has standbys.
  temporarilyLeft: ({ members }, { group, context }) =>
    !hasStandbyTakeovers(group, context.settings) &&
    members.some(hasTemporarilyLeft) &&
    'it has left temporarily',
  // `group.instance.id` asks for a whole session, which only a timeout that has been set overrides.
  staticMember: ({ members }, { context }) =>
    context.settings.takeoverTimeoutMs === 0 &&
    members.some(({ instanceId }) => instanceId !== null) &&
    HAS_STATIC_MEMBER,
} satisfies Record<string, Rule<ProcessSilence>>;

/** The rules for a process that has been heard since the last disturbance. */
const SILENCE_RULES = {
  notJavaClient: ({ states }) => notJavaClient(states),
  oldClient,
  lostConnection: ({ states }) =>
    states.some(({ connection }) => connection?.state === 'lost') &&
    'it has lost a connection and may be reconnecting',
  sessionExtended,
} satisfies Record<string, Rule<ProcessSilence>>;

/**
 * The rules for a process that has not been heard since a disturbance. Silence alone is not enough,
 * because a working process can be stuck on a dead connection for 30 s. A lost connection is no
 * obstacle here, because the disturbance may explain the loss.
 */
const CHANGELOG_RULES = {
  // A standalone coordinator cannot measure changelogs.
  unmeasurable: (process, { transient }) =>
    transient.silenceWatch?.findings.evidence === undefined && unheard(process),
  noHeirs: (process, { group }) =>
    findHeirs(group, process.members).size === 0 &&
    `${unheard(process)}, and it has no task with a standby, so the changelogs cannot show a failure`,
  // Every member must have the client id of a Java stream thread. Nothing else identifies a Java
  // client that has not been heard since the group was loaded.
  notStreamThread: (process) =>
    !process.members.every(({ clientId }) => STREAM_THREAD.test(clientId)) &&
    `${unheard(process)}, and it has a member that is not a Java stream thread`,
  // A process that was last heard before the checks began may still use the heartbeat interval from
  // before a config change. This rule skips a process that has not been heard since the group was
  // loaded, because loading does not change the interval.
  formerInterval: (process) =>
    !process.knowsInterval &&
    process.states.some(isHeardSinceLoad) &&
    `${unheard(process)}, and it may still have a longer heartbeat interval`,
  clusterJustReached: (process, { transient, context }) =>
    (transient.silenceWatch?.findings.evidence?.clusterReachedForMs ?? 0) <
      context.settings.sessionTimeoutMs &&
    `${unheard(process)}, and Headgate has reached the cluster for less than a session timeout`,
  stillReconnecting: (process, { context }) =>
    context.nowMs < process.recoveryEndMs &&
    `${unheard(process)}, and clients may still be reconnecting`,
  tooFewSamples: (process, view) =>
    !(writesOf(process.members, view).areKnown && isSampledAfterRecovery(process, view)) &&
    `${unheard(process)}, and its changelogs have not been measured three times in a row`,
  stillWriting: (process, view) =>
    !writesOf(process.members, view).haveStopped &&
    `${unheard(process)}, and it still writes its changelogs`,
  // More than half of the heirs must write their own changelogs steadily. Otherwise the lack of
  // writes proves nothing, because the application may be idle, cache its stores or be unable to
  // reach the brokers.
  heirsNotWriting: (process, view) => {
    const heirIds = [...findHeirs(view.group, process.members)];
    const writerIds = heirIds.filter(
      (id) => writesOf(membersOfProcess(view.group, id), view).areSteady,
    );
    return (
      2 * writerIds.length <= heirIds.length &&
      `${unheard(process)}, and too few of the processes with its standbys write their own changelogs every 2 s`
    );
  },
  // A Java client is recognized by its heartbeat. For a member that has sent none since the group was
  // loaded, `notStreamThread` is the only check.
  notJavaClient: ({ states }) => notJavaClient(states.filter(isHeardSinceLoad)),
  oldClient,
  sessionExtended,
} satisfies Record<string, Rule<ProcessSilence>>;

/**
 * A process without active tasks passes all of these rules but the first two: it has no state to wipe, and
 * its share of the target assignment would hold up other moves.
 */
const TASK_RULES = {
  unloggedStore: (_, view) => findUnloggedStore(view) ?? false,
  topologyNotReady: (_, { transient: { configured } }) =>
    (configured === undefined || configured.problem !== undefined) && 'the topology is not ready',
  noReceiver: ({ members, protection }) =>
    !protection.hasReceiver &&
    activeTasksOf(members).length > 0 &&
    'no other process can take its tasks',
  onlyStatelessTasks: ({ members }, view) =>
    activeTasksOf(members).length > 0 &&
    statefulTasksOf(members, view.transient.configured).length === 0 &&
    requireStandby('its active tasks are all stateless', members, view),
  noStandby: ({ members, protection }, view) => {
    const [task] = taskKeys(intersectTasks(activeTasksOf(members), protection.withoutStandby), 1);
    if (task === undefined) return false;
    const text = requireStandby(`task ${task} has no caught-up standby`, members, view);
    return text && { text, task };
  },
} satisfies Record<string, Rule<Holdings>>;

/**
 * A standby has no copy of a store without a changelog, so a process gets its whole session in which to
 * return with its disk. Its open transaction stays too, because fencing a live producer would wipe that disk's tasks.
 */
export function findUnloggedStore({ group, context }: SilenceView): string | undefined {
  const { unlogged, isAmbiguous } = unmovableStores(group, context.settings);
  if (unlogged.length === 0) return undefined;
  const store = isAmbiguous ? 'a store' : `the store "${unlogged[0]}"`;
  return `${store} has no changelog, so a move would lose it`;
}

function unheard({ disturbance }: ProcessSilence): string {
  return `it has not been heard since ${disturbance}`;
}

/**
 * A process stays unless all its members are Java clients, because only Java clients are known to send
 * heartbeats while their thread is busy.
 */
function notJavaClient(states: readonly MemberTransientState[]): string | false {
  return !states.every(isJavaClient) && 'it has a member that is not a Java client';
}

/**
 * A client older than 4.4 stays. These clients all send heartbeat version 0, and a removal can kill a
 * stream thread of Kafka Streams 4.2 (KAFKA-20321). If the process has not been heard since the group
 * was loaded, its version is unknown, so the versions of the other members are used.
 */
function oldClient({ states }: ProcessSilence, { transient }: SilenceView): string | false {
  const known = states.some(isHeardSinceLoad) ? states : [...transient.members.values()];
  return (
    known.some(({ heartbeatVersion }) => heartbeatVersion === 0) &&
    'its client may be older than 4.4'
  );
}

/**
 * A process stays if its takeover deadline has been postponed because a session was extended without an
 * accepted heartbeat. Headgate extends sessions when it rejects certain heartbeats, and when a whole
 * group in direct mode is cut off from Headgate. The rule stops applying two heartbeat intervals before
 * the new deadline, so that the process is presumed dead and has its changelogs measured in time.
 */
function sessionExtended(
  { isExtended, remainingMs }: ProcessSilence,
  { context }: SilenceView,
): string | false {
  return (
    isExtended &&
    remainingMs > INTERVALS.overdue * context.settings.heartbeatIntervalMs &&
    'its session has been extended'
  );
}

/**
 * Returns the text of an obstacle, or false if the process's tasks may move without a standby. A
 * move without a standby has two conditions.
 *
 * First, the group's config must make standbys optional, because the removal of a live process can then
 * cost a restoration. The size of the state plays no part: a broker reports only the offset range of a
 * changelog, which keeps growing however few records compaction leaves.
 *
 * Second, every member must run client version 4.4 or later. `oldClient` checks the version
 * too, but that rule is not applied to a process that is removed for its closed connections.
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

/** Returns why a silent process stays, or undefined if it is removed at the timeout. */
export function findObstacle(
  process: ProcessSilence,
  protection: TaskProtection,
  view: SilenceView,
): Obstacle | undefined {
  return (
    findDoubt(process, view) ?? findTaskObstacle({ members: process.members, protection }, view)
  );
}

/**
 * Whether the process is presumed dead: no obstacle of the first two questions applies. Its removal then
 * depends on its tasks, so their changelogs are worth measuring.
 */
export function isPresumedDead(process: ProcessSilence, view: SilenceView): boolean {
  return findDoubt(process, view) === undefined;
}

/**
 * Returns why other processes cannot continue the tasks, or undefined if they can. These rules also
 * apply to a process whose connections have closed.
 */
export function findTaskObstacle(holdings: Holdings, view: SilenceView): Obstacle | undefined {
  return firstObstacle(TASK_RULES, holdings, view);
}

function findDoubt(process: ProcessSilence, view: SilenceView): Obstacle | undefined {
  const evidenceRules = process.disturbance === undefined ? SILENCE_RULES : CHANGELOG_RULES;
  return (
    firstObstacle(APPLICABILITY_RULES, process, view) ?? firstObstacle(evidenceRules, process, view)
  );
}

function firstObstacle<Process>(
  rules: { readonly [Id in ObstacleId]?: Rule<Process> },
  process: Process,
  view: SilenceView,
): Obstacle | undefined {
  for (const [id, rule] of Object.entries(rules) as [ObstacleId, Rule<Process>][]) {
    const result = rule(process, view);
    if (result !== false)
      return typeof result === 'string' ? { id, text: result } : { id, ...result };
  }
  return undefined;
}
