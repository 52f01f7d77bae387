/** The thread that runs the members of the console benchmark, apart from the browser's driver. */

import { randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { AdminClient } from '../../src/client/admin.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';

export type LoadOptions = {
  readonly address: HostPort;
  readonly groupId: string;
  readonly members: number;
};

/** Each has one partition per member. */
const SUBTOPOLOGIES = 10;
const THREADS = 4;
const ROUNDS_MAX = 100;
const HEARTBEATS_PER_SECOND = 1_000;
/** Offset reports change the group, so that every console refreshes once a second. */
const HEARTBEATS_PER_REPORT = 100;

async function startGroup({
  address,
  groupId,
  members: count,
}: LoadOptions): Promise<ScriptedMember[]> {
  const admin = await AdminClient.connect([address], { clientId: 'bench' });
  const subtopologies = Array.from({ length: SUBTOPOLOGIES }, (_, index) => ({
    subtopologyId: String(index),
    sourceTopics: [`in-${index}`],
    stateChangelogTopics: [{ name: `${groupId}-${index}-changelog` }],
  }));
  for (const topic of subtopologies.flatMap(({ sourceTopics }) => sourceTopics))
    await admin.createTopic(topic, count);
  // Without warm-ups, a member that misses the first assignment gets its tasks at once.
  await admin.alterGroupConfigs(groupId, new Map([['streams.num.warmup.replicas', '0']]));
  const members: ScriptedMember[] = [];
  while (members.length < count) {
    const options = { groupId, processId: randomUUID(), topology: { epoch: 0, subtopologies } };
    const connection = await ClientConnection.open(address, {
      clientId: `app-${members.length / THREADS}`,
    });
    const threads = Array.from(
      { length: Math.min(THREADS, count - members.length) },
      () => new ScriptedMember(connection, options),
    );
    members.push(...threads);
  }
  await Promise.all(members.map(async (member) => expectAccepted(await member.join(), 'join')));
  for (let round = 0; (await admin.listGroups(['streams']))[0]?.groupState !== 'Stable'; round++) {
    if (round === ROUNDS_MAX) throw new Error(`The group is not stable after ${round} rounds`);
    await setTimeout(200);
    await Promise.all(members.map((member) => member.acknowledge()));
  }
  admin.close();
  return members;
}

/** Sends at a fixed rate without awaiting responses, so that a stall delays many samples. */
async function measure(members: readonly ScriptedMember[], seconds: number): Promise<number[]> {
  const latencies: Promise<number>[] = [];
  const startedMs = performance.now();
  for (let sent = 0; sent < seconds * HEARTBEATS_PER_SECOND; sent++) {
    const waitMs = startedMs + (sent * 1_000) / HEARTBEATS_PER_SECOND - performance.now();
    if (waitMs > 0) await setTimeout(waitMs);
    latencies.push(timeHeartbeat(members[sent % members.length] as ScriptedMember, sent));
  }
  return Promise.all(latencies);
}

async function timeHeartbeat(member: ScriptedMember, sequence: number): Promise<number> {
  const offsets = [{ subtopologyId: '0', partition: 0, offset: BigInt(sequence) }];
  const report =
    sequence % HEARTBEATS_PER_REPORT === 0 ? { taskOffsets: offsets, taskEndOffsets: offsets } : {};
  const sentMs = performance.now();
  expectAccepted(await member.heartbeat(report), 'send a heartbeat');
  return performance.now() - sentMs;
}

const members = await startGroup(workerData);
parentPort?.on('message', async (seconds: number) =>
  parentPort?.postMessage(await measure(members, seconds)),
);
parentPort?.postMessage('ready');
