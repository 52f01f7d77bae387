/** Scenarios in which a process calls `Headgate.drain` in its shutdown hook. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DrainResponse } from '../../../src/admin/api/types.ts';
import { DirectApplication, SLOW_FEED } from '../../support/direct/direct-application.ts';
import { becomeBorrowers, hasStandbys } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { releasedLibraryJar, releasedMainFile } from '../../support/released-build.ts';
import { waitFor } from '../../support/wait-for.ts';
import {
  awaitTasks,
  DrainingProcess,
  NO_ADMIN_PORT,
  type ProcessOptions,
} from './draining-process.ts';
import { EOS, type Scenario } from './scenarios.ts';

type Start = (
  name: string,
  options?: ProcessOptions,
  of?: { app: DirectApplication; bootstrap: string },
) => Promise<DrainingProcess>;
export type Context = {
  readonly app: DirectApplication;
  readonly gateway: MeteredGateway;
  readonly start: Start;
};

const ONE_STANDBY = ['--set', 'group.streams.num.standby.replicas=1'];
/** Two heartbeat intervals and 5 s. */
export const PROMPT_MS = 15_000;
/** This outlasts a session, and several of the library's periods for reconnecting. */
const CUT_MS = 60_000;
/** Longer than a commit interval on a busy machine, and much shorter than the cut. */
const PAUSE_MAX_MS = 10_000;
/** The default transaction timeout of Kafka Streams, the broker's interval of checking it, and a margin. */
const TRANSACTION_ABORTED_MS = 22_000;
/** Each of the two tasks gets more keys than the acceptable recovery lag. */
const LARGE_STATE_KEYS = 30_000;

/** Runs without the admin port, and kills the processes that `run` has started. */
export function scenario(
  { flags = [], ...fields }: Omit<Scenario, 'run'>,
  run: (context: Context) => Promise<void>,
): Scenario {
  return {
    ...fields,
    flags: [...NO_ADMIN_PORT, ...flags],
    async run(app, gateway) {
      const started: DrainingProcess[] = [];
      const start: Start = async (name, options, of = { app, bootstrap: gateway.bootstrap }) => {
        const all = { ...fields.options, ...options };
        const child = await DrainingProcess.start(of.app, of.bootstrap, name, all);
        started.push(child);
        return child;
      };
      try {
        await app.createTopics();
        await run({ app, gateway, start });
        const events = started.flatMap(({ lines }) => lines);
        expect(events.filter(({ event }) => event === 'uncaught')).to.deep.equal([]);
      } finally {
        await Promise.all(started.map((child) => child.kill()));
      }
    },
  };
}

function shared(app: DirectApplication, bootstrap: string): Promise<void> {
  return awaitTasks(
    app,
    bootstrap,
    'a task on a and b',
    (count) => count('a') === 1 && count('b') === 1,
  );
}

/** Starts the input, the process `a`, and the instance `b` in the cluster's JVM. */
async function startPair({ app, gateway, start }: Context, options: ProcessOptions = {}) {
  await app.feed(4);
  const [a] = await Promise.all([start('a', options), app.start('b')]);
  await shared(app, gateway.bootstrap);
  await app.progresses();
  return a;
}

async function expectDrained(child: DrainingProcess): Promise<void> {
  expect(await child.terminate()).to.include({ isSafe: true });
}

export const DRAINED_RESTART = scenario(
  {
    id: 'drain',
    title:
      'drains a process on SIGTERM without the admin port, and gives it tasks after its restart',
    options: EOS,
    flags: ONE_STANDBY,
  },
  async (context) => {
    const { app, gateway, start } = context;
    const a = await startPair(context, { onSigterm: true });
    const expectTasksKept = app.watchTasks('b');
    await expectDrained(a);
    await a.event('closed');
    expect(a.log.join('\n')).to.match(/\[headgate-drain-drain\].*It is safe to stop/);
    await awaitTasks(app, gateway.bootstrap, 'both tasks on b', (count) => count('b') === 2);
    await start('a');
    await shared(app, gateway.bootstrap);
    await app.progresses();
    await app.expectExactOutput();
    expectTasksKept();
  },
);

