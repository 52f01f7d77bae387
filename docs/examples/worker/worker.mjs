// Shares the partitions of the topic "jobs" with other copies of itself. Each task counts upward
// and commits its count, so that its next owner continues from there.
//
// Usage: node worker.mjs [HOST:PORT]

import { setTimeout as sleep } from 'node:timers/promises';
import { joinGroup } from 'headgate/client';

/** @import { GroupMember, Task } from 'headgate/client' */

const TOPIC = 'jobs';
const STEP_MS = 1_000;

/** @type {Map<string, { stop: AbortController, done: Promise<void> }>} */
const running = new Map();

/** @param {string} line */
const print = (line) => process.stdout.write(`${line}\n`);

/** @param {unknown} problem */
const warn = (problem) => process.stderr.write(`${problem}\n`);

/**
 * @param {Task} task
 * @param {GroupMember} member
 * @param {AbortSignal} signal
 */
async function runTask({ id, partition }, member, signal) {
  /** @type {bigint | undefined} */
  let offset;
  while (!signal.aborted) {
    try {
      if (offset === undefined) {
        const committed = await member.committed();
        offset = committed.find((entry) => entry.partition === partition)?.offset ?? 0n;
        print(`started ${id} at ${offset}`);
      }
      signal.throwIfAborted();
      offset += 1n; // Replace this line with real work.
      await member.commit([{ topic: TOPIC, partition, offset }]);
    } catch (error) {
      warn(error);
    }
    await sleep(STEP_MS, undefined, { signal }).catch(() => {});
  }
}

/**
 * @param {readonly Task[]} tasks
 * @param {'revoked' | 'lost'} reason
 */
async function stopTasks(tasks, reason) {
  for (const { id } of tasks) running.get(id)?.stop.abort();
  for (const { id } of tasks) {
    await running.get(id)?.done;
    running.delete(id);
    print(`${reason} ${id}`);
  }
}

const worker = await joinGroup({
  bootstrap: process.argv[2] ?? '127.0.0.1:9092',
  groupId: 'workers',
  subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC] }],
  onAssigned(tasks, member) {
    for (const task of tasks) {
      const stop = new AbortController();
      running.set(task.id, { stop, done: runTask(task, member, stop.signal) });
    }
  },
  onRevoked: (tasks) => stopTasks(tasks, 'revoked'),
  onLost: (tasks) => stopTasks(tasks, 'lost'),
  onWarning: warn,
});

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void worker.close());
await worker.closed;
