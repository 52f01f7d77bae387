/** Scenarios with real applications in direct mode. Each has a gateway of its own. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { OverviewResponse } from '../../../src/admin/api/types.ts';
import {
  type Cluster,
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { EXCEPTIONS, type ExceptionId } from '../../support/exceptions.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { CLIENT_DEFAULTS } from '../../support/kafka/deployment.ts';
import { readJournal, waitForResponse } from '../../support/kafka/lag-api.ts';

export type Scenario = {
  readonly id: string;
  readonly title: string;
  readonly options: Options;
  /** Further flags of `headgate serve`. */
  readonly flags?: readonly string[];
  /** The documented faults of Kafka that may end a thread here. No other error may. */
  readonly excusedDeaths?: readonly ExceptionId[];
  /** The class of the exception that must end exactly one thread. */
  readonly expectedDeath?: string;
  /** Opens a gateway other than the usual one. */
  open?(cluster: Cluster): Promise<MeteredGateway>;
  run(app: DirectApplication, gateway: MeteredGateway): Promise<void>;
};

/** This outlasts a session, also if Headgate has extended it once. */
export const OUTAGE_MS = 65_000;
/** A member that must wait for Headgate drops its tasks after this time. */
const DEADLINE_MS = 45_000;
/** This outlasts `delivery.timeout.ms`, and `max.block.ms` twice. */
const CLIENT_TIMEOUTS_MS = 135_000;
export const IN_MEMORY_STORES =
  'org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers';
/** On a busy test machine, a transaction can exceed the default timeout without any fault. */
export const EOS = { config: { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS } };

/** Starts the scenarios together, and returns a test for each. */
export function defineScenarios(
  all: readonly Scenario[],
  clusterOf: (scenario: Scenario) => Cluster,
): void {
  const selected = process.env['TEST_DIRECT']?.split(',');
  const scenarios = all.filter(({ id }) => selected?.includes(id) ?? true);
  const results = new Map<Scenario, Promise<unknown>>();
  before(() => {
    for (const scenario of scenarios)
      results.set(
        scenario,
        runScenario(scenario, clusterOf(scenario)).catch((error) => error),
      );
  });
  for (const scenario of scenarios) {
    it(scenario.title, async () => {
      const failure = await results.get(scenario);
      if (failure !== undefined) throw failure;
    });
  }
}

async function runScenario(scenario: Scenario, cluster: Cluster) {
  const { id, options, flags = [], excusedDeaths = [], expectedDeath, open, run } = scenario;
  const gateway = await (open?.(cluster) ??
    MeteredGateway.open(cluster.folder, ['--upstream', cluster.brokers, ...flags]));
  const app = new DirectApplication(id, cluster, gateway, options);
  try {
    await run(app, gateway);
    const deaths = app.events('uncaught');
    const isExcused = (death: object) =>
      excusedDeaths.some((cause) => JSON.stringify(death).includes(EXCEPTIONS[cause].quote));
    const unexcused = deaths.filter((death) => !isExcused(death));
    if (expectedDeath === undefined) expect(unexcused).to.deep.equal([]);
    else
      expect(unexcused)
        .to.have.length(1)
        .and.to.containSubset([{ class: expectedDeath }]);
    if (excusedDeaths.length > 0)
      console.log(`      ${id} excused: ${excusedDeaths.join(', ')} (${deaths.length})`);
  } catch (error) {
    console.log(`      ${id} failed: ${error}\n${app.problems().join('\n')}`);
    throw error;
  } finally {
    await app.stop().finally(() => gateway.close());
  }
}

