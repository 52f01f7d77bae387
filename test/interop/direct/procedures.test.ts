/** Follows the manual's procedures for changed topologies, and the advice of errors and findings. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type Coordinator,
  type DirectApplication,
  type Options,
  PARTITIONS,
} from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { NEW_SAMPLE_MS, Operator } from './operator.ts';
import { Rollout } from './rollout.ts';
import { defineScenarios, EOS, type Scenario } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

const RATE = 2;

type Steps = (app: DirectApplication, operator: Operator, gateway: Coordinator) => Promise<void>;

/** Starts the instances `a` and `b` of `DslCatalogue.java`, with a steady input, before the steps. */
function procedure(id: string, title: string, first: Options, steps: Steps): Scenario {
  const [in2, out2] = [`${id}-in2`, `${id}-out2`];
  return {
    id,
    title,
    options: { ...EOS, shape: 'dsl', in2, out2, ...first },
    async run(app, gateway) {
      const operator = new Operator(app, gateway);
      const topics = { [in2]: PARTITIONS, [out2]: PARTITIONS };
      await app.cluster.client.call('createTopics', { topics });
      await app.cluster.client.call('produce', { topic: in2, count: 50, keys: 50, now: true });
      await app.createTopics();
      await operator.start(['a', 'b'], 0);
      await resumeInput(app);
      await steps(app, operator, gateway);
    },
  };
}

async function resumeInput(app: DirectApplication): Promise<void> {
  await app.feed(RATE);
  await app.progresses();
}

const GLOBAL_TABLE = procedure(
  'full-stop',
  'replaces a table with a global table in a full stop, despite a backlog in the repartition topic',
  { base: 'copy', edits: ['table-join'] },
  async (app, operator) => {
    const { members } = await app.settled(2);
    const writer = members.find(({ assigned }) => assigned.active.includes('0_0'));
    const paused = writer?.clientId.startsWith(`${app.id}-a-`) ? 'b' : 'a';
    await app.update(paused, { paused: true });
    await operator.sees(['lag', app.id, '--by', 'partition'], /-repartition .* \d{3,}$/m);
    await operator.endInput();
    await app.update(paused, { paused: false });
    await operator.stopInputAndWait();
    await operator.stopAll();
    operator.deleteLocalState('a', 'b');
    await operator.start(['a', 'b'], 0, { edits: ['global-join'] });
    await resumeInput(app);
    await operator.sees(['why', app.id, '--steps'], /abandons the repartition topic/);
    await operator.expectEveryRecord();
  },
);

const PREPENDED_PIPELINE = procedure(
  'prepended',
  'prepends a pipeline in a full stop, and keeps the counts',
  { base: 'count' },
  async (app, operator) => {
    await operator.sees(['topology', app.id], /counts/);
    await operator.stopAll();
    operator.deleteLocalState('a', 'b');
    await operator.start(['a', 'b'], 0, { edits: ['prepended'] });
    await app.progresses();
    await app.expectExactOutput();
  },
);

const WITHDRAWN_CANARY = procedure(
  'withdrawn',
  'rolls back a canary that added a repartition topic, and deletes that topic',
  { base: 'copy' },
  async (app, operator) => {
    await operator.start(['c'], 1, { edits: ['table-join'] });
    await operator.stop('a');
    await app.settled(2);
    await app.progresses();
    await operator.stopInputAndWait();
    expect(await operator.sees(['describe', app.id], /to upgrade/)).not.to.match(/not read/);
    await operator.stop('c');
    await resumeInput(app);
    const topic = `${app.id}-customer-repartition`;
    await operator.sees(['describe', app.id], new RegExp(`unread records in .*${topic}`));
    await app.cluster.client.call('deleteTopics', { topics: [topic] });
    await operator.start(['a'], 0);
    await app.progresses();
    await operator.sees(['describe', app.id], /^Healthy: /m);
    await operator.expectEveryRecord();
  },
);

const UNREAD_TOPIC = procedure(
  'unread',
  'undoes half a rollout whose repartition topic has records that nobody reads',
  { base: 'copy', edits: ['appended-copy'] },
  async (app, operator) => {
    const joining = { edits: ['table-join'] };
    await operator.start(['c'], 1, joining);
    await operator.stop('a');
    await app.settled(2);
    await operator.sees(['lag', app.id], /nobody reads/);
    const inputs = await operator.endInput();
    await sleep(NEW_SAMPLE_MS);
    expect(await operator.sees(['lag', app.id], /nobody reads|is idle/)).not.to.match(/is idle/);
    expect((await app.digest()).records).to.be.below(inputs);
    await operator.stop('b');
    await operator.stopInputAndWait();
    await operator.stopAll();
    await operator.start(['a', 'b'], 0);
    await resumeInput(app);
    await operator.expectEveryRecord();
  },
);

const SHIFTED_FIX = procedure(
  'shifted-fix',
  "refuses a canary's fix that shifts the name of its table, and rolls out the former name",
  { base: 'copy', named: false },
  async (app, operator, gateway) => {
    const canary = { edits: ['lookup'] };
    await operator.start(['c'], 1, canary);
    await operator.stop('a');
    await app.settled(2);
    await app.progresses();
    await operator.stop('c');
    await operator.sees(['why', app.id, '--steps'], /returned from topology epoch 1 to 0/);
    const options = { shape: 'dsl', base: 'copy', named: false, edits: ['filter', 'lookup'] };
    expect(await new Rollout(app, gateway).failureOf({ epoch: 1, options })).to.match(
      /drops the store of .*STATE-STORE.* and adds one, which would start empty/,
    );
    await operator.start(['c'], 1, canary);
    await operator.stop('b');
    await app.settled(1);
    await app.progresses();
    await operator.expectEveryRecord();
  },
);

