/** Measures the silence of a process against the takeover timeout. `silent-processes.ts` defines the terms. */

import { INITIAL_MEMBER_TRANSIENT } from '../model/empty.ts';
import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { INTERVALS } from '../model/timing.ts';
import type { GroupTransientState, MemberTransientState } from '../model/transient-state.ts';
import type { DecisionContext } from '../state/decision.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { groupTimeoutOf } from '../state/takeover-timeout.ts';
import { takeoverTimeoutOf } from './false-removals.ts';

/** The part of a group that both a decision and a diagnosis can see. */
export type SilenceView = {
  readonly group: Group;
  readonly transient: GroupTransientState;
  readonly context: Pick<DecisionContext, 'settings' | 'nowMs'>;
};

/** Returns the time since a member's session was last extended. */
type SilenceLookup = (memberId: string) => number;

export type ProcessSilence = {
  readonly processId: string;
  readonly members: readonly Member[];
  /** The transient state of each member. */
  readonly states: readonly MemberTransientState[];
  readonly isOverdue: boolean;
  /**
   * The time since any session of the process was last extended. Loading the group extends all
   * sessions.
   */
  readonly silenceMs: number;
  /** The takeover timeout of the process. It exceeds that of the group after a false removal. */
  readonly timeoutMs: number;
  /** The time until `silenceMs` reaches `timeoutMs`. It is negative after that. */
  readonly remainingMs: number;
  /** The difference between the longest and the shortest silence of the members. */
  readonly spreadMs: number;
  /**
   * Whether an extension of a session is postponing the takeover timeout. This is the case if
   * `remainingMs` is still positive, although a member's session was first extended without an
   * accepted heartbeat at least one takeover timeout ago.
   */
  readonly isExtended: boolean;
  /**
   * Whether the process has been heard since the checks began, and has therefore been sent the
   * current heartbeat interval.
   */
  readonly knowsInterval: boolean;
  /** Wall-clock time until which the process may still be reconnecting after a disturbance. */
  readonly recoveryEndMs: number;
  /** The group's last disturbance, if the process has not been heard since. */
  readonly disturbance: string | undefined;
};

export function measureSilence(
  view: SilenceView,
  processId: string,
  silenceMs: SilenceLookup,
): ProcessSilence {
  const { nowMs, settings } = view.context;
  const members = membersOfProcess(view.group, processId);
  const timeoutMs = takeoverTimeoutOf(view, members);
  const memberIds = members.map(({ memberId }) => memberId);
  const states = memberIds.map((memberId) => stateOf(view, memberId));
  const silencesMs = memberIds.map(silenceMs);
  const remainingMs = timeoutMs - Math.ceil(Math.min(...silencesMs));
  const period = view.transient.silenceWatch?.period;
  const isHeard = states.some(({ lastHeartbeatPeriod }) => lastHeartbeatPeriod === period);
  const { startedAtMs = nowMs, recoveryEndMs = Number.POSITIVE_INFINITY } = period ?? {};
  const knowsInterval = states.some(
    ({ lastHeartbeatPeriod }) => lastHeartbeatPeriod?.startedAtMs === startedAtMs,
  );
  // A process that has not been heard since the checks began gets as much time to reconnect as it
  // had been silent before they began. After the group is loaded, the checks begin with its first
  // heartbeat. If that takes 10 s, all processes were cut off for 10 s, and get another 10 s.
  const cutOffMs = Math.min(...silencesMs) - (nowMs - startedAtMs);
  const reconnectedAtMs = knowsInterval
    ? recoveryEndMs
    : Math.max(recoveryEndMs, startedAtMs + cutOffMs);
  // A process with a longer timeout than its group also gets that much longer to reconnect.
  const extraMs = timeoutMs - groupTimeoutOf(view.group, settings);
  return {
    processId,
    members,
    states,
    isOverdue: msUntilOverdue(view, memberIds, silenceMs) === 0,
    silenceMs: Math.min(...silencesMs),
    timeoutMs,
    remainingMs,
    spreadMs: Math.max(...silencesMs) - Math.min(...silencesMs),
    isExtended:
      remainingMs > 0 &&
      states.some(({ extendedAtMs = nowMs }) => nowMs - extendedAtMs >= timeoutMs),
    knowsInterval,
    recoveryEndMs: reconnectedAtMs + extraMs,
    disturbance: isHeard ? undefined : period?.disturbance,
  };
}

/**
 * Returns the time until the process with these members is overdue, or 0 if it already is. A member
 * whose session was extended without an accepted heartbeat has one interval in which to repeat the
 * heartbeat.
 */
export function msUntilOverdue(
  view: SilenceView,
  memberIds: readonly string[],
  silenceMs: SilenceLookup,
): number {
  const { nowMs, settings } = view.context;
  const allowedMs = INTERVALS.overdue * settings.heartbeatIntervalMs;
  let remainingMs = 0;
  for (const memberId of memberIds) {
    const { lastHeartbeatPeriod, extendedAtMs } = stateOf(view, memberId);
    if (lastHeartbeatPeriod === undefined) continue;
    const retryMs =
      extendedAtMs === undefined
        ? allowedMs
        : settings.heartbeatIntervalMs - Math.abs(nowMs - extendedAtMs);
    remainingMs = Math.max(remainingMs, Math.min(allowedMs - silenceMs(memberId), retryMs));
  }
  return remainingMs;
}

function stateOf({ transient }: SilenceView, memberId: string): MemberTransientState {
  return transient.members.get(memberId) ?? INITIAL_MEMBER_TRANSIENT;
}
