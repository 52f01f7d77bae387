/** Commits, fetches, deletes and expires a group's offsets. */

import { mayHaveDescription } from '../description/description-state.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { ErrorName } from '../model/errors.ts';
import type { CommittedOffset, Group, GroupEntry } from '../model/group.ts';
import { validateGroupCount } from '../model/group-limits.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { Behaviour } from '../model/profile.ts';
import type { CoordinatorSettings } from '../model/settings.ts';
import { taskKey } from '../model/task-list.ts';
import { type TopicsView, UNKNOWN_TOPIC_ID } from '../model/topics.ts';
import type { Topology } from '../model/topology.ts';
import { apply } from '../state/apply.ts';
import type {
  CommitRequest,
  CommitResponse,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../state/commands.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import type { OffsetCommitRecord } from '../state/records.ts';
import { validateGrowth } from '../state/validate-growth.ts';
import { effectiveTopology, hasPatterns, isUnresolved } from '../topology/resolve-topology.ts';
import { topologyAt } from '../topology/stored-topologies.ts';
import { endGroup } from './end-group.ts';

/** The first OffsetCommit version that supports member epochs. */
const MEMBER_EPOCH_COMMIT_VERSION = 9;
/** The first TxnOffsetCommit version whose errors refer to epochs instead of generations. */
const MEMBER_EPOCH_TRANSACTION_VERSION = 6;

/**
 * Computes the response to a commit without storing anything. Each partition gets the first error
 * that applies: UNKNOWN_TOPIC_OR_PARTITION, a member or epoch error (the same for all partitions),
 * or OFFSET_METADATA_TOO_LARGE.
 */
export function validateCommit(
  entry: GroupEntry | undefined,
  request: CommitRequest,
  topics: TopicsView,
  coordinator: Pick<CoordinatorSettings, 'offsetMetadataMaxBytes'>,
  behaviour?: Pick<Behaviour, 'topologyUpdates'>,
): CommitResponse {
  const exists = existingPartitions(topics);
  const existing = request.topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ partition }) => exists(name, partition))
      .map(({ partition }) => ({ topic: name, partition })),
  );
  const memberError =
    existing.length === 0
      ? 'NONE'
      : validateCommitter(entry, request, existing, behaviour?.topologyUpdates === true);
  const partitionError = (topic: string, partition: number, metadata: string): ErrorName => {
    if (!exists(topic, partition)) return 'UNKNOWN_TOPIC_OR_PARTITION';
    if (memberError !== 'NONE') return memberError;
    // Kafka counts UTF-16 code units here, although the setting is named in bytes.
    return metadata.length > coordinator.offsetMetadataMaxBytes
      ? 'OFFSET_METADATA_TOO_LARGE'
      : 'NONE';
  };
  return {
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition, metadata }) => ({
        partition,
        error: partitionError(name, partition, metadata),
      })),
    })),
  };
}

/**
 * Stores the offsets that {@link validateCommit} accepts, including negative ones. A commit with a
 * negative epoch to an unknown group id creates a simple group: one with offsets but no members.
 */
export function decideCommit(
  entry: GroupEntry | undefined,
  request: CommitRequest,
  context: Pick<DecisionContext, 'nowMs' | 'topics' | 'coordinator' | 'limits'> &
    Partial<Pick<DecisionContext, 'behaviour'>>,
): GroupDecision<CommitResponse> {
  const response = validateCommit(
    entry,
    request,
    context.topics,
    context.coordinator,
    context.behaviour,
  );
  const { retentionMs } = request;
  const expires = retentionMs !== undefined;
  const expireTimestampMs = expires
    ? Math.min(context.nowMs + retentionMs, Number.MAX_SAFE_INTEGER)
    : -1;
  const records = request.topics.flatMap(({ name, topicId, partitions }, topicIndex) =>
    partitions.flatMap(
      ({ partition, offset, leaderEpoch, metadata }, index): OffsetCommitRecord[] => {
        if (response.topics[topicIndex]?.partitions[index]?.error !== 'NONE') return [];
        const value = {
          offset,
          // The only record version with an expiry timestamp has no leader epoch or topic id.
          leaderEpoch: expires ? -1 : leaderEpoch,
          topicId: expires ? UNKNOWN_TOPIC_ID : topicId,
          metadata,
          commitTimestampMs: context.nowMs,
          expireTimestampMs,
        };
        return [{ type: 'offsetCommit', groupId: request.groupId, topic: name, partition, value }];
      },
    ),
  );
  if (entry === undefined && records.length > 0) validateGroupCount(context.limits);
  const nextEntry = records.reduce(apply, entry ?? emptyGroupEntry(request.groupId));
  const isMember = entry?.group?.members.has(request.memberId) === true;
  validateGrowth(entry, nextEntry, isMember ? 'member' : 'newcomer', context.limits);
  return {
    records,
    nextEntry,
    transient: nextEntry.transient,
    reply: { kind: 'response', value: response },
    effects: [],
    because: [],
  };
}

