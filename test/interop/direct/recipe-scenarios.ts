/** Scenarios in which the instance `b` replaces the process `a`, which runs the manual's recipe. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type DirectApplication,
  EXACTLY_ONCE,
  type Options,
  SLOW_FEED,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { buildApplication, MavenApplication } from './maven-application.ts';
import { EOS, type Scenario } from './scenarios.ts';

type Context = {
  readonly app: DirectApplication;
  readonly gateway: MeteredGateway;
  readonly a: MavenApplication;
};
type Fields = Omit<Scenario, 'run'> & {
  /** What is written to the input before `a` starts. */
  readonly input: { readonly count: number; readonly keys: number; readonly keyPrefix?: string };
};

const SAFE = 'It is safe to stop';
const STRING_SERDE = 'org.apache.kafka.common.serialization.Serdes$StringSerde';
/** A large task has more changelog records than the acceptable recovery lag. */
const TWO_LARGE_TASKS = { count: 24_000, keys: 24_000 };
const ONE_LARGE_TASK = { count: 12_000, keys: 1 };
const BLOCKED_WARMUPS = {
  blocked: 'standbys',
  config: { 'restore.consumer.max.poll.records': 100 },
};
/** Without the check for stuck threads, only `max.poll.interval.ms` would end the drain. */
const RESUMPTION_MAX_MS = 90_000;
/** As `minReadySeconds` does, this lets the group ask `a` for tasks before its drain begins. */
const READY_MS = 30_000;
/** This outlasts the deadline of a thread without an identity, and the limits for a stuck thread. */
const OUTAGE_MS = 70_000;

function recipe({ input, ...fields }: Fields, test: (context: Context) => Promise<void>): Scenario {
  return {
    ...fields,
    options: { ...SLOW_FEED, ...fields.options },
    async run(app, gateway) {
      const { client, brokers, folder } = app.cluster;
      const jvmOptions = await buildApplication(app.cluster, 'recipe/Recipe.java');
      await app.createTopics();
      await client.call('produce', { topic: app.input, keyPrefix: 'early', now: true, ...input });
      const properties = Object.entries({
        'application.id': app.id,
        'client.id': `${app.id}-a`,
        'state.dir': join(folder, `${app.id}-a`),
        'bootstrap.servers': gateway.proxiedBroker || brokers,
        'headgate.bootstrap.servers': gateway.bootstrap,
        'default.key.serde': STRING_SERDE,
        'default.value.serde': STRING_SERDE,
        // A cache would merge the counts that are checked.
        'statestore.cache.max.bytes': 0,
        ...fields.options.config,
      });
      const options = { shape: 'keyed', in: app.input, out: app.output, ...fields.options };
      const a = new MavenApplication(
        [...jvmOptions, '-Dlog4j2.level=INFO', 'Recipe', JSON.stringify(options)],
        { STREAMS_PROPERTIES: properties.map((entry) => entry.join('=')).join('\n') },
      );
      await a.during(async () => {
        await a.logs('REBALANCING to RUNNING');
        await test({ app, gateway, a });
      });
    },
  };
}

async function awaitState(app: DirectApplication, { count }: Fields['input']): Promise<void> {
  expect((await app.digest(count)).records, 'the output before the drain').to.equal(count);
  await app.feed(4);
  await app.progresses();
}

function update(a: MavenApplication, options: Options): void {
  a.child.stdin.write(`${JSON.stringify(options)}\n`);
}

async function startSuccessor(app: DirectApplication, options: Options = {}): Promise<void> {
  await app.start('b', options);
  await app.group('the join of b', ({ members }) => members.length === 2);
}

/** Sends SIGTERM, and lets the warm-ups catch up only after `meanwhile`. */
async function drainsDespite({ app, a }: Context, meanwhile: () => Promise<void>): Promise<void> {
  await startSuccessor(app, BLOCKED_WARMUPS);
  try {
    a.child.kill('SIGTERM');
    await a.logs('Draining on SIGTERM');
    await meanwhile();
    expect(a.log).not.to.contain('] The drain ');
  } finally {
    await app.update('b', { blocked: '' });
  }
  expect(await a.drainResult(app.id)).to.contain(SAFE);
  await app.progresses();
  await app.expectExactOutput();
}

