import type { BrokerRequester, UpstreamClient } from '../../upstream/client.ts';
import { fetchGroupOffsets } from '../../upstream/fetch-group-offsets.ts';
import { rejection } from '../../upstream/upstream-error.ts';
import type { ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { PlaceholderAssignment } from './assignment.ts';
import { INSTANCE_ID_PREFIX, readPlaceholder } from './protocols.ts';

/** The classic group that holds a streams group's offsets in the cluster. */
export type UpstreamGroup = { readonly hasMembers: boolean; readonly mayDelete: boolean };

/** The bit of the DELETE operation in a set of authorized operations (KIP-430). */
const DELETE_OPERATION = 1 << 6;

/**
 * Asks the group's coordinator for its current state.
 *
 * @returns Undefined if the cluster has no such classic group.
 * @throws UpstreamError
 */
export async function describeUpstreamGroup(
  upstream: Pick<UpstreamClient, 'requestCoordinator'>,
  groupId: string,
): Promise<UpstreamGroup | undefined> {
  const { groups } = await upstream.requestCoordinator(groupId, 'DescribeGroups', {
    groups: [groupId],
    includeAuthorizedOperations: true,
  });
  const group = existingGroup(groups);
  if (group === undefined) return undefined;
  const { members, authorizedOperations } = group;
  const reportsOperations = authorizedOperations > 0;
  return {
    hasMembers: members.length > 0,
    mayDelete: !reportsOperations || (authorizedOperations & DELETE_OPERATION) !== 0,
  };
}

/** Whether a description proves that the group has no members other than placeholders. */
export function hasNoApplication({
  errorCode,
  members,
}: ResponseOf<'DescribeGroups'>['groups'][number]): boolean {
  if (errorCode !== ERROR_CODES.NONE) return errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND;
  return members.every(isPlaceholder);
}

/** Whether the member is a placeholder, of any store and any shard. */
function isPlaceholder({ groupInstanceId }: UpstreamMember): boolean {
  return groupInstanceId?.startsWith(INSTANCE_ID_PREFIX) ?? false;
}

/**
 * Identifies a placeholder: the member that a gateway keeps in an upstream group to commit offsets.
 */
export type PlaceholderOwner = {
  readonly groupId: string;
  readonly instanceId: string;
  /** Identifies the gateway that owns the placeholder. */
  readonly storeId: string;
};

export type UpstreamMember = ResponseOf<'DescribeGroups'>['groups'][number]['members'][number];

export type UpstreamMembership = {
  readonly exists: boolean;
  /** The protocol name, and the members' metadata and assignments, are empty unless this is true. */
  readonly isStable: boolean;
  readonly protocolType: string;
  readonly protocolName: string;
  readonly placeholder:
    | (UpstreamMember & {
        readonly isForeign: boolean;
        readonly assignment?: PlaceholderAssignment | undefined;
        readonly storeId: string;
      })
    | undefined;
  /** The members other than the placeholder. */
  readonly members: readonly UpstreamMember[];
};

/**
 * Lists the group's members, and reports in `isForeign` whether another gateway owns its
 * placeholder. A placeholder without a store id counts as this gateway's, because it comes from an
 * earlier Headgate release or from an incomplete join.
 *
 * @throws UpstreamError
 */
export async function describeMembership(
  coordinator: BrokerRequester,
  owner: PlaceholderOwner,
): Promise<UpstreamMembership> {
  const { groups } = await coordinator.request('DescribeGroups', { groups: [owner.groupId] });
  const {
    members = [],
    protocolType = '',
    protocolData = '',
    groupState,
  } = existingGroup(groups) ?? {};
  const found = members.find(({ groupInstanceId }) => groupInstanceId === owner.instanceId);
  const { storeId = '', assignment } = found ? readPlaceholder(protocolType, found) : {};
  return {
    exists: groupState !== undefined,
    isStable: groupState === 'Stable',
    protocolType,
    protocolName: protocolData,
    placeholder: found && {
      ...found,
      assignment,
      storeId,
      isForeign: storeId !== '' && storeId !== owner.storeId,
    },
    members: members.filter((member) => member !== found),
  };
}

/** Whether the group's only members are placeholders with another instance id than this gateway's. */
export function hasOtherShardCount({ placeholder, members }: UpstreamMembership): boolean {
  return placeholder === undefined && members.length > 0 && members.every(isPlaceholder);
}

/**
 * Returns the sum of the group's committed offsets, which changes while its application processes.
 *
 * @throws UpstreamError
 */
export async function readOffsetSum(
  upstream: Pick<UpstreamClient, 'withCoordinator'>,
  groupId: string,
): Promise<bigint> {
  const topics = await fetchGroupOffsets(upstream, groupId);
  return topics
    .flatMap(({ partitions }) => partitions)
    .reduce((sum, { committedOffset }) => sum + committedOffset, 0n);
}

function existingGroup([group]: ResponseOf<'DescribeGroups'>['groups']) {
  if (group === undefined) throw rejection('DescribeGroups', ERROR_CODES.UNKNOWN_SERVER_ERROR);
  const { errorCode, groupState } = group;
  // Version 6 reports a missing group as an error, and earlier versions as the state Dead.
  if (errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return undefined;
  if (errorCode !== ERROR_CODES.NONE) throw rejection('DescribeGroups', errorCode);
  return groupState === 'Dead' ? undefined : group;
}