/**
 * Checks the member id and epoch in an OffsetFetch request. The check is skipped if there is no
 * streams group, or if the request is not from a member (a null id and a negative epoch).
 */
export function validateFetch(
  entry: GroupEntry | undefined,
  request: OffsetFetchRequest,
): ErrorName {
  if (entry?.group === undefined) return 'NONE';
  if (request.memberId === null && request.memberEpoch < 0) return 'NONE';
  const member = request.memberId === null ? undefined : entry.group.members.get(request.memberId);
  if (member === undefined) return 'UNKNOWN_MEMBER_ID';
  return member.memberEpoch === request.memberEpoch ? 'NONE' : 'STALE_MEMBER_EPOCH';
}

/**
 * Returns the requested offsets, or all offsets in sorted order if `request.topics` is null. A
 * partition without a committed offset gets -1.
 */
export function fetchOffsets(
  entry: GroupEntry | undefined,
  request: OffsetFetchRequest,
): OffsetFetchResponse {
  const error = validateFetch(entry, request);
  if (error !== 'NONE') return { error, topics: [] };
  const requested = request.topics ?? (entry === undefined ? [] : committedPartitions(entry));
  return {
    error,
    topics: requested.map(({ name, partitions }) => {
      const committed = entry?.offsets.get(name);
      return {
        name,
        partitions: partitions.map((partition) => {
          const stored = committed?.get(String(partition));
          return {
            partition,
            offset: stored?.offset ?? -1n,
            leaderEpoch: stored?.leaderEpoch ?? -1,
            metadata: stored?.metadata ?? '',
            error: 'NONE',
          };
        }),
      };
    }),
  };
}

/**
 * Computes the response to OffsetDelete without deleting anything. Offsets cannot be deleted while
 * the group has members and reads the topic. Deleting an offset that was never committed succeeds.
 */
export function validateOffsetDelete(
  entry: GroupEntry | undefined,
  request: OffsetDeleteRequest,
  topics: TopicsView,
): OffsetDeleteResponse {
  if (request.groupId === '') return { error: 'INVALID_GROUP_ID', topics: [] };
  if (entry === undefined || (entry.group === undefined && entry.offsets.size === 0)) {
    return { error: 'GROUP_ID_NOT_FOUND', topics: [] };
  }
  const exists = existingPartitions(topics);
  const isSubscribed = subscriptionOf(entry);
  return {
    error: 'NONE',
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((partition) => {
        if (!exists(name, partition)) return { partition, error: 'UNKNOWN_TOPIC_OR_PARTITION' };
        return { partition, error: isSubscribed(name) ? 'GROUP_SUBSCRIBED_TO_TOPIC' : 'NONE' };
      }),
    })),
  };
}

/** Deletes the offsets that {@link validateOffsetDelete} accepts. */
export function decideOffsetDelete(
  entry: GroupEntry | undefined,
  request: OffsetDeleteRequest,
  context: Pick<DecisionContext, 'topics'>,
): GroupDecision<OffsetDeleteResponse> {
  const response = validateOffsetDelete(entry, request, context.topics);
  // A request may repeat a topic or a partition.
  const tombstones = new Map<string, OffsetCommitRecord>();
  for (const { name, partitions } of response.topics) {
    for (const { partition, error } of partitions) {
      if (error !== 'NONE' || !entry?.offsets.get(name)?.has(String(partition))) continue;
      tombstones.set(`${partition} ${name}`, tombstone(request.groupId, name, partition));
    }
  }
  const records = [...tombstones.values()];
  return {
    records,
    transient: (entry ?? emptyGroupEntry(request.groupId)).transient,
    reply: { kind: 'response', value: response },
    effects: [],
    because: records.length === 0 ? [] : [`Offsets deleted on request: ${records.length}`],
  };
}

/**
 * Deletes a group's expired offsets, except for topics that its members still read.
 *
 * An empty group with no offsets left is deleted too, with two exceptions. If offsets are stored
 * upstream, the gateway asks the cluster and then uses `decideExpiredUpstream`. If the group may
 * have a stored topology description, the group stays until that description has been deleted.
 *
 * @returns A decision whose response is the number of expired offsets, or undefined if nothing
 *   changes.
 */
