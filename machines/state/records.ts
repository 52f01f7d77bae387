import type { ApplicationDefaults } from '../model/application-defaults.ts';
import type { UnloggedStores } from '../model/described-stores.ts';
import type { DrainMark } from '../model/drain.ts';
import type { CommittedOffset } from '../model/group.ts';
import type { KnownTopics } from '../model/known-topics.ts';
import type { CurrentAssignment, MemberMetadata } from '../model/member.ts';
import type { ClassicMember, Migration } from '../model/migration.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { KeyValue, Topology } from '../model/topology.ts';

/**
 * A decoded record of the group log. A null value is a tombstone. The record types and their
 * encoding (`src/wire/records`) are those of Kafka's `__consumer_offsets` topic, except for those
 * that Headgate adds for online migration and drains.
 */
export type GroupRecord =
  | GroupMetadataRecord
  | MemberMetadataRecord
  | TargetMetadataRecord
  | TargetMemberRecord
  | CurrentAssignmentRecord
  | TopologyRecord
  | MigrationRecord
  | ClassicMemberRecord
  | DrainMarkRecord
  | OffsetCommitRecord;

/** Kafka record type 17. */
export type GroupMetadataRecord = {
  readonly type: 'groupMetadata';
  readonly groupId: string;
  readonly value: {
    readonly groupEpoch: number;
    readonly metadataHash: bigint;
    readonly validatedTopologyEpoch: number;
    readonly lastAssignmentConfigs: readonly KeyValue[];
    readonly storedDescriptionTopologyEpoch: number;
    readonly failedDescriptionTopologyEpoch: number;
    /** Stored in a tagged field, which a release that does not maintain it drops with its first change. */
    readonly knownTopics?: KnownTopics;
    /** Stored in the same way. */
    readonly applicationDefaults?: ApplicationDefaults;
    /** Stored in the same way. */
    readonly unloggedStores?: readonly UnloggedStores[] | undefined;
  } | null;
};

/** Kafka record type 19. */
export type MemberMetadataRecord = {
  readonly type: 'memberMetadata';
  readonly groupId: string;
  readonly memberId: string;
  readonly value: MemberMetadata | null;
};

/** Kafka record type 20. */
export type TargetMetadataRecord = {
  readonly type: 'targetMetadata';
  readonly groupId: string;
  readonly value: {
    readonly assignmentEpoch: number;
    readonly assignmentTimestampMs: number;
  } | null;
};

/** Kafka record type 21. */
export type TargetMemberRecord = {
  readonly type: 'targetMember';
  readonly groupId: string;
  readonly memberId: string;
  readonly value: TasksByRole | null;
};

/** A target record that is not a tombstone. */
export type TargetValueRecord = TargetMemberRecord & { readonly value: TasksByRole };

/** Kafka record type 22. */
export type CurrentAssignmentRecord = {
  readonly type: 'currentAssignment';
  readonly groupId: string;
  readonly memberId: string;
  readonly value: CurrentAssignment | null;
};

/** Kafka record type 23. */
export type TopologyRecord = {
  readonly type: 'topology';
  readonly groupId: string;
  readonly value: Topology | null;
  /** The group's other topologies, if it has any. Headgate stores them in a tagged field. */
  readonly others?: readonly Topology[];
  /** The topology that `value` has replaced, in another tagged field. */
  readonly previous?: Topology;
};

/** Kafka record type 1. */
export type OffsetCommitRecord = {
  readonly type: 'offsetCommit';
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  readonly value: CommittedOffset | null;
};

/** Headgate record type 30100. */
export type MigrationRecord = {
  readonly type: 'migration';
  readonly groupId: string;
  readonly value: Migration | null;
};

/** Headgate record type 30101. */
export type ClassicMemberRecord = {
  readonly type: 'classicMember';
  readonly groupId: string;
  readonly memberId: string;
  readonly value: ClassicMember | null;
};

/** Headgate record type 30102. */
export type DrainMarkRecord = {
  readonly type: 'drainMark';
  readonly groupId: string;
  readonly memberId: string;
  readonly value: DrainMark | null;
};
