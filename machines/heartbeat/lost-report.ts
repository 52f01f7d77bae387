import type { Client, HeartbeatRequest } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/**
 * Whether a Java client must resend its task offsets after the group was loaded. Offsets are not stored,
 * and the client omits a list that is unchanged until one of its requests fails. If it did not notice the
 * failover, the lag of an idle replica would stay unknown, and a restoring task would seem to run.
 */
export function isReportLost(
  builder: DecisionBuilder,
  { memberId, taskOffsets, taskEndOffsets }: HeartbeatRequest,
  { apiVersion }: Client,
): boolean {
  const subtopologies = builder.group.topology?.subtopologies ?? [];
  return (
    builder.transientOf(memberId).heartbeatVersion === undefined &&
    apiVersion >= 1 &&
    (taskOffsets === null || taskEndOffsets === null) &&
    builder.context.behaviour.usesPlacementRules &&
    subtopologies.some(({ stateChangelogTopics }) => stateChangelogTopics.length > 0)
  );
}
