import { expect } from 'chai';
import { partitionOfKey } from '../../../src/wire/murmur2.ts';
import { PARTITIONS } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { type ConcurrentTest, concurrently } from '../lost-state/site.ts';
import {
  expectAdvice,
  expectDiagnosis,
  expectExactRows,
  expectWarningAndRefusal,
  SAFE,
  startupWarnings,
} from './expectations.ts';
import { type Restart, restartWithUnloggedStore } from './scenarios.ts';
import { useSettings } from './settings.ts';
import {
  countsUpTo,
  KEYS,
  movableCommandIn,
  StoreApplication,
  testOf,
} from './store-application.ts';

const STANDBY = 'streams.num.standby.replicas=1';
const TAKEOVER = 'streams.takeover.timeout.ms=4000';

/** A restart in a group with a standby for each task, and with these further group configs. */
function withStandbys(...configs: readonly string[]): Restart {
  const flags = [STANDBY, ...configs].flatMap((config) => ['--set', config]);
  return {
    options: { stores: 'mixed' },
    prepare: (app) => app.headgate('groups', 'config', app.id, ...flags),
    // Only caught-up standbys let Headgate remove an instance early.
    beforeStop: (app) =>
      app.group('caught-up standbys', ({ members }) =>
        members.every(
          ({ assigned, taskOffsets }) =>
            assigned.standby.length > 0 &&
            assigned.standby.every((task) => Number(taskOffsets[task]) > 0),
        ),
      ),
  };
}

/** Returns the keys that an instance owns. */
async function keysOf(app: StoreApplication, name: string): Promise<readonly string[]> {
  const partitions = await app.partitionsOf(name);
  return KEYS.filter((key) => partitions.includes(partitionOfKey(Buffer.from(key), PARTITIONS)));
}

