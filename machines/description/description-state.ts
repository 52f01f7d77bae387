/**
 * Runs `descriptionMachine`, which tracks whether a group's topology description is stored
 * (KIP-1331). Its state is derived from two fields of the group metadata record: the topology epoch
 * whose description was stored, and the topology epoch whose description was refused.
 */

import {
  type DescriptionAction,
  type DescriptionEvent,
  type DescriptionState,
  descriptionMachine,
} from '../charts/description-machine.ts';
import { stepWithActions } from '../charts/step.ts';
import { backOffMs } from '../lib/back-off.ts';
import { unreachable } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import { shardOf } from '../model/ids.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { writeGroupMetadata } from '../state/group-metadata.ts';

const NO_EPOCH = -1;
/** The stored epoch while it is unknown whether the storage plugin holds a description. */
const UNCERTAIN_EPOCH = -2;
const BACK_OFF = { firstMs: 30_000, maxMs: 3_600_000 };
const JITTER_PERCENT = 20;

/**
 * Derives the machine's state. If the stored description belongs to an earlier topology epoch, the
 * state is `uncertain`, because that description must be replaced.
 */
export function descriptionState(group: Group): DescriptionState {
  const epoch = group.topology?.epoch ?? NO_EPOCH;
  if (epoch >= 0 && group.storedDescriptionTopologyEpoch === epoch) return 'stored';
  if (epoch >= 0 && group.failedDescriptionTopologyEpoch === epoch) return 'refused';
  return mayHaveDescription(group) ? 'uncertain' : 'none';
}

/** Whether the plugin may hold a description. If so, it must be deleted before the group. */
export function mayHaveDescription(group: Group): boolean {
  return group.storedDescriptionTopologyEpoch !== NO_EPOCH;
}

/** Executes the event's transition. Returns false if the current state does not handle it. */
export function sendDescriptionEvent(
  builder: DecisionBuilder,
  type: DescriptionEvent['type'],
): boolean {
  const event = { type, isPushPending: builder.transient.pendingPush !== undefined };
  const transition = stepWithActions<DescriptionState, DescriptionAction>(
    descriptionMachine,
    descriptionState(builder.group),
    event,
  );
  if (transition === undefined) return false;
  for (const action of transition.actions) execute(builder, action);
  return true;
}

function execute(builder: DecisionBuilder, action: DescriptionAction): void {
  const { topology, storedDescriptionTopologyEpoch } = builder.group;
  const topologyEpoch = topology?.epoch ?? NO_EPOCH;
  switch (action) {
    case 'markUncertain':
      writeEpochs(builder, UNCERTAIN_EPOCH, NO_EPOCH);
      return;
    case 'markStored':
      writeEpochs(builder, topologyEpoch, NO_EPOCH);
      return;
    case 'markRefused':
      writeEpochs(builder, storedDescriptionTopologyEpoch, topologyEpoch);
      return;
    case 'markNone':
      writeEpochs(builder, NO_EPOCH, NO_EPOCH);
      return;
    case 'extendBackoff':
      extendBackoff(builder);
      return;
    case 'clearBackoff':
      builder.updateTransient({ pendingPush: undefined });
      return;
    default:
      unreachable(action);
  }
}

function writeEpochs(builder: DecisionBuilder, stored: number, failed: number): void {
  const { group } = builder;
  if (
    group.storedDescriptionTopologyEpoch === stored &&
    group.failedDescriptionTopologyEpoch === failed
  )
    return;
  writeGroupMetadata(builder, {
    storedDescriptionTopologyEpoch: stored,
    failedDescriptionTopologyEpoch: failed,
  });
}

/**
 * Doubles the wait before a member is asked for the description again. The jitter comes from a hash
 * of the group id, so that groups retry at different times and decisions stay deterministic.
 */
function extendBackoff(builder: DecisionBuilder): void {
  const { pendingPush } = builder.transient;
  const attempts = pendingPush?.attempts ?? 0;
  const percent = 100 - JITTER_PERCENT + shardOf(builder.group.groupId, 2 * JITTER_PERCENT + 1);
  const delayMs = (backOffMs(BACK_OFF, attempts) * percent) / 100;
  const solicitAtMs = builder.context.nowMs + delayMs;
  builder.updateTransient({ pendingPush: { ...pendingPush, attempts: attempts + 1, solicitAtMs } });
}
