import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { KEYS } from '../lost-state/round-application.ts';
import { type ConcurrentTest, concurrently } from '../lost-state/site.ts';
import { SAFE, startupWarnings } from './expectations.ts';
import { useSettings } from './settings.ts';
import { countsUpTo, StoreApplication, testOf } from './store-application.ts';

/** `StoreCatalogue.java` names a store after its factory in `Stores`, or after its operator. */
const KINDS_OF_4_2: readonly string[] = [
  ...['inMemoryKeyValueStore', 'inMemorySessionStore', 'inMemoryWindowStore', 'lruMap'],
  ...[
    'persistentKeyValueStore',
    'persistentTimestampedKeyValueStore',
    'persistentVersionedKeyValueStore',
  ],
  ...['persistentSessionStore', 'persistentWindowStore', 'persistentTimestampedWindowStore'],
  ...[
    'outerJoin',
    'suppression',
    'foreignKeyJoin',
    'globalTable',
    'sourceTable',
    'inMemoryUnlogged',
  ],
];
const KINDS: readonly string[] = [
  ...KINDS_OF_4_2,
  'persistentTimestampedKeyValueStoreWithHeaders',
  'persistentTimestampedWindowStoreWithHeaders',
  'persistentSessionStoreWithHeaders',
];
/** Headgate refuses to drain any stateful application whose release has no warm-ups. */
const TOO_OLD = 'Kafka Streams 4.4';

extendedSuite("a real application with every kind of Kafka's stores", () => {
  const settingOf = useSettings();

  function movesFreely(
    version: string,
    kinds: readonly string[],
    drainResult: string,
  ): ConcurrentTest {
    return testOf(
      `builtin-${version}`,
      `reports no store, and leaves at once, on ${version}`,
      async (id) => {
        const lookup = `${id}-lookup`;
        const options = {
          stores: 'builtin',
          lookup,
          leaves: true,
          config: { 'topology.optimization': 'reuse.ktable.source.topics' },
        };
        await StoreApplication.play(
          await settingOf(id, 'direct', version),
          options,
          async (app) => {
            const keys = kinds.flatMap((kind) => KEYS.map((key) => `${kind}:${key}`));
            const expectRound = async (round: number) => {
              for (const topic of [app.input, app.secondInput])
                await app.write([round], { topic, ageDays: 0 });
              await app.expectValues(countsUpTo(round, keys));
            };
            await app.createTopics([lookup]);
            await app.write(['row'], { topic: lookup });
            const a = await app.startProcess('a');
            await app.start('b');
            await app.balanced(a);
            await expectRound(1);
            await expectRound(2);
            const { members } = await app.settled(2);
            for (const { clientTags } of members)
              expect(clientTags).to.deep.equal({
                'headgate.processing.guarantee': 'at_least_once',
                'headgate.num.standby.replicas': '0',
                'headgate.rack.aware.assignment.tags': '',
              });
            await app.findingsOnStores(0);

            const drain = await app.terminate('a', a);
            expect(drain).to.contain(drainResult).and.not.contain('streams.movable.stores');
            await expectRound(3);
            expect(await app.removals()).to.deep.equal(['left']);
            expect(startupWarnings(a.log)).to.deep.equal([]);
          },
        );
      },
    );
  }

  concurrently([
    movesFreely('4.2.2', KINDS_OF_4_2, TOO_OLD),
    movesFreely('4.3.2', KINDS, TOO_OLD),
    movesFreely('4.4.0', KINDS, SAFE),
  ]);
});
