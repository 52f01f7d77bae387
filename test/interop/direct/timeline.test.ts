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
  DirectApplication,
  type Options,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { expectRestartsOnTimeline } from '../../support/ha/restart-series.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { DrainingProcess } from './draining-process.ts';
import { REPLAY_WAITS } from './replay-waits.ts';
import { Rollout } from './rollout.ts';
import { defineScenarios, EOS, IN_MEMORY_STORES, type Scenario } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

const TASKS = 6;
const LONG_MS = 5_000;
/** The tolerance for a pause whose start Headgate has not seen, or that outlasts Headgate. */
const ADOPTED_MS = 15_000;
/** The longest part of a gap in the output that a timeline may draw as active. */
const HIDDEN_MS_MAX = 2_000;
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

async function longestGap(
  app: DirectApplication,
  partition: number,
  since: number,
  until: number,
): Promise<Period> {
  const fields = { topic: app.output, since, until, isolation: 'read_committed' };
  const gaps = (await app.cluster.client.call('gaps', fields)) as { ms: number; from: number }[];
  const { ms, from } = gaps[partition] ?? expect.fail('No such partition');
  return { startMs: from, endMs: from + ms };
}

/** Finds a partition's longest gap, and then those before and after it. */
async function longGaps(
  app: DirectApplication,
  partition: number,
  since: number,
  until: number,
  longMs: number,
): Promise<Period[]> {
  const gap = await longestGap(app, partition, since, until);
  if (gap.endMs - gap.startMs <= longMs) return [];
  return [
    ...(await longGaps(app, partition, since, gap.startMs, longMs)),
    gap,
    ...(await longGaps(app, partition, gap.endMs, until, longMs)),
  ];
}

/** Returns the timeline once all of its pauses have ended. */
async function finalTimeline(app: DirectApplication, { admin }: Coordinator, sinceMs: number) {
  const url = `http://${admin}/api/timeline?group=${app.id}&from=${sinceMs}`;
  const timeline = await waitForResponse<Timeline>('the end of all pauses', url, ({ rows }) =>
    rows.every(({ parts }) => parts.every(({ accuracy }) => accuracy !== 'open')),
  );
  await saveRecording(app.id, admin, timeline);
  expect(timeline.rows).to.have.length(TASKS);
  return timeline;
}

