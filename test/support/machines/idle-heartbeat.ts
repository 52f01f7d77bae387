import type { HeartbeatRequest } from '../../../machines/state/commands.ts';

/** Returns a heartbeat that reports no changes. */
export function idleHeartbeat(
  groupId: string,
  memberId: string,
  memberEpoch: number,
): HeartbeatRequest {
  return {
    groupId,
    memberId,
    memberEpoch,
    endpointInformationEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    topology: null,
    activeTasks: null,
    standbyTasks: null,
    warmupTasks: null,
    processId: null,
    userEndpoint: null,
    clientTags: null,
    taskOffsets: null,
    taskEndOffsets: null,
    shutdownApplication: false,
  };
}
