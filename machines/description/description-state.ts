/** Runs the description machine, whose state is stored as two epochs in the group record. */

import {
  type DescriptionAction,
  type DescriptionEvent,
  type DescriptionState,
  descriptionMachine,
} from '../charts/description-machine.ts';
import { stepWithActions } from '../charts/step.ts';
import { unreachable } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import { shardOf } from '../model/ids.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

const NO_EPOCH = -1;
const UNCERTAIN_EPOCH = -2;
const BACKOFF_INITIAL_MS = 30_000;
const BACKOFF_MAX_MS = 3_600_000;
const JITTER_PERCENT = 20;

/** A description of an earlier topology epoch counts as `uncertain`: it must be replaced. */
export function descriptionState(group: Group): DescriptionState {
  const epoch = group.topology?.epoch ?? NO_EPOCH;
  if (epoch >= 0 && group.storedDescriptionTopologyEpoch === epoch) return 'stored';
  if (epoch >= 0 && group.failedDescriptionTopologyEpoch === epoch) return 'refused';
  return mayHaveDescription(group) ? 'uncertain' : 'none';
}

/** Whether the plugin may hold data, which must then be deleted before the group is. */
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
  builder.write({
    type: 'groupMetadata',
    groupId: group.groupId,
    value: {
      groupEpoch: group.groupEpoch,
      metadataHash: group.metadataHash,
      validatedTopologyEpoch: group.validatedTopologyEpoch,
      lastAssignmentConfigs: group.lastAssignmentConfigs,
      storedDescriptionTopologyEpoch: stored,
      failedDescriptionTopologyEpoch: failed,
    },
  });
}

/** The jitter is a hash of the group id, which spreads groups out and keeps decisions pure. */
function extendBackoff(builder: DecisionBuilder): void {
  const attempts = builder.transient.pendingPush?.attempts ?? 0;
  const percent = 100 - JITTER_PERCENT + shardOf(builder.group.groupId, 2 * JITTER_PERCENT + 1);
  const delayMs = (Math.min(BACKOFF_INITIAL_MS * 2 ** attempts, BACKOFF_MAX_MS) * percent) / 100;
  builder.updateTransient({
    pendingPush: { attempts: attempts + 1, solicitAtMs: builder.context.nowMs + delayMs },
  });
}
