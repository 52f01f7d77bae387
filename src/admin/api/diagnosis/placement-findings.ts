/** Findings about tasks and standbys that are placed off their target to avoid a pause. */

import { DEFERRAL_CAUSE, type InterimReason } from '../../../../machines/model/refinement.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { deferralRemainingMs } from '../../../../machines/warmup/defer-replicas.ts';
import { waitText } from '../../../history/wait-text.ts';
import { formatCount } from '../../../lib/format.ts';
import { INTERIM_REASONS, PendingTasks } from '../../pending-tasks.ts';
import { type Context, type Draft, duration, named, who } from './finding.ts';
import { isStalled, lagText, stallAdvice } from './warmup-finding.ts';

export function placementFindings(context: Context): readonly (Draft | undefined)[] {
  const pending = new PendingTasks(context.group, context.transient, []);
  const reasons = Object.keys(INTERIM_REASONS) as InterimReason[];
  const { staged } = pending;
  return [
    deferredReplicas([...pending.deferred], context),
    ...reasons.map((reason) => interimOwners(staged, reason, context)),
    keptStandbys(pending.keptStandbys, context),
  ];
}

function deferredReplicas(tasks: readonly string[], context: Context): Draft | undefined {
  const remainingMs = deferralRemainingMs(context, context);
  if (tasks.length === 0 || remainingMs === 0) return undefined;
  return {
    kind: 'deferredReplica',
    severity: 'info',
    text: `${formatCount(tasks.length, 'task')} ${tasks.length === 1 ? 'gets' : 'get'} no new standby or warm-up for another ${duration(remainingMs)}, because ${DEFERRAL_CAUSE}`,
    waits: [{ reason: 'deferred', tasks: tasks.length }],
    advice:
      'The replicas start sooner if a member joins. To remove an instance for good, drain it first.',
    tasks,
    remainingMs,
  };
}

function interimOwners(
  staged: PendingTasks['staged'],
  reason: InterimReason,
  context: Context,
): Draft | undefined {
  const moves = staged.filter(({ interim }) => interim === reason);
  if (moves.length === 0) return undefined;
  const members = distinct(moves.map(({ runner }) => runner));
  return {
    kind: 'interimOwner',
    severity: 'info',
    text: `${formatCount(moves.length, 'task')} ${moves.length === 1 ? 'goes' : 'go'} to ${who(members, context)} for now, ${INTERIM_REASONS[reason]}`,
    members,
    tasks: moves.map(({ subtopologyId, partition }) => taskKey(subtopologyId, partition)),
  };
}

function keptStandbys(kept: PendingTasks['keptStandbys'], context: Context): Draft | undefined {
  if (kept.length === 0) return undefined;
  const { transient, nowMs } = context;
  const members = distinct(kept.map(({ memberId }) => memberId));
  const tasks = kept.map(({ subtopologyId, partition }) => taskKey(subtopologyId, partition));
  const wait = { reason: 'keptStandby', ...named(members, context), tasks: kept.length } as const;
  const text = `${waitText(wait)} (${lagText(kept)})`;
  const finding = { kind: 'keptStandby', members, tasks, waits: [wait] } as const;
  const waits = transient.cachedRefinement?.refinement.standbyWaits;
  const idleMs = (task: string) => nowMs - (waits?.get(task)?.sinceMs ?? nowMs);
  const stalled = tasks.find((task, index) =>
    isStalled(idleMs(task), kept[index]?.replacement, context),
  );
  if (stalled === undefined) return { ...finding, severity: 'info', text };
  return {
    ...finding,
    severity: 'warning',
    text: `${text}; the replacement of ${stalled} has shown little or no progress for ${duration(idleMs(stalled))}`,
    advice: stallAdvice(context),
  };
}

function distinct(memberIds: readonly string[]): { readonly memberId: string }[] {
  return Array.from(new Set(memberIds), (memberId) => ({ memberId }));
}
