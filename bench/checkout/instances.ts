/**
 * Compares the CPU time per idle heartbeat on one instance and on three. The deployments take turns,
 * so that other load affects them equally. An idle heartbeat does not reach Kafka, so the benchmark
 * uses the tests' fake cluster. It needs a clone of the repository, and Linux.
 */

import '../../src/lib/exit-on-old-node.js';
import { loadavg } from 'node:os';
import { throwIfError } from '../../src/client/client-error.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeDeployment } from '../../test/support/gateway/fake-deployment.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../test/support/ha/instance-set.ts';
import { waitFor } from '../../test/support/wait-for.ts';
import { SOURCE_TOPIC } from '../lib/load-client.ts';
import { printResults } from '../lib/output.ts';
import { quantile } from '../lib/quantile.ts';
import { readCpuSeconds } from '../lib/server-process.ts';

const GROUPS = 50;
/** A multiple of three, so that exactly two thirds of the heartbeats are relayed. */
const GROUP_SIZE = 30;
const IN_FLIGHT_PER_INSTANCE = 100;
/** A count rather than a duration, so that a busy machine does not shorten the warm-up. */
const HEARTBEATS_PER_TURN = 10_000;
/** The members receive and acknowledge their assignments during the warm-up. */
const WARMUP_TURNS = 5;
const TURNS = 5;
/** No member may expire while the others are still joining. */
const LONG_SESSIONS = ['session', 'max.session'].flatMap((name) => [
  '--set',
  `group.streams.${name}.timeout.ms=3600000`,
]);

type Subject = {
  readonly instances: InstanceSet;
  readonly hosts: readonly string[];
  readonly members: readonly ScriptedMember[];
  readonly samplesUs: number[];
};

const cleanups: (() => unknown)[] = [];

async function deploy(instanceCount: number): Promise<Subject> {
  const { cluster } = await FakeDeployment.open();
  cleanups.push(() => cluster.stop());
  cluster.setTopic(SOURCE_TOPIC, GROUP_SIZE);
  const flags = ['--upstream', `127.0.0.1:${cluster.broker(1).port}`, ...LONG_SESSIONS];
  const instances = await InstanceSet.create({ flags, hasBalancer: false });
  cleanups.push(() => instances.destroy());
  const hosts = INSTANCE_HOSTS.slice(0, instanceCount);
  await instances.start(...hosts);
  await instances.settled();
  const members = await Promise.all(
    Array.from({ length: GROUPS * GROUP_SIZE }, async (_, index) => {
      const address = instances.bootstrapAddresses[index % instanceCount] as HostPort;
      const connection = await ClientConnection.open(address, { clientId: 'bench' });
      const groupId = `orders-${Math.floor(index / GROUP_SIZE)}`;
      return new ScriptedMember(connection, { groupId, topics: [SOURCE_TOPIC] });
    }),
  );
  for (let index = 0; index < members.length; index += IN_FLIGHT_PER_INSTANCE) {
    await Promise.all(members.slice(index, index + IN_FLIGHT_PER_INSTANCE).map(joinWhenReady));
  }
  return { instances, hosts, members, samplesUs: [] };
}

/** A group's first members may have to retry until its placeholder has joined. */
function joinWhenReady(member: ScriptedMember): Promise<true> {
  return waitFor(
    'a join',
    async () => (await member.join()).errorCode === ERROR_CODES.NONE || undefined,
  );
}

async function totalCpuSeconds({ instances, hosts }: Subject): Promise<number> {
  const times = await Promise.all(hosts.map((host) => readCpuSeconds(instances.process(host))));
  return times.reduce((sum: number, seconds) => sum + (seconds ?? Number.NaN), 0);
}

/** Returns the CPU time of all instances per heartbeat, in microseconds. */
async function takeTurn(subject: Subject): Promise<number> {
  // Consecutive heartbeats come from different groups, as they do in production.
  const waiting = subject.members.map(
    (_, index, all) => all[(index * (GROUP_SIZE + 1)) % all.length],
  );
  const startSeconds = await totalCpuSeconds(subject);
  let heartbeats = 0;
  const send = async () => {
    for (; heartbeats < HEARTBEATS_PER_TURN; heartbeats++) {
      const member = waiting.shift() as ScriptedMember;
      const response = await (member.assigned === member.owned
        ? member.heartbeat()
        : member.acknowledge());
      throwIfError(response, 'send a heartbeat');
      waiting.push(member);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT_PER_INSTANCE * subject.hosts.length }, send));
  return (((await totalCpuSeconds(subject)) - startSeconds) * 1e6) / heartbeats;
}

try {
  const subjects = [await deploy(1), await deploy(3)] as const;
  for (let turn = -WARMUP_TURNS; turn < TURNS; turn++) {
    for (const subject of subjects) {
      const cpuUs = await takeTurn(subject);
      if (turn >= 0) subject.samplesUs.push(cpuUs);
    }
  }
  printResults(
    subjects.map(({ hosts, samplesUs }) => ({
      instances: hosts.length,
      median: quantile(samplesUs, 0.5),
      min: Math.min(...samplesUs),
      max: Math.max(...samplesUs),
      ratio: quantile(samplesUs, 0.5) / quantile(subjects[0].samplesUs, 0.5),
    })),
    [
      ['Instances', 'instances'],
      ['CPU per heartbeat, median (µs)', 'median', 1],
      ['Minimum', 'min', 1],
      ['Maximum', 'max', 1],
      ['Ratio of the medians', 'ratio', 2],
    ],
    false,
  );
  console.log(`\nLoad average: ${loadavg()[0]?.toFixed(1)}`);
} finally {
  for (const cleanup of cleanups.reverse()) await cleanup();
}
// The fake cluster's session timers would keep the process alive.
process.exit();
