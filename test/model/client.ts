/** The state transitions of a modelled client. */

import { LEAVE_EPOCH, type STATIC_LEAVE_EPOCH } from '../../machines/model/ids.ts';
import {
  intersectTasks,
  isSubset,
  sameTasksByRole,
  subtractTasks,
  unionTasks,
} from '../../machines/model/task-list.ts';
import type { TaskList, TaskOffset, TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import { MEMBERS, type Setup, topologyOf } from './setup.ts';
import { type Client, OFFLINE, OFFLINE_CLIENT } from './state.ts';

/**
 * Builds the client's next heartbeat, or a join if it has no member epoch.
 *
 * @param clients All clients, if the threads of a process report each other's state on disk.
 */
export function nextRequest(
  setup: Setup,
  client: Client,
  memberIndex: number,
  clients: readonly Client[] = [],
): HeartbeatRequest {
  const siblings = clients.filter(
    ({ epoch }, other) =>
      other !== memberIndex &&
      epoch !== OFFLINE &&
      setup.processes[other] === setup.processes[memberIndex],
  );
  const memberId = MEMBERS[memberIndex] ?? '';
  const instanceId = setup.instances[memberIndex] ?? null;
  if (client.epoch > 0) {
    const heartbeat = {
      ...idleHeartbeat(GROUP_ID, memberId, client.epoch),
      instanceId,
      ...(setup.budget
        ? diskReport(client, siblings)
        : setup.warmups > 0
          ? offsetReport(client, siblings)
          : {}),
    };
    if (!client.sendsTasks) return heartbeat;
    const { active, standby, warmup } = client.running;
    return { ...heartbeat, activeTasks: active, standbyTasks: standby, warmupTasks: warmup };
  }
  const topology = topologyOf(setup, client.version);
  return {
    ...idleHeartbeat(GROUP_ID, memberId, 0),
    instanceId,
    rebalanceTimeoutMs: 60_000,
    topology,
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: setup.processes[memberIndex] ?? null,
    ...(setup.budget ? diskReport(client, siblings) : {}),
  };
}

/** Far more than any acceptable lag. */
const END_OFFSET = 1_000_000n;

type Report = Pick<HeartbeatRequest, 'taskOffsets' | 'taskEndOffsets'>;

/** Reports the client's replicas, and the active tasks of the other threads of its process. */
function offsetReport({ running, isCaughtUp }: Client, siblings: readonly Client[]): Report {
  const replicas = replicasOf(running);
  const shared = siblings
    .map((sibling) => statefulOf(sibling.running.active))
    .reduce<TaskList>(unionTasks, []);
  return {
    taskOffsets: [
      ...offsetsOf(replicas, isCaughtUp ? END_OFFSET : 0n),
      ...offsetsOf(subtractTasks(shared, unionTasks(replicas, running.active)), END_OFFSET),
    ],
    taskEndOffsets: offsetsOf(replicas, END_OFFSET),
  };
}

/** Reports the copies of the process except those that the thread runs, if they may have changed. */
function diskReport(client: Client, siblings: readonly Client[]): Report {
  const { running, sendsTasks, sendsOffsets } = client;
  if (!sendsTasks && !sendsOffsets && siblings.length === 0)
    return { taskOffsets: null, taskEndOffsets: null };
  const behind = tasksBehind(client);
  const disk = siblings.map((sibling) => sibling.disk).reduce<TaskList>(unionTasks, client.disk);
  return {
    taskOffsets: [
      ...offsetsOf(behind, 0n),
      ...offsetsOf(subtractTasks(disk, unionTasks(running.active, behind)), END_OFFSET),
    ],
    taskEndOffsets: offsetsOf(unionTasks(behind, replicasOf(running)), END_OFFSET),
  };
}

export function statefulOf(tasks: TaskList): TaskList {
  return tasks.filter(({ subtopologyId }) => subtopologyId === '1');
}

function offsetsOf(tasks: TaskList, offset: bigint): readonly TaskOffset[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => ({ subtopologyId, partition, offset })),
  );
}

/** Returns the open stateful tasks of which the client has no current copy. */
export function tasksBehind({ running, disk }: Client): TaskList {
  return subtractTasks(statefulOf(unionTasks(running.active, replicasOf(running))), disk);
}

/** With a budget, replicas catch up only once all active tasks are restored. */
export function catchUp(setup: Setup, client: Client): Client {
  if (setup.budget === undefined) return { ...client, isCaughtUp: true };
  const behind = tasksBehind(client);
  const restoring = intersectTasks(behind, client.running.active);
  const disk = unionTasks(client.disk, restoring.length > 0 ? restoring : behind);
  return { ...client, disk, sendsOffsets: true };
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
export function resetForJoin({ version, disk }: Client): Client {
  return { ...OFFLINE_CLIENT, version, disk, epoch: 0 };
}

/** Applies a response. Revoked tasks keep running until {@link reconcile}. */
export function afterResponse(setup: Setup, client: Client, response: HeartbeatResponse): Client {
  switch (response.error) {
    case 'NONE':
      break;
    case 'COORDINATOR_LOAD_IN_PROGRESS':
      return afterLoss(client);
    case 'UNKNOWN_MEMBER_ID':
    case 'FENCED_MEMBER_EPOCH':
      return resetForJoin(client);
    default:
      // Any other error is fatal to the stream thread.
      return ended(setup, client, 'left');
  }
  const updated = {
    ...client,
    epoch: response.memberEpoch,
    // A client does not count the empty lists of its join as sent.
    sendsTasks: !setup.opensImmediately && (client.epoch === 0 || client.sendsTasks),
    isWaiting: false,
  };
  const { activeTasks, standbyTasks, warmupTasks } = response;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return updated;
  const assigned = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
  if (!setup.opensImmediately) return startApplying({ ...updated, assigned });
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

/** Returns the client after it has sent a heartbeat, which also lets its next assignment start. */
export function afterSending(setup: Setup, client: Client): Client {
  if (setup.opensImmediately) return client;
  return startApplying({ ...client, sendsTasks: false, sendsOffsets: false });
}

/** A client hands one assignment at a time to its stream thread, and never takes it back. */
function startApplying(client: Client): Client {
  const { applying, assigned, running } = client;
  return applying !== undefined || sameTasksByRole(assigned, running)
    ? client
    : { ...client, applying: assigned };
}

/** Without a budget, a client that has ended can start again with the same member id. */
export function ended(setup: Setup, { disk }: Client, end: Client['end']): Client {
  return setup.budget === undefined ? OFFLINE_CLIENT : { ...OFFLINE_CLIENT, disk, end };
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

export function canReconcile(setup: Setup, { applying, assigned, running }: Client): boolean {
  return setup.opensImmediately ? !sameTasksByRole(assigned, running) : applying !== undefined;
}

/** Returns the client after it has opened and closed tasks to match its assignment. */
export function reconcile(client: Client): Client {
  const running = client.applying ?? client.assigned;
  const isCaughtUp = client.isCaughtUp && isSubset(replicasOf(running), replicasOf(client.running));
  return { ...client, applying: undefined, running, isCaughtUp, sendsTasks: true };
}
