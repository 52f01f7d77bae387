/**
 * The decisions made before and after each call to the plugin that stores topology descriptions
 * (KIP-1331). A push is a request in which a client sends its description.
 */

import type { DescriptionEvent } from '../charts/description-machine.ts';
import { canDeleteGroup } from '../charts/group-machine.ts';
import type { UnloggedStores } from '../model/described-stores.ts';
import { ApiError } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Topology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { writeGroupMetadata } from '../state/group-metadata.ts';
import { mayHaveDescription, sendDescriptionEvent } from './description-state.ts';
import { renewAfterDeparture } from './solicit.ts';

/** A decision about a group's description. Throws GROUP_ID_NOT_FOUND without a streams group. */
export type DescriptionCommand<T> = (
  entry: GroupEntry | undefined,
  context: DecisionContext,
) => GroupDecision<T>;

/** Checks the sender and topology epoch of a push. The result is the group's topology. */
export function validatePush(
  memberId: string,
  topologyEpoch: number,
): DescriptionCommand<Topology> {
  return command((builder) => {
    const { topology } = builder.group;
    if (!builder.hasMember(memberId)) {
      throw new ApiError('UNKNOWN_MEMBER_ID', `Member "${memberId}" is not in the group`);
    }
    if (topologyEpoch < 0)
      throw new ApiError('INVALID_REQUEST', 'The topology epoch must not be negative');
    if (topology?.epoch !== topologyEpoch) {
      throw new ApiError(
        'INVALID_REQUEST',
        `Cannot store a description of topology epoch ${topologyEpoch}: the group is at topology epoch ${topology?.epoch}`,
      );
    }
    return topology;
  });
}

/**
 * Whether a member could find its stores again after a restart. It must be static or a Java client, which
 * alone has a watched connection. Any other member's tasks move when it stops, so a drain costs it nothing.
 */
export function keepsTasksThroughRestart(
  view: { readonly group: Group; readonly transient: GroupTransientState } | undefined,
  memberId: string,
): boolean {
  const isStatic = typeof view?.group.members.get(memberId)?.instanceId === 'string';
  return isStatic || view?.transient.members.get(memberId)?.connection !== undefined;
}

/**
 * Keeps what a pushed description shows about stores without a changelog. The group stores this
 * itself, so that no heartbeat or drain depends on the plugin.
 *
 * @param topology The stores are dropped if the group has replaced this topology.
 */
export function recordUnloggedStores(
  topology: Topology,
  unloggedStores: readonly UnloggedStores[],
): DescriptionCommand<void> {
  return command((builder) => {
    const { group, transient } = builder;
    if (topology !== group.topology) return;
    if (transient.pendingPush !== undefined)
      builder.updateTransient({ pendingPush: { ...transient.pendingPush, isAnswered: true } });
    if (JSON.stringify(unloggedStores) === JSON.stringify(group.unloggedStores)) return;
    writeGroupMetadata(builder, { unloggedStores });
    builder.validateGrowth('member');
  });
}

/**
 * Starts deleting a description. The result tells whether the plugin may have one to delete.
 *
 * @throws ApiError NON_EMPTY_GROUP if the group has members.
 */
export const beginDeletion: DescriptionCommand<boolean> = command((builder) => {
  if (!canDeleteGroup(builder.group.state)) throw new ApiError('NON_EMPTY_GROUP', null);
  return mayHaveDescription(builder.group) && sendDescriptionEvent(builder, 'OPERATION_BEGUN');
});

type EventOptions = {
  readonly topology?: Topology;
  readonly explanation?: string;
  readonly memberId?: string;
};

/**
 * Sends an event to the description machine. The result tells whether the event was handled.
 *
 * @param options.topology The event is dropped if the group has replaced this topology. Topologies
 *   are compared by identity, because an empty group can change its topology under the same epoch.
 * @param options.memberId The sender of the push that the event concludes.
 */
export function recordEvent(
  type: DescriptionEvent['type'],
  { topology, explanation, memberId }: EventOptions = {},
): DescriptionCommand<boolean> {
  return command((builder) => {
    if (topology !== undefined && topology !== builder.group.topology) return false;
    const isHandled = sendDescriptionEvent(builder, type);
    if (isHandled && explanation !== undefined) builder.explain(explanation);
    if (isHandled && memberId !== undefined) {
      builder.updateTransient({ lastPush: { memberId, atMs: builder.context.nowMs } });
      // The sender may have left during the plugin call.
      if (!builder.hasMember(memberId)) renewAfterDeparture(builder, memberId);
    }
    return isHandled;
  });
}

function command<T>(decide: (builder: DecisionBuilder) => T): DescriptionCommand<T> {
  return (entry, context) => {
    if (entry?.group === undefined)
      throw new ApiError('GROUP_ID_NOT_FOUND', 'Cannot find the streams group');
    const builder = new DecisionBuilder(entry, context);
    return builder.build({ kind: 'response', value: decide(builder) });
  };
}
