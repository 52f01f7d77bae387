/** Says what follows from an action in the sandbox, given the processes and tasks that it met. */

import type { GroupSettings } from '../../../machines/model/settings.ts';
import { disconnectTimeoutOf } from '../../../machines/model/timing.ts';
import { formatCount } from '../../lib/format.ts';
import type { ActionResponse, ProcessAction, SandboxProcess, SandboxTask } from './sandbox-api.ts';

export type Action = ProcessAction | 'start';

/** The sandbox just before the action. */
type Before = {
  readonly processes: readonly SandboxProcess[];
  readonly tasks: readonly Pick<SandboxTask, 'isPaused'>[];
};

type Situation = Before & {
  /** The timeouts come from the group's settings, which the user can change. */
  readonly settings: GroupSettings;
  /** The process that the action applies to. Undefined for a start. */
  readonly subject: SandboxProcess | undefined;
  readonly activeTasks: readonly string[];
  /** The subject's active tasks of which another running process has a standby or a warm-up. */
  readonly copiedTasks: readonly string[];
  readonly hasRunningPeer: boolean;
};

/** An empty sentence is left out. */
type Explain = (situation: Situation) => readonly string[];

const ACTIONS: Readonly<Record<Action, readonly [verb: string, explain: Explain]>> = {
  start: ['started', start],
  stop: ['stopped', stop],
  kill: ['killed', kill],
  freeze: ['froze', freeze],
  resume: ['resumed', resume],
  drain: ['drained', drain],
};

const NOT_A_MEMBER = 'Its member had already been removed, so nothing changes in the group.';

export function explainAction(
  action: Action,
  name: string,
  before: Before,
  settings: GroupSettings,
): Pick<ActionResponse, 'title' | 'explanation'> {
  const subject = before.processes.find((process) => process.name === name);
  const peers = before.processes.filter((peer) => peer !== subject && peer.status === 'running');
  const activeTasks = activeTasksOf(subject);
  const copiedTasks = activeTasks.filter((id) =>
    peers.some(({ member }) => member?.tasks.some(({ task }) => task === id)),
  );
  const hasRunningPeer = peers.length > 0;
  const [verb, explain] = ACTIONS[action];
  const situation = { ...before, settings, subject, activeTasks, copiedTasks, hasRunningPeer };
  return {
    title: `You ${verb} ${name}`,
    explanation: explain(situation).filter(Boolean).join(' '),
  };
}

function start({ processes, tasks, settings }: Situation): readonly string[] {
  const hasSilentOwner = processes.some(
    (process) => process.status !== 'running' && activeTasksOf(process).length > 0,
  );
  const move =
    settings.numWarmupReplicas > 0
      ? 'Before it takes over a running task, it restores a copy of the state (a warm-up). Only then does the owner revoke the task, so the group can reconcile several times.'
      : 'The group has no warm-ups, so a task that moves to it pauses until its state has been restored.';
  return [
    'Its member joins the group, which starts a rebalance.',
    tasks.every(({ isPaused }) => isPaused)
      ? 'No task is running, and each stays paused until a running process has received it and restored its state.'
      : move,
    hasSilentOwner ? 'A member that sends no heartbeats keeps its tasks until it is removed.' : '',
  ];
}

function stop(situation: Situation): readonly string[] {
  const { subject, activeTasks, hasRunningPeer } = situation;
  if (!subject?.member) return [NOT_A_MEMBER];
  const left = 'It tells the coordinator that it leaves, so its member is removed at once.';
  if (activeTasks.length === 0)
    return [
      left,
      'It had no active task, so its stop pauses nothing. The timeline shows what each stop cost.',
    ];
  const advice = subject.member.isDraining
    ? 'To compare, wait until a drained process is safe to stop.'
    : 'To compare, drain a process before you stop it.';
  return [left, unfinishedDrain(situation), fateOfTasks(situation), hasRunningPeer ? advice : ''];
}

