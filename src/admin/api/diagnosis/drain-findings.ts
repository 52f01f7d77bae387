/** Findings about the processes that are marked for a drain. */

import type { ProcessProgress } from '../../../../machines/model/drain.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { PendingTasks } from '../../pending-tasks.ts';
import { drainView } from '../views/drains.ts';
import { withFailingReceivers } from './failing-instance.ts';
import { type Context, type Draft, duration, LISTED_MAX, who } from './finding.ts';
import { THREAD_OVERDUE_MS, threadAdvice } from './hold-findings.ts';
import { isStalled, stallText } from './warmup-finding.ts';

/** A drained process that still runs this long after its drain began was probably forgotten. */
const FORGOTTEN_AFTER_MS = 30 * 60_000;

export function drainFindings(context: Context): readonly Draft[] {
  const { processes, warnings } = context.drains;
  return [
    // Another finding reports a static member that has shut down.
    ...processes
      .filter(({ state }) => state !== 'left')
      .slice(0, LISTED_MAX)
      .map((progress) => processFinding(progress, context)),
    ...warnings.map(
      (warning): Draft => ({
        kind: 'tooFewProcesses',
        severity: 'warning',
        text: warning.replace(/^./, (letter) => letter.toLowerCase()).replace(/\.$/, ''),
        advice: 'Start another process, or lower streams.num.standby.replicas.',
      }),
    ),
  ];
}

function processFinding(progress: ProcessProgress, context: Context): Draft {
  const { group, observed, names } = context;
  const drain = withFailingReceivers(
    drainView(progress, names),
    progress,
    group,
    observed?.failing,
  );
  const { name, state, summary, waitingFor } = drain;
  const base = {
    text: `${name} ${summary}`,
    members: progress.memberIds.map((memberId) => ({ memberId })),
    tasks: waitingFor.map(({ task }) => task),
  };
  if (state === 'suspended') {
    const advice = progress.hasLostTopic
      ? undefined
      : 'The drain resumes when another process joins, unless drain.enable is false.';
    return { ...base, kind: 'drainSuspended', severity: 'warning', advice };
  }
  if (state === 'safe') {
    const remainingMs = Math.max(0, (progress.expiresAtMs ?? 0) - context.nowMs);
    const ageMs = context.drainExpiryMs - remainingMs;
    // The mark of a refused drain expires soon, so its age cannot be derived, and does not matter.
    const isRefused = progress.memberIds.some((id) => group.drainMarks.get(id)?.isRefused);
    if (isRefused || ageMs < FORGOTTEN_AFTER_MS)
      return { ...base, kind: 'drained', severity: 'info' };
    return {
      ...base,
      kind: 'drainForgotten',
      severity: 'warning',
      text: `${name} still runs without tasks, ${duration(ageMs)} after its drain began; the drain expires in ${duration(remainingMs)}`,
      advice: 'Stop the process, or end the drain with "headgate groups drain --undo".',
      remainingMs,
    };
  }
  const taskIds = new Set(progress.tasks.map(({ task }) => task));
  const restoring = new PendingTasks(context.group, context.transient, []).staged.filter(
    ({ subtopologyId, partition, warming, transaction }) =>
      transaction === undefined &&
      (warming === 'warmup' || warming === 'standby') &&
      taskIds.has(taskKey(subtopologyId, partition)),
  );
  const stall = stallText(restoring, context);
  const [first] = waitingFor;
  const text = first === undefined ? base.text : `${base.text}; ${first.task} is ${first.reason}`;
  // No task moves while a revocation is unconfirmed, whatever the warm-ups do.
  const overdue = base.members.filter(
    ({ memberId }) => revocationMs(memberId, context) >= THREAD_OVERDUE_MS,
  );
  const isLong = ({ memberId }: { readonly memberId: string }) =>
    isStalled(revocationMs(memberId, context), memberId, context);
  if (overdue.some((member) => stall !== undefined || isLong(member))) {
    return {
      ...base,
      kind: 'drainStalled',
      severity: 'warning',
      text: `${base.text}; the drain waits for ${who(overdue, context)} to confirm a revocation`,
      advice: threadAdvice(overdue, context),
    };
  }
  if (stall !== undefined && progress.tasks.some(({ obstacle }) => obstacle !== undefined))
    return { ...base, kind: 'drainStalled', severity: 'warning', text: `${text}; ${stall}` };
  if (stall !== undefined) {
    return {
      ...base,
      kind: 'drainStalled',
      severity: 'warning',
      text: `${base.text}; ${stall}`,
      advice:
        'A drain waits without limit. Check whether the next owner restores faster than the changelog grows, or stop the process and accept a pause.',
    };
  }
  return { ...base, kind: 'drain', severity: 'info', text };
}

/** Returns how long a member has left a revocation unconfirmed, or 0 if it has none. */
function revocationMs(memberId: string, { group, transient, nowMs }: Context): number {
  const sinceMs = transient.members.get(memberId)?.unacknowledgedSinceMs ?? nowMs;
  return group.members.get(memberId)?.state === 'unrevokedTasks' ? nowMs - sinceMs : 0;
}
