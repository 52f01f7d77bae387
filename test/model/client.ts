/** The state transitions of a modelled client. */

import { LEAVE_EPOCH, type STATIC_LEAVE_EPOCH } from '../../machines/model/ids.ts';
import {
  isSubset,
  sameTasksByRole,
  subtractTasks,
  unionTasks,
} from '../../machines/model/task-list.ts';
import type { TaskList, TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import { MEMBERS, type Setup, topologyOf } from './setup.ts';
import { type Client, OFFLINE_CLIENT } from './state.ts';

/** Builds the client's next heartbeat, or a join if it has no member epoch. */
export function nextRequest(setup: Setup, client: Client, memberIndex: number): HeartbeatRequest {
  const memberId = MEMBERS[memberIndex] ?? '';
  const instanceId = setup.instances[memberIndex] ?? null;
  if (client.epoch > 0) {
    const heartbeat = {
      ...idleHeartbeat(GROUP_ID, memberId, client.epoch),
      instanceId,
      ...(setup.warmups > 0 ? offsetReport(client) : {}),
    };
    if (!client.sendsTasks) return heartbeat;
    const { active, standby, warmup } = client.running;
    return { ...heartbeat, activeTasks: active, standbyTasks: standby, warmupTasks: warmup };
  }
  return {
    ...idleHeartbeat(GROUP_ID, memberId, 0),
    instanceId,
    rebalanceTimeoutMs: 60_000,
    topology: topologyOf(setup, client.topologyEpoch),
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: setup.processes[memberIndex] ?? null,
  };
}

/** Far more than any acceptable lag. */
const END_OFFSET = 1_000_000n;

/** Reports offsets for standby and warm-up tasks only, as real clients do. */
function offsetReport({
  running,
  isCaughtUp,
}: Client): Pick<HeartbeatRequest, 'taskOffsets' | 'taskEndOffsets'> {
  const report = (offset: bigint) =>
    replicasOf(running).flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => ({ subtopologyId, partition, offset })),
    );
  return {
    taskOffsets: report(isCaughtUp ? END_OFFSET : 0n),
    taskEndOffsets: report(END_OFFSET),
  };
}

export function replicasOf({ standby, warmup }: TasksByRole): TaskList {
  return unionTasks(standby, warmup);
}

/** Builds a permanent or temporary leave request. */
export function leaveRequest(
  setup: Setup,
  memberIndex: number,
  epoch: typeof LEAVE_EPOCH | typeof STATIC_LEAVE_EPOCH = LEAVE_EPOCH,
): HeartbeatRequest {
  const heartbeat = idleHeartbeat(GROUP_ID, MEMBERS[memberIndex] ?? '', epoch);
  return { ...heartbeat, instanceId: setup.instances[memberIndex] ?? null };
}

/** Returns the client after it has dropped all its tasks in order to rejoin. */
export function resetForJoin({ topologyEpoch }: Client): Client {
  return { ...OFFLINE_CLIENT, topologyEpoch, epoch: 0 };
}

/** Applies a response. Revoked tasks keep running until {@link reconcile}. */
export function afterResponse(setup: Setup, client: Client, response: HeartbeatResponse): Client {
  switch (response.error) {
    case 'NONE':
      break;
    case 'UNKNOWN_MEMBER_ID':
    case 'FENCED_MEMBER_EPOCH':
      return resetForJoin(client);
    default:
      // Any other error is fatal to the stream thread.
      return OFFLINE_CLIENT;
  }
  const updated = { ...client, epoch: response.memberEpoch, sendsTasks: false, isWaiting: false };
  const { activeTasks, standbyTasks, warmupTasks } = response;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return updated;
  const assigned = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
  if (!setup.opensImmediately) return { ...updated, assigned };
  const running = openTasks(client.running, assigned);
  const isCaughtUp = client.isCaughtUp && isSubset(replicasOf(running), replicasOf(client.running));
  return {
    ...updated,
    assigned,
    running,
    isCaughtUp,
    sendsTasks: !sameTasksByRole(running, client.running),
  };
}

/** Opens the assigned tasks without closing any. An active task replaces its own replica. */
function openTasks(running: TasksByRole, assigned: TasksByRole): TasksByRole {
  const active = unionTasks(assigned.active, running.active);
  const standby = subtractTasks(unionTasks(assigned.standby, running.standby), active);
  const warmup = subtractTasks(unionTasks(assigned.warmup, running.warmup), active);
  return {
    active,
    standby: subtractTasks(standby, assigned.warmup),
    warmup: subtractTasks(warmup, assigned.standby),
  };
}

/** Returns the client after a failed request. Its next heartbeat resends the task lists. */
export function afterLoss(client: Client): Client {
  return { ...client, sendsTasks: true, isWaiting: false };
}

export function isReconciled(client: Client): boolean {
  return sameTasksByRole(client.assigned, client.running);
}

/** Returns the client after it has opened and closed tasks to match its assignment. */
export function reconcile(client: Client): Client {
  const isCaughtUp =
    client.isCaughtUp && isSubset(replicasOf(client.assigned), replicasOf(client.running));
  return { ...client, running: client.assigned, isCaughtUp, sendsTasks: true };
}
