/** The warm-ups of a drain, and interactive queries during a rollout, with real applications. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { GroupStateResponse } from '../../../src/admin/views.ts';
import {
  type Coordinator,
  DirectApplication,
  type Options,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { waitFor } from '../../support/wait-for.ts';
import { DrainingProcess } from './draining-process.ts';
import { Rollout, WAIT } from './rollout.ts';
import { defineScenarios, EOS, type Scenario } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

type QueryResult = { readonly value?: number | null; readonly error?: string };

/** With this lag, a few hundred records need a warm-up. */
const SMALL_LAG = ['--set', 'group.streams.acceptable.recovery.lag=100'];
const SMALL_BATCHES = { 'restore.consumer.max.poll.records': 20 };
const IN_MEMORY =
  'org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers';
const BACKLOG_TASKS = 16;
/** Four keys per partition, on average. */
const QUERIED_KEYS = Array.from({ length: 24 }, (_, index) => `state${index}`);

/** Waits until the running instances have counted this many records, and starts a steady input. */
async function fill(app: DirectApplication, tasks: number, recordsPerTask: number): Promise<void> {
  const count = tasks * recordsPerTask;
  const records = { count, keys: Math.min(count, 6_000), keyPrefix: 'state', now: true };
  await app.cluster.client.call('produce', { topic: app.input, ...records });
  expect((await app.digest(count)).records, 'the output before the drain').to.equal(count);
  await app.feed(tasks);
}

function warmupsOf({ members }: GroupStateResponse): readonly string[] {
  return members.flatMap(({ assigned }) => assigned.warmup).sort();
}

/** Counts the warm-ups that count toward their thread's limit. A granted task's warm-up does not. */
function countStagedWarmups(group: GroupStateResponse): number {
  const staged = new Set(group.pending.staged.map(({ task }) => task));
  return warmupsOf(group).filter((task) => staged.has(task)).length;
}

/** Takes a sample five times a second until the work has ended. */
async function sampleDuring<T>(work: Promise<T>, sample: () => Promise<unknown>): Promise<T> {
  const ended = Promise.allSettled([work]);
  while ((await Promise.race([ended, sleep(200)])) === undefined) await sample();
  return work;
}

async function logPause(app: DirectApplication, sinceMs: number): Promise<void> {
  await app.progresses();
  const pauseMs = Math.max(...(await app.gaps(sinceMs)).map(({ ms }) => ms));
  console.log(`      ${app.id}: the longest gap in the output was ${pauseMs} ms`);
}

/** Replaces the only process of an application with six tasks and six threads. */
function sixThreads(
  fields: Omit<Scenario, 'run'>,
  { recordsPerTask, warmups }: { readonly recordsPerTask: number; readonly warmups: number },
): Scenario {
  const options = { tasks: 6, threads: 6, outputByTask: true, ...fields.options };
  return {
    ...fields,
    options,
    async run(app, { bootstrap }) {
      await app.createTopics();
      const old = await DrainingProcess.start(app, bootstrap, 'a', options);
      try {
        await fill(app, 6, recordsPerTask);
        await app.start('b');
        await app.group('the new threads', ({ members }) => members.length === 12);
        const sinceMs = Date.now();
        let peak = 0;
        const result = await sampleDuring(old.terminate(), async () => {
          peak = Math.max(peak, countStagedWarmups(await app.group('its state', () => true)));
        });
        expect({ isSafe: result.isSafe, peak }).to.deep.equal({ isSafe: true, peak: warmups });
        await logPause(app, sinceMs);
        await app.expectExactOutput();
      } finally {
        await old.kill();
      }
    },
  };
}

const ALL_THREADS = sixThreads(
  {
    id: 'six-warmups',
    title: 'restores six tasks of 30 s each within a drain of 50 s, with default settings',
    options: { restoreRate: 1_000, drainMs: 50_000 },
  },
  { recordsPerTask: 30_000, warmups: 6 },
);

const EXPLICIT_LIMIT = sixThreads(
  {
    id: 'two-warmups',
    title: 'keeps to an explicit limit of two warm-ups',
    options: { restoreRate: 100, config: SMALL_BATCHES },
    flags: [...SMALL_LAG, '--set', 'group.streams.num.warmup.replicas=2'],
  },
  { recordsPerTask: 500, warmups: 2 },
);

