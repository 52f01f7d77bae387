/** Runs verdict cases on a cluster and a gateway of their own. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import { formatHostPort } from '../../../../src/lib/host-port.ts';
import type { VerdictCase } from '../../../lag/verdict-cases.ts';
import { startDirectClient } from '../../../support/direct/direct-application.ts';
import { HeadgateProcess } from '../../../support/headgate-process.ts';
import { startKafkaCluster } from '../../../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../../../support/kafka/java-program.ts';
import { freePorts, startKafka } from '../../../support/oracle.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { Application, type Rig } from '../application.ts';
import { play } from './play.ts';
import { POLL_MS, type VerdictResult, VerdictRun } from './verdict-run.ts';

/** Starting all applications at once would exceed their transaction timeouts. */
const STAGGER_MS = 2_500;
const BATCH_MAX_MS = 3_600_000;
const SHIFTED_CLOCK = ['--import', new URL('./shifted-clock.js', import.meta.url).href];

/** Starts a cluster and a gateway with default settings, and runs the cases at the same time. */
export async function runVerdictCases(cases: readonly VerdictCase[]): Promise<VerdictResult[]> {
  const stateDir = mkdtempSync(join(tmpdir(), 'headgate-verdicts-'));
  const needsCluster = cases.some(({ event }) => event === 'leaderChanges');
  // Otherwise the application's producer would create its output topic again.
  const settings = cases.some(({ event }) => event === 'deletedOutput')
    ? { 'auto.create.topics.enable': 'false' }
    : undefined;
  const kafka = await (needsCluster ? startKafkaCluster : startKafka)(KAFKA_VERSION, settings);
  const broker = 'address' in kafka ? kafka.address : kafka.bootstrap;
  const client = startDirectClient(broker, { jvmOptions: ['-Xmx3g'] });
  try {
    const adminPort = await freePorts(1);
    const flags = ['--upstream', broker, '--admin-port', String(adminPort), '--port', '0'];
    const server = new HeadgateProcess(['serve', '--data-dir', stateDir, ...flags], SHIFTED_CLOCK);
    const address = await server.ready();
    // The cases share the server's clock, so it advances once, when each has ended or waits for that.
    const unready = new Set(cases);
    const shifted = waitFor('the other cases', () => unready.size === 0, {
      timeoutMs: BATCH_MAX_MS,
      pause: () => sleep(POLL_MS),
    });
    let isShifted = false;
    const passTenMinutes = async (verdictCase: VerdictCase) => {
      unready.delete(verdictCase);
      await shifted;
      if (!isShifted) process.kill(server.pid, 'SIGUSR2');
      isShifted = true;
    };
    const addresses = {
      bootstrap: formatHostPort(address),
      admin: `127.0.0.1:${adminPort}`,
      broker,
    };
    const rig = { ...addresses, stateDir, client } as Rig;
    return await Promise.all(
      cases.map(async (verdictCase, index) => {
        await sleep(index * STAGGER_MS);
        const app = new Application(rig, `verdict${verdictCase.seed}`);
        const run = new VerdictRun(verdictCase, app, () => passTenMinutes(verdictCase));
        const result = await play(run).catch((error) => ({ failure: errorMessage(error) }));
        await run.stopEvent().catch(() => {});
        await run.app.stop().catch(() => {});
        unready.delete(verdictCase);
        return result;
      }),
    );
  } finally {
    await client.kill();
    await HeadgateProcess.killAll('SIGKILL');
    await kafka.stop();
    rmSync(stateDir, { recursive: true, force: true });
  }
}
