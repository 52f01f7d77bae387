/**
 * The delay before a group's first assignment. Behind a gateway, the first members have already
 * waited for the placeholder to join, and that time counts towards the delay.
 */

import type { HeartbeatRequest, Status } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Lets the members that waited for the same placeholder share the first assignment. */
const REMAINING_DELAY_MIN_MS = 500;
/** Leaves time for the remaining delay and the assignor. */
const FIRST_INTERVAL_MIN_MS = 1_000;

/** Starts the delay for the first member of an empty group, unless it is still running. */
export function startInitialDelay(
  builder: DecisionBuilder,
  { waitedMs = 0 }: HeartbeatRequest,
): void {
  const { initialRebalanceDelayMs } = builder.context.settings;
  if (initialRebalanceDelayMs <= 0 || builder.transient.inInitialDelay) return;
  const delayMs = deduct(initialRebalanceDelayMs, waitedMs, REMAINING_DELAY_MIN_MS);
  builder.updateTransient({ inInitialDelay: true });
  builder.addEffect({ type: 'armInitialDelay', delayMs });
  builder.explain(`The first assignment is delayed by ${delayMs} ms to let more members join`);
}

/**
 * Returns the group's heartbeat interval, less the wait of a member that joins during the delay.
 * Such a member receives its tasks only at its next heartbeat.
 */
export function remainingIntervalMs(
  { context, transient }: DecisionBuilder,
  { waitedMs = 0 }: HeartbeatRequest,
  statuses: readonly Status[],
): number {
  const { heartbeatIntervalMs } = context.settings;
  const mayShorten =
    transient.inInitialDelay &&
    context.coordinator.handoverHeartbeatIntervalMs > 0 &&
    // A client waits only two heartbeat intervals for missing source topics.
    !statuses.some(({ status }) => status === 'MISSING_SOURCE_TOPICS');
  return mayShorten
    ? deduct(heartbeatIntervalMs, waitedMs, FIRST_INTERVAL_MIN_MS)
    : heartbeatIntervalMs;
}

function deduct(durationMs: number, waitedMs: number, minMs: number): number {
  return Math.max(durationMs - waitedMs, Math.min(durationMs, minMs));
}
