import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { membersOfProcess } from '../../../../machines/state/process-members.ts';
import { groupTimeoutOf } from '../../../../machines/state/takeover-timeout.ts';
import {
  DOUBLING_EXPIRY_MS,
  doubledTimeoutOf,
  takeoverTimeoutOf,
} from '../../../../machines/takeover/false-removals.ts';
import { measureSilence } from '../../../../machines/takeover/process-silence.ts';
import { activeTasksOf, statefulTasksOf } from '../../../../machines/takeover/remove-process.ts';
import { findObstacle } from '../../../../machines/takeover/takeover-obstacles.ts';
import { UNEXAMINED } from '../../../../machines/takeover/task-protection.ts';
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
  if (groupTimeoutOf(group, settings) === 0) return undefined;
  const view = { group, transient, context };
  const process = measureSilence(
    view,
    processId,
    (memberId) => timers.elapsedMs(sessionKey(group.groupId, memberId)) ?? 0,
  );
  const remainingMs = Math.max(0, process.remainingMs);
  // Until the deadline, a task may only look unprotected because its measurement is under way.
  const protection = remainingMs > 0 ? undefined : transient.silenceWatch?.findings.protection;
  return { remainingMs, obstacle: findObstacle(process, protection ?? UNEXAMINED, view)?.text };
}

/** Returns the words that qualify the time of an early removal. */
export function takeoverCondition({ settings }: Context): string {
  return ` if ${settings.isStandbyOptional ? 'other processes' : 'standbys'} can take over`;
}

/** Returns a sentence to append to the advice if the process has only stateless tasks, which no standby helps. */
export function statelessAdvice(
  processId: string,
  { group, transient, settings }: Context,
): string {
  const members = membersOfProcess(group, processId);
  const wouldHelp =
    !settings.isStandbyOptional &&
    transient.configured !== undefined &&
    activeTasksOf(members).length > 0 &&
    statefulTasksOf(members, transient.configured).length === 0;
  return wouldHelp
    ? ' In the default profile, stateless tasks move sooner with streams.takeover.timeout.ms=4000 and streams.takeover.standby.required=false. A store without a changelog looks stateless too, and is lost whenever its task moves.'
    : '';
}

/** Reports the members whose takeover timeout a false removal has doubled. */
export function falseRemoval(context: Context): Draft | undefined {
  const { group, transient, settings } = context;
  const view = { group, transient, context };
  const members = [...(transient.silentRemovals?.keys() ?? [])]
    .filter((memberId) => doubledTimeoutOf(view, memberId) !== undefined)
    .flatMap((memberId) => group.members.get(memberId) ?? []);
  if (members.length === 0) return undefined;
  return {
    kind: 'falseRemoval',
    severity: 'warning',
    text: `${who(members, context)} returned after a removal for silence; ${members.length === 1 ? 'its' : 'their longest'} takeover timeout is ${duration(takeoverTimeoutOf(view, members))} instead of ${duration(groupTimeoutOf(group, settings))}, until ${duration(DOUBLING_EXPIRY_MS)} pass without an overdue heartbeat`,
    advice:
      settings.takeoverTimeoutMs > 0
        ? "Raise streams.takeover.timeout.ms to the instance's longest pause plus 2 s, which also ends this warning. Look for long garbage collections, and for a retry.backoff.ms above 1000."
        : 'Look for long garbage collections, and for a fault on the way to Headgate. To let a silent instance keep its whole session, set streams.takeover.timeout.ms=0, which also ends this warning.',
    members,
  };
}
