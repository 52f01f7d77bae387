import { join } from 'node:path';
import { expect } from 'chai';
import { partitionOfKey } from '../../../src/wire/murmur2.ts';
import { PARTITIONS } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { buildApplication, MavenApplication } from '../direct/maven-application.ts';
import { concurrently } from '../lost-state/site.ts';
import { expectExactRows, expectWarningAndRefusal, SAFE, startupWarnings } from './expectations.ts';
import { type Outcome, restartWithUnloggedStore } from './scenarios.ts';
import { useSettings } from './settings.ts';
import {
  KEYS,
  movableCommandIn,
  type Setting,
  StoreApplication,
  testOf,
} from './store-application.ts';

/** Returns the events of the instance in the site's JVM about the changelog of "counts". */
function changelogEvents(app: StoreApplication, name: string) {
  return app.cluster.client.lines.filter(
    ({ event, partition }) => event === name && partition?.startsWith(`${app.id}-counts-`),
  );
}

/** Like `restartWithUnloggedStore`, but the instance that restarts is a Spring application. */
async function restartSpring(setting: Setting): Promise<Outcome> {
  const { id, site, coordinator } = setting;
  const args = [
    ...(await buildApplication(site.cluster, 'spring/WrappedStoreSpringApplication.java')),
    `-Dheadgate.bootstrap.servers=${site.coordinator.bootstrap}`,
    'example.WrappedStoreSpringApplication',
    `--spring.profiles.active=${coordinator}`,
    '--spring.main.web-application-type=none',
    `--spring.kafka.bootstrap-servers=${site.cluster.brokers}`,
    `--spring.kafka.streams.application-id=${id}`,
    ...[
      `client.id=${id}-a`,
      `state.dir=${join(site.cluster.folder, `${id}-a`)}`,
      'statestore.cache.max.bytes=0',
    ].map((property) => `--spring.kafka.streams.properties.${property}`),
  ];

  return StoreApplication.play(setting, { stores: 'traced' }, async (app) => {
    let drain: string | null = null;
    const first = new MavenApplication(args);
    await first.during(async () => {
      await first.logs('to RUNNING');
      await app.start('b');
      await app.waitFor('even shares', async () => /New active tasks: \[0_\d\]/.test(first.log));
      await app.writeRounds(1, 2, 3);
      await app.rows(3);
      first.child.kill('SIGTERM');
      if (coordinator === 'direct') drain = await first.drainResult(id);
      else await first.exitCode();
    });
    await app.writeRounds(4);
    await new MavenApplication(args).during(async () => {
      await app.rows(4);
      await app.writeRounds(5);
      await app.rows(5);
    });
    return { rows: await app.rows(5), rounds: 5, drain, log: first.log.split('\n') };
  });
}

type Handover = Outcome & {
  /** The changelog records that the remaining instance has restored for the task that it took over. */
  readonly restoredRecords: number;
};

/**
 * Two instances ask for a standby of a wrapped store with a changelog, and one is stopped. In direct
 * mode, the operator first follows the library's warning.
 */
function stopWithStandby(setting: Setting): Promise<Handover> {
  const options = { stores: 'traced', logged: true, config: { 'num.standby.replicas': 1 } };
  return StoreApplication.play(setting, options, async (app) => {
    const a = await app.startProcess('a');
    await app.start('b');
    await app.balanced(a);
    await app.writeRounds(1, 2);
    await app.rows(2);
    if (setting.coordinator === 'direct') {
      const warning = await a.waitFor('the warning', () => startupWarnings(a.log)[0]);
      expect(warning).to.contain(
        'no standbys or warm-ups, although it sets num.standby.replicas=1',
      );
      expect(changelogEvents(app, 'standby-start')).to.deep.equal([]);
      await app.headgate(...movableCommandIn(warning));
    }
    // Kafka reports the offset of a standby's last record.
    const isCaughtUp = async () => {
      const { task = '', offset } = changelogEvents(app, 'standby-loaded').at(-1) ?? {};
      const partition = Number(task.split('_')[1]);
      const keys = KEYS.filter((key) => partitionOfKey(Buffer.from(key), PARTITIONS) === partition);
      return offset === 2 * keys.length - 1;
    };
    await app.waitFor('a standby that has caught up', isCaughtUp);
    const earlier = changelogEvents(app, 'restore-end').length;
    const drain = await app.terminate('a', a);
    await app.writeRounds(3);
    const rows = await app.rows(3);
    const restorations = changelogEvents(app, 'restore-end').slice(earlier);
    expect(restorations, 'the restorations of the promoted standby').to.have.length(1);
    return {
      rows,
      rounds: 3,
      drain,
      log: a.log,
      restoredRecords: Number(restorations[0]?.records),
    };
  });
}

extendedSuite('real applications with a layer of their own around a RocksDB store', () => {
  const settingOf = useSettings();

  /** Runs a scenario in direct mode and under the classic protocol, and compares every row. */
  async function compare<T extends Outcome>(
    id: string,
    scenario: (setting: Setting) => Promise<T>,
  ) {
    const [direct, classic] = await Promise.all([
      settingOf(id, 'direct').then(scenario),
      settingOf(`${id}-classic`, 'classic').then(scenario),
    ]);
    expectExactRows(classic);
    expect(direct.rows).to.deep.equal(classic.rows);
    return { direct, classic };
  }

  describe('without a framework', () =>
    concurrently([
      testOf(
        'traced-unlogged',
        'keeps a store without a changelog through a restart',
        async (id) => {
          const { direct } = await compare(id, (setting) =>
            restartWithUnloggedStore(setting, { options: { stores: 'traced' } }),
          );
          expectWarningAndRefusal(direct, id);
        },
      ),
      testOf(
        'traced-logged',
        'warns of the lost standby, and regains it as advised',
        async (id) => {
          const { direct, classic } = await compare(id, stopWithStandby);
          expect(direct.drain).to.contain(SAFE);
          expect([direct.restoredRecords, classic.restoredRecords]).to.deep.equal([0, 0]);
        },
      ),
    ]));

  // This test runs alone, because Spring must start within the session timeout.
  describe('with Spring', () =>
    concurrently([
      testOf('spring-proxy', 'keeps a store behind an AOP proxy through a restart', async (id) => {
        const { direct } = await compare(id, restartSpring);
        expectWarningAndRefusal(direct, id);
        expect(startupWarnings(direct.log).join()).not.to.contain('cannot inspect');
      }),
    ]));
});
