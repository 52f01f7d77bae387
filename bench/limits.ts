// Measures whether the server stays responsive while other clients flood it with requests, and how
// its CPU time and memory grow when the input becomes ten times larger.

import '../src/lib/exit-on-old-node.js';
import type { ChildProcess } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { ClientConnection } from '../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../src/client/member.ts';
import type { HostPort } from '../src/lib/host-port.ts';
import { encodeRequestFrame } from '../src/wire/headers.ts';
import { joinAndReconcile, LoadClient, SOURCE_TOPIC } from './lib/load-client.ts';
import { readCpuSeconds, withServer } from './lib/server-process.ts';

const FLOOD_CONNECTIONS = 300;
const FLOOD_HEARTBEATS = 5_000;
const BYSTANDERS = 10;
const SAMPLE_MS = 6_000;
const SAMPLE_PAUSE_MS = 50;
/** A heartbeat counts as missed if its response takes longer than the default interval. */
const HEARTBEAT_INTERVAL_MS = 5_000;
const PARTITIONS = 100;

const names = (count: number) => Array.from({ length: count }, (_, index) => String(index));

/** Each workload has its base size and a function that runs it at a given size. */
const WORKLOADS: Record<
  string,
  [number, (connection: ClientConnection, size: number) => Promise<unknown>]
> = {
  'groups per request': [
    5_000,
    (connection, size) => connection.request('StreamsGroupDescribe', { groupIds: names(size) }),
  ],
  'tasks per group': [
    10_000,
    (connection, size) => {
      const subtopologies = names(size / PARTITIONS).map((subtopologyId) => ({
        subtopologyId,
        sourceTopics: [SOURCE_TOPIC],
      }));
      return joinAndReconcile([
        new ScriptedMember(connection, { groupId: 'g', topology: { subtopologies } }),
      ]);
    },
  ],
  groups: [
    200,
    async (connection, size) => {
      for (const groupId of names(size)) {
        await joinAndReconcile([
          new ScriptedMember(connection, { groupId, topics: [SOURCE_TOPIC] }),
        ]);
      }
    },
  ],
};

async function readUsage(server: ChildProcess) {
  const status = await readFile(`/proc/${server.pid}/status`, 'utf8');
  const peakMiB = Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1_024;
  return { peakMiB, cpuMs: ((await readCpuSeconds(server)) ?? Number.NaN) * 1_000 };
}

/** Returns the CPU time and the growth in peak memory that `work` causes in a new server. */
function measure(work: (connection: ClientConnection) => Promise<unknown>) {
  return withServer(['assignor.answer.wait.ms=10000'], async (server, address) => {
    const client = await LoadClient.connect(address, 1);
    await client.createSourceTopic(PARTITIONS);
    await joinAndReconcile([
      client.createMember(0, { groupId: 'warm-up', topics: [SOURCE_TOPIC] }),
    ]);
    const before = await readUsage(server);
    await work(await ClientConnection.open(address, { clientId: 'bench' }));
    const after = await readUsage(server);
    return {
      cpuMs: Math.round(after.cpuMs - before.cpuMs),
      memoryMiB: Math.round(after.peakMiB - before.peakMiB),
    };
  });
}

async function sampleLatency(members: readonly ScriptedMember[]) {
  const latencies: number[] = [];
  const endMs = performance.now() + SAMPLE_MS;
  await Promise.all(
    members.map(async (member) => {
      while (performance.now() < endMs) {
        const startMs = performance.now();
        expectAccepted(await member.heartbeat(), 'send a heartbeat');
        latencies.push(Math.round(performance.now() - startMs));
        await setTimeout(SAMPLE_PAUSE_MS);
      }
    }),
  );
  latencies.sort((a, b) => a - b);
  return {
    heartbeats: latencies.length,
    medianMs: latencies[latencies.length >> 1],
    maxMs: latencies.at(-1),
    missed: latencies.filter((ms) => ms > HEARTBEAT_INTERVAL_MS).length,
  };
}

/**
 * Measures the heartbeat latency of ordinary members (bystanders) before and during a flood of
 * heartbeats. The flooding member is in their group, so all requests wait in the same queue.
 */
async function measureFairness(_server: ChildProcess, address: HostPort) {
  const client = await LoadClient.connect(address, BYSTANDERS);
  await client.createSourceTopic(PARTITIONS);
  const group = { groupId: 'g', topics: [SOURCE_TOPIC] };
  const bystanders = names(BYSTANDERS).map((_, index) => client.createMember(index, group));
  const flooder = client.createMember(0, group);
  await joinAndReconcile([flooder, ...bystanders]);
  const quiet = await sampleLatency(bystanders);
  const body = {
    groupId: group.groupId,
    memberId: flooder.memberId,
    memberEpoch: flooder.memberEpoch,
  };
  const frame = encodeRequestFrame(
    'StreamsGroupHeartbeat',
    0,
    { correlationId: 0, clientId: 'bench' },
    body,
  );
  const flood = Buffer.concat(Array(FLOOD_HEARTBEATS).fill(frame));
  const sockets = names(FLOOD_CONNECTIONS).map(() => connect(address).pause());
  for (const socket of sockets) socket.write(flood);
  const flooded = await sampleLatency(bystanders);
  for (const socket of sockets) socket.destroy();
  return { quiet, flooded };
}

const fairness = await withServer([], measureFairness);
process.stdout.write(`${JSON.stringify(fairness)}\n`);
if (fairness.flooded.missed > 0) process.exitCode = 1;
for (const [workload, [size, run]] of Object.entries(WORKLOADS)) {
  const base = await measure((connection) => run(connection, size));
  const tenfold = await measure((connection) => run(connection, 10 * size));
  const cpuRatio = Number((tenfold.cpuMs / base.cpuMs).toFixed(1));
  const memoryRatio = Number((tenfold.memoryMiB / base.memoryMiB).toFixed(1));
  process.stdout.write(
    `${JSON.stringify({ workload, size, base, tenfold, cpuRatio, memoryRatio })}\n`,
  );
}