export function decideExpiry(
  entry: GroupEntry,
  context: Pick<DecisionContext, 'nowMs' | 'coordinator'>,
): GroupDecision<number> | undefined {
  const isSubscribed = subscriptionOf(entry);
  const retentionMs = context.coordinator.offsetsRetentionMs;
  const hasExpired = (topic: string, { expireTimestampMs, commitTimestampMs }: CommittedOffset) =>
    !isSubscribed(topic) &&
    context.nowMs >= (expireTimestampMs >= 0 ? expireTimestampMs : commitTimestampMs + retentionMs);
  const offsets = sortedOffsets(entry);
  const expired = offsets.filter(({ topic, committed }) => hasExpired(topic, committed));
  const records = expired.map(({ topic, partition }) => tombstone(entry.groupId, topic, partition));
  const shouldDeleteGroup =
    entry.group?.state === 'Empty' &&
    expired.length === offsets.length &&
    !(context.coordinator.storesDescriptions === true && mayHaveDescription(entry.group)) &&
    context.coordinator.offsetsStoredUpstream !== true;
  if (records.length === 0 && !shouldDeleteGroup) return undefined;
  const removal = shouldDeleteGroup
    ? endGroup(entry)
    : { records: [], transient: entry.transient, effects: [] };
  return {
    records: [...records, ...removal.records],
    transient: removal.transient,
    reply: { kind: 'response', value: records.length },
    effects: removal.effects,
    because: [
      ...(records.length === 0 ? [] : [`Offsets expired: ${records.length}`]),
      ...(shouldDeleteGroup ? ['The group was deleted: it is empty and no offsets are left'] : []),
    ],
  };
}

/**
 * Deletes the offsets of deleted topics. An offset committed with a different topic id is kept,
 * because it belongs to another topic with the same name.
 *
 * @param deleted The ids of the deleted topics, by name.
 * @returns A decision whose response is the number of deleted offsets, or undefined if there are
 *   none.
 */
export function decideTopicsDeleted(
  entry: GroupEntry,
  deleted: ReadonlyMap<string, string>,
): GroupDecision<number> | undefined {
  const records = sortedOffsets(entry)
    .filter(({ topic, committed }) => {
      if (!deleted.has(topic)) return false;
      return committed.topicId === UNKNOWN_TOPIC_ID || committed.topicId === deleted.get(topic);
    })
    .map(({ topic, partition }) => tombstone(entry.groupId, topic, partition));
  if (records.length === 0) return undefined;
  return {
    records,
    transient: entry.transient,
    reply: { kind: 'response', value: records.length },
    effects: [],
    because: [`Offsets dropped with their topics: ${records.length}`],
  };
}

/** Returns tombstones for all of a group's offsets, sorted by topic and partition. */
export function offsetTombstones(entry: GroupEntry): readonly OffsetCommitRecord[] {
  return sortedOffsets(entry).map(({ topic, partition }) =>
    tombstone(entry.groupId, topic, partition),
  );
}

/** Checks the member id and epoch of a commit. An error applies to all existing partitions. */
function validateCommitter(
  entry: GroupEntry | undefined,
  request: CommitRequest,
  existing: readonly { readonly topic: string; readonly partition: number }[],
  hasUpdates: boolean,
): ErrorName {
  const { memberId, memberEpoch, transactional, apiVersion } = request;
  const group = entry?.group;
  if (group === undefined) {
    if (memberEpoch < 0) return 'NONE';
    // The id belongs to a simple group, which has no members.
    if (entry !== undefined && entry.offsets.size > 0) return 'UNKNOWN_MEMBER_ID';
    return supportsMemberEpochs(request) ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION';
  }
  if (memberEpoch < 0 && group.members.size === 0) return 'NONE';
  const isAnonymous = memberEpoch === -1 && memberId === '' && request.instanceId === null;
  if (transactional && isAnonymous) return 'NONE';
  const member = group.members.get(memberId);
  if (member === undefined) return 'UNKNOWN_MEMBER_ID';
  // A classic member sends its generation as the epoch, and treats STALE_MEMBER_EPOCH as fatal.
  const isClassic = member.classic !== undefined;
  if (!isClassic && !transactional && apiVersion < MEMBER_EPOCH_COMMIT_VERSION)
    return 'UNSUPPORTED_VERSION';
  if (memberEpoch === member.memberEpoch) return 'NONE';
  const ownsAllPartitions =
    entry !== undefined &&
    memberEpoch < member.memberEpoch &&
    ownsAllSince(member, memberEpoch, existing, readersFor(entry, group, member, hasUpdates));
  if (ownsAllPartitions) return 'NONE';
  return !isClassic && supportsMemberEpochs(request) ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION';
}

function supportsMemberEpochs({ transactional, apiVersion }: CommitRequest): boolean {
  return transactional
    ? apiVersion >= MEMBER_EPOCH_TRANSACTION_VERSION
    : apiVersion >= MEMBER_EPOCH_COMMIT_VERSION;
}