describe('real applications with a persistent store that has no changelog', () => {
  const settingOf = useSettings();

  function keeps(id: string, title: string, restart: Restart, version?: string): ConcurrentTest {
    return testOf(id, `keeps the store ${title}`, async () => {
      const outcome = await restartWithUnloggedStore(await settingOf(id, 'direct', version), {
        ...restart,
        async beforeStop(app) {
          await restart.beforeStop?.(app);
          await expectDiagnosis(app);
        },
        async afterReturn(app) {
          expect([...new Set(await app.removals())]).to.deep.equal(['replaced']);
        },
      });
      expectExactRows(outcome);
      expectWarningAndRefusal(outcome, id);
    });
  }

  function keepsThroughGateway(id: string, title: string, restart: Restart): ConcurrentTest {
    return testOf(id, `keeps the store ${title} through the gateway`, async () => {
      const { isStatic = false } = restart;
      const [classic, outcome] = await Promise.all([
        restartWithUnloggedStore(await settingOf(`${id}-classic`, 'classic'), { isStatic }),
        restartWithUnloggedStore(await settingOf(id, 'gateway'), {
          ...restart,
          async beforeStop(app) {
            await restart.beforeStop?.(app);
            await expectDiagnosis(app);
          },
          async afterReturn(app) {
            expect([...new Set(await app.removals())]).to.deep.equal(['replaced']);
          },
        }),
      ]);
      expect(outcome.rows).to.deep.equal(classic.rows);
      expectExactRows(outcome);
      expectAdvice(outcome.drain, id);
    });
  }

  const pausesUntilListed = testOf(
    'gateway-memory',
    'pauses for a store in memory through the gateway, until the command in the diagnosis',
    async (id) =>
      StoreApplication.play(await settingOf(id, 'gateway'), { stores: 'memory' }, async (app) => {
        const a = await app.startProcess('a');
        await app.start('b');
        await app.balanced(a);
        const [finding = ''] = await app.findingsOnStores(1);
        expect(finding).to.contain('only in memory');
        await app.close('b');
        await app.settled(2);
        expect(await app.removals()).to.deep.equal([]);
        // Without a store on disk, Kafka Streams keeps no process id, so this start is a new process.
        await app.start('b');
        await app.waitFor('a removal', async () => (await app.removals()).length > 0);
        await app.headgate(...movableCommandIn(finding));
        await app.findingsOnStores(0);
        expect(await app.terminate('a', a)).to.match(/safe to stop/i);
        await app.everyMemberWorks(1);
        expect((await app.removals()).toSorted()).to.deep.equal(['left', 'sessionTimeout']);
      }),
  );

  const drainsOnceListed = testOf(
    'listed',
    'drains and leaves at once after the command in its warning',
    async (id) =>
      StoreApplication.play(await settingOf(id, 'direct'), { stores: 'unlogged' }, async (app) => {
        const a = await app.startProcess('a');
        await app.start('b');
        await app.balanced(a);
        await app.writeRounds(1, 2);
        await app.rows(2);
        const moved = await keysOf(app, 'a');
        const warning = await a.waitFor('the warning', () => startupWarnings(a.log)[0]);
        await app.headgate(...movableCommandIn(warning));
        await app.findingsOnStores(0);
        expect(await app.terminate('a', a)).to.contain(SAFE);
        await app.everyMemberWorks(1);
        expect(await app.removals()).to.deep.equal(['left']);
        await app.writeRounds(3);
        const restarted = Object.fromEntries(moved.map((key) => [key, ['1', '2', '1']]));
        expect(await app.rows(3)).to.deep.equal({ ...countsUpTo(3), ...restarted });
      }),
  );

  describe('with default settings', () =>
    concurrently([
      keeps('direct-dynamic', 'of a dynamic member', {}),
      keepsThroughGateway('gateway-dynamic', 'of a dynamic member', {}),
    ]));

  extendedSuite('without the library', () =>
    concurrently([
      keepsThroughGateway('gateway-static', 'of a static member', { isStatic: true }),
      keepsThroughGateway('gateway-threads', 'with two threads each and a takeover timeout', {
        ...withStandbys(TAKEOVER),
        options: { stores: 'mixed', threads: 2, tasks: 4 },
      }),
      keepsThroughGateway('gateway-takeover', 'of a static member with a takeover timeout', {
        ...withStandbys(TAKEOVER),
        isStatic: true,
      }),
      pausesUntilListed,
    ]),
  );

  extendedSuite('with other members', () =>
    concurrently([
      keeps('direct-static', 'of a static member', { isStatic: true }),
      keeps('static-leave', 'of a static member that asks to leave', {
        isStatic: true,
        options: { leaves: true },
      }),
      keeps('threads', 'with two threads each and five tasks', {
        options: { threads: 2, tasks: 5 },
      }),
      keeps('static-threads', 'of static members with two threads each and seven tasks', {
        isStatic: true,
        options: { threads: 2, tasks: 7 },
      }),
      keeps('exactly-once', 'under exactly-once', {
        options: { config: { 'processing.guarantee': 'exactly_once_v2' } },
      }),
      drainsOnceListed,
    ]),
  );

  extendedSuite('with standbys', () =>
    concurrently([
      keeps('standby', 'of a dynamic member', withStandbys()),
      keeps('takeover', 'of a dynamic member with a takeover timeout', withStandbys(TAKEOVER)),
      keeps('static-takeover', 'of a static member with a takeover timeout', {
        ...withStandbys(TAKEOVER),
        isStatic: true,
      }),
    ]),
  );

  extendedSuite('with earlier releases of Kafka Streams', () =>
    concurrently(
      ['4.2.2', '4.3.2'].flatMap((version) => [
        keeps(`close-${version}`, `on ${version}`, {}, version),
        keeps(
          `leave-${version}`,
          `on ${version}, although it asks to leave`,
          { options: { leaves: true } },
          version,
        ),
      ]),
    ),
  );

  extendedSuite("on Kafka's own coordinators", () =>
    concurrently([
      testOf('kafka-static', 'keeps the store of a static member', async (id) =>
        expectExactRows(
          await restartWithUnloggedStore(await settingOf(id, 'streams'), { isStatic: true }),
        ),
      ),
      testOf(
        'kafka-classic',
        'keeps the store of a dynamic member under the classic protocol',
        async (id) =>
          expectExactRows(await restartWithUnloggedStore(await settingOf(id, 'classic'))),
      ),
      testOf(
        'kafka-dynamic',
        'loses the store of a dynamic member under the streams protocol',
        async (id) => {
          const { rows, rounds } = await restartWithUnloggedStore(await settingOf(id, 'streams'));
          expect(rows).to.have.all.keys(KEYS);
          expect(rows).not.to.deep.equal(countsUpTo(rounds));
        },
      ),
    ]),
  );

  extendedSuite('when one thread ends', () => {
    const leaves = (
      id: string,
      title: string,
      end: (app: StoreApplication) => Promise<unknown>,
      membersLeft: number,
      version?: string,
    ) =>
      testOf(id, `leaves at once ${title}`, async () =>
        StoreApplication.play(
          await settingOf(id, 'direct', version),
          { stores: 'unlogged', threads: 2, onError: 'thread' },
          async (app) => {
            await app.start('a');
            await app.everyMemberWorks(2);
            await app.process([1, 2], { keyCount: KEYS.length });
            await end(app);
            await app.waitFor('a removal', async () => (await app.removals()).length > 0);
            await app.everyMemberWorks(membersLeft);
            await app.writeRounds(4);
            expect(await app.rows(4)).to.deep.equal(countsUpTo(4));
            expect([...new Set(await app.removals())]).to.deep.equal(['left']);
          },
        ),
      );
    const remove = async (app: StoreApplication) => {
      await app.update('a', { removesThread: true });
      await app.writeRounds(3);
    };
    const fail = async (app: StoreApplication) => {
      await app.writeRounds('poison');
      await app.waitFor('a failure', async () => app.events('uncaught').length > 0);
      await app.update('a', { poison: 'none' });
    };
    concurrently(
      ['4.2.2', '4.3.2', '4.4.0'].flatMap((version) => [
        leaves(`removed-${version}`, 'after removeStreamThread()', remove, 1, version),
        leaves(`replaced-${version}`, 'when it is replaced', fail, 2, version),
      ]),
    );
  });
});