/** Checks that the application processes throughout a failure of Headgate, and keeps its members. */
export async function survives(
  app: DirectApplication,
  outage: { readonly begin: () => unknown; readonly end: () => unknown; readonly ms?: number },
): Promise<void> {
  await app.borrows('a', 'b');
  const before = await app.settled(2);
  // On a busy machine, a slow first join can have counted as a loss.
  const { 'headgate-loss-total': losses = 0 } = await app.metrics('a');
  const logLength = app.cluster.client.log.length;
  await outage.begin();
  await sleep(outage.ms ?? OUTAGE_MS);
  await app.progresses();
  expect(await app.metrics('a')).to.include({
    'headgate-available': 0,
    'headgate-loss-total': losses + 1,
  });
  await outage.end();
  await app.metricBecomes('a', 'headgate-return-total', losses + 1);
  await app.metricBecomes('b', 'headgate-available', 1);
  await app.progresses();
  const log = app.cluster.client.log
    .slice(logLength)
    .filter((line) => line.includes(`[${app.id}-a-StreamThread-1] Headgate at`));
  expect(log.map((line) => /WARN|INFO/.exec(line)?.[0])).to.deep.equal(['WARN', 'INFO']);
  expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(before.groupEpoch);
  await app.expectExactOutput();
}

async function journalOf(app: DirectApplication, { admin }: MeteredGateway): Promise<string> {
  const entries = await readJournal(admin, app.id);
  return entries.flatMap(({ because }) => because).join('\n');
}

/** Cuts `b` off from Headgate alone, and waits until the threads of `a` have its tasks. */
async function cutOff(app: DirectApplication, gateway: MeteredGateway, threads = 1): Promise<void> {
  gateway.meter.cutOff(`${app.id}-b`);
  await app.settled(threads);
}

/** Replaces `a` with `b`, and blocks the restoration of the tasks on `b`. */
async function blockRestoration(app: DirectApplication): Promise<void> {
  await app.run('a');
  await app.close('a');
  await app.start('b', { blocked: 'restoration' });
  await app.cluster.client.waitFor('the restoration', () => app.events('blocked').length > 0);
  await app.borrows('b');
}

/** The cut-off instance keeps a task whose punctuator writes five records a second. */
function silencesPunctuator(
  id: string,
  what: string,
  options: Options,
  { graceMs, hasInput = false }: { readonly graceMs: number; readonly hasInput?: boolean },
): Scenario {
  return {
    id,
    title: `stops the punctuator of a member that is cut off and removed, with ${what}`,
    options: { ...options, shape: 'ticks' },
    async run(app, gateway) {
      await app.createTopics();
      await Promise.all([app.start('a'), app.start('b')]);
      await app.settled(2);
      await app.borrows('a', 'b');
      await app.ticksAgain('b', 0);
      if (hasInput) await app.feed(4);
      await cutOff(app, gateway);
      const removedAtMs = Date.now();
      await sleep(graceMs + 15_000);
      const ticks = await app.ticks('b');
      expect(ticks, 'the output before the removal').not.to.be.empty;
      console.log(
        `      ${app.id}: last write ${Math.max(...ticks) - removedAtMs} ms after the removal`,
      );
      expect(ticks.filter((atMs) => atMs > removedAtMs + graceMs)).to.deep.equal([]);
      const returnedAtMs = Date.now();
      gateway.meter.restore();
      await app.settled(2);
      await app.ticksAgain('b', returnedAtMs);
      const stale = (await app.ticks('b')).filter(
        (atMs) => atMs > removedAtMs + graceMs && atMs < returnedAtMs,
      );
      expect(stale, 'the records that were held back').to.deep.equal([]);
    },
  };
}

export const KILLED: Scenario = {
  id: 'killed',
  title: 'keeps an exactly-once application running while Headgate is down, and sends it no record',
  options: { ...EOS, ...SLOW_FEED, shape: 'count' },
  async run(app, gateway) {
    await app.run('a', 'b');
    await survives(app, { begin: () => gateway.kill(), end: () => gateway.start() });
    const apis = new Set(gateway.meter.traffic(app.id).flatMap((client) => client.apis));
    expect([...apis]).to.include('StreamsGroupHeartbeat');
    expect([...apis].filter((api) => /^(Fetch|Produce|Metadata)$/.test(api))).to.deep.equal([]);
  },
};