export const OTHER_HOOKS = recipe(
  {
    id: 'recipe-hooks',
    title: 'keeps Log4j 2 and a pool open during the drain, and exits with 143',
    options: {},
    input: TWO_LARGE_TASKS,
  },
  async (context) => {
    const { app, a } = context;
    await awaitState(app, TWO_LARGE_TASKS);
    await drainsDespite(context, async () => {
      const records = { keyPrefix: 'logged', count: 10, perSecond: 1, now: true };
      await app.cluster.client.call('produce', { topic: app.input, ...records });
      for (let index = 0; index < records.count; index++)
        await a.logs(`The pool has handled logged${index}`);
    });
    await a.logs('The pool is closed', a.log.indexOf(SAFE));
  },
);

export const NO_DRAIN_SECONDS: Scenario = {
  id: 'recipe-unset',
  title: 'exits at startup without DRAIN_SECONDS, and names that variable',
  options: {},
  async run(app, gateway) {
    const jvmOptions = await buildApplication(app.cluster, 'recipe/Recipe.java');
    const properties = [
      `application.id=${app.id}`,
      `state.dir=${join(app.cluster.folder, app.id)}`,
      `bootstrap.servers=${app.cluster.brokers}`,
      `headgate.bootstrap.servers=${gateway.bootstrap}`,
    ];
    const a = new MavenApplication([...jvmOptions, 'Recipe', '{"shape":"keyed"}'], {
      STREAMS_PROPERTIES: properties.join('\n'),
      DRAIN_SECONDS: undefined,
    });
    await a.during(async () => {
      expect(await a.exitCode()).to.equal(1);
      expect(a.log).to.contain('Set DRAIN_SECONDS');
    });
  },
};

const PUNCTUATION = recipe(
  {
    id: 'recipe-punctuation',
    title: 'outlasts a punctuation of 60 s on a thread with stateless, small and large tasks',
    options: { shape: 'count' },
    input: ONE_LARGE_TASK,
  },
  async (context) => {
    const { app, a } = context;
    await awaitState(app, ONE_LARGE_TASK);
    update(a, { punctuationMs: 60_000 });
    await a.logs('The punctuation has begun');
    await drainsDespite(context, () => a.logs('The punctuation has ended'));
  },
);

/** The first poll returns the whole backlog. The tasks are small, so only the thread's activity keeps the drain going. */
function backlog(id: string, guarantee: string, options: Options): Scenario {
  return recipe(
    {
      id,
      title: `finishes with a backlog that delays the polls of an ${guarantee} thread for 90 s`,
      options: { ...options, slowMs: 400 },
      input: { count: 280, keys: 1, keyPrefix: 'logged' },
    },
    async ({ app, a }) => {
      await a.logs('The pool has handled');
      await startSuccessor(app, { slowMs: 0 });
      a.child.kill('SIGTERM');
      const result = await a.drainResult(app.id);
      expect(result).to.contain(SAFE);
      expect(Number(/after (\d+) ms/.exec(result)?.[1]), 'the delay').to.be.above(90_000);
      await app.expectExactOutput();
    },
  );
}

/** Under a light load, a thread's batches grow. It then processes a whole backlog without a commit. */
const LONG_BATCH = recipe(
  {
    id: 'recipe-batch',
    title: 'finishes with a single batch that delays polls for 90 s, and commits for a minute',
    // Each punctuation would halve the batch size.
    options: { punctuates: false },
    input: { count: 1, keys: 1 },
  },
  async ({ app, a }) => {
    const produce = (records: object) =>
      app.cluster.client.call('produce', { topic: app.input, keys: 1, now: true, ...records });
    await produce({ count: 400, perSecond: 20 });
    await app.expectExactOutput();
    update(a, { slowMs: 7_000 });
    await sleep(1_000);
    await produce({ count: 16, keyPrefix: 'logged' });
    await a.logs('The pool has handled');
    await startSuccessor(app);
    a.child.kill('SIGTERM');
    const committed = () => app.cluster.client.call('offsets', { group: app.id, kind: 'consumer' });
    await sleep(15_000);
    const before = await committed();
    await sleep(60_000);
    expect(await committed(), 'the commits during the batch').to.deep.equal(before);
    const result = await a.drainResult(app.id);
    expect(result).to.contain(SAFE);
    expect(Number(/after (\d+) ms/.exec(result)?.[1]), 'the delay').to.be.above(90_000);
    await app.expectExactOutput();
  },
);