/** Lets `b` join, and returns the time of the drain of `a`, and the most warm-ups of staged tasks. */
async function timeDrain(app: DirectApplication, gateway: Coordinator) {
  await app.start('b');
  await app.group('the new thread', ({ members }) => members.length === 2);
  const startMs = Date.now();
  let peak = 0;
  await sampleDuring(new Rollout(app, gateway).drain(['a']), async () => {
    peak = Math.max(peak, countStagedWarmups(await app.group('its state', () => true)));
  });
  const ms = Date.now() - startMs;
  console.log(`      ${app.id}: the drain took ${ms} ms`);
  await logPause(app, startMs);
  await app.expectExactOutput();
  return { ms, peak };
}

/** Drains 12 tasks to one thread, with the default number of warm-ups and, beside that, with two. */
function busyTasks(percent: number, fields: Options): Scenario {
  const restoreRate = 500;
  const options = {
    ...fields,
    tasks: 12,
    restoreRate,
    outputByTask: true,
    feedIntervalMs: 1_000,
    config: { ...fields.config, 'restore.consumer.max.poll.records': 100 },
  };
  return {
    id: `busy-${percent}`,
    title: `drains tasks that write ${percent}% of the restoration rate as fast as with a limit of two`,
    options,
    flags: ['--set', 'group.streams.acceptable.recovery.lag=500'],
    async run(app, gateway) {
      const limited = new DirectApplication(`${app.id}-limited`, app.cluster, gateway, options);
      const set = { 'streams.num.warmup.replicas': 2 };
      const { bootstrap } = gateway;
      await app.cluster.client.call('setGroupConfig', { bootstrap, group: limited.id, set });
      const inBoth = <T>(work: (each: DirectApplication) => Promise<T>) =>
        Promise.all([work(app), work(limited)]);
      try {
        await inBoth(async (each) => {
          await each.createTopics();
          await each.start('a');
          await fill(each, 12, 1_000);
        });
        await inBoth((each) => each.feed((restoreRate * percent) / 100));
        const [usual, withLimit] = await inBoth((each) => timeDrain(each, gateway));
        // A granted task that falls behind shows as staged again, beside the next two.
        expect(usual.peak).to.be.within(2, 4);
        expect(usual.ms).to.be.at.most(1.1 * withLimit.ms);
      } finally {
        await limited.stop();
      }
    },
  };
}

const QUICK_TASKS: Scenario = {
  id: 'quick-tasks',
  title: 'drains 24 quick tasks to one thread within 35 s, with default settings',
  options: { ...SLOW_FEED, tasks: 24, outputByTask: true },
  async run(app, gateway) {
    await app.createTopics();
    await app.start('a');
    await fill(app, 24, 13_000);
    const topic = `${app.id}-counts-changelog`;
    const ends = (await app.cluster.client.call('endOffsets', { topic })) as number[];
    expect(Math.min(...ends), 'the smallest changelog').to.be.above(10_000);
    const { ms, peak } = await timeDrain(app, gateway);
    expect(peak).to.equal(2);
    expect(ms).to.be.below(35_000);
  },
};

/** Returns the longest time from a task's suspension until it ran again, by the option `taskEvents`. */
function longestPauseMs(app: DirectApplication, sinceMs: number): number {
  const starts = app.events('task-running');
  const pausesMs = app
    .events('task-suspended')
    .filter(({ at = 0 }) => at >= sinceMs)
    .map(({ task, at = 0 }) => {
      const next = starts.find((start) => start.task === task && (start.at ?? 0) >= at);
      return (next?.at ?? Number.POSITIVE_INFINITY) - at;
    });
  expect(pausesMs.length, 'the suspensions').to.be.at.least(BACKLOG_TASKS);
  return Math.max(...pausesMs);
}

/**
 * Drains 16 quick tasks to one thread, in eight rounds. Each record takes 8 ms, so a thread needs at
 * least 8 s for the 1,000 records of one poll.
 */
