/** The requests and responses of the coordinator core, independent of their wire encoding. */

import type { ErrorName } from '../model/errors.ts';
import type { JoinEvidence } from '../model/known-topics.ts';
import type { DirectFields, Endpoint } from '../model/member.ts';
import type { PatternSearch } from '../model/patterns.ts';
import type { TaskIds, TaskList, TaskOffset } from '../model/tasks.ts';
import type { CreatableTopic, KeyValue, Topology } from '../model/topology.ts';

/** The sender of a request, as identified by the server. */
export type Client = {
  readonly clientId: string;
  /** The address in Java's format, with a leading slash: `/127.0.0.1`. */
  readonly clientHost: string;
  readonly apiVersion: number;
  /** Present if the sender is a Java client, and the server will report the connection's end. */
  readonly connectionId?: number | undefined;
  /** Whether the sender has already closed that connection. */
  readonly isAbandoned?: boolean | undefined;
  /** The monotonic time since which the server has had the request, if it knows. */
  readonly receivedAtMs?: number | undefined;
  /** Present if the sender has the Java library of direct mode. */
  readonly direct?: DirectFields | undefined;
  /** Returns the topics that the client is not authorized to create. If absent, all are allowed. */
  readonly mayNotCreate?: ((names: readonly string[]) => readonly string[]) | undefined;
};

/** A StreamsGroupHeartbeat request. A null field is unchanged since the previous heartbeat. */
export type HeartbeatRequest = {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly endpointInformationEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly rebalanceTimeoutMs: number;
  readonly topology: Topology | null;
  readonly activeTasks: readonly TaskIds[] | null;
  readonly standbyTasks: readonly TaskIds[] | null;
  readonly warmupTasks: readonly TaskIds[] | null;
  readonly processId: string | null;
  readonly userEndpoint: Endpoint | null;
  readonly clientTags: readonly KeyValue[] | null;
  readonly taskOffsets: readonly TaskOffset[] | null;
  readonly taskEndOffsets: readonly TaskOffset[] | null;
  readonly shutdownApplication: boolean;
  /** The topics that match the topology's source patterns, if it has any. Added by the server. */
  readonly patternSearch?: PatternSearch | undefined;
  /**
   * How long the group waited before this join for the gateway's placeholder member to join the
   * upstream group. The gateway adds this field; it is not on the wire.
   */
  readonly waitedMs?: number;
  /** The group's classic members whose connections have closed. The gateway adds it to a join. */
  readonly disconnectedMemberIds?: readonly string[];
  /** The gateway adds it to a join. */
  readonly evidence?: JoinEvidence;
};

export type StatusName =
  | 'STALE_TOPOLOGY'
  | 'MISSING_SOURCE_TOPICS'
  | 'INCORRECTLY_PARTITIONED_TOPICS'
  | 'MISSING_INTERNAL_TOPICS'
  | 'SHUTDOWN_APPLICATION'
  | 'ASSIGNMENT_DELAYED'
  | 'MISSING_CLIENT_TAGS';

export type Status = { readonly status: StatusName; readonly detail: string };

export type TopicPartitions = { readonly topic: string; readonly partitions: readonly number[] };

export type EndpointToPartitions = {
  readonly userEndpoint: Endpoint;
  readonly activePartitions: readonly TopicPartitions[];
  readonly standbyPartitions: readonly TopicPartitions[];
};

/** A StreamsGroupHeartbeat response. On an error, the other fields have their wire defaults. */
export type HeartbeatResponse = {
  readonly error: ErrorName;
  readonly errorMessage: string | null;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** -1 for a leave or an error. The server narrows it to int32 for version 0. */
  readonly acceptableRecoveryLag: bigint;
  readonly taskOffsetIntervalMs: number;
  readonly statuses: readonly Status[];
  /** The three task lists are either all null or all set. */
  readonly activeTasks: TaskList | null;
  readonly standbyTasks: TaskList | null;
  readonly warmupTasks: TaskList | null;
  readonly endpointInformationEpoch: number;
  readonly partitionsByUserEndpoint: readonly EndpointToPartitions[] | null;
  readonly topologyDescriptionRequired: boolean;
  /** The internal topics that the sender's topology update waits for. This field is not sent. */
  readonly missingTopicsOfUpdate?: readonly CreatableTopic[];
  /** Set if the error message names topics of the stored topology. This field is not sent. */
  readonly namesStoredTopics?: true;
};