export const UNREACHABLE: Scenario = {
  id: 'unreachable',
  title: 'keeps the members of an at-least-once application whose load balancer has failed',
  options: SLOW_FEED,
  async run(app, { meter }) {
    await app.run('a', 'b');
    await survives(app, { begin: () => meter.cutOff(app.id), end: () => meter.restore() });
  },
};

export const CUT_OFF: Scenario = {
  id: 'cut-off',
  title: 'keeps exactly-once output exact when one member reaches only the brokers',
  options: { config: EXACTLY_ONCE },
  async run(app, gateway) {
    await app.run('a', 'b');
    await app.borrows('a', 'b');
    await cutOff(app, gateway);
    await app.progresses();
    expect(await journalOf(app, gateway)).to.match(/identity for direct commits is being replaced/);
    gateway.meter.restore();
    await app.settled(2);
    await app.progresses();
    await app.expectExactOutput();
  },
};

export const SWITCHED: Scenario = {
  id: 'switched',
  title: 'switches between the modes with rolling restarts, and shows the mode of each member',
  options: { ...EOS, ...SLOW_FEED, applicationServer: 'localhost:1' },
  async run(app, { bootstrap, admin }) {
    const throughGateway = { config: withoutLibrary(bootstrap) };
    await app.run('a');
    await app.start('b', { ...throughGateway, applicationServer: 'localhost:2' });
    await app.settled(2);
    const command = new HeadgateProcess(['groups', 'members', app.id, '--admin', admin]);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
    expect(command.out.join('\n')).to.match(/ MODE /);
    expect(command.out.join('\n'))
      .to.match(/switched-a.* direct /)
      .and.match(/switched-b.* gateway /);
    const url = `http://${admin}/api/group?group=${app.id}`;
    await waitForResponse('the finding', url, ({ diagnosis }: OverviewResponse) =>
      diagnosis.findings.some(({ kind, text }) => kind === 'mixedModes' && /switched-b/.test(text)),
    );
    await app.close('a');
    await app.progresses();
    await app.start('c');
    await app.settled(2);
    await app.close('b');
    await app.progresses();
    await app.expectExactOutput();
  },
};

export const PUNCTUATORS: readonly Scenario[] = [
  silencesPunctuator('ticks-eos', 'exactly-once', { config: EXACTLY_ONCE }, { graceMs: 0 }),
  silencesPunctuator('ticks-alos', 'at-least-once', {}, { graceMs: 5_000, hasInput: true }),
  // A task that has consumed nothing sends no commit, so only the deadline stops it.
  silencesPunctuator(
    'ticks-idle',
    'at-least-once and no input',
    {},
    { graceMs: DEADLINE_MS + 10_000 },
  ),
];

/** The removed member cannot learn of its removal before the timeouts of its clients expire. */
function rejoinsLate(id: string, application: string, options: Options): Scenario {
  return {
    id,
    title: `rejoins after a cut-off that outlasts the timeouts of ${application}`,
    options,
    async run(app, gateway) {
      const hasInput = options['shape'] !== 'ticks';
      const threads = Number(options['threads'] ?? 1);
      await app.createTopics();
      if (hasInput) await app.feed(4);
      await Promise.all([app.start('a'), app.start('b')]);
      await app.settled(2 * threads);
      await app.borrows('a', 'b');
      await cutOff(app, gateway, threads);
      await sleep(CLIENT_TIMEOUTS_MS);
      gateway.meter.restore();
      await app.settled(2 * threads);
      await (hasInput ? app.progresses() : app.ticksAgain('b', Date.now()));
      if (hasInput && options.config !== undefined) await app.expectExactOutput();
    },
  };
}

/**
 * The removed instance needs 100 s for the records of one poll, and its counts are in a cache. It
 * is watched beyond its deadline, at which it closes its stores.
 */