/** Expects the same long pauses in the timeline and in the output, and returns their causes. */
async function compare(
  app: DirectApplication,
  coordinator: Coordinator,
  sinceMs: number,
  toleranceMs = LONG_MS,
) {
  await app.progresses();
  const timeline = await finalTimeline(app, coordinator, sinceMs);
  const causes: string[] = [];
  const unmatched: object[] = [];
  for (const [partition, { task, parts }] of timeline.rows.entries()) {
    const gaps = await longGaps(app, partition, sinceMs, timeline.endMs, toleranceMs);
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
      if (Math.max(Math.abs(startMs), Math.abs(endMs)) > toleranceMs)
        unmatched.push({ task, gap, pause });
      causes.push(pause?.reasons[0] ?? '');
    }
    const shorter =
      toleranceMs === LONG_MS
        ? gaps
        : await longGaps(app, partition, sinceMs, timeline.endMs, LONG_MS);
    unmatched.push(
      ...pauses.filter(
        (pause) =>
          pause.endMs - pause.startMs > LONG_MS && !shorter.some((gap) => overlaps(gap, pause)),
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

const MOVED_TWICE: Scenario = {
  id: 'returns',
  title: 'shows no pause that is longer than in the output, for a task that moves twice at once',
  options: { ...OPTIONS, restoreRate: 0 },
  async run(app, gateway) {
    await app.createTopics();
    await Promise.all([app.start('a'), app.start('b')]);
    await app.settled(2);
    await app.feed(TASKS);
    await app.progresses();
    const sinceMs = Date.now();
    const rollout = new Rollout(app, gateway);
    /** Drains `b`, and undoes the drain as soon as `a` has one of its tasks. */
    async function moveAndUndo(): Promise<void> {
      await sleep(LONG_MS);
      const { members } = await app.settled(2);
      const { length } = await app.partitionsOf('a');
      const body = JSON.stringify({ processIds: [rollout.membersOf('b', members)[0]?.processId] });
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
      await (await fetch(rollout.url('drain'), request)).text();
      await waitFor('the first move', async () => (await app.partitionsOf('a')).length > length, {
        timeoutMs: 60_000,
        pause: () => sleep(50),
      });
      await rollout.drain(['b'], 'undrain');
    }
    await moveAndUndo();
    await app.group(
      'the return',
      ({ members }) => members[0]?.assigned.active.length === TASKS / 2,
    );
    await moveAndUndo();
    // A leave needs no warm-up, so the tasks move again before Headgate has seen them run.
    await sleep(1_000);
    await app.close('a');
    await app.settled(1);
    await app.progresses();

    const { rows } = await finalTimeline(app, gateway, sinceMs);
    const tooLong: object[] = [];
    const pauseCounts: number[] = [];
    for (const [partition, { task, parts }] of rows.entries()) {
      const pauses = parts.filter(({ kind, endMs }) => kind === 'pause' && endMs > sinceMs);
      pauseCounts.push(pauses.length);
      for (const { startMs, endMs } of pauses) {
        const gap = await longestGap(app, partition, startMs - LONG_MS, endMs + LONG_MS);
        const [pauseMs, outputMs] = [endMs - startMs, gap.endMs - gap.startMs];
        console.log(
          `      ${app.id} ${task} at ${startMs - sinceMs} ms: ${pauseMs} ms on the timeline, and ${outputMs} ms without output`,
        );
        if (pauseMs > outputMs) tooLong.push({ task, pauseMs, outputMs });
      }
    }
    expect(tooLong).to.deep.equal([]);
    expect(Math.max(...pauseCounts)).to.be.at.least(2);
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

/** Stops both instances, and starts two with empty disks 10 s later. */
function fullStop(id: string, what: string, options: Options): Scenario {
  return {
    id,
    title: `shows a full stop onto empty disks, with ${what}`,
    options: { ...OPTIONS, ...options },
    async run(app, gateway) {
      const members = 2 * Number(options['threads'] ?? 1);
      await app.createTopics();
      await Promise.all([app.start('a'), app.start('b')]);
      const sinceMs = await fill(app, members);
      await Promise.all([app.close('a'), app.close('b')]);
      await sleep(2 * LONG_MS);
      await Promise.all([app.start('c'), app.start('d')]);
      expect(await compare(app, gateway, sinceMs, ADOPTED_MS)).to.have.length(TASKS);
      const starts = (await why(app, gateway)).matchAll(/([\d.]+) task-s +\S+-[cd]-t\d joined/g);
      const listedSeconds = [...starts].reduce((sum, [, seconds]) => sum + Number(seconds), 0);
      // No task is restored in less than 13 s.
      for (const seconds of [listedSeconds, await pausedSeconds(app, gateway.admin)])
        expect(seconds).to.be.above(TASKS * 10);
    },
  };
}

/** Stops `b` without a drain, and interrupts Headgate while `a` restores the tasks of `b`. */
async function interruptRestoration(
  app: DirectApplication,
  coordinator: Coordinator,
  interrupt: () => Promise<unknown>,
): Promise<void> {
  await app.createTopics();
  await Promise.all([app.start('a'), app.start('b')]);
  const sinceMs = await fill(app, 2);
  const lost = await app.partitionsOf('b');
  await app.close('b');
  await sleep(4 * LONG_MS);
  const interruptedAtMs = Date.now();
  await interrupt();
  expect(await compare(app, coordinator, sinceMs, ADOPTED_MS)).to.have.length(lost.length);
  const url = `http://${coordinator.admin}/api/timeline?group=${app.id}&from=${interruptedAtMs}`;
  const { marks, endMs } = await waitForResponse<Timeline>('the timeline', url, () => true);
  const loads = marks.filter(({ kind }) => kind === 'load');
  expect(loads).to.have.length(1);
  // The new counter has only the time since the load.
  const mostSeconds = (lost.length * (endMs - (loads[0]?.atMs ?? 0))) / 1_000;
  expect(await pausedSeconds(app, coordinator.admin))
    .to.be.above(0)
    .and.at.most(mostSeconds);
  expect(await why(app, coordinator)).to.match(/outside a rebalance:\n.* paused for at least/);
}

async function why({ id }: DirectApplication, { admin }: Coordinator): Promise<string> {
  const command = new HeadgateProcess(['groups', 'why', id, '--admin', admin]);
  expect(await command.exited, command.err.join('\n')).to.equal(0);
  console.log(command.out.map((line) => `      ${id}: ${line}`).join('\n'));
  return command.out.join('\n');
}

/** Waits until the group's counter is above zero, and returns it. */
function pausedSeconds({ id }: DirectApplication, admin: string): Promise<number> {
  const series = new RegExp(`^headgate_group_paused_task_seconds_total{group="${id}"} (.+)$`, 'm');
  const poll = async () =>
    Number(series.exec(await (await fetch(`http://${admin}/metrics`)).text())?.[1]) || undefined;
  return waitFor(`the paused task-seconds of ${id}`, poll, {
    timeoutMs: 60_000,
    pause: () => sleep(1_000),
  });
}

/** The first of three tasks needs 50 s for its state, so that none is restored while Headgate is down. */
const SLOW_RESTORATION = { ...OPTIONS, restoreRate: 400 };

const RESTART: Scenario = {
  id: 'restart',
  title: 'shows a restoration during which Headgate is killed and restarted',
  options: SLOW_RESTORATION,
  run: (app, gateway) =>
    interruptRestoration(app, gateway, async () => {
      await gateway.kill();
      await sleep(LONG_MS);
      await gateway.start();
    }),
};

const FAILOVER: Scenario = {
  id: 'failover',
  title: 'shows a restoration during which the coordinating instance is killed',
  options: SLOW_RESTORATION,
  async run({ id, cluster }, unused) {
    await unused.kill();
    const flags = ['--upstream', cluster.brokers, '--set', `ha.name=${id}`];
    const instances = await InstanceSet.create({ flags, hasBalancer: false });
    try {
      await instances.start(...INSTANCE_HOSTS.slice(0, 2));
      const { owner } = await instances.locate(id);
      const survivor = instances.hosts.find((host) => host !== owner) ?? '';
      const coordinator = {
        bootstrap: instances.bootstrap,
        admin: instances.adminAddress(survivor),
      };
      const app = new DirectApplication(id, cluster, coordinator, SLOW_RESTORATION);
      await interruptRestoration(app, coordinator, () => instances.stop(owner, 'SIGKILL')).finally(
        () => app.stop(),
      );
      expect(app.events('uncaught')).to.deep.equal([]);
    } finally {
      await instances.destroy();
    }
  },
};

/** Expects that no active part covers over `HIDDEN_MS_MAX` of a gap in its task's output. */
async function expectNoHiddenGap(app: DirectApplication, { startMs, endMs, rows }: Timeline) {
  const hidden: object[] = [];
  expect(rows).to.have.length(TASKS);
  for (const [partition, { task, parts }] of rows.entries()) {
    const active = parts.filter(({ kind }) => kind === 'active');
    const gaps = await longGaps(app, partition, startMs, endMs, HIDDEN_MS_MAX);
    expect(gaps, `the gaps in the output of ${task}`).not.to.be.empty;
    for (const gap of gaps) {
      const coveredMs = active
        .map((part) => Math.min(part.endMs, gap.endMs) - Math.max(part.startMs, gap.startMs))
        .reduce((longest, ms) => Math.max(longest, ms), 0);
      console.log(
        `      ${app.id} ${task} at ${gap.startMs - startMs} ms: ${gap.endMs - gap.startMs} ms without output, of which ${coveredMs} ms are active`,
      );
      if (coveredMs > HIDDEN_MS_MAX) hidden.push({ task, gap, active });
    }
  }
  expect(hidden).to.deep.equal([]);
}

const RESTARTS: Scenario = {
  id: 'restarts',
  title: 'keeps a SIGTERM, a kill and a failover, and draws none of their gaps as active',
  options: {},
  async run({ id, cluster }, unused) {
    await unused.kill();
    const flags = ['--upstream', cluster.brokers, '--set', `ha.name=${id}`];
    const instances = await InstanceSet.create({ flags, hasBalancer: false });
    try {
      const [first, second] = INSTANCE_HOSTS;
      await instances.start(first);
      await instances.settled();
      // The second instance starts only for the failover.
      const bootstrap = `${instances.bootstrap},${instances.bootstrap.replace(first, second)}`;
      const coordinator = { bootstrap, admin: instances.adminAddress(first) };
      const options = { tasks: TASKS, outputByTask: true, config: withoutLibrary(bootstrap) };
      const app = new DirectApplication(id, cluster, coordinator, options);
      try {
        await app.run('a', 'b');
        await sleep(2 * LONG_MS);
        await app.settled(2);
        // A gap needs output before it.
        const sinceMs = Date.now();
        await sleep(LONG_MS);
        await expectRestartsOnTimeline(instances, {
          groupId: id,
          sinceMs,
          downtimeMs: LONG_MS,
          async afterEach(readTimeline) {
            await app.progresses();
            await sleep(LONG_MS);
            await expectNoHiddenGap(app, await readTimeline());
          },
        });
        expect(app.events('uncaught')).to.deep.equal([]);
      } finally {
        await app.stop();
      }
    } finally {
      await instances.destroy();
    }
  },
};

const QUIET: Scenario = {
  id: 'quiet',
  title: 'shows no pause for idle tasks, a backlog, a warm-up or a reload, with windows',
  options: { tasks: TASKS, shape: 'windowed', restoreRate: OPTIONS.restoreRate },
  async run(app, gateway) {
    await app.createTopics();
    await app.start('a');
    await app.settled(1);
    const sinceMs = Date.now();
    await app.cluster.client.call('produce', { topic: app.input, ...STATE });
    await app.digest(STATE.count);
    await app.start('b');
    await sleep(2 * LONG_MS);
    await gateway.kill();
    await gateway.start();
    await app.settled(2);
    await app.update('a', { slowMs: 20 });
    await app.cluster.client.call('produce', { topic: app.input, ...STATE, count: 2_000 });
    await sleep(6 * LONG_MS);
    const url = `http://${gateway.admin}/api/timeline?group=${app.id}&from=${sinceMs}`;
    const { rows } = await waitForResponse<Timeline>('the timeline', url, () => true);
    const parts = rows.flatMap((row) => row.parts);
    expect(parts.map(({ kind }) => kind)).to.include('warmup');
    expect(
      parts.filter(({ kind, startMs, endMs }) => kind === 'pause' && endMs - startMs > LONG_MS),
    ).to.deep.equal([]);
  },
};

extendedSuite('the timeline of a real application', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  describe('whose rebalances are replayed', function () {
    this.timeout(600_000);
    defineScenarios([REPLAY_WAITS], () => cluster());
  });
  describe('whose tasks change owners', () => {
    defineScenarios([ROLLOUT, DRAIN_TIMEOUT, CRASH], () => cluster());
  });
  describe('whose drain is undone', () => {
    defineScenarios([MOVED_TWICE], () => cluster());
  });
  describe('that stops, or outlasts Headgate', () => {
    const inMemory = {
      config: { ...EOS.config, 'dsl.store.suppliers.class': IN_MEMORY_STORES },
      threads: 2,
      restoreRate: 750,
    };
    const stops = [
      fullStop('stop', 'default settings', {}),
      fullStop('stop-eos', 'exactly-once, in-memory stores and two threads', inMemory),
    ];
    defineScenarios([...stops, RESTART, FAILOVER, QUIET], () => cluster());
  });
  describe('behind a gateway that is interrupted three times', function () {
    this.timeout(600_000);
    defineScenarios([RESTARTS], () => cluster());
  });
});
