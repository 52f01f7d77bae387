import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { LagResponse } from '../../../src/lag/types.ts';
import { expectUnknownLag } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { type Application, EXACTLY_ONCE } from './application.ts';
import type { Scenario } from './scenarios.ts';

/** Nearly every write starts a segment, so that the cleaner can compact the earlier ones. */
export const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': 1,
  'min.cleanable.dirty.ratio': 0,
};
const FAST_COMMITS = { 'commit.interval.ms': 100 };

const isCommitted = ({ total }: LagResponse) => total.records === 0;

/** Waits until compaction has left `records` records, including aborted ones. */
async function compacted(app: Application, topic: string, records: number): Promise<void> {
  const read = { topic, isolation: 'read_uncommitted', atLeast: records, brief: true };
  const isCompacted = async () =>
    ((await app.rig.client.call('digest', read)) as { records: number }).records === records;
  await waitFor(`the compaction of ${topic}`, isCompacted, {
    timeoutMs: 120_000,
    pause: () => sleep(3_000),
  });
}

/** Waits for a sample that began after this call. The next one may have begun before it. */
async function freshSample(app: Application): Promise<LagResponse> {
  let sinceMs = Date.now();
  const next = () => app.lag('a sample', ({ measuredAtMs }) => (measuredAtMs ?? 0) > sinceMs);
  sinceMs = (await next()).measuredAtMs ?? sinceMs;
  return next();
}

/** Runs an idle application whose input ends with offsets that it never processes. */
function idleBehind(
  id: string,
  obstacle: string,
  prepare: (app: Application) => Promise<void>,
): Scenario {
  return {
    id,
    title: `calls a task idle behind ${obstacle}`,
    async run(app) {
      await prepare(app);
      await app.staysHealthyForNoticePeriod();
      const { tasks } = await app.lag('the tasks', () => true);
      expect(tasks.map(({ progress }) => progress)).to.deep.equal(['idle']);
      app.timings.push(`the lag stayed at ${tasks[0]?.records}`);
    },
  };
}

/** Starts an application and lets it commit its first records. */
async function commitFirstRecords(app: Application, config: object, topicConfig = {}) {
  await app.createTopics(undefined, topicConfig);
  await app.produce(10);
  await app.start('a', { config });
  await app.lag('the commit', isCommitted);
}

export const LAG_SCENARIOS: readonly Scenario[] = [
  {
    id: 'compared',
    title: 'gives each partition the lag that kafka-streams-groups prints',
    async run(app) {
      const table = `${app.id}-table`;
      await app.createTopics({ [app.input]: 3, [app.output]: 1 });
      await app.createTopics({ [table]: 3 }, COMPACTED);
      await app.produce(10, { partition: 0, transaction: app.id });
      await app.produce(10, { partition: 1, transaction: app.id });
      await app.produce(10, { partition: 0, topic: table, keys: 5 });
      await app.start('a', { shape: 'join', in2: table, config: EXACTLY_ONCE });
      await app.lag('the commits', ({ tasks }) => {
        const partitions = tasks.flatMap((task) => task.partitions);
        return (
          partitions.filter(({ committedOffset }) => (committedOffset ?? 0) >= 10).length === 3
        );
      });
      await app.update('a', { blocked: 'processor' });
      await app.produce(20, { partition: 0, transaction: app.id });
      await app.isBlocked();
      await app.produce(30, { partition: 1, transaction: app.id, abort: true });
      await app.produce(7, { partition: 1, transaction: `${app.id}-open`, open: true });
      await app.produce(40, { partition: 2, transaction: app.id });
      await app.produce(50, { partition: 0, topic: table, keys: 5 });
      await app.produce(1, { partition: 0, topic: table, key: 'last' });
      await app.produce(3, { partition: 1, topic: table });
      await compacted(app, table, 5 + 1 + 3);

      const flags = ['--describe', '--group', app.id, '--offsets', '--verbose'];
      const printed = (await app.tool('kafka-streams-groups', ...flags))
        .split('\n')
        .map((line) => line.trim().split(/ +/))
        .filter(([group]) => group === app.id)
        .map(([, topic, partition, committed, , end, lag]) => [
          topic,
          partition,
          committed,
          end,
          lag,
        ]);
      const { tasks, total, uncommittedPartitions } = await freshSample(app);
      const sampled = tasks
        .flatMap(({ partitions }) => partitions)
        .map((p) => [p.topic, p.partition, p.committedOffset ?? '-', p.endOffset, p.records])
        .map((row) => row.map(String));
      app.timings.push(...printed.map((row) => row.join(' ')).sort());
      expect(printed).to.have.length(6);
      expect(sampled).to.have.deep.members(printed);
      expect(total.records).to.equal(printed.reduce((sum, row) => sum + Number(row[4]), 0));
      expect(total.records).to.be.at.least(20 + 30 + 7 + 40 + 50 + 1 + 3);
      expect(uncommittedPartitions).to.equal(3);
    },
  },
  idleBehind('markers', 'a transaction marker', async (app) => {
    await commitFirstRecords(app, FAST_COMMITS);
    await app.produce(5, { transaction: app.id });
  }),
  idleBehind('aborted', 'an aborted transaction', async (app) => {
    await commitFirstRecords(app, EXACTLY_ONCE);
    await app.close('a');
    await app.produce(500, { transaction: app.id, abort: true });
    await app.start('a', { config: EXACTLY_ONCE });
    await app.running();
  }),
  idleBehind('gap', 'records that compaction has removed', async (app) => {
    await commitFirstRecords(app, FAST_COMMITS, COMPACTED);
    await app.close('a');
    await app.produce(500, { transaction: app.id, abort: true });
    await compacted(app, app.input, 10);
    await app.start('a');
    await app.running();
  }),
  {
    id: 'reset',
    title:
      'has no finding for a closed application, and no negative rate after its offsets are reset',
    async run(app) {
      await app.createTopics();
      await app.produce(1_000);
      await app.start('a', { config: EXACTLY_ONCE });
      await app.lag('the commit', isCommitted);
      await app.close('a');
      const { diagnosis } = await app.overview('no members', ({ members }) => members === 0);
      expect(diagnosis).to.deep.include({ severity: 'ok', findings: [] });
      expect(diagnosis.headline).to.match(/reset-a.* left/);
      const flags = ['--all-input-topics', '--to-earliest', '--execute'];
      await app.tool('kafka-streams-groups', '--reset-offsets', '--group', app.id, ...flags);
      await app.lag('the reset', ({ total }) => total.records === 1_000);
      await app.start('a', { config: EXACTLY_ONCE });
      await app.lag('the second commit', isCommitted);
    },
  },
  {
    id: 'deleted',
    title: 'shows the lag of a deleted topic as unknown, until the topic is created again',
    async run(app) {
      await commitFirstRecords(app, EXACTLY_ONCE);
      await app.rig.client.call('deleteTopics', { topics: [app.input] });
      const lag = await app.lag('an unknown lag', ({ total }) => total.records === null);
      app.timings.push(`unknown, because ${lag.total.unknownReason}`);
      expectUnknownLag(lag, /deleted-in/);
      expectUnknownLag(await freshSample(app), /deleted-in/);
      await app.close('a');
      await app.createTopics({ [app.input]: 1 });
      await app.produce(3);
      await app.lag('the new records', ({ total }) => total.records === 3);
    },
  },
];
