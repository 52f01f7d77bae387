/**
 * Compares the console's timeline with the pauses in the output of real applications. Headgate has
 * default settings. `TEST_SCREENSHOTS` names a folder for each timeline's picture and responses.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { chromium } from 'playwright-core';
import { overlaps } from '../../../src/history/timeline/survey.ts';
import type { Period, Timeline } from '../../../src/history/timeline/types.ts';
import { expectAccessible, findChromium } from '../../browser/browser.ts';
import {
  type Coordinator,
  type DirectApplication,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { DrainingProcess } from './draining-process.ts';
import { Rollout } from './rollout.ts';
import { defineScenarios, EOS, type Scenario } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

const TASKS = 6;
const LONG_MS = 5_000;
/** A task has twice the default acceptable recovery lag, and restores it in 13 s. */
const STATE = { count: TASKS * 20_000, keys: 6_000, keyPrefix: 'state', now: true };
const OPTIONS = { tasks: TASKS, restoreRate: 1_500, outputByTask: true };

async function fill(app: DirectApplication, members: number): Promise<number> {
  await app.settled(members);
  await app.cluster.client.call('produce', { topic: app.input, ...STATE });
  expect((await app.digest(STATE.count)).records).to.equal(STATE.count);
  await app.feed(TASKS);
  await app.progresses();
  // A gap needs output before it.
  const sinceMs = Date.now();
  await sleep(2 * LONG_MS);
  return sinceMs;
}

/** Finds a partition's longest gap, and then those before and after it. */
async function longGaps(
  app: DirectApplication,
  partition: number,
  since: number,
  until: number,
): Promise<Period[]> {
  const fields = { topic: app.output, since, until, isolation: 'read_committed' };
  const gaps = (await app.cluster.client.call('gaps', fields)) as { ms: number; from: number }[];
  const { ms, from } = gaps[partition] ?? expect.fail('No such partition');
  if (ms <= LONG_MS) return [];
  return [
    ...(await longGaps(app, partition, since, from)),
    { startMs: from, endMs: from + ms },
    ...(await longGaps(app, partition, from + ms, until)),
  ];
}

/** Expects the same long pauses in the timeline and in the output, and returns their causes. */
async function compare(app: DirectApplication, { admin }: Coordinator, sinceMs: number) {
  await app.progresses();
  const url = `http://${admin}/api/timeline?group=${app.id}&from=${sinceMs}`;
  const timeline = await waitForResponse<Timeline>('the end of all pauses', url, ({ rows }) =>
    rows.every(({ parts }) => parts.every(({ accuracy }) => accuracy !== 'open')),
  );
  await saveRecording(app.id, admin, timeline);
  expect(timeline.rows).to.have.length(TASKS);
  const causes: string[] = [];
  const unmatched: object[] = [];
  for (const [partition, { task, parts }] of timeline.rows.entries()) {
    const gaps = await longGaps(app, partition, sinceMs, timeline.endMs);
    const pauses = parts.filter(({ kind }) => kind === 'pause');
    for (const gap of gaps) {
      const pause = pauses.find((each) => overlaps(each, gap));
      const [startMs, endMs] = [
        (pause?.startMs ?? 0) - gap.startMs,
        (pause?.endMs ?? 0) - gap.endMs,
      ];
      console.log(
        `      ${app.id} ${task}: ${gap.endMs - gap.startMs} ms without output; the timeline's start differs by ${startMs} ms, and its end by ${endMs} ms`,
      );
      if (Math.max(Math.abs(startMs), Math.abs(endMs)) > LONG_MS)
        unmatched.push({ task, gap, pause });
      causes.push(pause?.reasons[0] ?? '');
    }
    unmatched.push(
      ...pauses.filter(
        (pause) =>
          pause.endMs - pause.startMs > LONG_MS && !gaps.some((gap) => overlaps(gap, pause)),
      ),
    );
  }
  expect(unmatched).to.deep.equal([]);
  return causes;
}

async function saveRecording(id: string, admin: string, { startMs, endMs }: Period) {
  const folder = process.env['TEST_SCREENSHOTS'];
  if (!folder) return;
  const browser = await chromium.launch({ executablePath: findChromium() });
  try {
    const page = await browser.newPage({
      viewport: { width: 1360, height: 720 },
      deviceScaleFactor: 1.5,
    });
    const period = `from=${startMs}&to=${endMs}`;
    for (const route of ['group', 'timeline', 'rebalances']) {
      const response = await fetch(`http://${admin}/api/${route}?group=${id}&${period}`);
      writeFileSync(join(folder, `${id}-${route}.json`), await response.text());
    }
    await page.goto(`http://${admin}/console/#/groups/${id}/timeline?${period}`);
    await page.getByLabel('Tasks over time').waitFor();
    await expectAccessible(page, `${id}-timeline`);
    await page.locator('.card').screenshot({ path: join(folder, `${id}-card.png`) });
  } finally {
    await browser.close();
  }
}

const ROLLOUT: Scenario = {
  id: 'orders',
  title: 'shows no long pause in a drained rollout',
  options: OPTIONS,
  async run(app, gateway) {
    await app.createTopics();
    await Promise.all(['a', 'b', 'c'].map((name) => app.start(`v1-${name}`)));
    const sinceMs = await fill(app, 3);
    for (const name of ['a', 'b', 'c']) {
      await app.start(`v2-${name}`);
      await app.group('the new instance', ({ members }) => members.length === 4);
      await new Rollout(app, gateway).retire(`v1-${name}`);
    }
    await app.settled(3);
    expect(await compare(app, gateway, sinceMs)).to.deep.equal([]);
  },
};

const DRAIN_TIMEOUT: Scenario = {
  id: 'billing',
  title: 'shows the pauses after a drain that times out, under exactly-once',
  options: { ...OPTIONS, ...EOS },
  async run(app, gateway) {
    await app.createTopics();
    const old = await DrainingProcess.start(app, gateway.bootstrap, 'a', {
      ...OPTIONS,
      ...EOS,
      drainMs: 6_000,
    });
    try {
      await app.start('b');
      const sinceMs = await fill(app, 2);
      expect(await old.terminate()).to.include({ isSafe: false });
      await app.settled(1);
      expect((await compare(app, gateway, sinceMs)).join()).to.include('while it was draining');
    } finally {
      await old.kill();
    }
  },
};

const CRASH: Scenario = {
  id: 'shipping',
  title: 'shows the pauses after a crash, with two threads and through the gateway',
  options: OPTIONS,
  async run(app, gateway) {
    await app.createTopics();
    const options = { ...OPTIONS, threads: 2, config: withoutLibrary(gateway.bootstrap) };
    const victim = await DrainingProcess.start(app, gateway.bootstrap, 'a', options);
    try {
      await app.start('b', options);
      const sinceMs = await fill(app, 4);
      const lost = await app.partitionsOf('a');
      await victim.kill();
      await app.settled(2);
      const causes = await compare(app, gateway, sinceMs);
      expect(causes).to.have.length(lost.length);
      for (const cause of causes) expect(cause).to.include('missed its session timeout');
    } finally {
      await victim.kill();
    }
  },
};

extendedSuite('the timeline of a real application', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios([ROLLOUT, DRAIN_TIMEOUT, CRASH], () => cluster());
});
