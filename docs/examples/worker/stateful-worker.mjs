// Shares the stateful tasks of the topic "rolls" with other copies of itself. Each task rolls a die
// and keeps the total. A standalone coordinator stores no records, so a file that the workers share
// stands in for each changelog partition, with one byte per record. Run them in the same folder.
//
// Usage: node stateful-worker.mjs NAME [HOST:PORT]

import { randomInt } from 'node:crypto';
import * as fs from 'node:fs';
import { joinGroup } from 'headgate/client';

/** @import { Task } from 'headgate/client' */
/** @typedef {{ subtopologyId: string, partition: number, offset: number, total: number }} Store */

const [name = 'worker', bootstrap = '127.0.0.1:9092'] = process.argv.slice(2);
const STATE_FILE = `${name}.state.json`;
const STEP_MS = 100;
/** A new task starts with a long history and replays it slowly, so that a warm-up takes a while. */
const FIRST_RECORDS = 40_000;
const REPLAYED_PER_STEP = 2_000;

/** All local state by task id, including that of tasks which have moved away. @type {Record<string, Store>} */
const stores = fs.existsSync(STATE_FILE) ? JSON.parse(fs.readFileSync(STATE_FILE, 'utf8')) : {};
/** @type {Map<string, { store: Store, role: string }>} */
const running = new Map();

/** @param {string} line */
const print = (line) => process.stdout.write(`${line}\n`);

/** @param {string} id */
const changelogOf = (id) => `${id}.changelog`;

/** @param {string} id */
const endOffsetOf = (id) => fs.statSync(changelogOf(id), { throwIfNoEntry: false })?.size ?? 0;

/**
 * @param {Task} task
 * @param {string} role
 */
function start({ id, subtopologyId, partition }, role) {
  const store = stores[id] ?? { subtopologyId, partition, offset: 0, total: 0 };
  stores[id] = store;
  running.set(id, { store, role });
  print(`${role} ${id} at offset ${store.offset}, ${endOffsetOf(id) - store.offset} behind`);
}

/** @param {readonly Task[]} tasks */
function stop(tasks) {
  for (const { id } of tasks) running.delete(id);
}

/** Every role replays the changelog. Only an active task that has caught up writes to it. */
function step() {
  for (const [id, { store, role }] of running) {
    const file = fs.openSync(changelogOf(id), 'a+');
    if (role === 'active' && store.offset === endOffsetOf(id)) {
      const length = store.offset === 0 ? FIRST_RECORDS : 1;
      fs.writeSync(
        file,
        Uint8Array.from({ length }, () => randomInt(1, 7)),
      );
    }
    const records = Buffer.alloc(REPLAYED_PER_STEP);
    const count = fs.readSync(file, records, 0, records.length, store.offset);
    fs.closeSync(file);
    for (const roll of records.subarray(0, count)) store.total += roll;
    store.offset += count;
  }
}

const worker = await joinGroup({
  bootstrap,
  clientId: name,
  groupId: 'dice',
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['rolls'],
      changelogTopics: [{ name: 'dice-totals-changelog' }],
    },
  ],
  onAssigned(tasks) {
    for (const task of tasks) start(task, 'active');
  },
  onRevoked: stop,
  onLost: stop,
  state: {
    onReplicaAssigned(tasks) {
      for (const task of tasks) start(task, task.role);
    },
    onReplicaRevoked: stop,
    onReleased(tasks) {
      fs.writeFileSync(`${STATE_FILE}.tmp`, JSON.stringify(stores));
      fs.renameSync(`${STATE_FILE}.tmp`, STATE_FILE);
      for (const { id } of tasks)
        print(`released ${id} at offset ${stores[id]?.offset}, total ${stores[id]?.total}`);
    },
    offsets: () =>
      Object.entries(stores).map(([id, { subtopologyId, partition, offset }]) => ({
        subtopologyId,
        partition,
        offset: BigInt(offset),
        endOffset: BigInt(endOffsetOf(id)),
      })),
  },
  onWarning: (message) => process.stderr.write(`${message}\n`),
});

const timer = setInterval(step, STEP_MS);
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void worker.close());
await worker.closed.finally(() => clearInterval(timer));