function stuck(fields: Omit<Fields, 'input'>, fail: (context: Context) => void): Scenario {
  return recipe({ ...fields, input: TWO_LARGE_TASKS }, async (context) => {
    const { app, a } = context;
    await awaitState(app, TWO_LARGE_TASKS);
    const healthyAtMs = Date.now();
    await app.progresses();
    fail(context);
    await startSuccessor(app);
    await sleep(READY_MS);
    const stoppedAtMs = Date.now();
    a.child.kill('SIGTERM');
    expect(await a.drainResult(app.id)).to.contain('has neither polled nor committed');
    await app.progresses();
    const resumptionMs = Date.now() - stoppedAtMs;
    const pauseMs = Math.max(...(await app.gaps(healthyAtMs)).map(({ ms }) => ms));
    console.log(
      `      ${app.id} resumed ${resumptionMs} ms after SIGTERM, and paused for ${pauseMs} ms.`,
    );
    expect(resumptionMs).to.be.below(RESUMPTION_MAX_MS);
    if (fields.options.config === EXACTLY_ONCE) await app.expectExactOutput();
  });
}

function hung(id: string, what: string, options: Options): Scenario {
  const title = `replaces ${what} whose thread hangs in a record`;
  return stuck({ id, title, options }, ({ a }) => update(a, { blocked: 'processor' }));
}

function cutOff(
  id: string,
  what: string,
  options: Options,
  how: 'cutOff' | 'silence' = 'cutOff',
): Scenario {
  return stuck(
    {
      id,
      title: `replaces ${what} ${how === 'cutOff' ? 'that reaches no broker' : 'whose brokers fall silent'}`,
      options,
      open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, []),
    },
    ({ gateway }) => gateway.upstream[how](`${id}-a`),
  );
}

const ALREADY_REMOVED = recipe(
  {
    id: 'recipe-removed',
    title: 'ends the drain of an instance that reaches no broker, and has been removed for that',
    // This leaves offsets for the revocation to commit, whose timeout stops the heartbeats.
    options: { config: { 'commit.interval.ms': 600_000 } },
    input: { count: 1, keys: 1 },
    open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, []),
  },
  async ({ app, gateway, a }) => {
    await app.feed(4);
    await app.progresses();
    // The records must have been acknowledged, or the thread would wait in its flush instead.
    await app.expectExactOutput();
    gateway.upstream.cutOff(`${app.id}-a`);
    await app.feed(4);
    await startSuccessor(app);
    await app.progresses();
    a.child.kill('SIGTERM');
    expect(await a.drainResult(app.id)).to.contain('has reached no broker');
  },
);

/** Without an identity, the thread waits for Headgate in a commit, and then drops its tasks. */
function outage(id: string, guarantee: string, isLending: boolean, options: Options): Scenario {
  return recipe(
    {
      id,
      title: `continues the drain of ${guarantee} instance ${isLending ? 'with' : 'without'} an identity after an outage of 70 s`,
      options,
      flags: ['--set', `gateway.direct.commits.enable=${isLending}`],
      input: TWO_LARGE_TASKS,
    },
    async (context) => {
      const { app, gateway, a } = context;
      await awaitState(app, TWO_LARGE_TASKS);
      await startSuccessor(app, BLOCKED_WARMUPS);
      try {
        a.child.kill('SIGTERM');
        await app.group('the drain', ({ members }) => members.some(({ draining }) => draining));
        await gateway.kill();
        await sleep(OUTAGE_MS);
        expect(a.log).not.to.contain('] The drain ');
        await gateway.start();
      } finally {
        await app.update('b', { blocked: '' });
      }
      expect(await a.drainResult(app.id)).to.contain(SAFE);
      await app.progresses();
      // A thread that drops its tasks repeats the records since its last commit.
      if (isLending || options === EOS) await app.expectExactOutput();
    },
  );
}

export const SLOW_THREADS: readonly Scenario[] = [
  PUNCTUATION,
  LONG_BATCH,
  backlog('recipe-backlog', 'at-least-once', {}),
  backlog('recipe-backlog-eos', 'exactly-once', EOS),
];
export const STUCK_THREADS: readonly Scenario[] = [
  hung('recipe-hung', 'an instance with stateless and large tasks', { shape: 'count' }),
  hung('recipe-hung-eos', 'an exactly-once instance', { config: EXACTLY_ONCE }),
  cutOff('recipe-cut', 'an instance', {}),
  ALREADY_REMOVED,
  cutOff('recipe-cut-eos', 'an exactly-once instance', { config: EXACTLY_ONCE }),
  cutOff('recipe-silent', 'an instance', {}, 'silence'),
  cutOff('recipe-silent-eos', 'an exactly-once instance', { config: EXACTLY_ONCE }, 'silence'),
];
export const OUTAGES: readonly Scenario[] = [true, false].flatMap((isLending) => [
  outage(`recipe-outage-${isLending}`, 'an at-least-once', isLending, {}),
  outage(`recipe-outage-eos-${isLending}`, 'an exactly-once', isLending, EOS),
]);
