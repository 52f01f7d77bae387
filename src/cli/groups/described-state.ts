/** Gives a group's state from the admin API the keys and values of a StreamsGroupDescribe response. */

import { toTaskList } from '../../../machines/model/task-list.ts';
import type { GroupStateResponse, MemberView, TaskNames } from '../../admin/views.ts';
import type { DescribedGroup } from '../../client/admin.ts';
import { ERROR_CODES } from '../../wire/errors.ts';

type DescribedMember = DescribedGroup['members'][number];

/** It has no `topology`, because the admin API lacks the settings of its topics. */
export type DescribedState = Omit<DescribedGroup, `topology${string}` | 'authorizedOperations'>;

export function describedState(
  live: GroupStateResponse,
  assignorName: string | null,
): DescribedState {
  const { groupId, state, groupEpoch, assignmentEpoch, members } = live;
  return {
    errorCode: ERROR_CODES.NONE,
    errorMessage: null,
    groupId,
    groupState: state,
    groupEpoch,
    assignmentEpoch,
    members: members.map(describedMember),
    assignorName,
  };
}

function describedMember(member: MemberView): DescribedMember {
  return {
    memberId: member.memberId,
    memberEpoch: member.memberEpoch,
    instanceId: member.instanceId,
    rackId: member.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    topologyEpoch: member.topologyEpoch,
    processId: member.processId,
    userEndpoint: member.userEndpoint,
    clientTags: Object.entries(member.clientTags).map(([key, value]) => ({ key, value })),
    taskOffsets: offsets(member.taskOffsets),
    taskEndOffsets: offsets(member.taskEndOffsets),
    assignment: heldAssignment(member.assigned, member.pendingRevocation),
    targetAssignment: describedAssignment(member.target),
    isClassic: member.protocol === 'classic',
  };
}

function offsets(byTask: MemberView['taskOffsets']): DescribedMember['taskOffsets'] {
  return Object.entries(byTask).map(([task, offset]) => ({
    ...parseTask(task),
    offset: BigInt(offset),
  }));
}

/** Like StreamsGroupDescribe, includes the tasks that the member is revoking. */
export function heldAssignment(
  assigned: TaskNames,
  revoking: TaskNames | undefined,
): DescribedMember['assignment'] {
  const held = (role: keyof TaskNames) => [...assigned[role], ...(revoking?.[role] ?? [])];
  return describedAssignment({
    active: held('active'),
    standby: held('standby'),
    warmup: held('warmup'),
  });
}

export function describedAssignment({
  active,
  standby,
  warmup,
}: TaskNames): DescribedMember['assignment'] {
  const list = (names: readonly string[]) =>
    toTaskList(
      names
        .map(parseTask)
        .map(({ subtopologyId, partition }) => ({ subtopologyId, partitions: [partition] })),
    );
  return { activeTasks: list(active), standbyTasks: list(standby), warmupTasks: list(warmup) };
}

function parseTask(task: string): { subtopologyId: string; partition: number } {
  const index = task.lastIndexOf('_');
  return { subtopologyId: task.slice(0, index), partition: Number(task.slice(index + 1)) };
}
