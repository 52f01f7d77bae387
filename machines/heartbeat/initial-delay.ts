/**
 * Implements the delay before a group's first assignment.
 *
 * A gateway holds the first joins until its placeholder member has joined the upstream group (see
 * docs/internals/gateway.md#placeholders). That time, the request's `waitedMs`, counts towards the delay.
 */

import { INITIAL_REBALANCE_DELAY } from '../config/streams-group-configs.ts';
import {
  FIRST_INTERVAL_MIN_MS,
  flooredIntervalMs,
  REMAINING_DELAY_MIN_MS,
} from '../model/timing.ts';
import type { HeartbeatRequest, Status } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Starts the delay when a member joins an empty group, unless a delay is already running. */
export function startInitialDelay(
  builder: DecisionBuilder,
  { waitedMs = 0 }: HeartbeatRequest,
): void {
  const { initialRebalanceDelayMs } = builder.context.settings;
  if (initialRebalanceDelayMs <= 0 || builder.transient.inInitialDelay) return;
  const delayMs = deduct(initialRebalanceDelayMs, waitedMs, REMAINING_DELAY_MIN_MS);
  builder.updateTransient({ inInitialDelay: true });
  builder.addEffect({ type: 'armInitialDelay', delayMs });
  const shortened =
    delayMs < initialRebalanceDelayMs
      ? `: ${INITIAL_REBALANCE_DELAY} is ${initialRebalanceDelayMs}, and the join has already waited ${Math.round(waitedMs)} ms for the cluster`
      : '';
  builder.explain(
    `The first assignment is delayed by ${Math.round(delayMs)} ms to let more members join${shortened}`,
  );
}

/**
 * Returns the heartbeat interval for a response. A member that joins during the delay receives its
 * tasks only at its next heartbeat, so the time that it has already waited is subtracted.
 */
export function remainingIntervalMs(
  { context, transient }: DecisionBuilder,
  { waitedMs = 0 }: HeartbeatRequest,
  statuses: readonly Status[],
): number {
  const { heartbeatIntervalMs, takeoverTimeoutMs, sessionTimeoutMs } = context.settings;
  const mayShorten =
    transient.inInitialDelay && context.coordinator.handoverHeartbeatIntervalMs > 0;
  if (!mayShorten && takeoverTimeoutMs === 0) return heartbeatIntervalMs;
  // A client gives up on missing source topics after two heartbeat intervals.
  if (statuses.some(({ status }) => status === 'MISSING_SOURCE_TOPICS')) {
    const flooredMs = Math.min(
      flooredIntervalMs(context.settings),
      Math.floor(sessionTimeoutMs / 2),
    );
    return takeoverTimeoutMs > 0 ? Math.max(heartbeatIntervalMs, flooredMs) : heartbeatIntervalMs;
  }
  return mayShorten
    ? deduct(heartbeatIntervalMs, waitedMs, FIRST_INTERVAL_MIN_MS)
    : heartbeatIntervalMs;
}

/** Subtracts `waitedMs`, stopping at `minMs`. A duration below `minMs` is returned unchanged. */
function deduct(durationMs: number, waitedMs: number, minMs: number): number {
  return Math.max(durationMs - waitedMs, Math.min(durationMs, minMs));
}
