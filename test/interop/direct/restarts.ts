/** Scenarios in which Headgate starts while an application is running. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { type DirectApplication, EXACTLY_ONCE } from '../../support/direct/direct-application.ts';
import {
  becomeBorrowers,
  startAndCrash,
  startWithoutService,
} from '../../support/direct/faults.ts';
import type { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EOS, type Scenario, survives } from './scenarios.ts';

const CRASHES = 3;
const PLACEHOLDER_SESSION_MS = 20_000;

/** Starts two instances, and returns their identity and a check that neither loses a task. */
async function runBorrowers(app: DirectApplication, gateway: MeteredGateway) {
  await app.run('a', 'b');
  await becomeBorrowers(app, gateway, 'a', 'b');
  return { identity: await app.identity(), expectTasksKept: app.watchTasks('a', 'b') };
}

function crashLoop(id: string, application: string, options: Scenario['options']): Scenario {
  return {
    id,
    title: `keeps ${application} running while Headgate crashes after each start`,
    options,
    async run(app, gateway) {
      const { identity, expectTasksKept } = await runBorrowers(app, gateway);
      const { groupEpoch } = await app.settled(2);
      await gateway.kill();
      for (let round = 0; round < CRASHES; round++) {
        await startAndCrash(gateway, round);
        expect(await app.identity(), `the identity in round ${round}`).to.equal(identity);
        await app.progresses();
      }
      await gateway.start();
      await becomeBorrowers(app, gateway, 'a', 'b');
      expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(groupEpoch);
      await app.expectExactOutput();
      expectTasksKept();
    },
  };
}

function withoutService(id: string, application: string, options: Scenario['options']): Scenario {
  return {
    id,
    title: `keeps ${application} running while a restarted Headgate is unreachable`,
    options,
    async run(app, gateway) {
      const { identity, expectTasksKept } = await runBorrowers(app, gateway);
      await survives(app, {
        begin: () => startWithoutService(gateway),
        async end() {
          expect(await app.identity()).to.equal(identity);
          gateway.meter.restore();
        },
      });
      expectTasksKept();
    },
  };
}

export const CRASH_LOOP = crashLoop('crash-loop', 'an exactly-once application', EOS);

export const RESTARTS: readonly Scenario[] = [
  crashLoop('crashes-alos', 'an application with default settings', {}),
  withoutService('no-service-eos', 'an exactly-once application', EOS),
  withoutService('no-service-alos', 'an application with default settings', {}),
  {
    id: 'inherited-moves',
    title: 'replaces an inherited identity before the task of a cut-off member moves',
    options: { config: EXACTLY_ONCE },
    async run(app, gateway) {
      const { identity } = await runBorrowers(app, gateway);
      gateway.meter.cutOff(`${app.id}-b`);
      await gateway.kill();
      await gateway.start();
      await gateway.meter.nextHeartbeat(`${app.id}-a`);
      await app.progresses();
      expect(await app.identity(), 'the identity while no task moves').to.equal(identity);
      const changelog = `${app.id}-counts-changelog-${(await app.partitionsOf('b'))[0]}`;
      const eventCount = app.cluster.client.lines.length;
      const restoration = () =>
        app.cluster.client.lines
          .slice(eventCount)
          .some(({ event, partition }) => event === 'restore-start' && partition === changelog);
      await app.cluster.client.waitFor('the task to move', restoration);
      expect(await app.identity(), 'the identity after the move').not.to.equal(identity);
      await app.progresses();
      gateway.meter.restore();
      await app.settled(2);
      await app.progresses();
      await app.expectExactOutput();
    },
  },
  {
    id: 'inherited-stays',
    title: 'keeps an inherited placeholder alive, and replaces it after a minute of heartbeats',
    options: EOS,
    flags: ['--set', `gateway.placeholder.session.timeout.ms=${PLACEHOLDER_SESSION_MS}`],
    async run(app, gateway) {
      const { identity, expectTasksKept } = await runBorrowers(app, gateway);
      await gateway.kill();
      await gateway.start();
      await sleep(2 * PLACEHOLDER_SESSION_MS);
      expect(await app.identity(), 'the identity after two sessions').to.equal(identity);
      await waitFor('a new identity', async () => (await app.identity()) !== identity, {
        timeoutMs: 120_000,
        pause: () => sleep(1_000),
      });
      await becomeBorrowers(app, gateway, 'a', 'b');
      await app.progresses();
      await app.expectExactOutput();
      expectTasksKept();
    },
  },
];