/** The client omits the task lists after its second join, because they equal those that it sent last. */
export const DRAINED_AFTER_REJOIN: Scenario = {
  id: 'drain-rejoined',
  title: 'drains a static member that has joined again after its transaction expired',
  options: EOS,
  async run(app, { admin }) {
    await app.createTopics();
    await app.feed(4);
    // With this interval a transaction is nearly always open. It has the default timeout.
    const config = { 'commit.interval.ms': 5_000, 'producer.transaction.timeout.ms': null };
    await Promise.all([app.start('a'), app.start('b', { instanceId: 'b', config })]);
    await app.settled(2);
    await app.progresses();
    const partitions = await app.partitionsOf('b');
    const isFenced = (line: string) =>
      line.includes(`[${app.id}-b-Stream`) && line.includes('the thread is being fenced');
    const { log } = app.cluster.client;
    for (let attempt = 0; !log.some(isFenced); attempt++) {
      expect(attempt, 'the attempts to let a transaction expire').to.be.below(3);
      await app.update('b', { blocked: 'processor' });
      await sleep(TRANSACTION_ABORTED_MS);
      await app.update('b', { blocked: '' });
      await app.progresses();
    }
    expect(await app.partitionsOf('b'))
      .to.deep.equal(partitions)
      .and.have.length(1);
    const isSafe = async () => {
      const response = await fetch(`http://${admin}/groups/${app.id}/drain`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ clientIds: [`${app.id}-b`] }),
      });
      return ((await response.json()) as DrainResponse).safe;
    };
    const startMs = Date.now();
    await waitFor('the drain', isSafe, { timeoutMs: 120_000, pause: () => sleep(500) });
    console.log(`      The drain after the second join took ${Date.now() - startMs} ms.`);
    await app.expectExactOutput();
  },
};

const LARGE_STATE = scenario(
  {
    id: 'drain-large',
    title: 'processes and answers queries during a warm-up, and leaves another application alone',
    options: { config: { 'restore.consumer.max.poll.records': 100 } },
  },
  async ({ app, gateway, start }) => {
    const { bootstrap } = gateway;
    const beside = new DirectApplication('drain-beside', app.cluster, gateway, {});
    await beside.createTopics();
    const keys = { count: LARGE_STATE_KEYS, keys: LARGE_STATE_KEYS, keyPrefix: 'large', now: true };
    await app.cluster.client.call('produce', { topic: app.input, ...keys });
    const options = { beside, threads: 2, stays: true, applicationServer: 'localhost:1' };
    const a = await start('a', options);
    // With less state, the tasks would move without a warm-up.
    const { records } = await app.digest(LARGE_STATE_KEYS, 300_000);
    expect(records, 'the output before the drain').to.equal(LARGE_STATE_KEYS);
    await app.feed(4);
    await Promise.all([app.start('b', { blocked: 'standbys' }), beside.start('b')]);
    try {
      await shared(beside, bootstrap);
      const drained = expectDrained(a);
      await awaitTasks(app, bootstrap, 'two warm-ups', (count) => count('b', 'warmup') === 2);
      await app.progresses();
      const sinceIndex = a.lines.length;
      a.send('query large7');
      expect(await a.event('query', sinceIndex)).to.include({
        value: '1',
        activeHost: 'localhost:1',
      });
      expect(a.lines.map(({ event }) => event)).not.to.include('drained');
      await app.update('b', { blocked: '' });
      await drained;
      await a.waitFor('the release of its tasks', () => a.activeTasks.length === 0);
      await app.progresses();
      await app.expectExactOutput();
      await shared(beside, bootstrap);
    } finally {
      await app.update('b', { blocked: '' });
      await beside.stop();
    }
  },
);

const ALL_AT_ONCE = scenario(
  {
    id: 'drain-all',
    title: 'ends every drain promptly when all static members stop at once',
    options: {},
    flags: ONE_STANDBY,
  },
  async ({ app, gateway, start }) => {
    const all = await Promise.all(['a', 'b'].map((name) => start(name, { instanceId: name })));
    await shared(app, gateway.bootstrap);
    await Promise.all(all.map((child) => child.waitFor('a task', () => child.activeTasks.length)));
    for (const { ms, message } of await Promise.all(all.map((child) => child.terminate()))) {
      expect(message).to.contain('no other process can take the tasks');
      expect(ms).to.be.below(PROMPT_MS);
    }
    await Promise.all(all.map((child) => child.event('closed')));
    await Promise.all(['a', 'b'].map((name) => app.start(name, { instanceId: name })));
    await app.feed(4);
    await app.progresses();
  },
);