/** Returns a function that gives the ids of the subtopologies in which a member reads a topic. */
function readersFor(
  entry: GroupEntry,
  group: Group,
  member: Member,
  hasUpdates: boolean,
): (topic: string) => readonly string[] {
  const topology = effectiveTopology(group, entry.transient);
  const readers = readersByTopic(topology);
  const isStale = hasUpdates && member.topologyEpoch < (topology?.epoch ?? 0);
  if (!isStale) return (topic) => readers.get(topic) ?? [];
  // A stale member still reads an input that an update has removed, and could not rejoin.
  const own = topologyAt(group, member.topologyEpoch);
  if (own !== undefined && !hasPatterns(own)) {
    const ownReaders = readersByTopic(own);
    return (topic) => readers.get(topic) ?? ownReaders.get(topic) ?? [];
  }
  const held = activeTasks(member).map(({ subtopologyId }) => subtopologyId);
  return (topic) => readers.get(topic) ?? held;
}

function readersByTopic(topology: Topology | undefined): ReadonlyMap<string, readonly string[]> {
  const readers = new Map<string, string[]>();
  for (const subtopology of topology?.subtopologies ?? []) {
    for (const topic of inputTopics(subtopology)) {
      readers.getOrInsert(topic, []).push(subtopology.subtopologyId);
    }
  }
  return readers;
}

/**
 * Checks whether the member has owned the task that reads each partition since `epoch` or earlier.
 * This lets a commit sent just before a rebalance succeed.
 */
function ownsAllSince(
  member: Member,
  epoch: number,
  committed: readonly { readonly topic: string; readonly partition: number }[],
  readersOf: (topic: string) => readonly string[],
): boolean {
  const owned = new Set<string>();
  for (const { subtopologyId, partitions, assignmentEpochs } of activeTasks(member)) {
    for (const [index, partition] of partitions.entries()) {
      if (epoch >= (assignmentEpochs[index] ?? Number.POSITIVE_INFINITY))
        owned.add(taskKey(subtopologyId, partition));
    }
  }
  return committed.every(({ topic, partition }) =>
    readersOf(topic).some((subtopologyId) => owned.has(taskKey(subtopologyId, partition))),
  );
}

/** A task pending revocation still counts. */
function activeTasks(member: Member): Member['assigned']['active'] {
  return [...member.assigned.active, ...member.pendingRevocation.active];
}

/**
 * Returns a predicate that tests whether the group's members read a topic. While source topic
 * patterns are unresolved, every topic is assumed to be read. The same applies while a member runs an
 * earlier topology that is not stored or has patterns, because only the group's patterns are matched.
 */
function subscriptionOf(entry: GroupEntry): (topic: string) => boolean {
  const group: Group | undefined = entry.group;
  if (group === undefined || group.state === 'Empty' || group.state === 'Dead') return () => false;
  if (isUnresolved(group, entry.transient)) return () => true;
  const topics = new Set(
    effectiveTopology(group, entry.transient)?.subtopologies.flatMap(inputTopics),
  );
  for (const epoch of group.membersByTopologyEpoch.keys()) {
    if (group.topology === undefined || Number(epoch) >= group.topology.epoch) continue;
    const stale = topologyAt(group, Number(epoch));
    if (stale === undefined || hasPatterns(stale)) return () => true;
    for (const topic of stale.subtopologies.flatMap(inputTopics)) topics.add(topic);
  }
  return (topic) => topics.has(topic);
}

function inputTopics(subtopology: Topology['subtopologies'][number]): readonly string[] {
  return [
    ...subtopology.sourceTopics,
    ...subtopology.repartitionSourceTopics.map((topic) => topic.name),
  ];
}

function existingPartitions(topics: TopicsView): (topic: string, partition: number) => boolean {
  return (topic, partition) =>
    partition >= 0 && partition < (topics.topic(topic)?.partitionCount ?? 0);
}

function committedPartitions(
  entry: GroupEntry,
): readonly { readonly name: string; readonly partitions: readonly number[] }[] {
  return [...entry.offsets]
    .sort(([a], [b]) => byCodeUnits(a, b))
    .map(([name, partitions]) => ({
      name,
      partitions: Array.from(partitions.keys(), Number).sort((a, b) => a - b),
    }));
}

function sortedOffsets(entry: GroupEntry): readonly {
  readonly topic: string;
  readonly partition: number;
  readonly committed: CommittedOffset;
}[] {
  return committedPartitions(entry).flatMap(({ name, partitions }) =>
    partitions.flatMap((partition) => {
      const committed = entry.offsets.get(name)?.get(String(partition));
      return committed === undefined ? [] : [{ topic: name, partition, committed }];
    }),
  );
}

function tombstone(groupId: string, topic: string, partition: number): OffsetCommitRecord {
  return { type: 'offsetCommit', groupId, topic, partition, value: null };
}
