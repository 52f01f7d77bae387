/** The preconditions of a takeover and of a hand-back. */

import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { ImportedMember } from '../../../machines/migration/commands.ts';
import {
  CLASSIC_PROTOCOL_NAME,
  CLASSIC_PROTOCOL_TYPE,
  REBALANCE_NOW,
} from '../../../machines/model/classic-metadata.ts';
import type { Group } from '../../../machines/model/group.ts';
import { type MigrationPolicy, policyAllows } from '../../../machines/model/migration.ts';
import { hostAddress } from '../../lib/format.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { decodeAssignment } from '../../wire/classic-streams/assignment.ts';
import { decodeSubscription } from '../../wire/classic-streams/subscription.ts';
import { WireError } from '../../wire/wire-error.ts';
import type { UpstreamMember, UpstreamMembership } from '../placeholder/upstream-group.ts';
import { DEFAULT_TIMEOUTS, isDisconnected, type ObservedMember } from './classic-observer.ts';
import type { Blocker } from './status.ts';

type ObservedMembers = ReadonlyMap<string, ObservedMember>;
type NamedMember = Pick<UpstreamMember, 'memberId' | 'clientId' | 'clientHost'>;

/** A classic group as a takeover would import it. It is complete only if there are no blockers. */
export type Inspection = {
  readonly generationId: number;
  readonly members: readonly ImportedMember[];
  readonly blockers: readonly Blocker[];
};

const BLOCKERS_IN_MESSAGE = 3;
const NAME_LENGTH_MAX = 200;
/** A heartbeat is recent within this time, or within the member's own interval plus the margin. */
const RECENT_HEARTBEAT_MS = 5_000;
const HEARTBEAT_MARGIN_MS = 1_000;
const WAIT_FOR_REBALANCE = 'Wait until the rebalance has finished.';

export const REBALANCING = groupBlocker(
  'rebalancing',
  'The group is rebalancing.',
  WAIT_FOR_REBALANCE,
);

export function groupBlocker(kind: Blocker['kind'], text: string, remedy: string | null): Blocker {
  return { kind, memberId: null, text, remedy };
}

/** @param predicate Completes a sentence whose subject is the member. */
export function memberBlocker(
  kind: Blocker['kind'],
  { memberId, clientId, clientHost }: NamedMember,
  predicate: string,
  remedy: string,
): Blocker {
  const name = (clientId || memberId).slice(0, NAME_LENGTH_MAX);
  const host = hostAddress(clientHost);
  return { kind, memberId, text: `Member ${name} (${host}) ${predicate}.`, remedy };
}

/** Describes the first few blockers, followed by their remedies. */
export function blockersText(blockers: readonly Blocker[]): string {
  const shown = blockers.slice(0, BLOCKERS_IN_MESSAGE);
  const omitted = blockers.length - shown.length;
  return [
    ...shown.map(({ text }) => text),
    ...new Set(shown.flatMap(({ remedy }) => remedy ?? [])),
    ...(omitted > 0 ? [`"headgate groups migration" lists ${omitted} more.`] : []),
  ].join(' ');
}

export function policyBlockers(
  policy: MigrationPolicy,
  direction: 'upgrade' | 'downgrade',
): Blocker[] {
  if (policyAllows(policy, direction)) return [];
  const text = `group.streams.migration.policy is ${policy}.`;
  return [groupBlocker('policy', text, `Set it to ${direction} or bidirectional.`)];
}

/** Whether the group may be a running Streams application. A rebalance hides the protocol name. */
export function isClassicApplication(
  group: UpstreamMembership,
  observed: ObservedMembers,
): boolean {
  const { members, placeholder, protocolType, protocolName } = group;
  return (
    members.length > 0 &&
    placeholder === undefined &&
    protocolType === CLASSIC_PROTOCOL_TYPE &&
    [CLASSIC_PROTOCOL_NAME, ''].includes(protocolName) &&
    members.every(({ memberId }) => observed.get(memberId)?.join?.isStreams ?? true)
  );
}

/** Checks that the gateway serves every member, and that no task is about to change its owner. */
export function inspectClassicGroup(
  group: UpstreamMembership,
  observed: ObservedMembers,
): Inspection {
  return runToCompletion(inspectInSteps(group, observed));
}

