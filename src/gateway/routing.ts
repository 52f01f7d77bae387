import type { GroupApi } from '../server/api-traits.ts';
import { type ApiName, apis } from '../wire/apis.ts';
import type { VersionRange } from '../wire/versions.ts';

/**
 * How the gateway stage handles an API. See docs/internals/gateway.md#request-routing. The migration stage
 * comes first, and may take commits and classic group requests for itself.
 */
export type Handling = Coordination | Forwarding;

type Coordination =
  /** Handled by Headgate alone. */
  | 'local'
  /** Validated locally for streams groups, then sent upstream. */
  | 'offsets'
  /** Split between Headgate and the cluster by group. The responses are merged. */
  | 'groups'
  /** Split between Headgate and the cluster by config name. The responses are merged. */
  | 'configs'
  /** Forwarded unless the group id conflicts with a streams group. */
  | 'guard'
  /** Forwarded unchanged, unless the migration stage has found a member that Headgate hosts. */
  | 'classic';

type Forwarding =
  /** Broker addresses in the response are replaced. */
  | 'rewrite'
  /** The response is passed on while it is still arriving. */
  | 'stream'
  /** A request that would change `streams.version` is rejected instead. */
  | 'features'
  /** A stream thread whose commit meets an abort gets PRODUCER_FENCED. */
  | 'fencing'
  /** Topic metadata is refreshed afterwards. */
  | 'observe'
  /** Forwarded unchanged, once the broker knows the client's software. */
  | 'telemetry'
  /** Forwarded unchanged. */
  | 'opaque';

export type Route = {
  readonly handling: Handling;
  /** The versions that the gateway can handle. The broker may support fewer or more. */
  readonly range: VersionRange;
};

/**
 * The forwarded APIs that have no codec, and therefore no entry in `apis`, with their highest versions
 * in Kafka 4.4. A later version may use a request header that the gateway cannot forward (KIP-1313).
 */
export const APIS_WITHOUT_CODEC = {
  WriteTxnMarkers: { key: 27, maxVersion: 2 },
  DescribeAcls: { key: 29, maxVersion: 3 },
  CreateAcls: { key: 30, maxVersion: 3 },
  DeleteAcls: { key: 31, maxVersion: 3 },
  AlterReplicaLogDirs: { key: 34, maxVersion: 2 },
  DescribeLogDirs: { key: 35, maxVersion: 5 },
  ElectLeaders: { key: 43, maxVersion: 2 },
  AlterPartitionReassignments: { key: 45, maxVersion: 1 },
  DescribeClientQuotas: { key: 48, maxVersion: 1 },
  AlterClientQuotas: { key: 49, maxVersion: 1 },
  DescribeUserScramCredentials: { key: 50, maxVersion: 0 },
  AlterUserScramCredentials: { key: 51, maxVersion: 0 },
  DescribeQuorum: { key: 55, maxVersion: 2 },
  UnregisterBroker: { key: 64, maxVersion: 0 },
  ListTransactions: { key: 66, maxVersion: 2 },
  PushTelemetry: { key: 72, maxVersion: 0 },
  DescribeShareGroupOffsets: { key: 90, maxVersion: 1 },
  AlterShareGroupOffsets: { key: 91, maxVersion: 0 },
  DeleteShareGroupOffsets: { key: 92, maxVersion: 0 },
} as const;

/** The APIs that the gateway stage does not serve. The authentication stage serves SASL. */
type UnroutedApi = 'SaslHandshake' | 'SaslAuthenticate';
type RoutedApi = Exclude<ApiName, UnroutedApi> | keyof typeof APIS_WITHOUT_CODEC;
export type ApiHandledAs<H extends Handling> = {
  [N in RoutedApi]: (typeof HANDLING)[N] extends H ? N : never;
}[RoutedApi];

