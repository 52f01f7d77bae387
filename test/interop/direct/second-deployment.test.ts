import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type DirectApplication,
  type Options,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { directProperties } from '../../support/direct/java-library.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { waitFor } from '../../support/wait-for.ts';
import { defineScenarios, type Scenario } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

type Mode = 'direct' | 'gateway';

const IDLE_MS = 35_000;
const SESSION_MS = 45_000;
const WAIT = { timeoutMs: 180_000, pause: () => sleep(500) };
const IN_USE = 'Another Headgate deployment holds this group';
const WITHHOLDING = 'has been taken from another Headgate deployment';

function through(app: DirectApplication, { bootstrap }: MeteredGateway, mode: Mode): Options {
  const { brokers } = app.cluster;
  return {
    config: mode === 'direct' ? directProperties(brokers, bootstrap) : withoutLibrary(bootstrap),
  };
}

async function hasTasks(app: DirectApplication, name: string): Promise<boolean> {
  return 'active-process-ratio' in (await app.metrics(name, 'stream-task-metrics'));
}

async function start(app: DirectApplication, gateway: MeteredGateway, mode: Mode): Promise<void> {
  await app.createTopics();
  await app.feed(4);
  await app.start('a', through(app, gateway, mode));
  await app.progresses();
  expect(await hasTasks(app, 'a'), 'the tasks of the first instance').to.equal(true);
}

function logs({ log }: MeteredGateway, text: string): boolean {
  return log.some((line) => line.includes(text));
}

async function withSecondDeployment(
  { cluster }: DirectApplication,
  run: (second: MeteredGateway) => Promise<void>,
): Promise<void> {
  const second = await MeteredGateway.open(cluster.folder, ['--upstream', cluster.brokers]);
  await run(second).finally(() => second.close());
}

function busy(mode: Mode): Scenario {
  return {
    id: `busy-${mode}`,
    title: `does not disturb a busy application in ${mode} mode, even if the stray instance restarts`,
    options: { ...SLOW_FEED, config: { 'commit.interval.ms': 30_000 } },
    run: (app, first) =>
      withSecondDeployment(app, async (second) => {
        await start(app, first, mode);
        const expectTasksKept = app.watchTasks('a');
        await app.start('b', through(app, second, mode));
        await waitFor('the warning', () => logs(second, IN_USE), WAIT);
        await app.close('b');
        await app.start('c', through(app, second, mode));
        await sleep(IDLE_MS + SESSION_MS);
        expect([await hasTasks(app, 'a'), await hasTasks(app, 'c')]).to.deep.equal([true, false]);
        expect(logs(second, WITHHOLDING), 'a replacement').to.equal(false);
        const reasons = app.cluster.client.log.filter(
          (line) => line.includes(`${app.id}-c-`) && line.includes(IN_USE),
        );
        // Without the library, Kafka's client logs the reason at the level INFO, which is off here.
        if (mode === 'direct')
          expect(reasons, "the reasons in the stray instance's log").not.to.deep.equal([]);
        await app.close('c');
        await app.expectExactOutput();
        expectTasksKept();
      }),
  };
}

function idle(mode: Mode, { restarts = false } = {}): Scenario {
  return {
    id: `idle-${mode}`,
    title: `takes an idle application in ${mode} mode only after it has dropped its tasks${restarts ? ', across a restart' : ''}`,
    options: { ...SLOW_FEED, config: { 'commit.interval.ms': 1_000 } },
    run: (app, first) =>
      withSecondDeployment(app, async (second) => {
        await start(app, first, mode);
        await app.feed(0);
        await app.start('b', through(app, second, mode));
        await waitFor('the replacement', () => logs(second, WITHHOLDING), WAIT);
        const replacedAtMs = Date.now();
        if (restarts) {
          await second.kill();
          await second.start();
        }
        await waitFor('the tasks to be dropped', async () => !(await hasTasks(app, 'a')), WAIT);
        const droppedMs = Date.now() - replacedAtMs;
        expect(await hasTasks(app, 'b'), 'the tasks of the second instance').to.equal(false);
        await waitFor('the tasks to be granted', () => hasTasks(app, 'b'), WAIT);
        const grantedMs = Date.now() - replacedAtMs;
        console.log(
          `      ${app.id}: dropped after ${droppedMs} ms, granted after ${grantedMs} ms`,
        );
        await app.feed(4);
        await app.progresses();
        await app.expectExactOutput();
        expect(await hasTasks(app, 'a'), 'the tasks of the first instance').to.equal(false);
        await Promise.all([app.close('a'), app.close('b')]);
      }),
  };
}

function lostStore(mode: Mode): Scenario {
  return {
    id: `lost-${mode}`,
    title: `does not take its own application in ${mode} mode for another's after the loss or the return of a store`,
    options: SLOW_FEED,
    async run(app, gateway) {
      await start(app, gateway, mode);
      // A group that has been running for some time has a higher epoch than a new one.
      await app.start('b', through(app, gateway, mode));
      await app.settled(2);
      await app.close('b');
      await app.settled(1);
      const flags = ['--upstream', app.cluster.brokers];
      for (const store of ['an empty', 'the previous']) {
        await gateway.kill();
        await (store === 'an empty' ? gateway.startEmpty(flags) : gateway.start());
        const startedAtMs = Date.now();
        await waitFor('the placeholder', () => logs(gateway, 'Placeholder has joined'), WAIT);
        await app.settled(1);
        console.log(
          `      ${app.id}: stable after ${Date.now() - startedAtMs} ms with ${store} store`,
        );
        await app.progresses();
        expect(logs(gateway, IN_USE), `a wait with ${store} store`).to.equal(false);
      }
    },
  };
}

extendedSuite('a second deployment for the same cluster', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios(
    [
      busy('direct'),
      busy('gateway'),
      idle('direct', { restarts: true }),
      idle('gateway'),
      lostStore('direct'),
      lostStore('gateway'),
    ],
    () => cluster(),
  );
});
