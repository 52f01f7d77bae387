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
import { AWAY_CLIENT, type Client } from './world.ts';

/** Builds the client's next heartbeat, or a join if it has no member epoch. */
export function requestOf(setup: Setup, client: Client, who: number): HeartbeatRequest {
  const memberId = MEMBERS[who] ?? '';
  const instanceId = setup.instances[who] ?? null;
  if (client.epoch > 0) {
    const beat = {
      ...idleHeartbeat(GROUP_ID, memberId, client.epoch),
      instanceId,
      ...(setup.warmups > 0 ? reportOf(client) : {}),
    };
    if (!client.saysAll) return beat;
    const { active, standby, warmup } = client.runs;
    return { ...beat, activeTasks: active, standbyTasks: standby, warmupTasks: warmup };
  }
  return {
    ...idleHeartbeat(GROUP_ID, memberId, 0),
    instanceId,
    rebalanceTimeoutMs: 60_000,
    topology: topologyOf(setup, client.topologyEpoch),
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: setup.processes[who] ?? null,
  };
}

/** Far more than any acceptable lag. */
const END_OFFSET = 1_000_000n;

/** Reports offsets for standby and warm-up tasks only, as real clients do. */
function reportOf({
  runs,
  isCaughtUp,
}: Client): Pick<HeartbeatRequest, 'taskOffsets' | 'taskEndOffsets'> {
  const report = (offset: bigint) =>
    copiesOf(runs).flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => ({ subtopologyId, partition, offset })),
    );
  return {
    taskOffsets: report(isCaughtUp ? END_OFFSET : 0n),
    taskEndOffsets: report(END_OFFSET),
  };
}

export function copiesOf({ standby, warmup }: TasksByRole): TaskList {
  return unionTasks(standby, warmup);
}

/** Builds a permanent or temporary leave request. */
export function leaveOf(
  setup: Setup,
  who: number,
  epoch: typeof LEAVE_EPOCH | typeof STATIC_LEAVE_EPOCH = LEAVE_EPOCH,
): HeartbeatRequest {
  const beat = idleHeartbeat(GROUP_ID, MEMBERS[who] ?? '', epoch);
  return { ...beat, instanceId: setup.instances[who] ?? null };
}

/** Returns the client after it has dropped all its tasks in order to rejoin. */
export function toJoin({ topologyEpoch }: Client): Client {
  return { ...AWAY_CLIENT, topologyEpoch, epoch: 0 };
}

/** Applies a response. Revoked tasks keep running until {@link reconcile}. */
export function afterAnswer(setup: Setup, client: Client, answer: HeartbeatResponse): Client {
  switch (answer.error) {
    case 'NONE':
      break;
    case 'UNKNOWN_MEMBER_ID':
    case 'FENCED_MEMBER_EPOCH':
      return toJoin(client);
    default:
      // Any other error is fatal to the stream thread.
      return AWAY_CLIENT;
  }
  const heard = { ...client, epoch: answer.memberEpoch, saysAll: false, awaits: false };
  const { activeTasks, standbyTasks, warmupTasks } = answer;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return heard;
  const told = { active: activeTasks, standby: standbyTasks, warmup: warmupTasks };
  if (!setup.opensAtOnce) return { ...heard, told };
  const runs = opened(client.runs, told);
  const isCaughtUp = client.isCaughtUp && isSubset(copiesOf(runs), copiesOf(client.runs));
  return { ...heard, told, runs, isCaughtUp, saysAll: !sameTasksByRole(runs, client.runs) };
}

/** Opens the assigned tasks without closing any. An active task replaces its own replica. */
function opened(runs: TasksByRole, told: TasksByRole): TasksByRole {
  const active = unionTasks(told.active, runs.active);
  const standby = subtractTasks(unionTasks(told.standby, runs.standby), active);
  const warmup = subtractTasks(unionTasks(told.warmup, runs.warmup), active);
  return {
    active,
    standby: subtractTasks(standby, told.warmup),
    warmup: subtractTasks(warmup, told.standby),
  };
}

/** Returns the client after a failed request. Its next heartbeat resends the task lists. */
export function afterLoss(client: Client): Client {
  return { ...client, saysAll: true, awaits: false };
}

export function isSettled(client: Client): boolean {
  return sameTasksByRole(client.told, client.runs);
}

/** Returns the client after it has opened and closed tasks to match its assignment. */
export function settled(client: Client): Client {
  const isCaughtUp = client.isCaughtUp && isSubset(copiesOf(client.told), copiesOf(client.runs));
  return { ...client, runs: client.told, isCaughtUp, saysAll: true };
}
