/** Follows "Try your own application" of docs/getting-started.md. `TEST_SCREENSHOTS` saves its picture. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { Timeline } from '../../src/history/timeline/types.ts';
import { WAIT } from '../interop/direct/rollout.ts';
import { useCluster } from '../interop/direct/use-cluster.ts';
import { DirectApplication, withoutLibrary } from '../support/direct/direct-application.ts';
import { HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { freePorts, projectRoot } from '../support/oracle.ts';
import { waitFor } from '../support/wait-for.ts';
import { expectAccessible, withPage } from './browser.ts';

const GROUP = 'orders-trial';
const TASKS = 6;
/** A task has twice the default acceptable recovery lag, and one thread restores all tasks in 24 s. */
const STATE = { count: TASKS * 20_000, keys: 6_000, keyPrefix: 'state', now: true };
const OPTIONS = { tasks: TASKS, restoreRate: 5_000, outputByTask: true };

describe('the trial in docs/getting-started.md, with default settings', function () {
  this.timeout(400_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  let page: Page;

  withPage((opened) => {
    page = opened;
  });

  after(() => HeadgateProcess.killAll());

  it('shows a long pause for the plain stop, and none for the drain', async () => {
    const { brokers, folder } = cluster();
    const port = await freePorts(3);
    const [bootstrap, admin] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 2}`];
    const text = readFileSync(join(projectRoot, 'docs/getting-started.md'), 'utf8')
      .replace(/^.*\n## Try your own/s, '')
      .replace('test-broker:9092', brokers)
      .replace('127.0.0.1:9092', bootstrap)
      .replace('127.0.0.1:10093', admin)
      .replaceAll(/\.\/gateway-data|\/tmp\/trial/g, (path) => join(folder, path));
    const find = (pattern: RegExp) => pattern.exec(text)?.[1] ?? expect.fail(`No ${pattern}`);
    const environment = {
      HEADGATE_PORT: `${port}`,
      HEADGATE_ADMIN_PORT: `${port + 2}`,
      HEADGATE_ADMIN: admin,
    };
    const headgate = (line: string) =>
      new HeadgateProcess(line.split(' '), [], mainFile, environment);
    async function groups(subcommand: string): Promise<string> {
      const command = headgate(find(new RegExp(`npx headgate (groups ${subcommand} .*)`)));
      expect(await command.exited, command.err.join('\n')).to.equal(0);
      return command.out.join('\n');
    }
    const app = new DirectApplication(GROUP, cluster(), { bootstrap, admin }, OPTIONS);
    async function start(name: string): Promise<void> {
      const lines = find(/```properties\n(.*?)\n *```/s)
        .replaceAll('first', name)
        .split('\n');
      const properties = Object.fromEntries(lines.map((line) => line.trim().split('=')));
      await app.start(name, { config: { ...withoutLibrary(bootstrap), ...properties } });
      // The first instance creates the group, which the command cannot list before.
      if (name === 'first') await app.settled(1);
      await waitFor(
        `${name} to be listed`,
        async () => (await groups('members')).includes(name),
        WAIT,
      );
    }

    await headgate(`serve ${find(/npm start -- (.*)/)}`).ready();
    await app.createTopics();
    await app.cluster.client.call('produce', { topic: app.input, ...STATE });
    await start('first');
    expect((await app.digest(STATE.count)).records).to.equal(STATE.count);
    await app.feed(TASKS);
    await app.progresses();

    const stoppedAtMs = Date.now();
    await start('second');
    await app.close('first');
    await app.progresses();
    const isRunning = async () =>
      String((await app.metrics('second', 'stream-metrics'))['state']) === 'RUNNING';
    await waitFor('the second instance to run', isRunning, WAIT);

    const drainedAtMs = Date.now();
    await start('third');
    await groups('drain');
    await app.close('second');
    await app.progresses();
    const gapsMs = (await app.gaps(drainedAtMs)).map(({ ms }) => ms);
    await sleep(2_000);

    await page.goto(find(/Open <(.*)>/));
    await page.getByLabel('Tasks over time').waitFor();
    await expectAccessible(page, 'trial');
    const pictures = process.env['TEST_SCREENSHOTS'];
    if (pictures) await page.locator('.card').screenshot({ path: join(pictures, 'trial.png') });
    const response = await fetch(`http://${admin}/api/timeline?group=${GROUP}`);
    const { rows } = (await response.json()) as Timeline;
    const longestPausesMs = (fromMs: number, toMs: number) =>
      rows.map(({ parts }) => {
        const pauses = parts.filter(
          ({ kind, startMs }) => kind === 'pause' && startMs >= fromMs && startMs < toMs,
        );
        return Math.max(0, ...pauses.map(({ startMs, endMs }) => endMs - startMs));
      });
    const [stop, drain] = [
      longestPausesMs(stoppedAtMs, drainedAtMs),
      longestPausesMs(drainedAtMs, Number.POSITIVE_INFINITY),
    ];
    console.log(
      `      Pauses in ms: ${stop} after the stop; ${drain} in the drain (${gapsMs} in the output)`,
    );
    expect(stop).to.have.length(TASKS);
    expect(Math.max(...stop)).to.be.above(10_000);
    expect(Math.max(...drain, ...gapsMs)).to.be.below(Math.max(...stop) / 3);
    await app.expectExactOutput();
    await app.stop();
  });
});
