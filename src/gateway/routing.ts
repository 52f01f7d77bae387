import { type ApiName, apis } from '../wire/apis.ts';
import type { VersionRange } from '../wire/versions.ts';

/**
 * How the gateway handles an API. See "Request routing" in docs/gateway.md. For a group that is
 * migrating, `ClassicRouter` overrides the handling of commits and classic group requests.
 */
export type Handling =
  /** Handled by Headgate alone. */
  | 'local'
  /** Validated locally for streams groups, then sent upstream. */
  | 'offsets'
  /** Split between Headgate and the cluster. The responses are merged. */
  | 'split'
  /** Forwarded unless the group id conflicts with a streams group. */
  | 'guard'
  /** Forwarded. Broker addresses in the response are replaced. */
  | 'rewrite'
  /** Forwarded. Topic metadata is refreshed afterwards. */
  | 'observe'
  /** Forwarded unchanged. */
  | 'opaque';

export type Route = {
  readonly handling: Handling;
  /** The versions that the gateway can handle. The broker may support fewer or more. */
  readonly range: VersionRange;
};

/** The keys of forwarded APIs that have no codec, and therefore no entry in `apis`. */
export const KEYS_WITHOUT_CODEC = {
  WriteTxnMarkers: 27,
  DescribeAcls: 29,
  CreateAcls: 30,
  DeleteAcls: 31,
  AlterReplicaLogDirs: 34,
  DescribeLogDirs: 35,
  ElectLeaders: 43,
  AlterPartitionReassignments: 45,
  DescribeClientQuotas: 48,
  AlterClientQuotas: 49,
  DescribeUserScramCredentials: 50,
  AlterUserScramCredentials: 51,
  DescribeQuorum: 55,
  DescribeProducers: 61,
  UnregisterBroker: 64,
  DescribeTransactions: 65,
  ListTransactions: 66,
  DescribeShareGroupOffsets: 90,
  AlterShareGroupOffsets: 91,
  DeleteShareGroupOffsets: 92,
} as const;

type RoutedApi = ApiName | keyof typeof KEYS_WITHOUT_CODEC;

const APIS_BY_HANDLING: Readonly<Record<Handling, readonly RoutedApi[]>> = {
  local: [
    'ApiVersions',
    'StreamsGroupHeartbeat',
    'StreamsGroupDescribe',
    'StreamsGroupTopologyDescriptionUpdate',
  ],
  offsets: ['OffsetCommit', 'OffsetFetch', 'TxnOffsetCommit', 'OffsetDelete'],
  split: [
    'DescribeGroups',
    'ListGroups',
    'DescribeConfigs',
    'AlterConfigs',
    'DeleteGroups',
    'IncrementalAlterConfigs',
    'ConsumerGroupDescribe',
    'ListConfigResources',
  ],
  guard: ['JoinGroup', 'ConsumerGroupHeartbeat', 'ShareGroupHeartbeat'],
  rewrite: [
    'Produce',
    'Metadata',
    'FindCoordinator',
    'DescribeCluster',
    'ShareFetch',
    'ShareAcknowledge',
  ],
  observe: ['CreateTopics', 'DeleteTopics', 'CreatePartitions'],
  opaque: [
    'Fetch',
    'ListOffsets',
    'Heartbeat',
    'LeaveGroup',
    'SyncGroup',
    'DeleteRecords',
    'InitProducerId',
    'OffsetForLeaderEpoch',
    'AddPartitionsToTxn',
    'AddOffsetsToTxn',
    'EndTxn',
    'WriteTxnMarkers',
    'DescribeAcls',
    'CreateAcls',
    'DeleteAcls',
    'AlterReplicaLogDirs',
    'DescribeLogDirs',
    'ElectLeaders',
    'AlterPartitionReassignments',
    'ListPartitionReassignments',
    'DescribeClientQuotas',
    'AlterClientQuotas',
    'DescribeUserScramCredentials',
    'AlterUserScramCredentials',
    'DescribeQuorum',
    // A request that would change `streams.version` is rejected instead.
    'UpdateFeatures',
    'DescribeProducers',
    'UnregisterBroker',
    'DescribeTransactions',
    'ListTransactions',
    'DescribeTopicPartitions',
    'ShareGroupDescribe',
    'DescribeShareGroupOffsets',
    'AlterShareGroupOffsets',
    'DeleteShareGroupOffsets',
  ],
};

/** The highest versions to advertise, even if the codec and the broker support later ones. */
const VERSION_CAPS: Readonly<Partial<Record<RoutedApi, number>>> = {
  // Later responses contain broker or controller addresses.
  Fetch: 15,
  DescribeQuorum: 1,
  // Later versions use topic ids, and a commit should never wait for a topic id lookup.
  OffsetCommit: 9,
  OffsetFetch: 9,
  TxnOffsetCommit: 5,
};

/** The handlers of these APIs forward versions that are older than the codec's. */
const FORWARDS_OLD_VERSIONS: readonly RoutedApi[] = [
  'Produce',
  'OffsetCommit',
  'OffsetFetch',
  'DescribeConfigs',
];
const ANY_VERSION = 0x7fff;

/**
 * The routing table, by API key. Unlisted APIs are not advertised. They include delegation token,
 * telemetry, controller and vendor APIs.
 */
export const routes: ReadonlyMap<number, Route> = new Map(
  Object.entries(APIS_BY_HANDLING).flatMap(([handling, names]) =>
    names.map((name) => buildRoute(name, handling as Handling)),
  ),
);

function buildRoute(name: RoutedApi, handling: Handling): readonly [key: number, route: Route] {
  const { key, minVersion, maxVersion } = hasCodec(name)
    ? apis[name]
    : { key: KEYS_WITHOUT_CODEC[name], minVersion: 0, maxVersion: ANY_VERSION };
  const isDecoded = handling !== 'opaque' && handling !== 'observe';
  const min = isDecoded && !FORWARDS_OLD_VERSIONS.includes(name) ? minVersion : 0;
  return [key, { handling, range: { min, max: VERSION_CAPS[name] ?? maxVersion } }];
}

function hasCodec(name: RoutedApi): name is ApiName {
  return name in apis;
}
