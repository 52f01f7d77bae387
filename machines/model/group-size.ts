/**
 * Estimates of the heap that groups occupy, including their timers, indexes and history.
 *
 * What a group will need later is counted in advance: a member includes its transient state, and a
 * task includes its assignment and replicas. A rebalance or a load therefore adds nothing.
 */

import { PersistentMap } from '../lib/persistent-map.ts';
import { emptyGroupEntry } from './empty.ts';
import type { CommittedOffset, GroupEntry, Offsets } from './group.ts';
import { metadataBytes, totalTasks } from './group-limits.ts';
import type { Member } from './member.ts';
import type { TaskOffset } from './tasks.ts';
import type { Topology } from './topology.ts';
import type { MemberTransientState } from './transient-state.ts';

/** Includes 4 KiB for a gateway's lag samples. Those of tasks have a limit of their own. */
const GROUP_BYTES = 18_432;
const SIMPLE_GROUP_BYTES = 2_048;
const MEMBER_BYTES = 3_072;
const DRAIN_MARK_BYTES = 512;
const CONFIGS_BYTES = 1_024;
const TASK_BYTES = 512;
const STATEFUL_TASK_BYTES = 1_536;
const REPORTED_OFFSET_BYTES = 112;
const COMMITTED_OFFSET_BYTES = 256;
const PATTERN_BYTES = 32_768;
const OBJECT_BYTES = 48;
const REFERENCE_BYTES = 8;
/** V8 stores a string in UTF-16 if any of its characters is outside Latin-1. */
const CHARACTER_BYTES = 2;
/** Members up to this size count as equal, so that one can always take the place of another. */
const METADATA_LENGTH_MIN = 256;
/** `MEMBER_BYTES` covers a member id of this length. */
const MEMBER_ID_LENGTH = 128;
/** An id is part of three record keys, in which a character takes up to three bytes. */
const KEY_COPIES = 6;

const NO_ENTRY = emptyGroupEntry('');
const NO_MEMBERS = PersistentMap.empty<Member>();
const NO_PARTITIONS = PersistentMap.empty<CommittedOffset>();

/**
 * Returns the change in a group's estimated size, which is negative if it shrinks. Undefined stands
 * for an absent group. The cost is proportional to the change.
 */
export function growthBytes(before: GroupEntry = NO_ENTRY, after: GroupEntry = NO_ENTRY): number {
  const reports = mapGrowth(before.transient.members, after.transient.members, reportedBytes);
  const hasSameTopics = before.group?.knownTopics === after.group?.knownTopics;
  const topics = hasSameTopics ? 0 : knownTopicsBytes(after) - knownTopicsBytes(before);
  return storedGrowthBytes(before, after) + reports + topics;
}

/** The part of {@link growthBytes} that may be refused. Offset reports and known topics never are. */
export function storedGrowthBytes(
  before: GroupEntry = NO_ENTRY,
  after: GroupEntry = NO_ENTRY,
): number {
  let bytes = baseBytes(after) - baseBytes(before);
  bytes += mapGrowth(membersOf(before), membersOf(after), memberBytes);
  // The Kafka store indexes each member's records by keys that contain the group id.
  const keyBytes =
    KEY_COPIES * CHARACTER_BYTES * (after === NO_ENTRY ? before : after).groupId.length;
  bytes += keyBytes * (membersOf(after).size - membersOf(before).size);
  const addedMarks = markCount(after) - markCount(before);
  bytes += (DRAIN_MARK_BYTES + keyBytes) * addedMarks;
  bytes += offsetsGrowth(before.offsets, after.offsets);
  const [oldTopology, newTopology] = [before.group?.topology, after.group?.topology];
  const [oldTasks, newTasks] = [taskCount(before), taskCount(after)];
  if (oldTopology !== newTopology) bytes += topologyBytes(newTopology) - topologyBytes(oldTopology);
  if (before.group?.otherTopologies !== after.group?.otherTopologies)
    bytes += otherTopologiesBytes(after) - otherTopologiesBytes(before);
  const [oldPrevious, newPrevious] = [
    before.group?.previousTopology,
    after.group?.previousTopology,
  ];
  if (oldPrevious !== newPrevious) bytes += plainBytes(newPrevious) - plainBytes(oldPrevious);
  if (before.group?.unloggedStores !== after.group?.unloggedStores)
    bytes += unloggedStoresBytes(after) - unloggedStoresBytes(before);
  if (oldTopology !== newTopology || oldTasks !== newTasks) {
    bytes += newTasks * bytesPerTask(newTopology) - oldTasks * bytesPerTask(oldTopology);
  }
  return bytes;
}

function markCount({ group }: GroupEntry): number {
  return group === undefined ? 0 : group.drainMarks.size + group.drainDepartures.size;
}

/** Estimates the size of the offsets that a member has reported. */
export function reportedBytes(
  report: Pick<MemberTransientState, 'taskOffsets' | 'taskEndOffsets'>,
): number {
  return offsetListBytes(report.taskOffsets) + offsetListBytes(report.taskEndOffsets);
}