/** The bound includes both calls of `close()`, which other scenarios on the machine would prolong. */
export const ALL_REMAIN = scenario(
  {
    id: 'drain-remain',
    title: 'ends every drain promptly when all dynamic members stop at once without leaving',
    options: EOS,
  },
  async ({ app, gateway, start }) => {
    await app.feed(4);
    const options = { remains: true, drainMs: 20_000 };
    const all = await Promise.all(['a', 'b'].map((name) => start(name, options)));
    await shared(app, gateway.bootstrap);
    await app.progresses();
    const startMs = Date.now();
    const results = await Promise.all(all.map((child) => child.terminate()));
    await Promise.all(all.map((child) => child.event('closed')));
    const stopMs = Date.now() - startMs;
    console.log(`      Both processes have stopped after ${stopMs} ms.`);
    for (const { message } of results)
      expect(message).to.contain('no other process can take the tasks');
    expect(stopMs).to.be.below(PROMPT_MS);
    await app.start('c');
    await app.progresses();
    await app.expectExactOutput();
  },
);

const WITHOUT_BROKERS = scenario(
  {
    id: 'drain-no-brokers',
    title: 'keeps the task running while Headgate cannot reach the brokers, and then finishes',
    options: { ...EOS, outputByTask: true },
    open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, ONE_STANDBY),
  },
  async (context) => {
    const { app, gateway } = context;
    const a = await startPair(context, { drainMs: 4 * CUT_MS });
    await hasStandbys(app);
    await becomeBorrowers(app, gateway, 'b');
    const expectTasksKept = app.watchTasks('b');
    const logLength = gateway.log.length;
    const cutAtMs = Date.now();
    gateway.upstream.cutOff('');
    await waitFor(
      'a failed poll',
      () =>
        gateway.log.slice(logLength).some((line) => line.includes('Upstream cannot be reached')),
      { timeoutMs: CUT_MS },
    );
    const drained = expectDrained(a);
    await sleep(cutAtMs + CUT_MS - Date.now());
    const why = new HeadgateProcess(['groups', 'why', app.id, '--steps', '--admin', gateway.admin]);
    await why.exited;
    expect(why.out.join('\n')).to.contain('because Headgate cannot reach the brokers');
    await app.progresses();
    const pauseMs = Math.max(...(await app.gaps(cutAtMs)).map(({ ms }) => ms));
    console.log(`      The longest pause during the cut was ${pauseMs} ms.`);
    expect(pauseMs).to.be.below(PAUSE_MAX_MS);
    expect(a.activeTasks).to.have.length(1);
    gateway.upstream.restore();
    await drained;
    await a.event('closed');
    await app.progresses();
    await app.expectExactOutput();
    expectTasksKept();
  },
);

const DISABLED = scenario(
  {
    id: 'drain-disabled',
    title: 'is refused with drain.enable=false',
    options: EOS,
    flags: ['--set', 'drain.enable=false'],
  },
  async (context) => {
    const a = await startPair(context, { stays: true });
    await context.gateway.meter.nextHeartbeat(`${context.app.id}-a`);
    const { isSafe, ms, message, metrics } = await a.terminate();
    expect([isSafe, metrics?.['direct-commits-available']]).to.deep.equal([false, 1]);
    expect(message).to.contain('Set drain.enable to true');
    expect(ms).to.be.below(PROMPT_MS);
    await context.app.progresses();
    expect(a.activeTasks).to.have.length(1);
  },
);

const DOWN = scenario(
  {
    id: 'drain-down',
    title: 'keeps processing until the timeout while Headgate is down',
    options: {},
  },
  async ({ app, gateway, start }) => {
    const drainMs = 20_000;
    await app.feed(4);
    const a = await start('a', { drainMs, stays: true });
    await app.progresses();
    await gateway.kill();
    const { isSafe, ms, message } = await a.terminate();
    expect(isSafe).to.equal(false);
    expect(message).to.contain('The timeout has passed, and Headgate was not answering');
    expect(ms).to.be.within(drainMs, drainMs + PROMPT_MS);
    await app.progresses();
  },
);

/** The state updater calls the listener while it holds the lock that guards its tasks. */
export const BLOCKED_UPDATER = scenario(
  {
    id: 'drain-updater',
    title: 'returns by its timeout while a listener blocks the state updater',
    options: SLOW_FEED,
    open: ({ folder, brokers }) =>
      MeteredGateway.open(folder, ['--upstream', brokers, ...ONE_STANDBY]),
  },
  async (context) => {
    const { app } = context;
    const drainMs = 45_000;
    const a = await startPair(context, { drainMs, stays: true, blocked: 'promotion' });
    await hasStandbys(app);
    await a.event('standby-start');
    await app.close('b');
    await a.event('blocked');
    await app.start('c');
    await app.group('the join of c', ({ members }) => members.length === 2);
    // The thread counts as stuck after 40 s, which must fall within the drain.
    await sleep(10_000);
    const { isSafe, ms, message } = await a.terminate();
    expect(isSafe).to.equal(false);
    expect(message).to.contain('has neither polled nor committed');
    expect(ms).to.be.below(drainMs);
  },
);

