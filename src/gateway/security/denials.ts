import type { ResourceType, Right } from '../../security/authorize.ts';
import type { RequestOf, ResponseInput, ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { GuardedApi } from './needed-rights.ts';
import { perPartition } from './rejections.ts';

const { GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = ERROR_CODES;

/**
 * Responds to a request that lacks some rights, or returns the error code for the whole request.
 * `handle` runs the handler on the part of the request that is allowed.
 */
type Denial<N extends GuardedApi> = (
  body: RequestOf<N>,
  denied: readonly Right[],
  handle: (allowed: RequestOf<N>) => Promise<ResponseOf<N>>,
) => number | Promise<number | ResponseInput<N>>;

/**
 * Enforces denials for the APIs whose gateway handlers would otherwise act, or reveal the state of a
 * group, before any check. For the other APIs, the standalone handlers consult the authorizer first.
 */
export const DENIALS: { readonly [N in GuardedApi]?: Denial<N> } = {
  StreamsGroupHeartbeat: denyRequest,
  JoinGroup: denyRequest,
  SyncGroup: denyRequest,
  Heartbeat: denyRequest,
  LeaveGroup: denyRequest,
  ConsumerGroupHeartbeat: denyRequest,
  ShareGroupHeartbeat: denyRequest,
  OffsetCommit: denyOffsets,
  TxnOffsetCommit: denyOffsets,
  OffsetDelete: denyOffsets,
  async OffsetFetch(body, denied, handle) {
    const groupIds = namesOf(denied, 'GROUP');
    const groups = body.groups.filter(({ groupId }) => !groupIds.has(groupId));
    if (groups.length === 0) return GROUP_AUTHORIZATION_FAILED;
    const response = await handle({ ...body, groups });
    return { ...response, groups: [...deniedGroups(groupIds), ...response.groups] };
  },
  async DeleteGroups(body, denied, handle) {
    const groupIds = namesOf(denied, 'GROUP');
    const response = await handle({
      groupsNames: body.groupsNames.filter((id) => !groupIds.has(id)),
    });
    return { ...response, results: [...deniedGroups(groupIds), ...response.results] };
  },
};

function denyRequest(_: unknown, denied: readonly Right[]): number {
  return namesOf(denied, 'GROUP').size > 0
    ? GROUP_AUTHORIZATION_FAILED
    : TOPIC_AUTHORIZATION_FAILED;
}

async function denyOffsets<Body extends RequestOf<'OffsetDelete'>>(
  body: Body,
  denied: readonly Right[],
  handle: (allowed: Body) => Promise<Pick<ResponseOf<'OffsetDelete'>, 'topics'>>,
) {
  if (namesOf(denied, 'GROUP').size > 0) return GROUP_AUTHORIZATION_FAILED;
  const names = namesOf(denied, 'TOPIC');
  const forbidden = body.topics.filter(({ name }) => names.has(name));
  const response = await handle({
    ...body,
    topics: body.topics.filter(({ name }) => !names.has(name)),
  });
  return {
    ...response,
    topics: [...perPartition(forbidden, TOPIC_AUTHORIZATION_FAILED), ...response.topics],
  };
}

function deniedGroups(groupIds: ReadonlySet<string>) {
  return [...groupIds].map((groupId) => ({ groupId, errorCode: GROUP_AUTHORIZATION_FAILED }));
}

function namesOf(rights: readonly Right[], type: ResourceType): ReadonlySet<string> {
  return new Set(rights.filter((right) => right.type === type).map(({ name }) => name));
}
