/**
 * Measures the CPU cost of the journal (the stored history of rebalances), relative to the cost of
 * the rebalances themselves. The benchmark uses test code, so it needs a clone of the repository.
 */

import type { JournalEntry } from '../../actors/ports.ts';
import { assignmentAt, retainedEpochs } from '../../src/history/assignment-at.ts';
import { rebalanceTimeline } from '../../src/history/rebalances.ts';
import { HistoryRecorder } from '../../src/history/recorder.ts';
import { searchJournal } from '../../src/history/search.ts';
import { taskHistory } from '../../src/history/task-history.ts';
import { Harness, someClient } from '../../test/support/actors/harness.ts';
import { assignDirectly } from '../../test/support/assignors/assignment.ts';
import { topologyOf } from '../../test/support/machines/group-fixture.ts';
import { SimulatedMember } from '../../test/support/machines/simulated-member.ts';
import { MemoryLog } from '../../test/support/store/memory-log.ts';

const MEMBERS = 1_000;
const TASKS = 10_000;
const ROUNDS = 6;

const harness = await new Harness({
  recordLog: new MemoryLog(),
  compute: assignDirectly,
  settings: { assignmentIntervalMs: 1000, initialRebalanceDelayMs: 1000 },
}).start();
harness.topics.set('in', TASKS);
const stored: string[] = [];
const recorder = new HistoryRecorder({
  journal: { write: (entry) => stored.push(JSON.stringify(entry)) },
  settings: harness.routerOptions.settings,
  log: console,
});
const members = Array.from(
  { length: MEMBERS },
  (_, i) => new SimulatedMember(String(i).padEnd(22, 'x'), `p${i}`, topologyOf('S')),
);

async function cpuMs(action: () => unknown): Promise<number> {
  const start = process.cpuUsage();
  await action();
  const { user, system } = process.cpuUsage(start);
  return Math.round((user + system) / 1000);
}

/**
 * Sends rounds of heartbeats from the first `count` members. With the option `told`, a member
 * reports that it runs the tasks that it was last assigned.
 */
async function sendHeartbeats(count: number): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    const responses = members.slice(0, count).map(async (member, i) => {
      const client = { ...someClient, clientId: `orders-${i}-StreamThread-1-consumer` };
      member.receive(await harness.router.heartbeat(member.request('told'), client));
    });
    await harness.clock.advance(20_000);
    await Promise.all(responses);
  }
}

/** The number of members that send heartbeats in each phase. */
const phases = { start: MEMBERS / 2, double: MEMBERS, idle: MEMBERS, 'one crash': MEMBERS - 1 };
for (const [phase, count] of Object.entries(phases)) {
  const shardMs = await cpuMs(() => sendHeartbeats(count));
  const first = stored.length;
  const historyMs = await cpuMs(() => {
    for (const draft of harness.journal.splice(0)) recorder.write(draft);
  });
  const size = `${stored.length - first} entries, ${Math.round(stored.slice(first).join('').length / 1024)} KiB`;
  console.log(
    `${phase}: ${size}, ${historyMs} ms of CPU, ${(historyMs / shardMs).toFixed(2)} of the shards' time`,
  );
}

const entries = stored.map((text): JournalEntry => JSON.parse(text));
const group = harness.router.view('g')?.group;
const queries = {
  timeline: () => rebalanceTimeline(entries, harness.clock.nowMs()),
  'task history': () => taskHistory(entries, '0_9999'),
  'member search': () => searchJournal(entries, { member: 'orders-7' }, group),
  'oldest assignment': () => assignmentAt(entries, group, retainedEpochs(entries)[0]?.epoch ?? 0),
};
for (const [name, query] of Object.entries(queries))
  console.log(`${name}: ${await cpuMs(query)} ms of CPU`);
console.log(
  `Tasks moved per rebalance: ${queries
    .timeline()
    .map(({ movedTasks }) => movedTasks)
    .join(', ')}`,
);
