/** Puts the progress of a drain into words, for the drain routes, the diagnosis and the console. */

import type { DrainTask, ProcessProgress } from '../../../../machines/model/drain.ts';
import type { MemberNames } from '../../../history/member-names.ts';
import { formatCount } from '../../../lib/format.ts';
import { holdView } from '../../holds.ts';
import { LISTED_MAX } from '../diagnosis/finding.ts';
import type { DrainWait, ProcessDrain } from '../types.ts';

const OBSTACLES: Readonly<Record<NonNullable<DrainTask['obstacle']>, string>> = {
  silent: ', but that member is disconnected or has missed a heartbeat',
  restoring: ', but that member must first restore its active tasks',
  unmeasurable: ", but the task's changelogs cannot be measured",
};

export function drainView(progress: ProcessProgress, names: MemberNames): ProcessDrain {
  const { processId, state, expiresAtMs = null } = progress;
  const tasks = progress.tasks.toSorted(byUrgency);
  const remaining = { active: 0, standby: 0, warmup: 0 };
  for (const { role } of tasks) remaining[role]++;
  return {
    processId,
    name: names.processes.nameOf(processId),
    state,
    summary: progress.hasLostTopic
      ? 'cannot finish its drain, because the group has lost a topic'
      : summaryOf(progress),
    remaining,
    waitingFor: tasks.slice(0, LISTED_MAX).map((wait) => waitView(wait, names)),
    expiresAtMs,
  };
}

function waitView(wait: DrainTask, names: MemberNames): DrainWait {
  const { task, role, obstacle } = wait;
  const lag = wait.lag === undefined ? null : Math.max(0, Number(wait.lag));
  const hold = wait.hold && holdView(wait.hold, names);
  const state = wait.status === 'awaitingOwner' ? 'paused' : 'held';
  if (hold !== undefined)
    return { task, role, reason: `${state}, because ${hold.text}`, lag, hold };
  const reason = reasonOf(wait, names) + (obstacle === undefined ? '' : OBSTACLES[obstacle]);
  return { task, role, reason, lag };
}

/** Puts the tasks that are held up first, and those that are queued for a warm-up slot after the others. */
function byUrgency(a: DrainTask, b: DrainTask): number {
  const rank = ({ role, status, obstacle, hold }: DrainTask) => {
    // Such a task often waits only because another one does.
    if (hold?.reason === 'epochPending') return -1;
    if (obstacle !== undefined || hold !== undefined || status === 'unheard') return -2;
    return role !== 'active' ? 2 : Number(status === 'noRoom');
  };
  return rank(a) - rank(b);
}

function summaryOf({ state, tasks }: ProcessProgress): string {
  switch (state) {
    case 'safe':
      return 'is safe to stop';
    case 'left':
      return 'has left the group';
    case 'notDraining':
      return 'is not draining';
    case 'suspended':
      return 'keeps its tasks despite its drain, because no other process can take them';
    case 'draining': {
      // A drain also waits for tasks that the process does not have, until their owners confirm them.
      const own = tasks.filter(({ memberId }) => memberId !== undefined);
      const active = own.filter(({ role }) => role === 'active').length;
      const counts = [
        ...(active > 0 ? [formatCount(active, 'active task')] : []),
        ...(own.length > active ? [formatCount(own.length - active, 'replica')] : []),
      ];
      if (counts.length > 0) return `is draining, with ${counts.join(' and ')} to go`;
      return tasks.length === 0
        ? 'is draining, and waits for the next assignment'
        : `is draining, and is not safe to stop until other processes confirm that they run ${formatCount(tasks.length, 'active task')}`;
    }
  }
}

function reasonOf({ status, destination, lag }: DrainTask, names: MemberNames): string {
  const owner = destination === undefined ? 'another member' : names.labelOf(destination);
  const behind =
    lag === undefined
      ? 'no lag reported yet'
      : `${formatCount(Math.max(0, Number(lag)), 'record')} behind`;
  switch (status) {
    case 'warmup':
      return `warming up on ${owner} (${behind})`;
    case 'standby':
      return `waiting for the standby on the process of ${owner} (${behind})`;
    case 'handover':
      return `about to move to ${owner}, which needs no more warm-up`;
    case 'replanning':
      return 'waiting for a new target';
    case 'kept':
      return `kept until its replacement on ${owner} has caught up${lag === undefined ? '' : ` (${behind})`}`;
    case 'noRoom':
      return 'waiting for a warm-up slot';
    case 'measuring':
      return 'waiting for a changelog measurement';
    case 'unheard':
    case 'awaitingOwner':
      return `waiting for a heartbeat from ${owner}`;
    case 'deferred':
    case 'ownerGone':
    case 'sameThread':
    case 'unplanned':
      return 'waiting for the next assignment';
    case 'revoking':
      return 'waiting for the process to release it';
  }
}
