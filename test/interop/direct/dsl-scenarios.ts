/** Scenarios in which a running application of `DslCatalogue.java` gets an everyday change. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Diagnosis } from '../../../src/admin/api/types.ts';
import type {
  Coordinator,
  DirectApplication,
  Options,
} from '../../support/direct/direct-application.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Rollout, TASKS, THREADS, type Version, WAIT } from './rollout.ts';
import type { Scenario } from './scenarios.ts';
import { EXACT, STANDBYS, watchGroup } from './topology-scenarios.ts';

const AT_LEAST_ONCE: Options = {
  threads: THREADS,
  tasks: TASKS,
  config: { 'commit.interval.ms': 1_000 },
};
const DROPS_TOPIC =
  /drops a repartition topic.*Keep that topic.*stop the input, wait until .* is idle/;

type ByKey = Record<string, number>;
type Digest = Awaited<ReturnType<DirectApplication['digest']>>;
type Running = {
  readonly app: DirectApplication;
  readonly gateway: Coordinator;
  readonly rollout: Rollout;
  /** The options of the first version. */
  readonly options: Options;
};

/** Starts two instances of the first version, with a steady input, before the scenario's steps. */
function scenario(
  id: string,
  title: string,
  first: Options,
  steps: (running: Running) => Promise<void>,
): Scenario {
  const options: Options = { shape: 'dsl', right: `${id}-right`, ...first };
  return {
    id,
    title,
    options,
    flags: STANDBYS,
    async run(app, gateway) {
      const rollout = new Rollout(app, gateway);
      await rollout.createSecondTopics();
      if (options['base'] === 'windows') await createRightSide(app);
      await rollout.begin();
      await steps({ app, gateway, rollout, options });
    },
  };
}

/** Writes one record for each key to the partition of its input, so that each input has one match. */
async function createRightSide({ id, cluster: { client } }: DirectApplication): Promise<void> {
  const topic = `${id}-right`;
  await client.call('createTopics', { topics: { [topic]: TASKS } });
  await client.call('feed', { topic, perTick: 50, tickMs: 3_600_000, partitions: TASKS });
}

async function findingsOf({ app, gateway }: Running): Promise<Diagnosis['findings']> {
  const url = `http://${gateway.admin}/api/group?group=${app.id}`;
  const response = await waitForResponse<{ diagnosis: Diagnosis }>('a diagnosis', url, () => true);
  return response.diagnosis.findings;
}

async function rollOut({ rollout }: Running, version: Version): Promise<void> {
  for (const _ of [0, 1]) await rollout.replaceOldest(version);
}

/** Expects that only the new instance stops, and that nothing advises a change to a topic in use. */
async function expectRefusal(running: Running, version: Version, error: RegExp): Promise<void> {
  const { app, rollout } = running;
  const expectUndisturbed = await watchGroup(app, rollout);
  // An instance that is expected to stop does not inherit the options of the application.
  const options = { ...running.options, ...version.options };
  const failure = await rollout.failureOf({ ...version, options });
  expect(failure).to.match(error);
  const advice = (await findingsOf(running)).map(({ advice }) => advice);
  const whileRunning = [failure, ...advice].join('\n');
  expect(whileRunning).not.to.match(/\b(correct|delete|increase)\b/i);
  await expectUndisturbed();
}

/** Runs a subcommand of `headgate groups`, whose request can time out beside the other scenarios. */
function runGroups({ app, gateway }: Running, ...args: readonly string[]): Promise<string> {
  let errors = '';
  const run = async () => {
    const command = new HeadgateProcess(['groups', ...args, app.id, '--admin', gateway.admin]);
    const status = await command.exited;
    errors = command.err.join('\n');
    return status === 0 ? command.out.join('\n') : undefined;
  };
  return waitFor(`groups ${args[0]}`, run, { ...WAIT, details: () => errors });
}

function byKey({ keys }: Digest, read: (key: Digest['keys'][string]) => number): ByKey {
  return Object.fromEntries(Object.entries(keys).map(([key, value]) => [key, read(value)]));
}

/**
 * Ends the input, and compares each key's number of input records with its number of output records
 * or its last count. Under at-least-once, the output may exceed the input.
 */
async function expectOutput(
  app: DirectApplication,
  measure: 'records' | 'last count',
  { inputs = [app.input], mayRepeat = false } = {},
): Promise<Digest> {
  await app.feed(0);
  await sleep(1_000);
  const expected: ByKey = {};
  for (const topic of inputs) {
    const ends = (await app.cluster.client.call('endOffsets', { topic })) as number[];
    const fields = { topic, atLeast: ends.reduce((sum, end) => sum + end), timeoutMs: 100_000 };
    const { keys } = (await app.cluster.client.call('digest', fields)) as Digest;
    for (const [key, { n }] of Object.entries(keys)) expected[key] = (expected[key] ?? 0) + n;
  }
  expect(Object.keys(expected)).to.have.length(50);
  let found: ByKey = {};
  const isComplete = async () => {
    const output = await app.digest();
    found = byKey(output, ({ n, last }) => (measure === 'records' ? n : Number(last)));
    const lacksNone = Object.entries(expected).every(([key, n]) => (found[key] ?? 0) >= n);
    return lacksNone ? output : undefined;
  };
  const details = () => JSON.stringify({ expected, found });
  const output = await waitFor(`the output of ${app.id}`, isComplete, { ...WAIT, details });
  if (!mayRepeat) expect(found).to.deep.equal(expected);
  return output;
}