function stopsBacklog(id: string, what: string, config: object): Scenario {
  return {
    id,
    title: `stops a removed at-least-once member with a cache and a backlog, with ${what}`,
    options: {},
    async run(app, gateway) {
      const sent = async () => (await app.metrics('b', 'producer-metrics'))['record-send-total'];
      await app.createTopics();
      const slow = { slowMs: 100, config: { ...CLIENT_DEFAULTS, ...config } };
      await Promise.all([app.start('a'), app.start('b', slow)]);
      await app.settled(2);
      await app.borrows('a', 'b');
      await app.cluster.client.call('produce', { topic: app.input, count: 4_000, now: true });
      await cutOff(app, gateway);
      const removedAtMs = Date.now();
      let last = { records: await sent(), afterMs: 0 };
      while (Date.now() < removedAtMs + DEADLINE_MS + 20_000) {
        await sleep(250);
        const records = await sent();
        if (records !== last.records) last = { records, afterMs: Date.now() - removedAtMs };
      }
      console.log(`      ${app.id}: last write ${last.afterMs} ms after the removal`);
      expect(last.records, 'the flushed records').to.be.above(0);
      expect(last.afterMs, 'the time of the last write').to.be.below(10_000);
      await app.update('b', { slowMs: 0 });
      gateway.meter.restore();
      await app.settled(2);
      await app.feed(4);
      await app.progresses();
    },
  };
}

export const LONG_CUT_OFFS: readonly Scenario[] = [
  stopsBacklog('backlog', 'default settings', {}),
  stopsBacklog('backlog-timeouts', 'rare commits and short timeouts', {
    'commit.interval.ms': 600_000,
    'main.consumer.default.api.timeout.ms': 5_000,
    'task.timeout.ms': 0,
  }),
  // The backoff exceeds the timeout, so the commit times out before the library can refuse a retry.
  stopsBacklog('backlog-backoff', 'a commit that times out at the deadline', {
    'main.consumer.default.api.timeout.ms': 4_000,
    'main.consumer.retry.backoff.ms': 4_500,
    'main.consumer.retry.backoff.max.ms': 4_500,
  }),
  rejoinsLate('late-eos', 'an exactly-once application', { config: EXACTLY_ONCE }),
  rejoinsLate('late-alos', 'an at-least-once application', {}),
  rejoinsLate('late-ticks', 'an exactly-once punctuator', { config: EXACTLY_ONCE, shape: 'ticks' }),
  rejoinsLate('late-threads', 'two threads with a repartition topic and in-memory stores', {
    config: { ...EXACTLY_ONCE, 'dsl.store.suppliers.class': IN_MEMORY_STORES },
    shape: 'count',
    threads: 2,
  }),
  {
    id: 'late-no-lending',
    title: 'resumes after an outage that outlasts its timeouts if direct commits are turned off',
    options: { config: EXACTLY_ONCE },
    flags: ['--set', 'gateway.direct.commits.enable=false'],
    async run(app, gateway) {
      await app.run('a', 'b');
      gateway.signal('SIGSTOP');
      await sleep(CLIENT_TIMEOUTS_MS);
      // The threads now wait to rejoin. A busy loop would poll many thousand times a second.
      for (const name of ['a', 'b']) {
        const { 'poll-rate': pollsPerSecond } = await app.metrics(name, 'stream-thread-metrics');
        expect(pollsPerSecond, 'polls per second').to.be.below(100);
      }
      gateway.signal('SIGCONT');
      await app.progresses();
      await app.settled(2);
      await app.expectExactOutput();
    },
  },
  {
    id: 'removed-restoring',
    title: 'rejoins if it is removed before it has fetched the offsets of a restored task',
    options: { config: EXACTLY_ONCE },
    async run(app, gateway) {
      await blockRestoration(app);
      gateway.meter.cutOff(`${app.id}-b`);
      await app.group('no member', ({ members }) => members.length === 0);
      await app.metricBecomes('b', 'direct-commits-available', 0);
      await app.update('b', { blocked: null });
      await sleep(10_000);
      gateway.meter.restore();
      await app.settled(1);
      await app.progresses();
      await app.expectExactOutput();
    },
  },
];

