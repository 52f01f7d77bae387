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
  const made = await new Harness({ recordLog: log, compute: assignDirectly, ...options }).start();
  made.topics.set('in', 4);
  return { made, log, memory };
}

/** A member confirms the tasks it was just given. */
export function acknowledge(groupId: string, memberId: string, answer: HeartbeatResponse) {
  return {
    ...idleHeartbeat(groupId, memberId, answer.memberEpoch),
    activeTasks: answer.activeTasks ?? [],
    standbyTasks: answer.standbyTasks ?? [],
    warmupTasks: answer.warmupTasks ?? [],
  };
}

/** All tasks of `in`. */
export const allFour = [{ subtopologyId: '0', partitions: [0, 1, 2, 3] }];
