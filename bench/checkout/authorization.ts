/**
 * Compares a gateway's CPU time per idle heartbeat in three configurations: without SASL, with
 * cached authorization results, and with an authorization probe to the broker for every heartbeat.
 * The gateways take turns, so that other load affects them equally. The benchmark needs Linux, and
 * a clone of the repository because it uses the tests' fake cluster.
 */

import '../../src/lib/exit-on-old-node.js';
import { throwIfError } from '../../src/client/client-error.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../../test/support/fake-kafka/fake-cluster.ts';
import {
  FakeSecurity,
  SASL_GATEWAY_SETTINGS,
} from '../../test/support/fake-kafka/fake-security.ts';
import { clientSecurityOf } from '../../test/support/security/client-security.ts';
import { joinAndReconcile, SOURCE_TOPIC } from '../lib/load-client.ts';
import { readCpuSeconds, withServer } from '../lib/server-process.ts';

const MEMBERS = 100;
const WARMUP_MS = 10_000;
const MEASURE_MS = 30_000;
/** The uncached gateway is much slower, so it takes only one turn in this many. */
const UNCACHED_STRIDE = 5;

const LOGIN = {
  'security.protocol': 'SASL_PLAINTEXT',
  'sasl.mechanism': 'PLAIN',
  'sasl.jaas.config': SASL_GATEWAY_SETTINGS['upstream.sasl.jaas.config'].replaceAll(
    'headgate',
    'alice',
  ),
};

type Subject = {
  /** Sends one heartbeat from each member. */
  takeTurn(): Promise<void>;
  /** Returns the CPU time per heartbeat since the previous call. */
  lapUs(): Promise<number>;
};

async function withGateway(
  settings: Readonly<Record<string, string>>,
  work: (subject: Subject) => Promise<void>,
): Promise<void> {
  const usesSasl = 'security.protocol' in settings;
  const cluster = await FakeCluster.open(systemClock);
  cluster.setTopic(SOURCE_TOPIC, MEMBERS);
  if (usesSasl) new FakeSecurity(cluster);
  const all = { ...settings, 'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}` };
  await withServer(
    Object.entries(all).map((entry) => entry.join('=')),
    async (server, address) => {
      const options = { clientId: 'bench', security: clientSecurityOf(usesSasl ? LOGIN : {}) };
      const members: ScriptedMember[] = [];
      while (members.length < MEMBERS) {
        const connection = await ClientConnection.open(address, options);
        members.push(
          new ScriptedMember(connection, { groupId: 'order-processing', topics: [SOURCE_TOPIC] }),
        );
      }
      await joinAndReconcile(members);
      let [heartbeats, startSeconds] = [0, 0];
      await work({
        async takeTurn() {
          const responses = await Promise.all(
            members.map((member) =>
              member.assigned === member.owned ? member.heartbeat() : member.acknowledge(),
            ),
          );
          for (const response of responses) throwIfError(response, 'send a heartbeat');
          heartbeats += MEMBERS;
        },
        async lapUs() {
          const seconds = await readCpuSeconds(server);
          if (seconds === undefined) throw new Error('This benchmark needs /proc');
          const lapUs = ((seconds - startSeconds) * 1e6) / heartbeats;
          [heartbeats, startSeconds] = [0, seconds];
          return lapUs;
        },
      });
    },
  ).finally(() => cluster.stop());
}

async function measure(open: Subject, cached: Subject, uncached: Subject, durationMs: number) {
  for (let turn = 0, endMs = performance.now() + durationMs; performance.now() < endMs; turn++) {
    for (const subject of turn % 2 === 0 ? [open, cached] : [cached, open])
      await subject.takeTurn();
    if (turn % UNCACHED_STRIDE === 0) await uncached.takeTurn();
  }
  return {
    'no SASL': await open.lapUs(),
    'cached verdict': await cached.lapUs(),
    'with a probe': await uncached.lapUs(),
  };
}

await withGateway({}, (open) =>
  withGateway(SASL_GATEWAY_SETTINGS, (cached) =>
    withGateway(
      { ...SASL_GATEWAY_SETTINGS, 'gateway.authorization.cache.ms': '0' },
      async (uncached) => {
        await measure(open, cached, uncached, WARMUP_MS);
        const results = await measure(open, cached, uncached, MEASURE_MS);
        for (const [name, cpuUs] of Object.entries(results)) {
          console.log(
            `${name}: ${cpuUs.toFixed(1)} µs of CPU per heartbeat, ratio ${(cpuUs / results['no SASL']).toFixed(3)}`,
          );
        }
      },
    ),
  ),
);
