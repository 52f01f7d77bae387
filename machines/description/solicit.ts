/** Decides when to ask a member to send ("push") its topology description (KIP-1331). */

import type { Member } from '../model/member.ts';
import type { Client } from '../state/commands.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { sendDescriptionEvent } from './description-state.ts';

const FIRST_VERSION_WITH_PUSH = 1;

/**
 * Returns whether the response asks the member for a description. Asking starts the back-off, so
 * only one member is asked at a time. No record is written.
 */
export function solicitPush(builder: DecisionBuilder, member: Member, client: Client): boolean {
  const { coordinator, nowMs } = builder.context;
  if (coordinator.storesDescriptions !== true) return false;
  if (client.apiVersion < FIRST_VERSION_WITH_PUSH) return false;
  const { topologyEpoch } = member;
  if (topologyEpoch < 0 || topologyEpoch !== builder.group.topology?.epoch) return false;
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
