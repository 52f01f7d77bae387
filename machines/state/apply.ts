import { nextGroupState } from '../charts/group-machine.ts';
import { PersistentMap } from '../lib/persistent-map.ts';
import { NO_APPLICATION_DEFAULTS } from '../model/application-defaults.ts';
import { copyEntry, copyGroup, copyMember, withoutBorrowerMark } from '../model/copy.ts';
import { NO_TOPOLOGIES, newGroup, newMember } from '../model/empty.ts';
import { invariant, unreachable } from '../model/errors.ts';
import type { CommittedOffset, Group, GroupEntry, Offsets } from '../model/group.ts';
import { NO_KNOWN_TOPICS } from '../model/known-topics.ts';
import type { Member } from '../model/member.ts';
import { NO_HELD_TASKS } from '../model/tasks.ts';
import { updateHolders } from './holders.ts';
import { type TargetState, trackAssignmentChange, trackTargetChanges } from './off-target.ts';
import { updateProcessMembers } from './process-members.ts';
import type {
  ClassicMemberRecord,
  CurrentAssignmentRecord,
  DrainMarkRecord,
  GroupMetadataRecord,
  GroupRecord,
  MemberMetadataRecord,
  OffsetCommitRecord,
  TargetMemberRecord,
  TargetMetadataRecord,
  TargetValueRecord,
} from './records.ts';
import { updateReportCounts } from './reported-stores.ts';

/** The value of an epoch after a tombstone has deleted the record that held it. */
const DELETED_EPOCH = -1;

/**
 * Applies one record to a group entry and derives the group's state again. Live changes and log
 * replay both use this function, so they give the same result.
 *
 * A compacted log has no reliable order, so any record with a value creates a missing group or
 * member, and a tombstone for an unknown key is ignored. Transient state is not changed. The cost
 * is O(log n) in the group size for each task of the changed member.
 *
 * @throws Error if a tombstone is out of order, which fails the batch or the load.
 */
export function apply(entry: GroupEntry, record: GroupRecord): GroupEntry {
  invariant(record.groupId === entry.groupId, 'a record must be applied to its own group');
  if (record.type === 'offsetCommit') {
    return copyEntry(entry, { offsets: applyOffset(entry.offsets, record) });
  }
  if (record.value === null && entry.group === undefined) return entry;
  const group = applyToGroup(entry.group ?? newGroup(entry.groupId), record);
  if (group === entry.group) return entry;
  return copyEntry(entry, { group: group === undefined ? undefined : deriveState(group) });
}

/** Computes a group's targets after a batch of records, at most one per member. */
export function foldTargets(
  group: TargetState & Pick<Group, 'members'>,
  records: readonly TargetValueRecord[],
): TargetState {
  const targets = group.targets.setAll(
    records.map(({ memberId }) => memberId),
    records.map(({ value }) => value),
  );
  return { targets, ...trackTargetChanges(group, records) };
}

/** Installs the result of {@link foldTargets}. Equivalent to applying each of its records. */
export function applyTargets(entry: GroupEntry, targetState: TargetState): GroupEntry {
  const { targets, offTarget, targetTaskCount } = targetState;
  const group = entry.group ?? newGroup(entry.groupId);
  if (targets === group.targets) return entry;
  return copyEntry(entry, {
    group: deriveState(copyGroup(group, { targets, offTarget, targetTaskCount })),
  });
}

type StreamsRecord = Exclude<GroupRecord, OffsetCommitRecord>;

function applyToGroup(group: Group, record: StreamsRecord): Group | undefined {
  switch (record.type) {
    case 'groupMetadata':
      return applyGroupMetadata(group, record);
    case 'memberMetadata':
      return applyMemberMetadata(group, record);
    case 'targetMetadata':
      return applyTargetMetadata(group, record);
    case 'targetMember':
      return applyTarget(group, record);
    case 'currentAssignment':
      return applyCurrentAssignment(group, record);
    case 'topology':
      return copyGroup(group, {
        topology: record.value ?? undefined,
        otherTopologies: record.others ?? NO_TOPOLOGIES,
        previousTopology: record.previous,
      });
    case 'migration': {
      const { migration: _, ...rest } = group;
      return record.value === null ? rest : { ...rest, migration: record.value };
    }
    case 'classicMember':
      return applyClassicMember(group, record);
    case 'drainMark':
      return applyDrainMark(group, record);
    default:
      return unreachable(record);
  }
}

