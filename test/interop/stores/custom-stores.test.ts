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
import { KEYS, type StoreApplication, testOf } from './store-application.ts';

function expectExactDatabase(outcome: ScaleOutOutcome): void {
  const { database, rounds, warmups } = outcome;
  expect(database).to.deep.equal(Object.fromEntries(KEYS.map((key) => [key, rounds])));
  expectExactRows(outcome);
  expect(warmups).to.deep.equal([]);
}

const configure = (config: string) => (app: StoreApplication) =>
  app.headgate('groups', 'config', app.id, '--set', config);

extendedSuite('real applications with a custom store, through a scale-out and a drain', () => {
  const settingOf = useSettings();
  concurrently([
    testOf('shared-direct', 'keeps a shared database exact in direct mode', async (id) => {
      const scaleOut = { isShared: true, beforeScaleOut: expectDiagnosis };
      const outcome = await scaleOutWithCustomStore(await settingOf(id, 'direct'), scaleOut);
      expectExactDatabase(outcome);
      expectWarningAndRefusal(outcome, id);
    }),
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