const KEPT_DISK = procedure(
  'kept-disk',
  'rolls back an instance with a global table on its disk, without the added task directories',
  { base: 'count', edits: ['first-global'] },
  async (app, operator) => {
    await operator.stop('b');
    await operator.start(['b'], 1, { edits: ['first-global', 'two-groupings'] });
    await app.progresses();
    await operator.stopInputAndWait();
    await operator.stop('b');
    // A failed start can leave its stores locked in the shared JVM, so it gets a copy of the disk.
    operator.copyLocalState('b', 'copy');
    expect(await operator.start(['copy'], 0).catch(String)).to.match(
      /re-initialised with different task/,
    );
    await operator.stop('copy');
    expect(operator.deleteTaskDirectories('b', 2)).to.include('2_0');
    await operator.start(['b'], 0);
    await resumeInput(app);
    await app.expectExactOutput();
  },
);

const NEXT_EPOCH = procedure(
  'next-epoch',
  'undoes a completed rollout that renamed a store after accept-loss, with the next epoch',
  { base: 'count' },
  async (app, operator) => {
    const acceptance = ['accept-loss', app.id, '--topic', `${app.id}-counts-changelog`];
    await operator.sees([...acceptance, '--execute'], /Accepted the loss/);
    await operator.start(['c'], 1, { storeName: 'renamed' });
    await operator.stop('a', 'b');
    await app.settled(1);
    await app.progresses();
    await operator.start(['a'], 2);
    await operator.stop('c');
    await app.settled(1);
    await app.progresses();
    await operator.expectEveryRecord();
  },
);

const PARTITION_COUNT = procedure(
  'count',
  'raises the partition count of a repartition topic, and lowers it with a reset',
  { base: 'count', edits: ['repartition'], partitions: 2 },
  async (app, operator) => {
    await operator.stopInputAndWait();
    await operator.stopAll();
    for (const name of ['spread-repartition', 'counts-changelog'])
      await app.cluster.client.call('addPartitions', { topic: `${app.id}-${name}`, count: 3 });
    await operator.start(['a', 'b'], 0, { partitions: 3 });
    await resumeInput(app);
    await operator.expectEveryRecord();

    await operator.stopAll();
    await operator.reset();
    operator.deleteLocalState('a', 'b');
    await operator.start(['a', 'b'], 0);
    const inputs = await operator.endInput();
    const { records, keys } = await app.digest(2 * inputs);
    const counted = Object.values(keys).reduce((sum, { last }) => sum + Number(last), 0);
    expect({ records, counted }).to.deep.equal({ records: 2 * inputs, counted: inputs });
  },
);

const LEFTOVER_TOPIC = procedure(
  'leftover',
  'rolls out another partition count after the deletion of the topic that the error names',
  { base: 'copy' },
  async (app, operator, gateway) => {
    const narrow = { base: 'copy', edits: ['repartition'], partitions: 2 };
    const wide = { ...narrow, partitions: 3 };
    const topic = `${app.id}-spread-repartition`;
    await operator.start(['c'], 1, narrow);
    await operator.stop('a');
    await app.settled(2);
    await app.progresses();
    await operator.stopInputAndWait();
    await operator.stop('c');
    await resumeInput(app);
    await operator.sees(['describe', app.id], /withdrawn topology/);
    const options = { ...wide, shape: 'dsl' };
    const failure = await new Rollout(app, gateway).failureOf({ epoch: 1, options });
    expect(failure).to.contain(`No running member uses ${topic}.`);
    await operator.sees(['offsets', app.id], new RegExp(topic));
    await app.cluster.client.call('deleteTopics', { topics: [topic] });
    await operator.start(['c'], 1, wide);
    await operator.stop('b');
    await app.settled(1);
    await app.progresses();
    await operator.expectEveryRecord();
  },
);

const BLOCKED_RETURN = procedure(
  'blocked',
  'deploys the old version with the next epoch when a deleted changelog prevents the return',
  { base: 'count', edits: ['appended'] },
  async (app, operator) => {
    await operator.start(['c'], 1, { edits: [] });
    await app.cluster.client.call('deleteTopics', { topics: [`${app.id}-second-changelog`] });
    // Headgate must have noticed the deletion before the last new member leaves.
    await sleep(15_000);
    await operator.stop('c');
    await operator.sees(['describe', app.id], /cannot return.*old version with topology.epoch=2/s);
    await operator.start(['d'], 2);
    await operator.stop('a', 'b');
    await operator.start(['a'], 2);
    await app.progresses();
    await app.expectExactOutput();
  },
);

extendedSuite("the manual's procedures for changed topologies", () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios(
    [
      GLOBAL_TABLE,
      PREPENDED_PIPELINE,
      WITHDRAWN_CANARY,
      UNREAD_TOPIC,
      SHIFTED_FIX,
      KEPT_DISK,
      NEXT_EPOCH,
      PARTITION_COUNT,
      LEFTOVER_TOPIC,
      BLOCKED_RETURN,
    ],
    () => cluster(),
  );
});