/** Only a group API may reach Headgate's state, because only those are authorized and relayed. */
const HANDLING = {
  ApiVersions: 'local',
  StreamsGroupHeartbeat: 'local',
  StreamsGroupDescribe: 'local',
  StreamsGroupTopologyDescriptionUpdate: 'local',

  OffsetCommit: 'offsets',
  OffsetFetch: 'offsets',
  TxnOffsetCommit: 'offsets',
  OffsetDelete: 'offsets',

  DescribeGroups: 'groups',
  ConsumerGroupDescribe: 'groups',
  ListGroups: 'groups',
  DeleteGroups: 'groups',

  DescribeConfigs: 'configs',
  AlterConfigs: 'configs',
  IncrementalAlterConfigs: 'configs',
  ListConfigResources: 'configs',

  JoinGroup: 'guard',
  ConsumerGroupHeartbeat: 'guard',
  ShareGroupHeartbeat: 'guard',

  SyncGroup: 'classic',
  Heartbeat: 'classic',
  LeaveGroup: 'classic',

  Produce: 'rewrite',
  Metadata: 'rewrite',
  FindCoordinator: 'rewrite',
  DescribeCluster: 'rewrite',
  ShareFetch: 'rewrite',
  ShareAcknowledge: 'rewrite',

  Fetch: 'stream',

  UpdateFeatures: 'features',

  EndTxn: 'fencing',

  CreateTopics: 'observe',
  DeleteTopics: 'observe',
  CreatePartitions: 'observe',

  GetTelemetrySubscriptions: 'telemetry',
  PushTelemetry: 'telemetry',

  ListOffsets: 'opaque',
  DeleteRecords: 'opaque',
  InitProducerId: 'opaque',
  OffsetForLeaderEpoch: 'opaque',
  AddPartitionsToTxn: 'opaque',
  AddOffsetsToTxn: 'opaque',
  WriteTxnMarkers: 'opaque',
  DescribeAcls: 'opaque',
  CreateAcls: 'opaque',
  DeleteAcls: 'opaque',
  AlterReplicaLogDirs: 'opaque',
  DescribeLogDirs: 'opaque',
  ElectLeaders: 'opaque',
  AlterPartitionReassignments: 'opaque',
  ListPartitionReassignments: 'opaque',
  DescribeClientQuotas: 'opaque',
  AlterClientQuotas: 'opaque',
  DescribeUserScramCredentials: 'opaque',
  AlterUserScramCredentials: 'opaque',
  DescribeQuorum: 'opaque',
  DescribeProducers: 'opaque',
  UnregisterBroker: 'opaque',
  DescribeTransactions: 'opaque',
  ListTransactions: 'opaque',
  DescribeTopicPartitions: 'opaque',
  ShareGroupDescribe: 'opaque',
  DescribeShareGroupOffsets: 'opaque',
  AlterShareGroupOffsets: 'opaque',
  DeleteShareGroupOffsets: 'opaque',
} as const satisfies {
  readonly [N in RoutedApi]: N extends GroupApi | 'ApiVersions' ? Coordination : Forwarding;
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
const NEVER_DECODED: readonly Handling[] = ['classic', 'stream', 'observe', 'telemetry', 'opaque'];

/**
 * The routing table, by API key. Unlisted APIs are not advertised. They include delegation token,
 * controller and vendor APIs.
 */
export const routes: ReadonlyMap<number, Route> = new Map(
  (Object.keys(HANDLING) as RoutedApi[]).map(buildRoute),
);

function buildRoute(name: RoutedApi): readonly [key: number, route: Route] {
  const handling = HANDLING[name];
  const { key, minVersion, maxVersion } = hasCodec(name)
    ? apis[name]
    : { ...APIS_WITHOUT_CODEC[name], minVersion: 0 };
  const isDecoded = !NEVER_DECODED.includes(handling);
  const min = isDecoded && !FORWARDS_OLD_VERSIONS.includes(name) ? minVersion : 0;
  return [key, { handling, range: { min, max: VERSION_CAPS[name] ?? maxVersion } }];
}

function hasCodec(name: RoutedApi): name is RoutedApi & ApiName {
  return name in apis;
}