const GLOBAL_TABLE = scenario(
  'global',
  'stops only the instance that replaces a table join with a global table',
  { ...EXACT, base: 'copy', edits: ['table-join'] },
  async (running) => {
    await expectRefusal(running, { epoch: 1, options: { edits: ['global-join'] } }, DROPS_TOPIC);
    await expectOutput(running.app, 'records');
  },
);

const UNDONE_JOIN = scenario(
  'undo',
  'stops only the instance that undoes an added join with the next epoch, and rolls the join out',
  { ...EXACT, base: 'copy' },
  async (running) => {
    const joining = { epoch: 1, options: { edits: ['table-join'] } };
    await running.rollout.replaceOldest(joining);
    await expectRefusal(running, { epoch: 2 }, DROPS_TOPIC);
    await running.rollout.replaceOldest(joining);
    await expectOutput(running.app, 'records');
  },
);

const WIDER_REPARTITION = scenario(
  'width',
  'stops only the instance that changes the partition count of a repartition topic',
  { ...EXACT, base: 'count', edits: ['repartition'], partitions: TASKS },
  async (running) => {
    await expectRefusal(
      running,
      { epoch: 1, options: { partitions: 2 * TASKS } },
      /has 4 partitions, expected 8.*Do not change a topic that is in use/,
    );
    await running.app.expectExactOutput();
  },
);

const SHIFTED_STORE = scenario(
  'shifted',
  'refuses a filter before an unnamed count, and rolls it out after the remedy in the error',
  { ...EXACT, base: 'count', named: false },
  async (running) => {
    const options = { edits: ['filter'] };
    await expectRefusal(
      running,
      { epoch: 1, options },
      /Give the store its former generated name.*Materialized\.as.*headgate groups topology/,
    );
    const shown = await runGroups(running, 'topology');
    const [storeName] = /KSTREAM-AGGREGATE-STATE-STORE-\d+/.exec(shown) ?? expect.fail(shown);
    await rollOut(running, { epoch: 1, options: { ...options, storeName } });
    await running.app.expectExactOutput();
  },
);

const FIRST_NAME = scenario(
  'first-name',
  "refuses a store's first name, and loses no record under at-least-once after accept-loss",
  { ...AT_LEAST_ONCE, base: 'count', named: false },
  async (running) => {
    const { app } = running;
    const version = { epoch: 1, options: { storeName: 'counts' } };
    await expectRefusal(running, version, /drops the store of .*STATE-STORE-\d+-changelog/);
    await runGroups(running, 'accept-loss', '--execute');
    await rollOut(running, version);
    const { keys } = await expectOutput(app, 'records', { mayRepeat: true });
    const restarted = Object.values(keys).filter(({ n, last }) => Number(last) < n);
    expect(restarted).not.to.have.length(0);
  },
);

const MERGED_INPUT = scenario(
  'merge',
  'rolls out a merged input, and loses no record of either under at-least-once',
  { ...AT_LEAST_ONCE, base: 'copy', named: false },
  async (running) => {
    const { app, rollout } = running;
    await rollOut(running, { epoch: 1, options: { edits: ['merge'] } });
    const inputs = [app.input, rollout.secondInput];
    await expectOutput(app, 'records', { inputs, mayRepeat: true });
  },
);

const LAST_PIPELINE = scenario(
  'pipeline',
  'rolls out a last unnamed count, and keeps the counts under at-least-once',
  { ...AT_LEAST_ONCE, base: 'count', named: false },
  async (running) => {
    await rollOut(running, { epoch: 1, options: { edits: ['appended'] } });
    await running.rollout.expectSecondOutput();
    await expectOutput(running.app, 'last count', { mayRepeat: true });
  },
);

const FOREIGN_KEY_JOIN = scenario(
  'foreign-key',
  'rolls out a foreign-key join behind a count, whose last results are exact',
  { ...EXACT, base: 'count' },
  async (running) => {
    await rollOut(running, { epoch: 1, options: { edits: ['foreign-key-join'] } });
    // The join drops a result whose left side has changed in the meantime.
    await expectOutput(running.app, 'last count');
  },
);

const OPTIMIZATION = scenario(
  'optimize',
  'rolls out the reuse of a source topic as a changelog, with exact output',
  { ...EXACT, base: 'count', edits: ['lookup'] },
  async (running) => {
    const options = { config: { 'topology.optimization': 'all' } };
    await rollOut(running, { epoch: 1, options });
    await running.app.expectExactOutput();
  },
);

const SAME_EPOCH = scenario(
  'same-epoch',
  'rolls out a filter before a named join and windowed count without a new epoch',
  { ...EXACT, base: 'windows' },
  async (running) => {
    await rollOut(running, { epoch: 0, options: { edits: ['filter'] } });
    await expectOutput(running.app, 'records');
  },
);

export const ON_KAFKA_4: readonly Scenario[] = [
  UNDONE_JOIN,
  MERGED_INPUT,
  LAST_PIPELINE,
  OPTIMIZATION,
];
export const ON_KAFKA_3: readonly Scenario[] = [
  GLOBAL_TABLE,
  WIDER_REPARTITION,
  SHIFTED_STORE,
  FIRST_NAME,
  FOREIGN_KEY_JOIN,
  SAME_EPOCH,
];
