/**
 * Handles a join whose topology would be refused only because of members that have gone without leaving.
 * The refusal would stop a Java thread, and by default its instance.
 */

import type { Member } from '../model/member.ts';
import { isConnected, presenceOf } from '../model/presence.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { HeartbeatDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { conflictOf } from '../topology/epoch-errors.ts';
import { isUpdateEpoch } from '../topology/stored-topologies.ts';
import { replacesTopologyIfEmpty } from '../topology/topology.ts';
import { mayReturn } from '../topology/topology-return.ts';
import { removeMember } from './remove-member.ts';
import { hasTemporarilyLeft } from './static-member.ts';

/**
 * Asks a Java member to repeat a join with an earlier topology while no member of a later one is
 * connected. The threads of a process expire one by one, and fencing would stop its successor.
 *
 * @returns Undefined if the join may be processed.
 */
export function awaitAbsentCanary(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  { connectionId }: Client,
): HeartbeatDecision | undefined {
  if (connectionId === undefined) return undefined;
  const newer = newerMembers(builder, request);
  const presences = newer.map((member) => presenceOf(member, builder.transientOf(member.memberId)));
  if (newer.length === 0 || presences.some(isConnected) || replaces(request, newer))
    return undefined;
  const text = `The members with a topology epoch above ${request.topology?.epoch} are absent, but stay in the group until their sessions end`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

/**
 * Asks a Java member to repeat a join with a changed topology while all members have stopped, because the
 * group will adopt that topology when their sessions have ended. A conflicting change is still refused:
 * it can lose state or records, and the wait would let it in unnoticed.
 *
 * @returns Undefined if the join may be processed.
 */
export function awaitFullStop(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  { connectionId }: Client,
): HeartbeatDecision | undefined {
  const { group, context } = builder;
  const { topology } = request;
  const current = group.topology;
  if (connectionId === undefined || topology === null || current === undefined) return undefined;
  const mustWait =
    topology.epoch >= current.epoch &&
    !isUpdateEpoch(group, topology.epoch) &&
    haveAllStopped(builder) &&
    replacesTopologyIfEmpty(current, topology, context.behaviour) &&
    conflictOf(builder, { request, current, topology }) === undefined;
  if (!mustWait) return undefined;
  const text = `The members of the previous topology have stopped without leaving. The group adopts the changed topology when their sessions end (${context.settings.sessionTimeoutMs} ms)`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

/** A member that is `lost` or `unheard` has not evidently stopped, and could not rejoin after the change. */
function haveAllStopped(builder: DecisionBuilder): boolean {
  const { members } = builder.group;
  for (const member of members.values()) {
    const presence = presenceOf(member, builder.transientOf(member.memberId));
    if (presence !== 'closed' && presence !== 'left') return false;
  }
  return members.size > 0;
}

/**
 * Removes the members of later topologies if all have left temporarily and the join has the instance
 * id of one, as when a StatefulSet is rolled back. The caller must bump the group epoch.
 *
 * @returns The reason for that bump, or undefined if no member was removed.
 */
export function removeReplacedCanary(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
): string | undefined {
  const { instanceId, topology } = request;
  const newer = newerMembers(builder, request);
  if (!replaces(request, newer)) return undefined;
  for (const { memberId } of newer) removeMember(builder, memberId, { type: 'REPLACED' });
  if (builder.group.members.size === 0) builder.updateTransient({ shutdownRequestedBy: undefined });
  return `Instance ${instanceId} came back with topology epoch ${topology?.epoch}, so the absent members of later epochs were removed`;
}

function replaces({ instanceId }: HeartbeatRequest, members: readonly Member[]): boolean {
  return (
    members.every(hasTemporarilyLeft) && members.some((member) => member.instanceId === instanceId)
  );
}

/** Returns the members whose topology epoch keeps the sender of a join out. */
function newerMembers(
  { group, context }: DecisionBuilder,
  { topology }: HeartbeatRequest,
): readonly Member[] {
  if (topology === null || topology.epoch >= (group.topology?.epoch ?? 0)) return [];
  if (!mayReturn(context.behaviour)) return [];
  return [...group.members.values()].filter(({ topologyEpoch }) => topologyEpoch > topology.epoch);
}
