import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { rejectOffsetFetch } from '../handlers/offset-fetches.ts';
import type { GuardedApi } from './needed-rights.ts';

export type Rejection = { readonly errorCode: number; readonly errorMessage: string | null };

type Topics = RequestOf<'OffsetDelete'>['topics'];
type Resources = readonly { readonly resourceType: number; readonly resourceName: string }[];

const atTopLevel = (_: unknown, rejection: Rejection) => rejection;
const perGroup = (groupIds: readonly string[], rejection: Rejection) =>
  groupIds.map((groupId) => ({ groupId, ...rejection }));
const perResource = (resources: Resources, rejection: Rejection) =>
  resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...rejection }));

export function perPartition(topics: Topics, errorCode: number) {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }));
}

/** For each API, builds the response that gives one error for the whole request. */
export const REJECTIONS: {
  readonly [N in GuardedApi]: (
    body: RequestOf<N>,
    rejection: Rejection,
    apiVersion: number,
  ) => ResponseInput<N>;
} = {
  StreamsGroupHeartbeat: atTopLevel,
  StreamsGroupTopologyDescriptionUpdate: atTopLevel,
  JoinGroup: (_, { errorCode }) => ({ errorCode, protocolName: '' }),
  SyncGroup: atTopLevel,
  Heartbeat: atTopLevel,
  LeaveGroup: atTopLevel,
  ConsumerGroupHeartbeat: atTopLevel,
  ShareGroupHeartbeat: atTopLevel,
  StreamsGroupDescribe: ({ groupIds }, rejection) => ({ groups: perGroup(groupIds, rejection) }),
  ConsumerGroupDescribe: ({ groupIds }, rejection) => ({ groups: perGroup(groupIds, rejection) }),
  DescribeGroups: ({ groups }, { errorCode }) => ({
    groups: groups.map((groupId) => ({ groupId, errorCode })),
  }),
  ListGroups: atTopLevel,
  DeleteGroups: ({ groupsNames }, rejection) => ({
    results: perGroup([...new Set(groupsNames)], rejection),
  }),
  OffsetCommit: ({ topics }, { errorCode }) => ({ topics: perPartition(topics, errorCode) }),
  TxnOffsetCommit: ({ topics }, { errorCode }) => ({ topics: perPartition(topics, errorCode) }),
  OffsetFetch: (body, { errorCode }, apiVersion) => rejectOffsetFetch(body, errorCode, apiVersion),
  OffsetDelete: atTopLevel,
  DescribeConfigs: ({ resources }, rejection) => ({ results: perResource(resources, rejection) }),
  AlterConfigs: ({ resources }, rejection) => ({ responses: perResource(resources, rejection) }),
  IncrementalAlterConfigs: ({ resources }, rejection) => ({
    responses: perResource(resources, rejection),
  }),
  ListConfigResources: atTopLevel,
};
