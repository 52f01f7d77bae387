import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { assignDirectly } from '../assignors/assignment.ts';
import { idleHeartbeat } from '../machines/idle-heartbeat.ts';
import { FaultyLog } from '../store/faulty-log.ts';
import { MemoryLog } from '../store/memory-log.ts';
import { Harness, type HarnessOptions } from './harness.ts';

/** A started coordinator with topic `in` of four partitions, on a log in memory that fails when told. */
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

/** A member confirms the tasks it was just given. */
export function acknowledge(groupId: string, memberId: string, response: HeartbeatResponse) {
  return {
    ...idleHeartbeat(groupId, memberId, response.memberEpoch),
    activeTasks: response.activeTasks ?? [],
    standbyTasks: response.standbyTasks ?? [],
    warmupTasks: response.warmupTasks ?? [],
  };
}

/** All tasks of `in`. */
export const ALL_INPUT_TASKS = [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }];