function applyGroupMetadata(group: Group, { value }: GroupMetadataRecord): Group | undefined {
  if (value !== null) {
    return copyGroup(group, {
      knownTopics: NO_KNOWN_TOPICS,
      applicationDefaults: NO_APPLICATION_DEFAULTS,
      unloggedStores: undefined,
      ...value,
    });
  }
  invariant(group.members.size === 0, 'members must be deleted before their group');
  invariant(
    group.assignmentEpoch === DELETED_EPOCH,
    'target metadata must be deleted before its group',
  );
  const state = nextGroupState(group.state, { type: 'DELETED' });
  invariant(state === 'Dead', 'only an empty group can be deleted');
  return undefined;
}

function applyMemberMetadata(group: Group, { memberId, value }: MemberMetadataRecord): Group {
  const before = group.members.get(memberId);
  if (value !== null) {
    return withMember(group, copyMember(withoutBorrowerMark(before ?? newMember(memberId)), value));
  }
  if (before === undefined) return group;
  invariant(
    before.memberEpoch === DELETED_EPOCH,
    'an assignment must be deleted before its member',
  );
  invariant(!group.targets.has(memberId), 'a target must be deleted before its member');
  return withoutMember(group, before);
}

function applyClassicMember(group: Group, { memberId, value }: ClassicMemberRecord): Group {
  const before = group.members.get(memberId);
  if (before === undefined && value === null) return group;
  const { classic: _, ...member } = before ?? newMember(memberId);
  return withMember(group, value === null ? member : { ...member, classic: value });
}

function applyDrainMark(group: Group, { memberId, value }: DrainMarkRecord): Group {
  let drainMarks = group.drainMarks.delete(memberId);
  let drainDepartures = group.drainDepartures.delete(memberId);
  if (value?.departure !== undefined)
    drainDepartures = drainDepartures.set(memberId, { ...value, departure: value.departure });
  else if (value !== null) drainMarks = drainMarks.set(memberId, value);
  const isUnchanged = drainMarks === group.drainMarks && drainDepartures === group.drainDepartures;
  return isUnchanged ? group : copyGroup(group, { drainMarks, drainDepartures });
}

function applyCurrentAssignment(group: Group, { memberId, value }: CurrentAssignmentRecord): Group {
  const before = group.members.get(memberId);
  if (value !== null) {
    return withMember(group, copyMember(before ?? newMember(memberId), value));
  }
  if (before === undefined) return group;
  return withMember(
    group,
    copyMember(before, {
      memberEpoch: DELETED_EPOCH,
      previousMemberEpoch: DELETED_EPOCH,
      assigned: NO_HELD_TASKS,
      pendingRevocation: NO_HELD_TASKS,
    }),
  );
}

function applyTarget(group: Group, record: TargetMemberRecord): Group {
  const { memberId, value } = record;
  const targets =
    value === null ? group.targets.delete(memberId) : group.targets.set(memberId, value);
  if (targets === group.targets) return group;
  const { offTarget, targetTaskCount } = trackTargetChanges(group, [record]);
  return copyGroup(group, { targets, offTarget, targetTaskCount });
}

function applyTargetMetadata(group: Group, { value }: TargetMetadataRecord): Group {
  if (value !== null) return copyGroup(group, value);
  invariant(group.targets.size === 0, 'targets must be deleted before the target metadata');
  return copyGroup(group, { assignmentEpoch: DELETED_EPOCH, assignmentTimestampMs: 0 });
}

