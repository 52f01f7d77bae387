// Measures how a standalone server's CPU time for committing, loading and deleting offsets grows
// from 1,000 to 10,000 partitions of one topic. Fails if a step costs more than 15 times as much.

import '../../src/lib/exit-on-old-node.js';
import type { ChildProcess } from 'node:child_process';
import { ClientConnection } from '../../src/client/connection.ts';
import { errorName } from '../../src/wire/errors.ts';
import { describeMachine, formatNumber } from '../lib/output.ts';
import { quantile } from '../lib/quantile.ts';
import { readCpuSeconds, withDataDir, withServerOn } from '../lib/server-process.ts';

const TOPIC = 'wide';
const SMALL = 1_000;
const LARGE = 10_000;
const RATIO_MAX = 15;
const ROUNDS = 3;
/** The offsets of one group would cost less than the difference between two empty starts. */
const GROUP_IDS = Array.from({ length: 30 }, (_, index) => `group-${index}`);
const STEPS = ['commit', 'start', 'deletion'] as const;

/** CPU milliseconds per group. */
type Costs = Record<(typeof STEPS)[number], number>;

async function readCpuMs(server: ChildProcess): Promise<number> {
  const seconds = await readCpuSeconds(server);
  if (seconds === undefined) throw new Error('This benchmark needs /proc');
  return 1_000 * seconds;
}

/** Sends one request for each group, and returns the server's CPU time for all of them. */
async function measureRequests(
  server: ChildProcess,
  send: (groupId: string) => Promise<readonly { readonly errorCode: number }[]>,
): Promise<number> {
  const beforeMs = await readCpuMs(server);
  for (const groupId of GROUP_IDS) requireSuccess(await send(groupId));
  return (await readCpuMs(server)) - beforeMs;
}

function requireSuccess(results: readonly { readonly errorCode: number }[]): void {
  const failed = results.find(({ errorCode }) => errorCode !== 0);
  if (failed !== undefined) throw new Error(`A request failed with ${errorName(failed.errorCode)}`);
}

async function measure(dataDir: string, numPartitions: number): Promise<Costs> {
  const partitions = Array.from({ length: numPartitions }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 1n,
  }));
  const first = await withServerOn(dataDir, [], async (server, address) => {
    const startMs = await readCpuMs(server);
    const connection = await ClientConnection.open(address, { clientId: 'bench' });
    const created = await connection.request('CreateTopics', {
      topics: [{ name: TOPIC, numPartitions, replicationFactor: 1 }],
    });
    requireSuccess(created.topics);
    const topics = created.topics.map(({ name, topicId }) => ({ name, topicId, partitions }));
    const commitMs = await measureRequests(server, async (groupId) => {
      const response = await connection.request('OffsetCommit', { groupId, topics });
      return response.topics.flatMap((topic) => topic.partitions);
    });
    return { startMs, commitMs };
  });
  return withServerOn(dataDir, [], async (server, address) => {
    // A server is ready once it has loaded its groups.
    const startMs = await readCpuMs(server);
    const connection = await ClientConnection.open(address, { clientId: 'bench' });
    const deletionMs = await measureRequests(server, async (groupId) => {
      const topics = [{ name: TOPIC, partitions }];
      const response = await connection.request('OffsetDelete', { groupId, topics });
      return [response, ...response.topics.flatMap((topic) => topic.partitions)];
    });
    return {
      commit: first.commitMs / GROUP_IDS.length,
      start: (startMs - first.startMs) / GROUP_IDS.length,
      deletion: deletionMs / GROUP_IDS.length,
    };
  });
}

const small: Costs[] = [];
const large: Costs[] = [];
for (let round = 0; round < ROUNDS; round++) {
  small.push(await withDataDir((dataDir) => measure(dataDir, SMALL)));
  large.push(await withDataDir((dataDir) => measure(dataDir, LARGE)));
}
console.log(describeMachine());
for (const step of STEPS) {
  const median = (rounds: readonly Costs[]) =>
    quantile(
      rounds.map((costs) => costs[step]),
      0.5,
    );
  const ratio = median(large) / median(small);
  console.log(
    `${step}: ${formatNumber(median(small), 1)} ms for ${SMALL} partitions, ${formatNumber(median(large), 1)} ms for ${LARGE}, ratio ${formatNumber(ratio, 1)}`,
  );
  // A negative ratio means that the noise of the starts has hidden the smaller cost.
  if (!(ratio > 0 && ratio <= RATIO_MAX)) process.exitCode = 1;
}
