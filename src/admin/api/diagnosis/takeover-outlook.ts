import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { measureSilence } from '../../../../machines/membership/process-silence.ts';
import { findObstacle } from '../../../../machines/membership/takeover-obstacles.ts';
import { NO_TASKS } from '../../../../machines/model/tasks.ts';
import type { Context } from './finding.ts';

export type TakeoverOutlook = {
  readonly remainingMs: number;
  /** Why the process stays beyond the timeout, as a clause that follows "because". */
  readonly obstacle: string | undefined;
};

/** Returns what the takeover timeout means for a process that seems dead, or undefined if the group has none. */
export function takeoverOutlook(
  processId: string,
  context: Pick<Context, 'group' | 'transient' | 'timers' | 'settings' | 'nowMs'>,
): TakeoverOutlook | undefined {
  const { group, transient, timers, settings } = context;
  if (settings.takeoverTimeoutMs === 0) return undefined;
  const view = { group, transient, context };
  const process = measureSilence(
    view,
    processId,
    (memberId) => timers.elapsedMs(sessionKey(group.groupId, memberId)) ?? 0,
  );
  const remainingMs = Math.max(0, process.remainingMs);
  // Until the deadline, a task may only look unprotected because its measurement is under way.
  const unprotected = remainingMs > 0 ? undefined : transient.silenceWatch?.findings.unprotected;
  return { remainingMs, obstacle: findObstacle(process, unprotected ?? NO_TASKS, view)?.text };
}
