import type { Wait } from '../../../../machines/explain/events.ts';
import type { TaskMove } from '../../../../machines/model/refinement.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { mayBeSwapping } from '../../../../machines/warmup/cached-refinement.ts';
import { WARMUP_OBSTACLES, waitText } from '../../../history/wait-text.ts';
import { formatCount } from '../../../lib/format.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { PendingTasks } from '../../pending-tasks.ts';
import { type Context, type Draft, duration, LISTED_MAX, named, reportDelayMs } from './finding.ts';

/** A warm-up counts as stalled after this many offset report intervals without progress. */
const STALLED_AFTER_REPORTS = 3;

const OBSTACLES = Object.keys(WARMUP_OBSTACLES) as (keyof typeof WARMUP_OBSTACLES)[];

/** Describes the stateful tasks that stay on their old owner until a replica has caught up. */
export function* warmupFinding(context: Context): Work<Draft | undefined> {
  // The findings of a drain, a hold and a deferral describe their tasks.
  const draining = new Set(
    context.drains.processes.flatMap(({ state, memberIds }) =>
      state === 'draining' ? memberIds : [],
    ),
  );
  const staged = new PendingTasks(context.group, context.transient, []).staged
    .filter(
      ({ runner, transaction, warming }) =>
        !draining.has(runner) && transaction === undefined && warming !== 'deferred',
    )
    .map((move) => withDeparture(move, context));
  if (staged.length === 0) return undefined;
  yield;
  const restoring = staged.filter(({ warming }) => warming === 'warmup' || warming === 'standby');
  const owners = Array.from(new Set(restoring.flatMap(({ owner }) => owner ?? [])), (memberId) => ({
    memberId,
  }));
  const waits: Wait[] = [];
  if (restoring.length > 0)
    waits.push({ reason: 'warmup', ...named(owners, context), tasks: restoring.length });
  const clauses = waits.map((wait) => `${waitText(wait)} (${lagText(restoring)})`);
  const stall = stallText(restoring, context);
  if (stall !== undefined) clauses.push(stall);
  for (const reason of OBSTACLES) {
    const wait = { reason, tasks: staged.filter(({ warming }) => warming === reason).length };
    if (wait.tasks > 0) {
      waits.push(wait);
      clauses.push(waitText(wait));
    }
    yield;
  }
  return {
    kind: 'warmup',
    severity: stall === undefined ? 'info' : 'warning',
    text: clauses.join('; '),
    waits,
    advice:
      stall === undefined
        ? `Each task keeps running, and moves once its lag is at most ${formatCount(Number(context.settings.acceptableRecoveryLag), 'record')}.`
        : stallAdvice(context),
    members: owners,
    tasks: (restoring.length > 0 ? restoring : staged)
      .slice(0, LISTED_MAX)
      .map(({ subtopologyId, partition }) => taskKey(subtopologyId, partition)),
  };
}

/** A move keeps its next owner until the next assignment, even if that member has left. */
function withDeparture<T extends TaskMove>(move: T, { group }: Context): T {
  const hasLeft = move.owner !== undefined && !group.members.has(move.owner);
  return hasLeft ? { ...move, warming: 'ownerGone' } : move;
}

export function stallAdvice({ transient, settings }: Context): string {
  const limit = mayBeSwapping(transient, settings)
    ? 'Load balancing waits without a limit. "headgate groups rebalance" ends that.'
    : 'The setting warmup.wait.max.ms limits the wait.';
  return `Check whether the instance restores faster than the changelog grows. ${limit}`;
}

/** Whether the replica on this member has been without progress for too long. */
export function isStalled(idleMs: number, memberId: string | undefined, context: Context): boolean {
  const { taskOffsetIntervalMs, heartbeatIntervalMs } = context.settings;
  const lateMs =
    idleMs - STALLED_AFTER_REPORTS * Math.max(taskOffsetIntervalMs, heartbeatIntervalMs);
  return lateMs > 0 && lateMs > reportDelayMs(memberId, context);
}

export function lagText(moves: readonly Pick<TaskMove, 'lag'>[]): string {
  const lags = moves.flatMap(({ lag }) => (lag === undefined ? [] : Math.max(0, Number(lag))));
  if (lags.length === 0) return 'no lag reported yet';
  const total = formatCount(
    lags.reduce((sum, lag) => sum + lag),
    'record',
  );
  return `${lags.length < moves.length ? 'at least ' : ''}${total} behind`;
}

/**
 * Describes the first stalled warm-up, if any. A warm-up counts as making progress only when it
 * gains more records than the acceptable recovery lag.
 */
export function stallText(moves: readonly TaskMove[], context: Context): string | undefined {
  const { transient, nowMs } = context;
  const waits = transient.cachedRefinement?.refinement.waits;
  for (const { subtopologyId, partition, owner } of moves) {
    const stalledMs = nowMs - (waits?.get(subtopologyId)?.[partition]?.sinceMs ?? nowMs);
    if (isStalled(stalledMs, owner, context))
      return `${taskKey(subtopologyId, partition)} has shown little or no progress for ${duration(stalledMs)}`;
  }
  return undefined;
}
