import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { assignDirectly } from '../assignors/assignment.ts';
import { idleHeartbeat } from '../machines/idle-heartbeat.ts';
import { FaultyLog } from '../store/faulty-log.ts';
import { MemoryLog } from '../store/memory-log.ts';
import { Harness, type HarnessOptions } from './harness.ts';

/** Starts a harness on a {@link FaultyLog}, with a four-partition topic named `in`. */
export async function harnessOnFaultyLog(options: Partial<HarnessOptions> = {}) {
  const memory = new MemoryLog();
  const log = new FaultyLog(memory);
  const harness = await new Harness({
    recordLog: log,
    compute: assignDirectly,
    ...options,
  }).start();
  harness.topics.set('in', 4);
  return { harness, log, memory };
}

/** Builds the heartbeat in which a member reports that it owns the tasks in `response`. */
export function acknowledge(groupId: string, memberId: string, response: HeartbeatResponse) {
  return {
    ...idleHeartbeat(groupId, memberId, response.memberEpoch),
    activeTasks: response.activeTasks ?? [],
    standbyTasks: response.standbyTasks ?? [],
    warmupTasks: response.warmupTasks ?? [],
  };
}

/** The tasks for all four partitions of topic `in`. */
export const ALL_INPUT_TASKS = [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }];
