import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type { Handler, IncomingRequest } from '../../server/dispatch.ts';
import { undefinedIfUnreachable } from '../../upstream/upstream-error.ts';
import type { RequestOf, ResponseInput, ResponseOf } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import { ZERO_UUID } from '../../wire/reader.ts';
import type { KeyedLocks } from '../placeholder/keyed-locks.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { translateUpstreamError } from './commit-errors.ts';
import { partitionKey } from './offset-commits.ts';

export type OffsetFetchDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly forwarder: Forwarder;
  /** Partitions under a commit: see offset-commits.ts. */
  readonly locks: KeyedLocks;
};

type Body = RequestOf<'OffsetFetch'>;
type Group = Body['groups'][number];
type GroupResponse = ResponseOf<'OffsetFetch'>['groups'][number];
/** A group of the request and what was found out about it. */
type ValidatedGroup = {
  readonly group: Group;
  /** `foreign`: no streams group; otherwise the code of our own verdict. */
  readonly validation: 'foreign' | number;
  /** Keys of its partitions under a commit. */
  readonly lockedPartitions: ReadonlySet<string>;
};

const GROUPS_SINCE = 8;
const GROUP_ERROR_SINCE = 2;
const NOT_AVAILABLE = errorCode('COORDINATOR_NOT_AVAILABLE');
const UNSTABLE = errorCode('UNSTABLE_OFFSET_COMMIT');
const NO_PARTITIONS: ReadonlySet<string> = new Set();
/** A fetch that names no member is not checked upstream. */
const NO_MEMBER = { memberId: null, memberEpoch: -1 };
const NO_OFFSET = { committedOffset: -1n, committedLeaderEpoch: -1, metadata: '' };

/**
 * The handler of OffsetFetch: member and epoch of streams groups are judged here, the offsets are upstream's. Other
 * groups in the same request pass; a request without any streams group passes untouched.
 *
 * R2: a partition with a commit under way is answered with 88 where the client asked for stable offsets, so that a
 * new owner does not read around it; once upstream has the commit, it says so itself. What is under way is looked at
 * before upstream is asked: a commit that is judged later is judged against the new owner.
 *
 * Source: wire.md key 9, 4.10; topology-and-admin 13.4.
 */
export function offsetFetchHandler(deps: OffsetFetchDependencies): Handler {
  const { forwarder } = deps;
  return (request) =>
    forwarder.inOrder(request, async (releaseNext) => {
      const { apiVersion } = request;
      const body = decodeBody('OffsetFetch', request);
      const validated = await Promise.all(
        requestedGroups(body, apiVersion).map((group) => validateGroup(deps, group, body.requireStable)),
      );
      if (validated.every(({ validation }) => validation === 'foreign')) {
        const forwarded = forwarder.forward(request);
        releaseNext();
        return forwarded;
      }
      const fetching = fetchUpstream(deps, request, body, validated);
      releaseNext();
      const fetched = await fetching;
      const groups = validated.map((entry) => buildGroupResponse(entry, fetched.get(entry.group.groupId), apiVersion));
      return reply('OffsetFetch', request, buildResponse(groups, apiVersion));
    });
}

async function validateGroup(
  { coordinator, locks }: OffsetFetchDependencies,
  group: Group,
  requireStable: boolean,
): Promise<ValidatedGroup> {
  const { groupId, memberId, memberEpoch } = group;
  const { error, state } = await coordinator().streamsGroup(groupId);
  if (error !== 'NONE') return { group, validation: errorCode(error), lockedPartitions: NO_PARTITIONS };
  if (state === undefined) return { group, validation: 'foreign', lockedPartitions: NO_PARTITIONS };
  const topics = group.topics?.map(({ name, partitionIndexes: partitions }) => ({
    name,
    partitions,
  }));
  const validation = await coordinator().validateFetch({
    groupId,
    memberId,
    memberEpoch,
    topics: topics ?? null,
  });
  const lockedPartitions = requireStable ? locks.lockedKeys(groupId) : NO_PARTITIONS;
  return { group, validation: errorCode(validation), lockedPartitions };
}

/** Asks upstream for the groups that were not refused. */
async function fetchUpstream(
  { forwarder }: OffsetFetchDependencies,
  request: IncomingRequest,
  { requireStable }: Body,
  validated: readonly ValidatedGroup[],
): Promise<ReadonlyMap<string, GroupResponse>> {
  const groups = validated.flatMap(({ group, validation }) => {
    if (validation === 'foreign') return [group];
    return validation === 0 ? [{ ...group, ...NO_MEMBER }] : [];
  });
  const [first] = groups;
  if (first === undefined) return new Map();
  const { apiVersion } = request;
  const single = { groupId: first.groupId, topics: first.topics };
  const response = await forwarder
    .link(request.connection)
    .request(
      'OffsetFetch',
      apiVersion < GROUPS_SINCE ? { ...single, requireStable } : { groups, requireStable },
      apiVersion,
    )
    .catch(undefinedIfUnreachable);
  if (response === undefined) return new Map();
  if (apiVersion >= GROUPS_SINCE) {
    return new Map(response.groups.map((group) => [group.groupId, group]));
  }
  const topics = response.topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }));
  const { groupId } = first;
  return new Map([[groupId, { groupId, topics, errorCode: response.errorCode }]]);
}

function buildGroupResponse(
  { group, validation, lockedPartitions }: ValidatedGroup,
  fetched: GroupResponse | undefined,
  apiVersion: number,
): GroupResponse {
  if (validation === 'foreign' && fetched !== undefined) return fetched;
  if (validation !== 0 || fetched === undefined) {
    const code = validation === 'foreign' || validation === 0 ? NOT_AVAILABLE : validation;
    return groupErrorResponse(group, code, apiVersion);
  }
  const { groupId } = group;
  return {
    groupId,
    errorCode: translateUpstreamError(fetched.errorCode, false),
    topics: fetched.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) =>
        lockedPartitions.has(partitionKey(topic.name, partition.partitionIndex))
          ? { ...partition, ...NO_OFFSET, errorCode: UNSTABLE }
          : { ...partition, errorCode: translateUpstreamError(partition.errorCode, false) },
      ),
    })),
  };
}

/**
 * The error stands at the group and no partition is told of, so that none is taken for one without an offset (S47); in
 * the version that has no place for it there it stands at each partition.
 */
function groupErrorResponse({ groupId, topics }: Group, code: number, apiVersion: number): GroupResponse {
  if (apiVersion >= GROUP_ERROR_SINCE) return { groupId, errorCode: code, topics: [] };
  return {
    groupId,
    errorCode: code,
    topics: (topics ?? []).map(({ name, topicId, partitionIndexes }) => ({
      name,
      topicId,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        ...NO_OFFSET,
        errorCode: code,
      })),
    })),
  };
}

/** The groups of the request; below version 8 the request is one group itself. */
function requestedGroups(body: Body, apiVersion: number): readonly Group[] {
  if (apiVersion >= GROUPS_SINCE) return body.groups;
  const topics = body.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null;
  return [{ groupId: body.groupId, ...NO_MEMBER, topics }];
}

function buildResponse(
  groups: readonly GroupResponse[],
  apiVersion: number,
): ResponseInput<'OffsetFetch'> {
  if (apiVersion >= GROUPS_SINCE) return { groups };
  const [group] = groups;
  const topics = group?.topics ?? [];
  return apiVersion < GROUP_ERROR_SINCE ? { topics } : { topics, errorCode: group?.errorCode };
}