/** One group in a StreamsGroupDescribe response. */
export type DescribedGroup = {
  readonly error: ErrorName;
  readonly errorMessage: string | null;
  readonly groupId: string;
  readonly groupState: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly topology: DescribedTopology | null;
  readonly members: readonly DescribedMember[];
  readonly assignorName: string | null;
};

export type DescribedTopology = {
  readonly epoch: number;
  readonly subtopologies: readonly DescribedSubtopology[];
};

export type DescribedSubtopology = {
  readonly subtopologyId: string;
  readonly sourceTopics: readonly string[];
  readonly repartitionSinkTopics: readonly string[];
  readonly stateChangelogTopics: readonly DescribedTopicInfo[];
  readonly repartitionSourceTopics: readonly DescribedTopicInfo[];
};

export type DescribedTopicInfo = {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly topicConfigs: readonly KeyValue[];
};

export type DescribedAssignment = {
  readonly activeTasks: TaskList;
  readonly standbyTasks: TaskList;
  readonly warmupTasks: TaskList;
};

export type DescribedMember = {
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly topologyEpoch: number;
  readonly processId: string;
  readonly userEndpoint: Endpoint | null;
  readonly clientTags: readonly KeyValue[];
  readonly taskOffsets: readonly TaskOffset[];
  readonly taskEndOffsets: readonly TaskOffset[];
  readonly assignment: DescribedAssignment;
  readonly targetAssignment: DescribedAssignment;
  readonly isClassic: boolean;
};

/** One group in a ListGroups response. */
export type ListedGroup = {
  readonly groupId: string;
  readonly protocolType: string;
  readonly groupState: string;
  readonly groupType: 'streams' | 'classic';
};

/** An OffsetCommit or TxnOffsetCommit request, with topic ids already resolved to names. */
export type CommitRequest = {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly transactional: boolean;
  readonly apiVersion: number;
  /** Overrides the configured offset retention. Never negative; only old clients send it. */
  readonly retentionMs?: number | undefined;
  readonly topics: readonly {
    readonly name: string;
    /** The zero UUID if the topic id is unknown. */
    readonly topicId: string;
    readonly partitions: readonly {
      readonly partition: number;
      readonly offset: bigint;
      readonly leaderEpoch: number;
      readonly metadata: string;
    }[];
  }[];
};

/** One error code per partition, in request order. */
export type CommitResponse = {
  readonly topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly partition: number; readonly error: ErrorName }[];
  }[];
};

/** An OffsetFetch request for one group. Null `topics` requests all committed offsets. */
export type OffsetFetchRequest = {
  readonly groupId: string;
  readonly memberId: string | null;
  readonly memberEpoch: number;
  readonly topics: readonly RequestedPartitions[] | null;
};

export type OffsetFetchResponse = {
  readonly error: ErrorName;
  readonly topics: readonly {
    readonly name: string;
    readonly partitions: readonly {
      readonly partition: number;
      /** -1 if no offset is committed. */
      readonly offset: bigint;
      readonly leaderEpoch: number;
      readonly metadata: string;
      readonly error: ErrorName;
    }[];
  }[];
};

export type RequestedPartitions = { readonly name: string; readonly partitions: readonly number[] };

/** The highest committed offsets by topic and partition, in request order; -1 if there is none. */
export type MaxOffsets = readonly (readonly bigint[])[];

export type OffsetDeleteRequest = {
  readonly groupId: string;
  readonly topics: readonly RequestedPartitions[];
};

export type OffsetDeleteResponse = {
  readonly error: ErrorName;
  readonly topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly partition: number; readonly error: ErrorName }[];
  }[];
};

/** Builds a response with the given error and wire defaults in all other fields. */
export function heartbeatErrorResponse(
  error: ErrorName,
  errorMessage: string | null,
): HeartbeatResponse {
  return {
    error,
    errorMessage,
    memberId: '',
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
    acceptableRecoveryLag: -1n,
    taskOffsetIntervalMs: 0,
    statuses: [],
    activeTasks: null,
    standbyTasks: null,
    warmupTasks: null,
    endpointInformationEpoch: 0,
    partitionsByUserEndpoint: null,
    topologyDescriptionRequired: false,
  };
}
