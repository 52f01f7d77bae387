/** Scenarios in which the topics that match a pattern appear and disappear. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DirectApplication } from '../../../support/direct/direct-application.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { EOS, type Scenario } from '../scenarios.ts';
import { besideClassic, GUARANTEES, isRunning, Matches, patternOptions, WAIT } from './matches.ts';

const MINUTE_MS = 60_000;
const QUICK_HEARTBEATS = [
  ...['--set', 'group.streams.min.heartbeat.interval.ms=1000'],
  ...['--set', 'group.streams.heartbeat.interval.ms=1000'],
];

async function withinAMinute(step: () => Promise<void>): Promise<void> {
  const startMs = Date.now();
  await step();
  expect(Date.now() - startMs, 'the time until the topic was read').to.be.below(MINUTE_MS);
}

const logs = (app: DirectApplication, text: string) =>
  waitFor(
    `"${text}" in the log`,
    () => app.cluster.client.log.some((line) => line.includes(app.id) && line.includes(text)),
    WAIT,
  );

export function waiting(id: string): Scenario {
  return {
    id,
    title: `waits for its first match, and again after the last one is deleted (${id})`,
    options: patternOptions(id, { ...EOS, threads: 2 }),
    // Kafka Streams bears a missing source for two heartbeats.
    flags: QUICK_HEARTBEATS,
    async run(app) {
      const matches = await Matches.create(app, {});
      await app.start('a');
      await logs(app, 'The application waits for one');
      await withinAMinute(() => matches.add('a', 2).then(() => matches.expectOutput()));
      await matches.delete('a');
      await app.group('its wait', ({ state }) => state === 'NotReady');
      await sleep(5_000);
      await withinAMinute(() => matches.add('b', 2).then(() => matches.expectOutput()));
    },
  };
}

export function deletion(id: string, guarantee: keyof typeof GUARANTEES): Scenario {
  return {
    id,
    title: `drops a deleted match, and reads a recreated one from its start, under ${guarantee} (${id})`,
    options: patternOptions(id, { config: GUARANTEES[guarantee] }),
    async run(app) {
      const matches = await Matches.create(app, { dropped: 2, replaced: 2 });
      await matches.addFed('steady');
      await app.start('a');
      for (const suffix of ['dropped', 'replaced']) await matches.isCommitted(suffix, true);
      const expectTasksKept = app.watchTasks('a');
      await matches.delete('dropped');
      await logs(app, `${matches.topic('dropped')} has been deleted`);
      await matches.delete('replaced');
      // The old position lies within the new topic, so the broker would not reject it.
      await matches.add('replaced', 2, 25);
      await matches.expectOutput();
      await matches.add('dropped', 1, 25);
      await matches.expectOutput();
      expectTasksKept();
      await app.close('a');
      await matches.write('replaced');
      await app.start('b');
      await matches.expectOutput();
    },
  };
}

export function wider(id: string): Scenario {
  const options = patternOptions(id, { ...EOS, shape: 'pattern' });
  return {
    id,
    title: `adds tasks for a wider match, as the classic protocol does (${id})`,
    options,
    run: (app) =>
      besideClassic(app, options, async (classic) => {
        const matches = await Matches.create(app, { a: 2 });
        await Promise.all([app.start('a'), classic.start('a')]);
        await matches.expectOutput({ isCounted: false });
        await matches.add('narrow', 1);
        await withinAMinute(async () => {
          await matches.add('wide', 4);
          await matches.expectOutput({ isCounted: false });
        });
        await matches.expectOutput({ app: classic, isCounted: false });
        expect(await app.partitionsOf('a')).to.have.members([0, 1, 2, 3]);
      }),
  };
}

export function widerWithState(id: string): Scenario {
  const options = patternOptions(id, EOS);
  return {
    id,
    title: `stops a stateful task at a wider match without reading it, as the classic protocol does (${id})`,
    options,
    expectedDeath: 'TopologyException',
    run: (app) =>
      besideClassic(app, options, async (classic) => {
        const matches = await Matches.create(app, { a: 2 });
        await Promise.all([app.start('a'), classic.start('a')]);
        for (const each of [app, classic]) await matches.expectOutput({ app: each });
        await matches.addEmpty('wide', 3);
        await matches.write('wide', { isRead: false });
        for (const each of [app, classic]) {
          const death = await waitFor('the stop', () => each.events('uncaught')[0], WAIT);
          expect(JSON.stringify(death)).to.include(`${each.id}-counts-changelog`);
          await matches.expectOutput({ app: each });
        }
      }),
  };
}

export function resetPolicy(id: string, policy: object): Scenario {
  const options = patternOptions(id, { ...policy });
  return {
    id,
    title: `skips the history of a new match with ${JSON.stringify(policy)}, as the classic protocol does (${id})`,
    options,
    run: (app) =>
      besideClassic(app, options, async (classic) => {
        const both = [app, classic];
        const matches = await Matches.create(app, {});
        await matches.addEmpty('a', 2);
        // Neither application may find the topic before it has its history.
        await Promise.all(both.map((each) => each.start('a')));
        for (const each of both) await waitFor(each.id, () => isRunning(each, 'a'), WAIT);
        await Promise.all(both.map((each) => each.update('a', { blocked: 'processor' })));
        await sleep(3_000);
        await matches.write('a');
        for (const each of both) await waitFor('the block', () => each.events('blocked')[0], WAIT);
        await matches.addEmpty('b', 1);
        await matches.write('b', { isRead: false });
        await Promise.all(both.map((each) => each.update('a', { blocked: '' })));
        for (const each of both) {
          const isAssigned = async () =>
            Number(
              (await each.metrics('a', 'consumer-coordinator-metrics'))['assigned-partitions'],
            ) >= 3;
          await waitFor(`the new input of ${each.id}`, isAssigned, WAIT);
        }
        await sleep(5_000);
        await matches.write('b');
        for (const each of both) await matches.expectOutput({ app: each });
      }),
  };
}

export function join(id: string): Scenario {
  const config = { ...EOS.config, 'topology.optimization': 'all' };
  const options = patternOptions(id, { shape: 'patternjoin', in2: `(?i)${id}-TABLE-\\w+`, config });
  return {
    id,
    title: `joins the matches of two patterns as the classic protocol does, and stops at one with another size (${id})`,
    options,
    expectedDeath: 'TopologyException',
    run: (app) =>
      besideClassic(app, options, async (classic) => {
        const { client } = app.cluster;
        const matches = await Matches.create(app, {});
        const expected: Record<string, string[]> = {};
        const addPair = async (suffix: string) => {
          const fields = { count: 6, keyPrefix: suffix };
          await matches.addEmpty(suffix, 2);
          await client.call('createTopics', { topics: { [`${id}-table-${suffix}`]: 2 } });
          await client.call('produce', { ...fields, topic: `${id}-table-${suffix}`, value: 'row' });
          for (let index = 0; index < 6; index++) expected[suffix + index] = ['event|row'];
          return () =>
            client.call('produce', { ...fields, topic: matches.topic(suffix), value: 'event' });
        };
        const hasRows = (suffix: string) => async () => {
          for (const group of [app.id, classic.id]) {
            const offsets = (await client.call('offsets', { group, kind: 'consumer' })) as object;
            const rows = Object.entries(offsets).filter(([name]) =>
              name.includes(`-table-${suffix}-`),
            );
            if (rows.reduce((sum, [, offset]) => sum + offset, 0) < 6) return false;
          }
          return true;
        };
        const expectJoined = async (applications = [app, classic]) => {
          for (const { output } of applications) {
            const atLeast = Object.keys(expected).length;
            const fields = { topic: output, atLeast, isolation: 'read_committed' };
            expect(await client.call('values', fields), output).to.deep.equal(expected);
          }
        };
        for (const suffix of ['a', 'b']) {
          const writeEvents = await addPair(suffix);
          if (suffix === 'a') await Promise.all([app.start('a'), classic.start('a')]);
          await waitFor(`the rows of ${suffix}`, hasRows(suffix), WAIT);
          await writeEvents();
          await expectJoined();
        }
        // Without a repartition, the classic protocol would miss rows in silence.
        await matches.addEmpty('odd', 1);
        await client.call('produce', { topic: matches.topic('odd'), count: 6, keyPrefix: 'a' });
        await waitFor('the stop', () => app.events('uncaught')[0], WAIT);
        await expectJoined([app]);
      }),
  };
}

export function queries(id: string): Scenario {
  return {
    id,
    title: `routes queries for the keys of a new match to their owners (${id})`,
    options: patternOptions(id, EOS),
    async run(app) {
      const { client } = app.cluster;
      const matches = await Matches.create(app, {});
      const keys = ['k0', 'k1', 'k2', 'k3', 'k4', 'k5'];
      const expectCounts = async (suffix: string, value: number) => {
        await client.call('produce', { topic: matches.topic(suffix), count: 6 });
        for (const name of ['a', 'b']) {
          let values: unknown;
          const isCounted = async () => {
            values = await client.call('queryOwners', { name: `${id}-${name}`, keys });
            return JSON.stringify(values) === JSON.stringify(keys.map(() => ({ value })));
          };
          await waitFor('the counts', isCounted, {
            ...WAIT,
            details: () => JSON.stringify(values),
          });
        }
      };
      await matches.addEmpty('a', 2);
      for (const name of ['a', 'b'])
        await app.start(name, { applicationServer: `${id}-${name}:1` });
      await app.settled(2);
      await expectCounts('a', 1);
      // Only the new match can now lead to the store.
      await matches.addEmpty('b', 2);
      await matches.delete('a');
      await expectCounts('b', 2);
    },
  };
}