export const LONG_SCENARIOS: readonly Scenario[] = [
  {
    id: 'frozen',
    title: 'keeps an exactly-once application running while Headgate is frozen',
    options: EOS,
    async run(app, gateway) {
      await app.run('a', 'b');
      await survives(app, {
        begin: () => gateway.signal('SIGSTOP'),
        end: () => gateway.signal('SIGCONT'),
      });
    },
  },
  {
    id: 'restoring',
    title: 'starts a task whose restoration ends while Headgate is down',
    options: EOS,
    async run(app, gateway) {
      await blockRestoration(app);
      await gateway.kill();
      await app.update('b', { blocked: null });
      await app.progresses();
      await app.expectExactOutput();
      await gateway.start();
    },
  },
  {
    id: 'poll-timeout',
    title: 'keeps exactly-once output exact after a poll timeout',
    options: { config: { ...EOS.config, 'max.poll.interval.ms': 15_000 } },
    async run(app) {
      await app.run('a', 'b');
      await app.update('b', { blocked: 'processor' });
      await app.settled(1);
      await app.update('b', { blocked: null });
      await app.settled(2);
      await app.progresses();
      await app.expectExactOutput();
    },
  },
  {
    id: 'static',
    title: 'keeps exactly-once output exact when a static member is replaced',
    options: EOS,
    async run(app, gateway) {
      await app.createTopics();
      await app.feed(4);
      await app.start('a', { instanceId: 'one' });
      await app.progresses();
      await app.close('a');
      await app.start('b', { instanceId: 'one' });
      await app.progresses();
      await app.expectExactOutput();
      expect(await journalOf(app, gateway)).to.match(
        /being replaced, because .* no longer in the group/,
      );
    },
  },
  {
    id: 'no-lending',
    title: 'commits through Headgate if direct commits are turned off, also without offsets',
    options: { ...EOS, shape: 'ticks' },
    flags: ['--set', 'gateway.direct.commits.enable=false'],
    async run(app, { meter }) {
      await app.createTopics();
      await app.start('a');
      await app.ticksAgain('a', Date.now());
      await app.feed(4);
      const apis = () => meter.traffic(app.id).flatMap((client) => client.apis);
      await app.cluster.client.waitFor('a commit', () => apis().includes('TxnOffsetCommit'));
      expect(await app.metrics('a')).to.include({ 'direct-commits-available': 0 });
    },
  },
];

export const FIFTY_LEAVES: Scenario = {
  id: 'leaves',
  title: 'fences no other member and aborts no transaction during fifty leaves',
  options: EOS,
  async run(app) {
    await app.run('a');
    const { members } = await app.settled(1);
    const since = Date.now();
    for (let index = 0; index < 50; index++) {
      await app.start(`spare${index}`);
      await app.borrows(`spare${index}`);
      // Some leave before they have a task, and the others hand one back.
      if (index % 5 === 0) await app.settled(2);
      await app.close(`spare${index}`);
    }
    await app.progresses();
    console.log(
      `      longest pause: ${Math.max(...(await app.gaps(since)).map(({ ms }) => ms))} ms`,
    );
    const idsOf = (list: typeof members) => list.map(({ memberId }) => memberId);
    expect(idsOf((await app.settled(1)).members)).to.deep.equal(idsOf(members));
    await app.expectExactOutput();
    const fields = { topic: app.output, isolation: 'read_uncommitted', brief: true };
    const written = await app.cluster.client.call('digest', fields);
    expect(written).to.include({ records: (await app.digest()).records, broken: 0 });
  },
};