function kill(situation: Situation): readonly string[] {
  if (!situation.subject?.member) return [NOT_A_MEMBER];
  return [
    'Its connection closes, but its member has not left the group, as after a crash.',
    removalAfterKill(situation),
    takeover(situation),
    unfinishedDrain(situation),
    fateOfTasks(situation),
  ];
}

function freeze(situation: Situation): readonly string[] {
  if (!situation.subject?.member) return [NOT_A_MEMBER];
  return [
    'It stays connected but sends no heartbeats, as in a long garbage collection.',
    `Unless you resume it, the coordinator removes it when its session expires after ${seconds(situation.settings.sessionTimeoutMs)}.`,
    takeover(situation),
    fateOfTasks(situation),
  ];
}

function resume({ subject }: Situation): readonly string[] {
  return [
    'It sends heartbeats again.',
    subject?.member
      ? 'Its member was still in the group, and stays if the next heartbeat arrives before its removal.'
      : 'It learns that its member was removed, drops what it held and joins again, which starts a rebalance.',
  ];
}

function drain({ subject, hasRunningPeer }: Situation): readonly string[] {
  if (!hasRunningPeer)
    return ['No other process is running, so the drain cannot finish until one runs.'];
  return [
    subject?.member?.tasks.length
      ? 'It keeps running while the coordinator moves its tasks to other members, each as soon as a copy of its state has caught up.'
      : 'It has no task to hand over, and gets none.',
    'It is safe to stop when the other processes have all tasks.',
  ];
}

/** Names the disconnect timeout only if it can apply. `closed-connections.ts` has the rules. */
function removalAfterKill(situation: Situation): string {
  const { settings, subject, activeTasks, copiedTasks, hasRunningPeer } = situation;
  const session = seconds(settings.sessionTimeoutMs);
  if (subject?.status === 'frozen')
    return `The coordinator removes it at the latest ${session} after its last heartbeat.`;
  // The simulated processes do not use exactly-once, so their tasks move early only on request.
  const canTasksMove =
    settings.isDisconnectTimeoutSet &&
    (settings.isStandbyOptional || copiedTasks.length === activeTasks.length);
  const canBeEarly =
    settings.disconnectTimeoutMs >= 0 &&
    hasRunningPeer &&
    !situation.processes.some(({ status, member }) => status === 'killed' && member !== null) &&
    (activeTasks.length === 0 || canTasksMove);
  return canBeEarly
    ? `The coordinator gives it ${seconds(disconnectTimeoutOf(settings))} to reconnect and then removes it. In doubt, it waits for the session timeout of ${session} instead.`
    : `The coordinator removes it when its session expires after ${session}.`;
}

function takeover({ settings: { takeoverTimeoutMs }, hasRunningPeer }: Situation): string {
  return takeoverTimeoutMs > 0 && hasRunningPeer
    ? `If other processes can take over, a silence of ${seconds(takeoverTimeoutMs)} is enough.`
    : '';
}

function unfinishedDrain({ subject, activeTasks }: Situation): string {
  return subject?.member?.isDraining && activeTasks.length > 0
    ? `Its drain was unfinished: it still had ${formatCount(activeTasks.length, 'active task')}.`
    : '';
}

/** Says what becomes of the subject's active tasks once its member has gone. */
function fateOfTasks({ activeTasks, copiedTasks, hasRunningPeer }: Situation): string {
  if (activeTasks.length === 0) return 'It has no active task, so nothing pauses.';
  if (!hasRunningPeer)
    return 'No other process is running, so its tasks stay paused until a process runs again.';
  return `The remaining members then take over its tasks. ${
    copiedTasks.length > 0
      ? 'A task with a caught-up standby or warm-up runs at once, and any other pauses until its state has been restored.'
      : 'No running process has a standby of them, so each task pauses until its state has been restored.'
  }`;
}

function activeTasksOf(process: SandboxProcess | undefined): readonly string[] {
  return (process?.member?.tasks ?? []).flatMap(({ task, role }) =>
    role === 'active' ? task : [],
  );
}

function seconds(durationMs: number): string {
  return `${durationMs / 1_000} s`;
}