function backlog(
  mode: 'direct' | 'gateway',
  guarantee: 'at-least-once' | 'exactly-once',
): Scenario {
  const { config = {} }: Options = guarantee === 'exactly-once' ? EOS : {};
  return {
    id: `backlog-${mode}-${guarantee}`,
    title: `takes at most 100 s, and two polls until a task is open again, with default settings (${mode}, ${guarantee})`,
    options: { ...SLOW_FEED, tasks: BACKLOG_TASKS, taskEvents: true, config },
    async run(app, gateway) {
      const route = mode === 'direct' ? {} : { config: withoutLibrary(gateway.bootstrap) };
      await app.createTopics();
      await app.start('a', route);
      await fill(app, BACKLOG_TASKS, 13_000);
      await app.update('a', { slowMs: 8 });
      const records = { count: BACKLOG_TASKS * 8_000, keys: 6_000, keyPrefix: 'state', now: true };
      await app.cluster.client.call('produce', { topic: app.input, ...records });
      await app.start('b', { ...route, slowMs: 8 });
      await app.group('the new thread', ({ members }) => members.length === 2);
      const startMs = Date.now();
      await new Rollout(app, gateway).drain(['a']);
      const ms = Date.now() - startMs;
      await waitFor('every task on b', () => Number.isFinite(longestPauseMs(app, startMs)), WAIT);
      const pauseMs = longestPauseMs(app, startMs);
      const { 'time-between-poll-max': pollMs = 0 } = await app.metrics('b', 'consumer-metrics');
      console.log(
        `      ${app.id}: drain ${ms} ms, longest pause ${pauseMs} ms, poll ${pollMs} ms`,
      );
      await app.update('b', { slowMs: 0 });
      await app.expectExactOutput();
      expect(pollMs, 'the time between polls').to.be.at.least(8_000);
      expect(ms, 'the drain').to.be.at.most(100_000);
      expect(pauseMs, 'the longest pause').to.be.at.most(2 * pollMs);
    },
  };
}

/**
 * Each of two tasks gets 300 records per second. The receiver needs 8 s for the records of one poll,
 * and publishes the offset of its warm-up only then, so that lag is acceptable for 3 s of each poll.
 */
const SLOW_RECEIVER: Scenario = {
  id: 'slow-receiver',
  title: 'drains a task with steady writes to a thread that polls every 8 s within 60 s',
  options: { tasks: 2, feedIntervalMs: 50 },
  flags: ['--set', 'group.streams.acceptable.recovery.lag=1000'],
  async run(app, gateway) {
    await app.createTopics();
    await Promise.all([app.start('a'), app.start('b')]);
    await app.settled(2);
    await fill(app, 2, 3_000);
    await app.update('b', { slowMs: 8 });
    await app.feed(30);
    const pollMs = async () =>
      (await app.metrics('b', 'consumer-metrics'))['time-between-poll-max'] ?? 0;
    await waitFor('the backlog', async () => (await pollMs()) >= 8_000, WAIT);
    const startMs = Date.now();
    await new Rollout(app, gateway).drain(['a']);
    const ms = Date.now() - startMs;
    console.log(`      ${app.id}: the drain took ${ms} ms`);
    await app.update('b', { slowMs: 0 });
    await app.expectExactOutput();
    expect(ms).to.be.at.most(60_000);
  },
};

const RELIEVED: Scenario = {
  id: 'relieved',
  title: 'continues the warm-ups of in-memory stores after standbys have ended the drain',
  options: {
    ...SLOW_FEED,
    tasks: 24,
    config: { ...SMALL_BATCHES, 'dsl.store.suppliers.class': IN_MEMORY },
  },
  flags: [...SMALL_LAG, '--set', 'group.streams.num.standby.replicas=1'],
  async run(app, gateway) {
    await app.createTopics();
    await Promise.all([app.start('a'), app.start('b')]);
    await app.settled(2);
    await fill(app, 24, 2_000);
    expect(await app.metrics('a', 'stream-state-metrics'), 'no metric of RocksDB')
      .to.include.keys('put-rate')
      .but.not.include.keys('block-cache-usage');
    const { lines } = app.cluster.client;
    const sinceIndex = lines.length;
    await app.start('c', { restoreRate: 20, threads: 3 });
    await app.group('two warm-ups', (group) => warmupsOf(group).length === 2);
    const [during] = await Promise.all([
      app.group('more warm-ups', (group) => warmupsOf(group).length > 2),
      new Rollout(app, gateway).drain(['a'], 'drain', { activeOnly: true }),
    ]);
    const started = warmupsOf(during);
    // Each member's next heartbeat would start an epoch if the plan dropped a warm-up.
    await sleep(6_000);
    const after = await app.group('a stable group', ({ state }) => state === 'Stable');
    expect(await app.partitionsOf('b')).to.have.length(24);
    expect(warmupsOf(after)).to.include.members(started);
    console.log(`      ${app.id}: ${started.length} warm-ups outlasted the drain`);
    // The next target may make standbys of them, which keeps their stores too.
    await app.close('a');
    await app.group(
      'the assignment without a',
      ({ state, members }) => state === 'Stable' && members.length === 4,
    );
    await app.update('c', { restoreRate: 0 });
    await app.settled(4);
    await app.expectExactOutput();
    const changelogs = started.map((task) => `${app.id}-counts-changelog-${task.split('_')[1]}`);
    const restored = lines
      .slice(sinceIndex)
      .flatMap(({ partition = '', from }) =>
        from === 0 && changelogs.includes(partition) ? partition : [],
      );
    expect(restored.sort(), 'one restoration from the start for each').to.deep.equal(changelogs);
  },
};

