import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { EXEMPTION_MS, isExempt } from '../../../../machines/membership/false-removals.ts';
import { measureSilence } from '../../../../machines/membership/process-silence.ts';
import { findObstacle } from '../../../../machines/membership/takeover-obstacles.ts';
import { NO_TASKS } from '../../../../machines/model/tasks.ts';
import { type Context, type Draft, duration, who } from './finding.ts';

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

/** Reports the members that a false removal has exempted from the takeover timeout. */
export function falseRemoval(context: Context): Draft | undefined {
  const { group, transient, settings } = context;
  const members = [...(transient.silentRemovals?.keys() ?? [])]
    .filter((memberId) => isExempt({ group, transient, context }, memberId))
    .flatMap((memberId) => group.members.get(memberId) ?? []);
  if (members.length === 0 || settings.takeoverTimeoutMs === 0) return undefined;
  return {
    kind: 'falseRemoval',
    severity: 'warning',
    text: `${who(members, context)} returned after a removal for silence; the takeover timeout (${duration(settings.takeoverTimeoutMs)}) applies again after ${duration(EXEMPTION_MS)} without an overdue heartbeat`,
    advice:
      "Raise streams.takeover.timeout.ms to the instance's longest pause plus 2 s, which also ends this warning. Look for long garbage collections, and for a retry.backoff.ms above 1000.",
    members,
  };
}
