import type { UpstreamClient } from '../../upstream/client.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { rejection } from './failure.ts';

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
  const [group] = groups;
  if (group === undefined) throw rejection('DescribeGroups', ERROR_CODES.UNKNOWN_SERVER_ERROR);
  const { errorCode, groupState, members, authorizedOperations } = group;
  // Version 6 reports a missing group as an error, and earlier versions as the state Dead.
  if (errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND) return undefined;
  if (errorCode !== ERROR_CODES.NONE) throw rejection('DescribeGroups', errorCode);
  if (groupState === 'Dead') return undefined;
  const reportsOperations = authorizedOperations > 0;
  return {
    hasMembers: members.length > 0,
    mayDelete: !reportsOperations || (authorizedOperations & DELETE_OPERATION) !== 0,
  };
}
