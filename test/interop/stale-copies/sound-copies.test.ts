/** Copies that the classic protocol continues with the right rows. The library must continue them too. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { type ConcurrentTest, concurrently } from '../lost-state/site.ts';
import { EXACTLY_ONCE, TRANSACTIONAL } from './cases.ts';
import {
  expectRows,
  expectVerdicts,
  isSetAside,
  testOf,
  type Verdict,
  withApplication,
} from './expectations.ts';
import { RowsApplication, type Store, type Variant } from './rows-application.ts';
import {
  compactionWithinRetention,
  DELETED,
  deleteChangelogs,
  EXPIRING,
  KEPT,
  makeCopy,
  oldVolume,
  outcomeOf,
  RETENTION_MS,
  recreatedChangelog,
  returnToCopy,
  type Scenario,
  SHORT_RETENTION,
  tickUntil,
} from './scenarios.ts';
import { useSite } from './site.ts';

/** Two runs of a scenario write different numbers of ticks, but never as many as the copy has rows. */
const TICKS_MAX = Object.keys(KEPT).length - 1;

/**
 * The store `patient` has rows from before it got its changelog, which are only on the disk. The
 * instance overwrites one key of each partition for longer than the retention, and is killed.
 */
function killedQuietTask(isCompacted: boolean): Scenario {
  return async (app) => {
    await app.create(isCompacted ? EXPIRING : SHORT_RETENTION);
    // Without transactional stores, exactly-once wipes a task whose store has just got a changelog.
    const isWiped =
      app.variant.guarantee === 'exactly_once_v2' && app.variant.config !== TRANSACTIONAL.config;
    const first = await app.start('a', { unlogged: isWiped ? [] : ['patient'] });
    await app.write(KEPT);
    await app.currentRows(first);
    await app.close(first);
    const instance = await app.start('a', { jvm: await app.ownJvm() });
    const endMs = Date.now() + 2 * RETENTION_MS;
    await tickUntil(app, 'a compaction after the retention', async () => {
      const ticks = (await app.changelogKeys('plain')).filter((key) => key.startsWith('tick'));
      return Date.now() > endMs && (!isCompacted || ticks.length <= 4 * app.variant.partitions);
    });
    await app.currentRows(instance);
    await sleep(2_000);
    await app.kill(instance);
    return returnToCopy(app);
  };
}

/** The table's topic is created again without its rows. */
const emptiedInput: Scenario = async (app) => {
  const outcome = await recreatedChangelog('accept-loss', 0)(app);
  return { ...outcome, expected: { ...KEPT, ...DELETED, ...outcome.expected } };
};

/** A cleaner of temporary files deletes the databases, so that a flush would fail. */
const deletedDatabases: Scenario = async (app) => {
  await app.create(EXPIRING);
  const instance = await app.start('a');
  await app.write(KEPT);
  await app.currentRows(instance);
  await sleep(RETENTION_MS / 2);
  rmSync(join(app.folderOn('a'), '0_0/rocksdb'), { recursive: true });
  const endMs = Date.now() + RETENTION_MS;
  await tickUntil(app, 'several samples', async () => Date.now() > endMs);
  if (app.variant.coordinator === 'direct')
    expect(instance.jvm.log.join('\n')).to.match(
      new RegExp(
        `Cannot flush the store "plain".*${app.id}.* is missing, read-only or nearly full`,
      ),
    );
  return outcomeOf(app, instance);
};

extendedSuite('a sound copy of a real application', () => {
  const site = useSite();

  type Comparison = {
    readonly id: string;
    readonly title: string;
    readonly scenario: Scenario;
    readonly variant: Variant;
    /** By default, all stores are compared. */
    readonly stores?: readonly Store[];
    readonly verdicts?: readonly Verdict[];
  };

  /** Both protocols must end with every row right, and the library may restore no more than ticks in addition. */
  function besideClassic(comparison: Comparison): ConcurrentTest {
    const { id, title, scenario, variant, verdicts = [] } = comparison;
    const play = (coordinator: 'direct' | 'classic') =>
      withApplication(
        new RowsApplication(`${id}-${coordinator}`, site(), { ...variant, coordinator }),
        async (app) => {
          const { rows, expected, restored } = await scenario(app);
          const { stores = app.variant.stores } = comparison;
          for (const store of stores) expectRows(rows[store], expected, `${store} of ${app.id}`);
          expectVerdicts(app, coordinator === 'direct' ? verdicts : []);
          return stores.map((store) => restored[store] ?? 0);
        },
      );
    return {
      title: `${title} (${id})`,
      async run() {
        const [direct, classic] = await Promise.all([play('direct'), play('classic')]);
        for (const [index, records] of direct.entries())
          expect(records, 'the records restored').to.be.at.most((classic[index] ?? 0) + TICKS_MAX);
      },
    };
  }

  const quietTask: Variant = {
    stores: ['plain', 'patient'],
    groupConfig: { 'streams.movable.stores': 'patient' },
  };
  const afterKill = (id: string, subject: string, variant: Variant, isCompacted = true) =>
    besideClassic({
      id,
      title: `survives a SIGKILL ${subject}`,
      scenario: killedQuietTask(isCompacted),
      variant: { ...quietTask, ...variant },
    });
  const besideStale = (version: string) =>
    besideClassic({
      id: `two-globals-${version}`,
      title: 'stays when another global table is stale',
      scenario: oldVolume,
      variant: { stores: ['global', 'lookup'], version },
      stores: ['lookup'],
      verdicts: ['discarded'],
    });

  describe('in the common cases', () =>
    concurrently([
      afterKill('quiet-alos', 'under at-least-once', {}),
      besideClassic({
        id: 'emptied-input',
        title: 'stays when the input of its table is created again without rows',
        scenario: emptiedInput,
        variant: { stores: ['table'] },
        verdicts: ['setAside', 'kept'],
      }),
    ]));

  describe('in all other cases', () =>
    concurrently([
      afterKill('quiet-tx', 'under exactly-once with transactional stores', TRANSACTIONAL),
      afterKill(
        'quiet-eos',
        'under exactly-once, where a flush would wipe it',
        EXACTLY_ONCE,
        false,
      ),
      afterKill('quiet-4.3', 'with Kafka Streams 4.3', { version: '4.3.2' }),
      ...['4.2.2', '4.4.0'].map(besideStale),
      besideClassic({
        id: 'endless-retention',
        title: 'stays after a compaction if its topic never removes tombstones',
        scenario: compactionWithinRetention,
        variant: { config: { 'headgate.client.supplier': 'RowsApp$EndlessRetentionSupplier' } },
      }),
      besideClassic({
        id: 'deleted-databases',
        title: 'keeps running although it cannot be flushed',
        scenario: deletedDatabases,
        variant: {},
      }),
      testOf(site, {
        name: 'half-empty-input',
        title: 'is replaced if another partition of its new input has rows',
        variant: { stores: ['table'] },
        async scenario(app) {
          await app.create({});
          await makeCopy(app);
          await deleteChangelogs(app, 'accept-loss');
          await app.write({ new1: 'second' });
          return returnToCopy(app);
        },
        expectation(app, { rows, expected }) {
          expectRows(rows.table, expected, 'table');
          expectVerdicts(app, ['setAside', 'discarded']);
        },
      }),
      testOf(site, {
        name: 'emptied-global',
        title: 'is replaced if it is an emptied global table, on which Kafka would stop',
        variant: { stores: ['global'] },
        scenario: recreatedChangelog('accept-loss', 0),
        expectation: isSetAside,
      }),
    ]));
});
