/** The decisions with which the gateway moves an existing group from one phase to the next. */

import { truncateList } from '../lib/truncate-list.ts';
import { requireGroup } from '../membership/find-member.ts';
import { phaseOf, sendMigrationEvent } from '../membership/migration-phase.ts';
import { ApiError } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { policyAllows, type StoredPlaceholder } from '../model/migration.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';

const STEP_TEXT = {
  TAKEN_OVER: 'Headgate now coordinates the classic members',
  ABORT_TAKEOVER: 'The takeover was aborted',
  HANDED_BACK: 'The cluster coordinates the classic members again',
  ABORT_HAND_BACK: 'The hand-back was aborted',
} as const;

export type FinalStep = {
  readonly groupId: string;
  readonly type: keyof typeof STEP_TEXT;
  readonly reason?: string;
};

/**
 * Completes or aborts a takeover or a hand-back.
 *
 * @throws ApiError GROUP_ID_NOT_FOUND, or INVALID_REQUEST if the group is in another phase.
 */
export function decideFinalStep(
  entry: GroupEntry | undefined,
  { groupId, type, reason }: FinalStep,
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = new DecisionBuilder(requireGroup(entry, groupId), context);
  const text = reason === undefined ? STEP_TEXT[type] : `${STEP_TEXT[type]}: ${reason}`;
  if (!sendMigrationEvent(builder, { type }, { reason: text })) {
    throw new ApiError(
      'INVALID_REQUEST',
      `Group "${groupId}" is in migration phase ${phaseOf(builder.group)}`,
    );
  }
  return builder.build({ kind: 'response', value: undefined });
}

/**
 * Freezes a group so that its members can rejoin upstream.
 *
 * @throws ApiError GROUP_ID_NOT_FOUND, or INVALID_REQUEST with the reason why it cannot start.
 */
export function decideHandBack(
  entry: GroupEntry | undefined,
  {
    groupId,
    placeholder,
  }: { readonly groupId: string; readonly placeholder: StoredPlaceholder | null },
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = new DecisionBuilder(requireGroup(entry, groupId), context);
  const { migrationPolicy } = context.behaviour;
  const phase = phaseOf(builder.group);
  const refuse = (reason: string) =>
    new ApiError('INVALID_REQUEST', `Cannot hand back group "${groupId}": ${reason}`);
  const blocker = phase === 'Hosted' ? findHandBackBlocker(builder.group) : undefined;
  if (blocker !== undefined) throw refuse(blocker);
  const isAllowed = policyAllows(migrationPolicy, 'downgrade');
  const details = { reason: 'Only classic members remain', placeholder };
  if (!sendMigrationEvent(builder, { type: 'HAND_BACK', isAllowed }, details)) {
    throw refuse(
      isAllowed
        ? `it is in migration phase ${phase}`
        : `group.streams.migration.policy is ${migrationPolicy}`,
    );
  }
  return builder.build({ kind: 'response', value: undefined });
}

function findHandBackBlocker({ members, state }: Group): string | undefined {
  const streamsIds = [...members.values()]
    .filter(({ classic }) => classic === undefined)
    .map(({ memberId }) => memberId);
  if (streamsIds.length > 0)
    return `it still has streams members (${truncateList(streamsIds.sort())})`;
  // A group that is not ready may need a classic leader to create its internal topics.
  return state === 'Stable' || state === 'NotReady' ? undefined : `it is ${state}, not Stable`;
}
