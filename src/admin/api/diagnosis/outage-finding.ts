/** Reports an outage of the brokers in place of the findings that would blame the application for it. */

import type { Outage } from '../../dependencies.ts';
import type { FindingKind } from '../types.ts';
import { type Draft, duration } from './finding.ts';
import { worstSeverity } from './finding-order.ts';

type Drafts = readonly (Draft | undefined)[];

/** Without brokers, a healthy client can neither log in, nor commit, nor restore state. */
const EFFECTS: ReadonlySet<FindingKind> = new Set([
  'disconnectedProcess',
  'silentMember',
  'staticMemberAway',
  'revocation',
  'unacknowledgedTasks',
  'repeatedRejoin',
  'rebalanceStorm',
  'stalledTask',
  'blockedTask',
  'neverCommitted',
  'fallingBehind',
  'drainStalled',
  'warmup',
  'keptStandby',
  'standbyNotReady',
]);

/** A healthy task's records wait for a commit interval, and an outage takes a while to be noticed. */
const OLDER_FAULT_MS = 60_000;

export function outageText({ isLockedOut }: Outage): string {
  return `no broker is reachable${isLockedOut ? ", because Headgate's own login fails" : ''}`;
}

/** @param sessionTimeoutMs The time that members have to return after an outage. */
export function withOutage(
  drafts: Drafts,
  outage: Outage | undefined,
  sessionTimeoutMs: number,
  nowMs: number,
): Drafts {
  if (outage === undefined) return drafts;
  const kind = 'brokersUnreachable';
  const effects = drafts.flatMap((draft) => (draft && isEffect(draft, outage, nowMs) ? draft : []));
  if (outage.endedMsAgo === 0) {
    const advice = outage.isLockedOut
      ? "A broker responds, so clients with their own credentials may still be processing. Correct Headgate's upstream credentials; its log has the error."
      : "Check the brokers, and the network and TLS settings between Headgate and them; Headgate's log has the error. Restarting the application does not help.";
    return replace(drafts, effects, {
      kind,
      severity: 'warning',
      text: outageText(outage),
      advice,
    });
  }
  const overdue = effects.filter(
    (draft) => draft.severity !== 'info' || draft.kind === 'disconnectedProcess',
  );
  const severity = worstSeverity(overdue);
  if (severity === undefined || outage.endedMsAgo >= sessionTimeoutMs) return drafts;
  const text = `the brokers were unreachable until ${duration(outage.endedMsAgo)} ago, and the group has yet to recover`;
  return replace(drafts, overdue, { kind, severity, text });
}

function isEffect({ kind, sinceMs, remainingMs }: Draft, outage: Outage, nowMs: number): boolean {
  const { isLockedOut, beganMsAgo = Number.POSITIVE_INFINITY } = outage;
  if (!EFFECTS.has(kind)) return false;
  // Clients do not depend on Headgate's login, but the countdowns to their removal are suspended.
  if (isLockedOut) return remainingMs !== undefined;
  return sinceMs === undefined || nowMs - sinceMs < beganMsAgo + OLDER_FAULT_MS;
}

function replace(drafts: Drafts, effects: Drafts, cause: Draft): Drafts {
  return [cause, ...drafts.filter((draft) => !effects.includes(draft))];
}
