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
 * Makes a push due at once if the application may have changed.
 *
 * The heartbeat's topology lists only topics, so a release that changes only processors looks the
 * same. The first member of an empty group is therefore asked too, while the stored description
 * stays available.
 */
export function renewDescription(
  builder: DecisionBuilder,
  { topologyChanged, wasEmpty }: { readonly topologyChanged: boolean; readonly wasEmpty: boolean },
): void {
  const { behaviour, coordinator } = builder.context;
  // This also applies without a plugin, in case one is configured again later.
  if (topologyChanged) sendDescriptionEvent(builder, 'INVALIDATED');
  if (coordinator.storesDescriptions !== true) return;
  if (topologyChanged || (wasEmpty && behaviour.topologyUpdates)) {
    builder.updateTransient({ pendingPush: { attempts: 0, solicitAtMs: 0 } });
  }
}
