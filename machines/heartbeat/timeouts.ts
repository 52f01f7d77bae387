/** Decisions for the session, rebalance and initial delay timers. */

import { startRun } from '../assignment/assignment-run.ts';
import { installEmptyTarget } from '../assignment/install.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import { handleRemovalEvent } from '../membership/remove-member.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { withStoredConfigs } from '../state/group-epoch.ts';
import { sessionTimeoutOf } from '../state/session-timer.ts';

const NO_RESPONSE = { kind: 'response', value: undefined } as const;

/**
 * Removes a member whose session has expired. Returns undefined if it is gone or frozen.
 *
 * @param earlyReason Why the session ends before its timeout, if it does.
 */
export function decideSessionExpired(
  entry: GroupEntry | undefined,
  memberId: string,
  context: DecisionContext,
  earlyReason?: string,
): GroupDecision<undefined> | undefined {
  if (entry?.group?.members.has(memberId) !== true || isFrozen(entry.group)) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const sessionTimeoutMs = sessionTimeoutOf(builder.member(memberId), context.settings);
  const why = earlyReason ?? `it missed its session timeout (${sessionTimeoutMs} ms)`;
  const reason = `${memberId} was removed because ${why}`;
  handleRemovalEvent(builder, memberId, { type: 'SESSION_EXPIRED' }, reason);
  return builder.build(NO_RESPONSE);
}

/**
 * Removes a member that did not revoke its tasks in time. Returns undefined for a stale timer.
 *
 * @param timerEpoch The member epoch when the timer was started.
 */
export function decideRebalanceExpired(
  entry: GroupEntry | undefined,
  memberId: string,
  timerEpoch: number,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const member = entry?.group?.members.get(memberId);
  if (entry?.group === undefined || member === undefined || isFrozen(entry.group)) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const reason = `${memberId} was removed because it did not revoke its tasks within ${member.rebalanceTimeoutMs} ms`;
  const event = { type: 'REBALANCE_TIMEOUT', timerEpoch, memberEpoch: member.memberEpoch } as const;
  if (!handleRemovalEvent(builder, memberId, event, reason)) return undefined;
  return builder.build(NO_RESPONSE);
}

/**
 * Starts the first assignment after the initial rebalance delay, using the configs stored with the
 * group epoch. Members receive their tasks with their next heartbeat.
 *
 * @returns Undefined if no delay was running.
 */
export function decideInitialDelayExpired(
  entry: GroupEntry | undefined,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry?.group === undefined || !entry.transient.inInitialDelay) return undefined;
  const builder = new DecisionBuilder(entry, context);
  builder.updateTransient({ inInitialDelay: false });
  const { group, transient } = builder;
  const { configured } = transient;
  const isDue = group.members.size > 0 && group.assignmentEpoch < group.groupEpoch;
  if (!isDue || configured === undefined) return builder.build(NO_RESPONSE);
  const { size } = group.members;
  builder.explain(
    `The initial rebalance delay ended with ${size} ${size === 1 ? 'member' : 'members'}`,
  );
  if (configured.problem !== undefined) {
    installEmptyTarget(builder);
  } else if (transient.run === undefined) {
    const stored = group.lastAssignmentConfigs;
    const settings = withStoredConfigs(context.settings, stored, context.behaviour);
    startRun(builder, configured, settings, undefined);
  }
  return builder.build(NO_RESPONSE);
}
