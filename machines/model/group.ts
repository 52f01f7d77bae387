import type { PersistentMap } from '../lib/persistent-map.ts';
import type { ApplicationDefaults } from './application-defaults.ts';
import type { UnloggedStores } from './described-stores.ts';
import type { DrainDeparture, DrainMark } from './drain.ts';
import type { KnownTopics } from './known-topics.ts';
import type { Member } from './member.ts';
import type { Migration } from './migration.ts';
import type { TasksByRole } from './tasks.ts';
import type { KeyValue, Topology } from './topology.ts';
import type { GroupTransientState } from './transient-state.ts';

/** The state of a streams group, spelled as Kafka displays it. */
export type GroupState = 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable' | 'Dead';

/**
 * An index from each task to the processes that hold it, including tasks pending revocation. Keys
 * are `taskKey(subtopologyId, partition)`.
 */
export type Holders = {
  /** The process with the active task. If two records claim the task, the later one wins. */
  readonly active: PersistentMap<string>;
  /** For each task, maps a process id to the number of its members with the task in this role. */
  readonly standby: PersistentMap<ReadonlyMap<string, number>>;
  readonly warmup: PersistentMap<ReadonlyMap<string, number>>;
};

/** The durable state of a streams group. Replaying its records reproduces this value exactly. */
export type Group = {
  readonly groupId: string;
  readonly groupEpoch: number;
  readonly metadataHash: bigint;
  readonly validatedTopologyEpoch: number;
  /** Sorted by key. */
  readonly lastAssignmentConfigs: readonly KeyValue[];
  readonly storedDescriptionTopologyEpoch: number;
  readonly failedDescriptionTopologyEpoch: number;
  readonly assignmentEpoch: number;
  /** Wall-clock time at which the installed target was computed. 0 allows an immediate run. */
  readonly assignmentTimestampMs: number;
  readonly topology: Topology | undefined;
  /** Earlier topologies that members may still run, and withdrawn ones, which have higher epochs. */
  readonly otherTopologies: readonly Topology[];
  /** The topology that the current one has replaced. Only a gateway stores it, to allow a rollback. */
  readonly previousTopology: Topology | undefined;
  readonly knownTopics: KnownTopics;
  readonly applicationDefaults: ApplicationDefaults;
  /** From the latest topology description that a member has sent. Undefined if there is none. */
  readonly unloggedStores: readonly UnloggedStores[] | undefined;
  readonly members: PersistentMap<Member>;
  /** Instance id to member id. */
  readonly staticMembers: PersistentMap<string>;
  /** The sorted member ids of each process, by process id. */
  readonly processMembers: PersistentMap<readonly string[]>;
  /** The target assignment, by member id. */
  readonly targets: PersistentMap<TasksByRole>;
  /** By member id. `drainingProcesses` tells which marks are in effect. */
  readonly drainMarks: PersistentMap<DrainMark>;
  /** The marks of stream threads that have recently gone, by member id. */
  readonly drainDepartures: PersistentMap<DrainMark & { readonly departure: DrainDeparture }>;
  readonly holders: Holders;
  /** The number of members with a user endpoint. At 0, endpoint lookups skip the member scan. */
  readonly endpointCount: number;
  /** The ids of members whose assigned tasks differ from their target in any role. */
  readonly offTarget: PersistentMap<true>;
  /** The total number of active tasks in the targets of current members. */
  readonly targetTaskCount: number;
  /**
   * The number of stable members at each member epoch, keyed by the epoch as a string. These counts
   * allow `state` to be derived without scanning the members.
   */
  readonly stableMembersByEpoch: PersistentMap<number>;
  /** The number of members at each topology epoch, keyed by the epoch as a string. */
  readonly membersByTopologyEpoch: PersistentMap<number>;
  /**
   * The number of members that report each processing guarantee, each store under the key `kind:name`,
   * and each property under `name:value`. Read it through `reported-stores.ts` and `reported-properties.ts`.
   */
  readonly reportCounts: PersistentMap<number>;
  /** Derived after every record and never set directly. */
  readonly state: GroupState;
  /** Present from the arrival of the first classic member until the group is empty. */
  readonly migration?: Migration;
};

/** A committed offset; the value of record type 1. */
export type CommittedOffset = {
  readonly offset: bigint;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimestampMs: number;
  /** -1 means that the retention settings apply. */
  readonly expireTimestampMs: number;
  /** The zero UUID if the topic id is unknown. */
  readonly topicId: string;
};

/** Committed offsets by topic, then by the partition number as a string. No topic is empty. */
export type Offsets = PersistentMap<PersistentMap<CommittedOffset>>;

/** Everything that a shard holds for one group id. */
export type GroupEntry = {
  readonly groupId: string;
  /** Undefined if there is no streams group. The id may still have offsets (a simple group). */
  readonly group: Group | undefined;
  readonly transient: GroupTransientState;
  readonly offsets: Offsets;
};