/** Estimates the size of a group's config overrides and of the settings derived from them. */
export function configBytes(groupId: string, overrides: ReadonlyMap<string, string>): number {
  return overrides.size === 0 ? 0 : CONFIGS_BYTES + 2 * plainBytes([groupId, ...overrides]);
}

function mapGrowth<V>(
  before: PersistentMap<V>,
  after: PersistentMap<V>,
  bytesOf: (value: V, key: string) => number,
): number {
  if (before === after) return 0;
  let bytes = 0;
  before.forEachChange(after, (key, oldValue, newValue) => {
    if (oldValue !== undefined) bytes -= bytesOf(oldValue, key);
    if (newValue !== undefined) bytes += bytesOf(newValue, key);
  });
  return bytes;
}

function membersOf({ group }: GroupEntry): PersistentMap<Member> {
  return group?.members ?? NO_MEMBERS;
}

function baseBytes({ groupId, group, offsets }: GroupEntry): number {
  if (group === undefined && offsets.size === 0) return 0;
  const bytes = group === undefined ? SIMPLE_GROUP_BYTES : GROUP_BYTES;
  const tagsLength = group?.applicationDefaults.rackAwareAssignmentTags.length ?? 0;
  return bytes + CHARACTER_BYTES * (2 * KEY_COPIES * groupId.length + tagsLength);
}

function memberBytes(member: Member): number {
  const length = Math.max(METADATA_LENGTH_MIN, metadataBytes(member));
  const keyLength = KEY_COPIES * Math.max(0, member.memberId.length - MEMBER_ID_LENGTH);
  return (
    MEMBER_BYTES + CHARACTER_BYTES * (length + keyLength) + OBJECT_BYTES * member.clientTags.length
  );
}

function offsetListBytes(offsets: readonly TaskOffset[]): number {
  let length = 0;
  for (const { subtopologyId } of offsets) length += subtopologyId.length;
  return REPORTED_OFFSET_BYTES * offsets.length + CHARACTER_BYTES * length;
}

/** A topic counts as one more offset. Only the partitions that have changed are visited. */
function offsetsGrowth(before: Offsets, after: Offsets): number {
  let bytes = 0;
  before.forEachChange(after, (topic, oldPartitions, newPartitions) => {
    if (oldPartitions === undefined) bytes += offsetBytes(topic);
    if (newPartitions === undefined) bytes -= offsetBytes(topic);
    bytes += mapGrowth(
      oldPartitions ?? NO_PARTITIONS,
      newPartitions ?? NO_PARTITIONS,
      ({ metadata }) => offsetBytes(metadata),
    );
  });
  return bytes;
}

function offsetBytes(text: string): number {
  return COMMITTED_OFFSET_BYTES + CHARACTER_BYTES * text.length;
}

/** A loaded group has no configured topology until its first heartbeat, but has its targets. */
function taskCount({ group, transient: { configured } }: GroupEntry): number {
  if (group === undefined || group.members.size === 0) return 0;
  const configuredTasks = configured === undefined ? 0 : totalTasks(configured);
  return Math.max(configuredTasks, group.targetTaskCount, group.holders.active.size);
}

/** Each index of tasks has the subtopology id in its keys. */
function bytesPerTask(topology: Topology | undefined): number {
  let isStateful = false;
  let idLength = 0;
  for (const { subtopologyId, stateChangelogTopics } of topology?.subtopologies ?? []) {
    isStateful ||= stateChangelogTopics.length > 0;
    idLength = Math.max(idLength, subtopologyId.length);
  }
  return (isStateful ? STATEFUL_TASK_BYTES : TASK_BYTES) + 4 * CHARACTER_BYTES * idLength;
}

/** Counts the topology twice, for its configured form, and the topics that its patterns match. */
function topologyBytes(topology: Topology | undefined): number {
  if (topology === undefined) return 0;
  const patterns = topology.subtopologies.flatMap(({ sourceTopicRegex }) => sourceTopicRegex);
  return 2 * plainBytes(topology) + PATTERN_BYTES * patterns.length;
}

function otherTopologiesBytes({ group }: GroupEntry): number {
  return group?.otherTopologies.reduce((sum, other) => sum + topologyBytes(other), 0) ?? 0;
}

function unloggedStoresBytes({ group }: GroupEntry): number {
  return group?.unloggedStores?.reduce((sum, stores) => sum + plainBytes(stores), 0) ?? 0;
}

function knownTopicsBytes({ group }: GroupEntry): number {
  const { topics = [], offsetsAtStop } = group?.knownTopics ?? {};
  return [...topics, ...(offsetsAtStop ?? [])].reduce((sum, entry) => sum + plainBytes(entry), 0);
}

function plainBytes(value: unknown): number {
  if (typeof value === 'string') return OBJECT_BYTES / 2 + CHARACTER_BYTES * value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = OBJECT_BYTES;
  for (const field of Object.values(value)) bytes += REFERENCE_BYTES + plainBytes(field);
  return bytes;
}
