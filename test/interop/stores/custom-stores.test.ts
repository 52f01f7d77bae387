import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { concurrently } from '../lost-state/site.ts';
import {
  expectDiagnosis,
  expectExactRows,
  expectWarningAndRefusal,
  SAFE,
  startupWarnings,
} from './expectations.ts';
import { type ScaleOutOutcome, scaleOutWithCustomStore } from './scenarios.ts';
import { useSettings } from './settings.ts';
import {
  countsUpTo,
  KEYS,
  movableCommandIn,
  type Setting,
  StoreApplication,
  testOf,
} from './store-application.ts';

function expectExactDatabase(outcome: ScaleOutOutcome): void {
  const { database, rounds, warmups } = outcome;
  expect(database).to.deep.equal(Object.fromEntries(KEYS.map((key) => [key, rounds])));
  expectExactRows(outcome);
  expect(warmups).to.deep.equal([]);
}

const configure = (config: string) => (app: StoreApplication) =>
  app.headgate('groups', 'config', app.id, '--set', config);

/** Two instances that ask for a standby count in a local custom store, and one stops. */
function stopWithStandbys(setting: Setting, beforeStop?: (app: StoreApplication) => Promise<void>) {
  const options = { stores: 'custom', config: { 'num.standby.replicas': 1 } };
  return StoreApplication.play(setting, options, async (app) => {
    const a = await app.startProcess('a');
    await app.start('b');
    await app.balanced(a);
    await app.writeRounds(1, 2);
    await app.rows(2);
    await beforeStop?.(app);
    const drain = await app.terminate('a', a);
    await app.writeRounds(3);
    return { rows: await app.rows(3), drain };
  });
}

/** Expects the warning that the standbys are off, and returns it. */
async function expectStandbyWarning(app: StoreApplication): Promise<string> {
  const [finding = ''] = await app.findingsOnStores(1);
  expect(finding).to.contain('standbys are off');
  expect(await app.headgate('groups', 'list')).to.match(new RegExp(`^${app.id} .* Degraded`, 'm'));
  return finding;
}

extendedSuite('real applications with a custom store, through a scale-out and a drain', () => {
  const settingOf = useSettings();
  concurrently([
    testOf('shared-direct', 'keeps a shared database exact in direct mode', async (id) => {
      const scaleOut = { isShared: true, beforeScaleOut: expectDiagnosis };
      const outcome = await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut);
      expectExactDatabase(outcome);
      expectWarningAndRefusal(outcome, id);
    }),
    ...(['memory', 'disk'] as const).map((cache) =>
      testOf(`cache-${cache}`, 'keeps it exact behind a cache', async (id) => {
        const scaleOut = { isShared: true, cache };
        const outcome = await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut);
        expectExactDatabase(outcome);
        expectWarningAndRefusal(outcome, id);
      }),
    ),
    testOf(
      'shared-gateway',
      "keeps it exact through the gateway with the manual's config",
      async (id) => {
        const scaleOut = { isShared: true, prepare: configure('streams.num.warmup.replicas=0') };
        expectExactDatabase(
          await scaleOutWithCustomStore(await settingOf(id, 'gateway'), scaleOut),
        );
      },
    ),
    testOf('shared-kafka', "keeps it exact on Kafka's streams coordinator", async (id) =>
      expectExactDatabase(
        await scaleOutWithCustomStore(await settingOf(id, 'streams'), { isShared: true }),
      ),
    ),
    testOf(
      'local-movable',
      'warms up and drains a local store that is listed as movable',
      async (id) => {
        const scaleOut = { isShared: false, prepare: configure('streams.movable.stores=counts') };
        const outcome = await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut);
        expectExactRows(outcome);
        expect(outcome.warmups).to.deep.equal(
          [0, 1].map((partition) => `${id}-counts-changelog-${partition}`),
        );
        expect(outcome.drain).to.contain(SAFE);
        expect(startupWarnings(outcome.log)).to.deep.equal([]);
      },
    ),
  ]);
});

extendedSuite('a real application with a custom store that asks for standbys', () => {
  const settingOf = useSettings();
  concurrently([
    testOf('asked', 'gets a warning, and standbys after its command', async (id) => {
      const [classic, direct] = await Promise.all([
        stopWithStandbys(await settingOf(`${id}-classic`, 'classic')),
        stopWithStandbys(await settingOf(id, 'direct'), async (app) => {
          const listing = await app.headgate(...movableCommandIn(await expectStandbyWarning(app)));
          expect(listing).to.match(/^streams\.num\.standby\.replicas +1 +application/m);
          await app.findingsOnStores(0);
          await app.group('a standby on each member', ({ members }) =>
            members.every(({ assigned }) => assigned.standby.length === 1),
          );
        }),
      ]);
      expect(direct.rows).to.deep.equal(classic.rows).and.deep.equal(countsUpTo(3));
      expect(direct.drain).to.contain(SAFE);
    }),
  ]);
});

extendedSuite('a shared database on a server that sets replicas for all groups', () => {
  const settingOf = useSettings([
    ...['--set', 'group.streams.num.standby.replicas=1'],
    ...['--set', 'group.streams.num.warmup.replicas=2'],
  ]);
  concurrently([
    testOf('server-replicas', 'stays exact, with a warning', async (id) => {
      const scaleOut = { isShared: true, beforeScaleOut: expectStandbyWarning };
      expectExactDatabase(await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut));
    }),
    testOf('server-silenced', 'stays exact after the command that ends the warning', async (id) => {
      async function beforeScaleOut(app: StoreApplication): Promise<void> {
        const [, command = ''] = /"headgate (.+?)"/.exec(await expectStandbyWarning(app)) ?? [];
        await app.headgate(...command.split(' '));
        await app.waitFor('the end of the warning', async () =>
          (await app.findingsOnStores(1)).every((text) => !text.includes('standbys are off')),
        );
      }
      const scaleOut = { isShared: true, beforeScaleOut };
      expectExactDatabase(await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut));
    }),
  ]);
});
