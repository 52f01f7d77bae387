/** Follows "Try your own application" of docs/getting-started.md. `TEST_SCREENSHOTS` saves the picture of the real state. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { NOTABLE_PAUSE_MS } from '../../src/console/views/timeline/part-text.ts';
import type { Timeline } from '../../src/history/timeline/types.ts';
import { WAIT } from '../interop/direct/rollout.ts';
import { useCluster } from '../interop/direct/use-cluster.ts';
import { DirectApplication, withoutLibrary } from '../support/direct/direct-application.ts';
import { extendedSuite } from '../support/extended.ts';
import { HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { freePorts, projectRoot } from '../support/oracle.ts';
import { waitFor } from '../support/wait-for.ts';
import { expectAccessible, withPage } from './browser.ts';

const GROUP = 'orders-trial';
const TASKS = 6;
/** A task has twice the default acceptable recovery lag, and one thread restores all tasks in 24 s. */
const SLOWED = { records: TASKS * 20_000, keys: 6_000, restoreRate: 5_000 };
/** One thread restores all tasks in 3.4 s, which is less than the regular heartbeat interval. */
const BRIEF = { ...SLOWED, restoreRate: 35_000 };
/** The state that the page asks for. */
const REAL = { records: TASKS * 2_000_000, keys: 300_000, restoreRate: 0 };
/** Every task has output within this time, and Headgate has seen it run. */
const OUTPUT_MS = 8_000;
/** The producer keeps the result of every record of one command. */
const RECORDS_PER_COMMAND = 120_000;

describe('the trial in docs/getting-started.md, with a slowed restoration', function () {
  followTrial(this, SLOWED, expectLongStop);
});

describe('the trial in docs/getting-started.md, with a restoration of a few seconds', function () {
  followTrial(this, BRIEF, ({ stop, stopInOutput, drain, drainInOutput }) => {
    // Headgate does not see a client close a task, or open it and commit. A drain's pause is only that work.
    const unseenMs = Math.max(...drainInOutput);
    // A restoration ends between two reports, which are a second apart.
    const expectClose = (ms: number, outputMs: number, label: string) =>
      expect(ms, label).to.be.within(outputMs - unseenMs - 1_500, outputMs + 1_500);
    expect(Math.max(...stopInOutput)).to.be.above(3_000);
    expectClose(Math.max(...stop), Math.max(...stopInOutput), 'the longest pause');
    for (const [task, ms] of stop.entries()) {
      const outputMs = stopInOutput[task] ?? expect.fail(`Task ${task} has no output`);
      // The first tasks can be restored before the first report. The timeline then says "at least".
      if (ms < NOTABLE_PAUSE_MS) expect(ms, `the bound of task ${task}`).to.be.at.most(outputMs);
      else expectClose(ms, outputMs, `the pause of task ${task}`);
    }
    expect(Math.max(...drain)).to.be.below(Math.max(...stop) / 2);
  });
});

extendedSuite('the trial in docs/getting-started.md, with real state', function () {
  followTrial(this, REAL, expectLongStop);
});

/** The longest pause of each task in milliseconds, on the timeline and in the output. */
type Pauses = Record<'stop' | 'stopInOutput' | 'drain' | 'drainInOutput', readonly number[]>;

function expectLongStop({ stop, stopInOutput, drain, drainInOutput }: Pauses): void {
  expect(Math.max(...stop)).to.be.above(10_000);
  expect(Math.max(...drain, ...drainInOutput)).to.be.below(
    Math.min(Math.max(...stop), Math.max(...stopInOutput)) / 3,
  );
}

function followTrial(
  suite: Mocha.Suite,
  { records, keys, restoreRate }: typeof REAL,
  expectPauses: (pauses: Pauses) => void,
): void {
  suite.timeout(900_000);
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
    const options = { tasks: TASKS, restoreRate, outputByTask: true };
    const app = new DirectApplication(GROUP, cluster(), { bootstrap, admin }, options);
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
    const { client } = app.cluster;
    for (let from = 0; from < records; from += RECORDS_PER_COMMAND) {
      const batch = { from, count: RECORDS_PER_COMMAND, keys, keyPrefix: 'state', now: true };
      await client.call('produce', { topic: app.input, ...batch });
    }
    // Reading the output would compete with the restoration, so the instances count their records.
    const processed = async (name: string) =>
      Number(await client.call('processed', { name: `${GROUP}-${name}` }));
    const isRunning = async (name: string) =>
      String((await app.metrics(name, 'stream-metrics'))['state']) === 'RUNNING';
    const wait = { ...WAIT, timeoutMs: 600_000 };
    await start('first');
    await waitFor('the input', async () => (await processed('first')) >= records, wait);
    await app.feed(TASKS);
    await sleep(OUTPUT_MS);

    const stoppedAtMs = Date.now();
    await start('second');
    await app.close('first');
    const hasRestored = async () => (await processed('second')) > 0 && (await isRunning('second'));
    await waitFor('the second instance to run', hasRestored, wait);
    await sleep(OUTPUT_MS);

    const drainedAtMs = Date.now();
    await start('third');
    await groups('drain');
    await app.close('second');
    await sleep(OUTPUT_MS);

    const endedAtMs = Date.now();
    await page.goto(find(/Open <(.*)>/));
    await page.getByLabel('Tasks over time').waitFor();
    await expectAccessible(page, 'trial');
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
    const outputGapsMs = async (since: number, until: number) => {
      const fields = { topic: app.output, since, until, timeoutMs: 100_000 };
      return ((await client.call('gaps', fields)) as { ms: number }[]).map(({ ms }) => ms);
    };
    const stopInOutput = await outputGapsMs(stoppedAtMs, drainedAtMs);
    const drainInOutput = await outputGapsMs(drainedAtMs, endedAtMs);
    const summary = (await page.getByLabel('Pauses').locator('p').allTextContents()).join('\n');
    const pauses = { stop, stopInOutput, drain, drainInOutput };
    console.log(`      Pauses in ms: ${JSON.stringify(pauses)}\n${summary}`);
    expect(stop).to.have.length(TASKS);
    expectPauses(pauses);
    expect(summary).to.match(/paused for .*\d s\. Cause: first/);
    expect(summary).to.match(/paused .*\d m?s\. Cause: .*drain of process second/);
    const pictures = process.env['TEST_SCREENSHOTS'];
    if (pictures && restoreRate === 0) {
      // The picture leaves out the minutes in which the first instance has built the state.
      await page.goto(`${find(/Open <(.*)>/)}?from=${stoppedAtMs - 2 * OUTPUT_MS}&to=${endedAtMs}`);
      await page.reload();
      await page.getByLabel('Tasks over time').waitFor();
      await page.locator('.card').screenshot({ path: join(pictures, 'trial.png') });
    }
    await app.expectExactOutput();
    await app.stop();
  });
}