const MIXED_LIBRARIES = scenario(
  {
    id: 'drain-mixed',
    title: 'sends idle heartbeats of the same size as the released library, and drains to it',
    options: {},
  },
  async ({ app, gateway: { bootstrap, meter }, start }) => {
    const jar = await releasedLibraryJar();
    const [a, b] = await Promise.all([start('a'), start('b', { jar })]);
    await shared(app, bootstrap);
    // A heartbeat that reports a change is longer than an idle one.
    const idleBytes = async (name: string): Promise<number> => {
      const totals: number[] = [];
      while (totals.length < 6) {
        await meter.nextHeartbeat(`${app.id}-${name}`);
        totals.push(meter.traffic(`${app.id}-${name}`).reduce((sum, { bytes }) => sum + bytes, 0));
      }
      return Math.min(...totals.slice(1).map((total, index) => total - (totals[index] ?? 0)));
    };
    const [current, released] = await Promise.all(['a', 'b'].map(idleBytes));
    console.log(`      An idle heartbeat and its response have ${current} and ${released} bytes.`);
    expect(current).to.equal(released);
    await expectDrained(a);
    await b.waitFor('both tasks', () => b.activeTasks.length === 2);
  },
);

const RELAYED = scenario(
  {
    id: 'drain-relayed',
    title: 'drains through a released instance that relays the heartbeats',
    options: EOS,
  },
  async ({ app: { id, cluster }, start }) => {
    const [current, earlier] = INSTANCE_HOSTS;
    // Otherwise a broker can be advertised on either instance, and a client can bypass the earlier one.
    const settings = [`ha.name=${id}`, `advertised.host=${earlier}`];
    const flags = ['--upstream', cluster.brokers, ...settings.flatMap((entry) => ['--set', entry])];
    const instances = await InstanceSet.create({ flags, hasBalancer: false });
    try {
      await instances.start(current);
      await instances.startReleased(earlier);
      let groupId = `${id}1`;
      while ((await instances.locate(groupId)).owner !== current) groupId += '1';
      const bootstrap = `${earlier}:${instances.bootstrapAddresses[0]?.port}`;
      const app = new DirectApplication(groupId, cluster, { bootstrap, admin: '' }, EOS);
      await app.createTopics();
      await app.feed(4);
      const [a] = await Promise.all([start('a', {}, { app, bootstrap }), app.start('b')]);
      await shared(app, bootstrap);
      await app.progresses();
      const relayed = async () => {
        const metrics = await (await instances.probe(earlier, '/metrics')).text();
        return Number(
          /^headgate_relay_requests_total\{outcome="relayed"\} (\d+)/m.exec(metrics)?.[1],
        );
      };
      const before = await relayed();
      await expectDrained(a);
      expect(await relayed()).to.be.above(before);
      await app.progresses();
      await app.expectExactOutput();
      await app.stop();
    } finally {
      await instances.destroy();
    }
  },
);

function drainsWith(
  fields: Omit<Scenario, 'run' | 'options'>,
  options: () => Promise<ProcessOptions>,
): Scenario {
  return scenario({ ...fields, options: { ...EOS, ...SLOW_FEED } }, async (context) => {
    const a = await startPair(context, await options());
    await expectDrained(a);
    await a.event('closed');
    await context.app.progresses();
    await context.app.expectExactOutput();
  });
}

const RELEASED_SERVER = drainsWith(
  {
    id: 'drain-server',
    title: 'drains on SIGTERM with the released server',
    open: async ({ folder, brokers }) =>
      MeteredGateway.open(folder, ['--upstream', brokers], await releasedMainFile()),
  },
  async () => ({ onSigterm: true }),
);

const RELEASED_LIBRARY = drainsWith(
  { id: 'drain-library', title: 'drains with the released library' },
  async () => ({ jar: await releasedLibraryJar() }),
);

export const LONG_DRAINS = [LARGE_STATE, ALL_AT_ONCE, WITHOUT_BROKERS, DISABLED, DOWN];
export const DRAINS_WITH_RELEASE = [RELEASED_SERVER, RELEASED_LIBRARY, MIXED_LIBRARIES, RELAYED];