function withMember(group: Group, member: Member): Group {
  const { memberId, assigned } = member;
  const before = group.members.get(memberId);
  const { offTarget, targetTaskCount } = trackAssignmentChange(
    group,
    memberId,
    before?.assigned,
    assigned,
  );
  return copyGroup(group, {
    members: group.members.set(memberId, member),
    staticMembers: updateStaticMembers(group.staticMembers, before, member),
    processMembers: updateProcessMembers(group.processMembers, before, member),
    holders: updateHolders(group.holders, before, member),
    endpointCount: group.endpointCount - countEndpoints(before) + countEndpoints(member),
    offTarget,
    targetTaskCount,
    stableMembersByEpoch: adjustStableCount(
      adjustStableCount(group.stableMembersByEpoch, before, -1),
      member,
      1,
    ),
    membersByTopologyEpoch: updateTopologyEpochs(group.membersByTopologyEpoch, before, member),
    reportCounts: updateReportCounts(group.reportCounts, before, member),
  });
}

function withoutMember(group: Group, member: Member): Group {
  const { memberId, assigned } = member;
  const { offTarget, targetTaskCount } = trackAssignmentChange(
    group,
    memberId,
    assigned,
    undefined,
  );
  return copyGroup(group, {
    members: group.members.delete(memberId),
    staticMembers: updateStaticMembers(group.staticMembers, member, undefined),
    processMembers: updateProcessMembers(group.processMembers, member, undefined),
    holders: updateHolders(group.holders, member, undefined),
    endpointCount: group.endpointCount - countEndpoints(member),
    offTarget,
    targetTaskCount,
    stableMembersByEpoch: adjustStableCount(group.stableMembersByEpoch, member, -1),
    membersByTopologyEpoch: adjustCount(group.membersByTopologyEpoch, member.topologyEpoch, -1),
    reportCounts: updateReportCounts(group.reportCounts, member, undefined),
  });
}

function countEndpoints(member: Member | undefined): number {
  return member === undefined || member.userEndpoint === null ? 0 : 1;
}

/**
 * Updates the map from instance id to member id. An entry is removed only if it still names this
 * member, because another member may have taken over the instance id.
 */
function updateStaticMembers(
  map: PersistentMap<string>,
  before: Member | undefined,
  after: Member | undefined,
): PersistentMap<string> {
  const from = before?.instanceId ?? null;
  const to = after?.instanceId ?? null;
  if (from === to) return map;
  const freed = from !== null && map.get(from) === before?.memberId ? map.delete(from) : map;
  return to === null || after === undefined ? freed : freed.set(to, after.memberId);
}

function adjustStableCount(
  map: PersistentMap<number>,
  member: Member | undefined,
  delta: 1 | -1,
): PersistentMap<number> {
  if (member === undefined || member.state !== 'stable') return map;
  return adjustCount(map, member.memberEpoch, delta);
}

function updateTopologyEpochs(
  map: PersistentMap<number>,
  before: Member | undefined,
  { topologyEpoch }: Member,
): PersistentMap<number> {
  if (before?.topologyEpoch === topologyEpoch) return map;
  const others = before === undefined ? map : adjustCount(map, before.topologyEpoch, -1);
  return adjustCount(others, topologyEpoch, 1);
}

function adjustCount(
  map: PersistentMap<number>,
  epoch: number,
  delta: 1 | -1,
): PersistentMap<number> {
  const key = String(epoch);
  const count = (map.get(key) ?? 0) + delta;
  return count === 0 ? map.delete(key) : map.set(key, count);
}

/** Asks the group machine for the state. No other code changes `Group.state`. */
function deriveState(group: Group): Group {
  const { topology, members, stableMembersByEpoch, assignmentEpoch } = group;
  const reconciledMembers = stableMembersByEpoch.get(String(assignmentEpoch)) ?? 0;
  const state = nextGroupState(group.state, {
    type: 'RECORD_APPLIED',
    memberCount: members.size,
    topologyReady: topology !== undefined && topology.epoch === group.validatedTopologyEpoch,
    groupEpoch: group.groupEpoch,
    assignmentEpoch,
    unreconciledMembers: members.size - reconciledMembers,
  });
  return state === group.state ? group : copyGroup(group, { state });
}

function applyOffset(offsets: Offsets, record: OffsetCommitRecord): Offsets {
  const before = offsets.get(record.topic) ?? PersistentMap.empty<CommittedOffset>();
  const key = String(record.partition);
  const partitions = record.value === null ? before.delete(key) : before.set(key, record.value);
  return partitions.size > 0 ? offsets.set(record.topic, partitions) : offsets.delete(record.topic);
}