const QUERIES: Scenario = {
  id: 'queried-rollout',
  title:
    'finds every key with withPartition and a retry in an exactly-once rollout, whose output is exact',
  options: {
    ...SLOW_FEED,
    tasks: 6,
    threads: 2,
    restoreRate: 150,
    outputByTask: true,
    config: { ...EOS.config, ...SMALL_BATCHES },
  },
  flags: SMALL_LAG,
  async run(app, gateway) {
    const start = (name: string) => app.start(name, { applicationServer: `${app.id}-${name}:1` });
    const ready = new Set(['a', 'b', 'c']);
    await app.createTopics();
    await Promise.all([...ready].map(start));
    await app.settled(6);
    await fill(app, 6, 1_500);
    const outcomes: Record<string, number> = {};
    /** By instance and key. The next round retries these queries. */
    const failingSinceMs = new Map<string, number>();
    let longestMs = 0;
    const queryFrom = async (name: string): Promise<boolean> => {
      const fields = { name: `${app.id}-${name}`, keys: QUERIED_KEYS };
      const results = (await app.cluster.client.call('queryOwners', fields)) as QueryResult[];
      for (const [index, { value, error }] of results.entries()) {
        const outcome = error ?? (value === null ? 'null' : 'found');
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
        const sinceMs = failingSinceMs.get(name + index) ?? Date.now();
        longestMs = Math.max(longestMs, Date.now() - sinceMs);
        if (error === undefined) failingSinceMs.delete(name + index);
        else failingSinceMs.set(name + index, sinceMs);
      }
      return results.every(({ error }) => error === undefined);
    };
    const queryAll = async () => (await Promise.all([...ready].map(queryFrom))).every(Boolean);
    const sinceMs = Date.now();
    for (const old of [...ready]) {
      await sampleDuring(start(`${old}2`), queryAll);
      const joined = app.group('the new warm-ups', (group) => warmupsOf(group).length > 0);
      await sampleDuring(joined, queryAll);
      ready.add(`${old}2`).delete(old);
      await sampleDuring(new Rollout(app, gateway).drain([old]), queryAll);
      await sampleDuring(app.close(old), queryAll);
    }
    await waitFor('an answer to every query', queryAll, WAIT);
    console.log(`      ${app.id}: ${JSON.stringify(outcomes)}, retried for up to ${longestMs} ms`);
    expect(outcomes).not.to.have.property('null');
    await logPause(app, sinceMs);
    await app.expectExactOutput();
  },
};

extendedSuite('the warm-ups of a drain', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios([ALL_THREADS, EXPLICIT_LIMIT, RELIEVED, QUERIES], () => cluster());

  describe('with busy tasks', () =>
    defineScenarios([busyTasks(80, {}), busyTasks(110, EOS)], () => cluster()));

  describe('during a backlog', () => {
    const scenarios = (['at-least-once', 'exactly-once'] as const).flatMap((guarantee) => [
      backlog('direct', guarantee),
      backlog('gateway', guarantee),
    ]);
    defineScenarios(scenarios, () => cluster());
  });

  describe('with a slow receiver', () => defineScenarios([SLOW_RECEIVER], () => cluster()));

  describe('alone', () => defineScenarios([QUICK_TASKS], () => cluster()));
});
