import type { Client, HeartbeatRequest } from '../state/commands.ts';
import { heartbeatErrorResponse } from '../state/commands.ts';
import type { HeartbeatDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/**
 * Makes a Java client resend its task offsets after the group was loaded. Offsets are not stored, and
 * the client omits a list that is unchanged until one of its requests fails. If it did not notice the
 * failover, the lag of an idle replica would stay unknown, and a restoring task would seem to run.
 *
 * @returns A retriable error, at most once for each member and load. Otherwise undefined.
 */
export function requestLostReport(
  builder: DecisionBuilder,
  { memberId, taskOffsets, taskEndOffsets }: HeartbeatRequest,
  { apiVersion, connectionId }: Client,
): HeartbeatDecision | undefined {
  const isLost =
    connectionId !== undefined &&
    builder.transientOf(memberId).heartbeatVersion === undefined &&
    apiVersion >= 1 &&
    (taskOffsets === null || taskEndOffsets === null) &&
    builder.context.behaviour.placement.tracksLag &&
    builder.group.topology?.subtopologies.some((sub) => sub.stateChangelogTopics.length > 0);
  if (isLost !== true) return undefined;
  builder.updateMemberTransient(memberId, { heartbeatVersion: apiVersion });
  const text = `The group was reloaded, so member "${memberId}" must send its task offsets again`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}
