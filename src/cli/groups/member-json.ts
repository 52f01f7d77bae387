/** The output of `groups members --json`, which has the same keys whichever source it comes from. */

import { taskKeys } from '../../../machines/model/task-list.ts';
import type { ClassicGroupResponse, MemberRow } from '../../admin/api/types.ts';
import type { MemberView, TaskNames } from '../../admin/views.ts';
import type { DescribedGroup } from '../../client/admin.ts';
import { nameMembers } from '../../history/member-names.ts';
import { describedAssignment, heldAssignment } from './described-state.ts';

type DescribedMember = DescribedGroup['members'][number];
type ClassicMember = ClassicGroupResponse['assignment'][number];
export type LiveMember = MemberView & Pick<MemberRow, 'absence'>;

type MemberFields = Required<LiveMember> &
  Pick<DescribedMember, 'isClassic' | 'assignment' | 'targetAssignment'> &
  Pick<ClassicMember, 'name' | 'seenAtMs' | 'active' | 'standby'>;

/** A value is null if the member has none, or if the source does not provide it. */
export type MemberJson = { readonly [Key in keyof MemberFields]: MemberFields[Key] | null };

/** What a source provides. Every source knows the identity, the protocol and the assigned tasks. */
type KnownFields = Partial<MemberFields> &
  Pick<
    MemberFields,
    'memberId' | 'instanceId' | 'processId' | 'clientId' | 'clientHost' | 'protocol' | 'assigned'
  >;

/** Converts the members of a streams group from the admin API. */
export function liveMembersJson(members: readonly LiveMember[]): MemberJson[] {
  const names = nameMembers(members);
  return members.map((member, index) => memberJson(member, names[index]?.name));
}

/** Converts the members of a streams group from the Kafka port. */
export function describedMembersJson(members: readonly DescribedMember[]): MemberJson[] {
  const names = nameMembers(members);
  return members.map((member, index) =>
    memberJson(
      {
        ...member,
        protocol: member.isClassic ? 'classic' : 'streams',
        clientTags: Object.fromEntries(member.clientTags.map(({ key, value }) => [key, value])),
        assigned: taskNames(member.assignment),
        target: taskNames(member.targetAssignment),
        taskOffsets: offsetsByTask(member.taskOffsets),
        taskEndOffsets: offsetsByTask(member.taskEndOffsets),
      },
      names[index]?.name,
    ),
  );
}

/** Converts the members of a classic group. That protocol assigns a warm-up task as a standby. */
export function classicMembersJson(members: readonly ClassicMember[]): MemberJson[] {
  return members.map((member) => {
    const assigned = { active: member.active, standby: member.standby, warmup: [] };
    return memberJson({ ...member, protocol: 'classic', assigned }, member.name);
  });
}

function memberJson(member: KnownFields, name = member.memberId): MemberJson {
  const { protocol, assigned, target } = member;
  return {
    memberId: member.memberId,
    name,
    instanceId: member.instanceId,
    processId: member.processId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    protocol,
    isClassic: protocol === 'classic',
    isDirect: member.isDirect ?? null,
    state: member.state ?? null,
    absence: member.absence ?? null,
    draining: member.draining ?? null,
    hurried: member.hurried ?? null,
    seenAtMs: member.seenAtMs ?? null,
    memberEpoch: member.memberEpoch ?? null,
    previousMemberEpoch: member.previousMemberEpoch ?? null,
    topologyEpoch: member.topologyEpoch ?? null,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs ?? null,
    rackId: member.rackId ?? null,
    userEndpoint: member.userEndpoint ?? null,
    clientTags: member.clientTags ?? null,
    active: assigned.active,
    standby: assigned.standby,
    assigned,
    assignment: heldAssignment(assigned, member.pendingRevocation),
    target: target ?? null,
    targetAssignment: target === undefined ? null : describedAssignment(target),
    pendingRevocation: member.pendingRevocation ?? null,
    waitingFor: member.waitingFor ?? null,
    taskOffsets: member.taskOffsets ?? null,
    taskEndOffsets: member.taskEndOffsets ?? null,
  };
}

export function taskNames(lists: DescribedMember['assignment']): TaskNames {
  const ids = (tasks: typeof lists.activeTasks) => taskKeys(tasks, Number.POSITIVE_INFINITY);
  return {
    active: ids(lists.activeTasks),
    standby: ids(lists.standbyTasks),
    warmup: ids(lists.warmupTasks),
  };
}

function offsetsByTask(offsets: DescribedMember['taskOffsets']): MemberView['taskOffsets'] {
  return Object.fromEntries(
    offsets.map(({ subtopologyId, partition, offset }) => [
      `${subtopologyId}_${partition}`,
      String(offset),
    ]),
  );
}
