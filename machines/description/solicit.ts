/** Decides when to ask a member to send ("push") its topology description (KIP-1331). */

import type { Member } from '../model/member.ts';
import type { Client } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { writeGroupMetadata } from '../state/group-metadata.ts';
import { descriptionState, sendDescriptionEvent } from './description-state.ts';

const FIRST_VERSION_WITH_PUSH = 1;
/** Limits the pushes of a rolling restart, in which each member that pushes may be the next to stop. */
const RENEWAL_INTERVAL_MS = 30_000;
/** Leaves time to ask a second member after the first back-off. */
const RENEWAL_TIMEOUT_MS = 60_000;
/** A member that is asked may stop before it answers, and the latest request may still be answered. */
const REQUESTS_BEFORE_FORGETTING = 3;

/**
 * Returns whether the response asks the member for a description. Asking starts the back-off, so
 * only one member is asked at a time. Asking writes no record.
 */
export function solicitPush(builder: DecisionBuilder, member: Member, client: Client): boolean {
  const { coordinator, nowMs } = builder.context;
  // With descriptions turned off, nothing could correct the group's stores any more.
  if (coordinator.storesDescriptions === false && builder.group.unloggedStores?.length)
    writeGroupMetadata(builder, { unloggedStores: undefined });
  if (coordinator.storesDescriptions !== true) return false;
  const { topologyEpoch } = member;
  if (topologyEpoch < 0 || topologyEpoch !== builder.group.topology?.epoch) return false;
  const canPush = client.apiVersion >= FIRST_VERSION_WITH_PUSH;
  invalidateIfNotRenewed(builder, canPush);
  if (!canPush) return false;
  renewIfStoresUnknown(builder);
  if (nowMs < (builder.transient.pendingPush?.solicitAtMs ?? nowMs)) return false;
  return sendDescriptionEvent(builder, 'HEARTBEAT');
}

/**
 * Arranges for a new description to be requested immediately if the application may have changed.
 *
 * The topology in a heartbeat lists only topics, so it does not reveal a release that changes only
 * processors. The first member to join an empty group is therefore asked even if its topology is
 * unchanged. The stored description stays available in the meantime.
 */
export function renewDescription(
  builder: DecisionBuilder,
  { topologyChanged, wasEmpty }: { readonly topologyChanged: boolean; readonly wasEmpty: boolean },
): void {
  const { behaviour, coordinator } = builder.context;
  // Invalidate the description even if storage is disabled, because it may be enabled again later.
  if (topologyChanged) sendDescriptionEvent(builder, 'INVALIDATED');
  if (coordinator.storesDescriptions !== true) return;
  if (topologyChanged || (wasEmpty && behaviour.topologyUpdates)) {
    builder.updateTransient({ pendingPush: { attempts: 0, solicitAtMs: 0 } });
  }
}

/**
 * Arranges for a new description to be requested if the departed member sent the current one, whose
 * release may no longer run. After a load the sender is unknown, so any departure counts.
 */
export function renewAfterDeparture(builder: DecisionBuilder, memberId: string): void {
  const { behaviour, coordinator } = builder.context;
  if (coordinator.storesDescriptions !== true || !behaviour.topologyUpdates) return;
  const { pendingPush, lastPush } = builder.transient;
  if (pendingPush !== undefined || (lastPush?.memberId ?? memberId) !== memberId) return;
  const solicitAtMs = lastPush === undefined ? 0 : lastPush.atMs + RENEWAL_INTERVAL_MS;
  builder.updateTransient({ pendingPush: { attempts: 0, solicitAtMs } });
}

/** A release that does not keep `Group.unloggedStores` may have received the description, or dropped that field. */
function renewIfStoresUnknown(builder: DecisionBuilder): void {
  const { group, transient, context } = builder;
  if (group.unloggedStores !== undefined || transient.pendingPush !== undefined) return;
  const state = descriptionState(group);
  if (context.behaviour.topologyUpdates && (state === 'stored' || state === 'refused'))
    builder.updateTransient({ pendingPush: { attempts: 0, solicitAtMs: 0 } });
}

/**
 * Invalidates a stored description that the members do not replace, because they are too old to push
 * or have pushing disabled. A heartbeat starts the timeout, so an empty group keeps its description.
 *
 * The group forgets its stores without a changelog only once its members have had the chance to push.
 * It keeps them until then even if its topology has changed, because the first assignment of the new
 * topology precedes the push.
 */
function invalidateIfNotRenewed(builder: DecisionBuilder, canPush: boolean): void {
  const { group, transient, context } = builder;
  const { pendingPush } = transient;
  if (pendingPush === undefined) return;
  const isStored = descriptionState(group) === 'stored';
  const hasOldStores = !pendingPush.isAnswered && (group.unloggedStores?.length ?? 0) > 0;
  if (!isStored && !hasOldStores) return;
  if (pendingPush.invalidateAtMs === undefined) {
    const invalidateAtMs = Math.max(context.nowMs, pendingPush.solicitAtMs) + RENEWAL_TIMEOUT_MS;
    builder.updateTransient({ pendingPush: { ...pendingPush, invalidateAtMs } });
  } else if (context.nowMs >= pendingPush.invalidateAtMs) {
    const forgets =
      hasOldStores && (!canPush || pendingPush.attempts >= REQUESTS_BEFORE_FORGETTING);
    if (!isStored && !forgets) return;
    if (isStored) sendDescriptionEvent(builder, 'INVALIDATED');
    if (forgets) writeGroupMetadata(builder, { unloggedStores: undefined });
    builder.explain('The topology description may be outdated, and no member has sent a new one');
  }
}
