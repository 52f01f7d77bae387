/** Scenarios in which tasks move, or an application migrates, while matching topics appear. */

import { expect } from 'chai';
import type { DrainResponse } from '../../../../src/admin/api/types.ts';
import {
  DirectApplication,
  startDirectClient,
} from '../../../support/direct/direct-application.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { IN_MEMORY_STORES, type Scenario } from '../scenarios.ts';
import { classicOptions, GUARANTEES, isRunning, Matches, patternOptions, WAIT } from './matches.ts';

type Guarantee = keyof typeof GUARANTEES;

const STANDBY = { 'num.standby.replicas': 1 };
/** The open transaction of a killed instance blocks the next owner until it times out. */
const KILLED = { config: { 'producer.transaction.timeout.ms': 20_000 } };
const SHORT_SESSIONS = [
  ...['--set', 'group.streams.min.session.timeout.ms=20000'],
  ...['--set', 'group.streams.session.timeout.ms=20000'],
];

async function drain(app: DirectApplication, admin: string, name: string, action = 'drain') {
  const isDone = async () => {
    const response = await fetch(`http://${admin}/groups/${app.id}/${action}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ clientIds: [`${app.id}-${name}`] }),
    });
    expect(response.status).to.be.oneOf([200, 503]);
    return action === 'undrain' || ((await response.json()) as DrainResponse).safe;
  };
  await waitFor(`the drain of ${name}`, isDone, WAIT);
}

const hasStandbys = (app: DirectApplication, count: number) =>
  app.group(
    `${count} standbys`,
    ({ state, members }) =>
      state === 'Stable' && members.flatMap(({ assigned }) => assigned.standby).length === count,
  );

export function moves(id: string, guarantee: Guarantee): Scenario {
  const options = patternOptions(id, { config: { ...GUARANTEES[guarantee], ...STANDBY } });
  return {
    id,
    title: `counts exactly through a scale-out, a kill, an outage of Headgate and a drain, under ${guarantee} (${id})`,
    options,
    flags: SHORT_SESSIONS,
    async run(app, gateway) {
      const client = startDirectClient(app.cluster.brokers);
      try {
        const doomed = new DirectApplication(id, { ...app.cluster, client }, gateway, options);
        const matches = await Matches.create(app, { narrow: 1 });
        await matches.addFed('a');
        await app.start('a');
        await matches.isCommitted('a');

        await Promise.all([doomed.start('killed', KILLED), matches.addFed('b')]);
        await app.settled(2);
        await hasStandbys(app, 2);
        await app.group('a task on each', ({ members }) =>
          members.every(({ assigned }) => assigned.active.length === 1),
        );
        await matches.isCommitted('b');
        if (guarantee === 'at-least-once') {
          // Records since the last commit would be counted again.
          await matches.expectOutput();
          for (const suffix of ['a', 'b']) await matches.isCommitted(suffix, true);
        }
        expect(doomed.events('uncaught')).to.deep.equal([]);
        await client.kill();
        await matches.addFed('c');
        await matches.isCommitted('c');

        await app.start('b');
        await app.settled(2);
        await app.borrows('a', 'b');
        const expectTasksKept = app.watchTasks('a', 'b');
        await gateway.kill();
        await matches.addFed('d');
        await app.metricBecomes('a', 'headgate-available', 0);
        await matches.write('narrow');
        await matches.isCommitted('narrow', true);
        await gateway.start();
        await matches.isCommitted('d');
        expectTasksKept();

        await Promise.all([drain(app, gateway.admin, 'a'), matches.addFed('e')]);
        await app.close('a');
        await matches.expectOutput();
      } finally {
        await client.kill();
      }
    },
  };
}

export function repartition(id: string): Scenario {
  const config = {
    ...GUARANTEES['exactly-once'],
    ...STANDBY,
    'dsl.store.suppliers.class': IN_MEMORY_STORES,
  };
  return {
    id,
    title: `keeps the standbys of a task with a pattern and a repartition, and demotes and promotes it in place (${id})`,
    options: patternOptions(id, { shape: 'mixed', in2: `${id}-named`, partitions: 2, config }),
    async run(app, { admin }) {
      const { client } = app.cluster;
      await client.call('createTopics', { topics: { [`${id}-named`]: 1 } });
      const matches = await Matches.create(app, { a: 2 });
      await Promise.all([app.start('a'), app.start('b')]);
      await app.settled(2);
      await hasStandbys(app, 2);
      await matches.expectOutput();
      const suspensions = () =>
        client.lines.filter(
          (line) => line.event === 'standby-suspended' && JSON.stringify(line).includes(`"${id}-`),
        );
      const before = suspensions();
      await matches.add('b', 2);
      await matches.expectOutput();
      expect(suspensions(), 'the closed standbys').to.deep.equal(before);

      await drain(app, admin, 'a');
      await drain(app, admin, 'a', 'undrain');
      await app.group('the return of a task', ({ members }) =>
        members.every(({ assigned }) => assigned.active.some((task) => task.startsWith('1_'))),
      );
      await drain(app, admin, 'b');
      await matches.write('b');
      await matches.expectOutput();
      await client.call('produce', { topic: `${id}-named`, key: 'k', count: 5 });
      expect((await app.digest(65)).keys['k']).to.deep.equal({ n: 5, last: '5', steps: true });
    },
  };
}

export function migration(id: string, guarantee: Guarantee, isRolling: boolean): Scenario {
  return {
    id,
    title: `counts exactly through ${isRolling ? 'a rolling migration' : 'a full stop'} from the classic protocol, under ${guarantee} (${id})`,
    options: patternOptions(id, { config: GUARANTEES[guarantee] }),
    async run(app, { bootstrap }) {
      const classic = classicOptions(isRolling ? bootstrap : app.cluster.brokers);
      const matches = await Matches.create(app, { narrow: 1 });
      await matches.addFed('a');
      await Promise.all(['old1', 'old2'].map((name) => app.start(name, classic)));
      for (const name of ['old1', 'old2']) await waitFor(name, () => isRunning(app, name), WAIT);
      await matches.isCommitted('a');
      await app.close('old1');
      if (!isRolling) await app.close('old2');
      await Promise.all([app.start('a'), matches.addFed('b')]);
      await waitFor('the first new instance', () => isRunning(app, 'a'), WAIT);
      await matches.addFed('c');
      await matches.isCommitted('c');
      if (isRolling) await app.close('old2');
      await Promise.all([app.start('b'), matches.addFed('d')]);
      await app.settled(2);
      await matches.expectOutput();
    },
  };
}