/** Like {@link inspectClassicGroup}, but it can be paused after each member. */
export function* inspectInSteps(
  group: UpstreamMembership,
  observed: ObservedMembers,
): Work<Inspection> {
  const generationId = group.members.reduce(
    (latest, { memberId }) => Math.max(latest, observed.get(memberId)?.generationId ?? 0),
    0,
  );
  if (!group.isStable) return { generationId, members: [], blockers: [REBALANCING] };
  const results = yield* mapInSteps(group.members, (member) =>
    inspectMember(member, observed.get(member.memberId), generationId),
  );
  return {
    generationId,
    members: results.filter((result) => 'subscription' in result),
    blockers: results.filter((result) => 'kind' in result),
  };
}

function inspectMember(
  member: UpstreamMember,
  observed: ObservedMember | undefined,
  generationId: number,
): ImportedMember | Blocker {
  if (observed === undefined) {
    return memberBlocker(
      'directMember',
      member,
      'has sent no request through the gateway',
      'Restart the instance with the gateway as bootstrap.servers. If it has stopped, wait until its session expires.',
    );
  }
  // The broker sees every member at the gateway's address.
  const named = {
    memberId: member.memberId,
    clientId: member.clientId,
    clientHost: observed.clientHost,
  };
  const { sessionTimeoutMs, rebalanceTimeoutMs } = observed.join ?? DEFAULT_TIMEOUTS;
  try {
    const imported = {
      ...named,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      instanceId: member.groupInstanceId,
      subscription: decodeSubscription(member.memberMetadata),
      assignment: decodeAssignment(member.memberAssignment),
    };
    const activity =
      observed.generationId === generationId
        ? pendingChange(imported)
        : 'has not received its assignment';
    return activity === undefined
      ? imported
      : memberBlocker('rebalancing', named, activity, WAIT_FOR_REBALANCE);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return memberBlocker(
      'unsupportedMetadata',
      named,
      `has metadata that Headgate cannot use: ${error.message.replace(/\.$/, '')}`,
      'Run Kafka Streams 2.8 to 4.4 without upgrade.from and without named topologies, or convert the group offline.',
    );
  }
}

function pendingChange({ subscription, assignment }: ImportedMember): string | undefined {
  const assigned = new Map(
    assignment.assignedPartitions.map(({ topic, partitions }) => [topic, new Set(partitions)]),
  );
  const isRevoking = subscription.ownedPartitions.some(({ topic, partitions }) =>
    partitions.some((partition) => !assigned.get(topic)?.has(partition)),
  );
  if (isRevoking) return 'is revoking tasks';
  return assignment.nextRebalanceMs === REBALANCE_NOW
    ? 'is about to start a follow-up rebalance'
    : undefined;
}

/**
 * Checks that every member will rejoin promptly. A member cannot commit while it waits for the
 * others, so a long wait would time out its transaction.
 */
export function handBackBlockers(
  group: Group,
  observed: ObservedMembers,
  nowMs: number,
): Blocker[] {
  const blockers = [...group.members.values()].flatMap((member) => {
    if (member.classic === undefined) {
      const remedy = 'Restart the instance with group.protocol=classic.';
      return memberBlocker('streamsMember', member, 'uses the streams protocol', remedy);
    }
    if (isResponsive(observed.get(member.memberId), nowMs)) return [];
    const remedy = 'Resume the instance, or wait until its session expires.';
    return memberBlocker('silentMember', member, 'has not sent a recent heartbeat', remedy);
  });
  // A group that is not ready may need a classic leader to create its internal topics.
  return group.state === 'Stable' || group.state === 'NotReady'
    ? blockers
    : [...blockers, REBALANCING];
}

function isResponsive(member: ObservedMember | undefined, nowMs: number): boolean {
  if (member === undefined || isDisconnected(member)) return false;
  const limitMs = Math.max(RECENT_HEARTBEAT_MS, member.intervalMs + HEARTBEAT_MARGIN_MS);
  return nowMs - member.seenAtMs <= limitMs;
}
