/** Builds classic metadata for a topology whose subtopologies 0 and 1 read `in` and `in2`. */

import type { ImportedMember, JoiningMember } from '../../../machines/migration/commands.ts';
import {
  type ClassicSubscription,
  type ClassicTask,
  type PartitionsByTopic,
  REBALANCE_NEVER,
} from '../../../machines/model/classic-metadata.ts';
import { toTaskList } from '../../../machines/model/task-list.ts';
import type { TaskList } from '../../../machines/model/tasks.ts';
import type { CommitRequest } from '../../../machines/state/commands.ts';

export function partitionsOf(tasks: TaskList): PartitionsByTopic {
  return tasks.map(({ subtopologyId, partitions }) => ({
    topic: subtopologyId === '0' ? 'in' : 'in2',
    partitions,
  }));
}

export function toClassicTasks(tasks: TaskList): ClassicTask[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => ({ subtopologyId, partition })),
  );
}

export function fromClassicTasks(tasks: readonly ClassicTask[]): TaskList {
  return toTaskList(
    tasks.map(({ subtopologyId, partition }) => ({ subtopologyId, partitions: [partition] })),
  );
}

export function subscriptionOf(fields: Partial<ClassicSubscription> = {}): ClassicSubscription {
  return {
    consumerVersion: 3,
    topics: ['in', 'in2'],
    ownedPartitions: [],
    generationId: -1,
    rackId: null,
    version: 11,
    latestSupportedVersion: 11,
    processId: '00000000-0000-4000-8000-00000000000a',
    userEndpoint: null,
    taskOffsetSums: [],
    uniqueField: 0,
    errorCode: 0,
    clientTags: [],
    ...fields,
  };
}

export function joiningMember(
  memberId: string,
  subscription: Partial<ClassicSubscription> = {},
): JoiningMember {
  return {
    memberId,
    instanceId: null,
    clientId: 'client-A',
    clientHost: '/127.0.0.1',
    sessionTimeoutMs: 100_000,
    rebalanceTimeoutMs: 60_000,
    subscription: subscriptionOf(subscription),
  };
}

export function importedMember(
  member: JoiningMember,
  active: TaskList,
  standby: TaskList = [],
): ImportedMember {
  return {
    ...member,
    assignment: {
      consumerVersion: 3,
      version: 11,
      commonlySupportedVersion: 11,
      assignedPartitions: partitionsOf(active),
      activeTasks: toClassicTasks(active),
      standbyTasks: toClassicTasks(standby).map((task) => ({
        ...task,
        partitions: [{ topic: 'in2', partition: task.partition }],
      })),
      activeByHost: [],
      standbyByHost: [],
      errorCode: 0,
      nextRebalanceMs: REBALANCE_NEVER,
    },
  };
}

/** Builds an OffsetCommit for the input partitions of the tasks. */
export function commitOf(memberId: string, generationId: number, tasks: TaskList): CommitRequest {
  return {
    groupId: 'g',
    memberId,
    memberEpoch: generationId,
    instanceId: null,
    transactional: false,
    apiVersion: 8,
    topics: partitionsOf(tasks).map(({ topic, partitions }) => ({
      name: topic,
      topicId: '',
      partitions: partitions.map((partition) => ({
        partition,
        offset: 1n,
        leaderEpoch: -1,
        metadata: '',
      })),
    })),
  };
}
