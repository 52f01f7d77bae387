import { extendedSuite } from '../../support/extended.ts';
import { type ConcurrentTest, concurrently } from '../lost-state/site.ts';
import * as cases from './cases.ts';
import { type Case, staysStale, testOf } from './expectations.ts';
import type { Variant } from './rows-application.ts';
import { useSite } from './site.ts';

const { EXACTLY_ONCE, TRANSACTIONAL } = cases;
/** Two cores can run this many applications without missing their timeouts. */
const RUNNING_MAX = 24;

/** Makes each test wait until one of those that started before it has ended. */
function pooled(tests: readonly ConcurrentTest[]): readonly ConcurrentTest[] {
  const waiting: (() => void)[] = [];
  let started = 0;
  return tests.map(({ title, run }) => ({
    title,
    async run() {
      if (++started > RUNNING_MAX) await new Promise<void>((resolve) => waiting.push(resolve));
      await run().finally(() => waiting.shift()?.());
    },
  }));
}

describe('the local copies of real applications', () => {
  const site = useSite();
  const tests = (all: readonly Case[], variant?: Variant) =>
    all.map((each) => testOf(site, each, variant));
  const underBoth = (all: readonly Case[], variant?: Variant) => [
    ...tests(all, variant),
    ...tests(all, { ...variant, ...EXACTLY_ONCE }),
  ];

  describe('in the common cases', () =>
    concurrently([
      ...underBoth([cases.OLD_VOLUME, cases.FULL_STOP]),
      ...tests([cases.OLD_GLOBAL_TABLE, cases.SHORTER_CHANGELOG, cases.KILLED]),
    ]));

  const stale = [
    ...tests([...cases.OLD_KINDS, cases.KILLED_GLOBAL_TABLE]),
    ...tests([cases.KILLED_EXACTLY_ONCE, cases.KILLED_EVERY_KIND, cases.KILLED_AND_OUTDATED]),
    ...tests([cases.KILLED_WITH_CHECKPOINT]),
    ...tests([cases.KILLED], { version: '4.3.2' }),
    ...tests([cases.OLD_GLOBAL_TABLE, cases.OLD_EVERY_KIND], EXACTLY_ONCE),
    ...underBoth([cases.OLD_TABLE, cases.OLD_THREADS, cases.ONE_OF_TWO]),
    ...underBoth([cases.OLD_STANDBY, cases.OLD_WARMUP, cases.EMPTIED_BATCH]),
  ];
  const recreated = [
    ...tests([cases.FOUR_RESETS]),
    ...tests([cases.SHORTER_CHANGELOG], EXACTLY_ONCE),
    ...underBoth([cases.LONGER_CHANGELOG, cases.EMPTY_CHANGELOG, cases.RECREATED_TWICE]),
    ...underBoth([cases.RECREATED_GLOBAL_TABLE, cases.SHORTER_EVERY_KIND]),
  ];
  const harmless = [
    ...underBoth([cases.ABSENCE, cases.COMPACTED, ...cases.HARMLESS_FOR_OTHER_STORES]),
    ...tests([cases.ABORTED_BEFORE_STOP, cases.ABORTED_DURING_STOP]),
  ];
  const irreplaceable = [
    ...tests([cases.UNLOGGED_STORE, cases.UNLOGGED_EXACTLY_ONCE, cases.MOVABLE_EXACTLY_ONCE]),
    ...underBoth([cases.CUSTOM_STORE, cases.EXPIRING_TABLE, cases.EXPIRING_GLOBAL_TABLE]),
  ];
  // From 4.3 on, Kafka Streams keeps a store's offset inside RocksDB.
  const olderReleases = ['4.2.2', '4.3.2'].flatMap((version) => [
    ...tests([cases.UNLOGGED_STORE, cases.RECREATED_GLOBAL_TABLE], { version }),
    ...tests([cases.OLD_GLOBAL_TABLE, cases.OLD_STANDBY], { version }),
    ...underBoth([cases.OLD_EVERY_KIND, cases.SHORTER_CHANGELOG, ...cases.HARMLESS], { version }),
    ...underBoth([cases.EMPTIED_BATCH], { version }),
    ...tests([cases.ABORTED_DURING_STOP], { version }),
  ]);
  const transactional = [
    ...tests([cases.OLD_EVERY_KIND, cases.KILLED, cases.OLD_STANDBY], TRANSACTIONAL),
    ...tests([cases.SHORTER_CHANGELOG, ...cases.HARMLESS], TRANSACTIONAL),
  ];
  const title = 'brings deleted rows back without the library';
  const unprotected = { ...cases.OLD_VOLUME, title, expectation: staysStale() };
  const withoutLibrary = (['classic', 'streams', 'gateway'] as const).flatMap((coordinator) =>
    tests([unprotected, cases.FULL_STOP], { coordinator }),
  );

  extendedSuite('in all other cases', () => {
    const variants = [...olderReleases, ...transactional];
    concurrently(pooled([...irreplaceable, ...stale, ...recreated, ...harmless, ...variants]));
  });
  // These come last, because a streams group on the brokers blocks `groups delete-internal-topics`.
  extendedSuite('on the other coordinators', () => concurrently(withoutLibrary));
});
