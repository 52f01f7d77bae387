/** Scenarios that run on every coordinator. They return what has happened, and judge nothing. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Options } from '../../support/direct/direct-application.ts';
import type { Values } from '../lost-state/round-application.ts';
import { KEYS, type Setting, StoreApplication } from './store-application.ts';

/** This is longer than the default disconnect timeout, and much shorter than the session timeout. */
const ABSENCE_MS = 13_000;
/** Each of two tasks then has more changelog records than the acceptable recovery lag. */
const INITIAL_ROUNDS = 300;
/** Records per second, so that a restoration overlaps with some seconds of input. */
const RESTORE_RATE = 5_000;
const ROUNDS_PER_SECOND = 2;

export type Outcome = {
  /** The values of each key in the output, in order. */
  readonly rows: Values;
  /** The rounds of input. If no state is lost or damaged, each key counts up to this number. */
  readonly rounds: number;
  /** What the drain has printed, or null on Kafka. */
  readonly drain: string | null;
  /** The log of the process that was stopped. */
  readonly log: readonly string[];
};

export type Restart = {
  readonly isStatic?: boolean;
  /** Further options of `StreamsApp.java` and `DrainOnStop.java`. */
  readonly options?: Options;
  /** Runs before the first instance starts. */
  prepare?(app: StoreApplication): Promise<unknown>;
  /** Runs while both instances work, before one is drained. */
  beforeStop?(app: StoreApplication): Promise<unknown>;
  /** Runs once both instances work again. */
  afterReturn?(app: StoreApplication): Promise<unknown>;
};

/**
 * Two instances count in a persistent store without a changelog. One is drained and stopped, and
 * returns with its disk. A round arrives meanwhile, so that even a short move changes the rows.
 */
export function restartWithUnloggedStore(
  setting: Setting,
  restart: Restart = {},
): Promise<Outcome> {
  const identity = (name: string): Options => (restart.isStatic ? { instanceId: name } : {});
  return StoreApplication.play(setting, { stores: 'unlogged', ...restart.options }, async (app) => {
    await restart.prepare?.(app);
    const a = await app.startProcess('a', identity('a'));
    await app.start('b', identity('b'));
    await app.balanced(a);
    await app.writeRounds(1, 2, 3);
    await app.rows(3);
    await restart.beforeStop?.(app);
    const drain = await app.terminate('a', a);
    await Promise.all([app.writeRounds(4), sleep(ABSENCE_MS)]);
    await app.start('a', identity('a'));
    await app.rows(4);
    await app.writeRounds(5);
    const rows = await app.rows(5);
    await restart.afterReturn?.(app);
    return { rows, rounds: 5, drain, log: a.log };
  });
}

export type ScaleOut = {
  /** Whether the instances share the store's files, or each task has its own. */
  readonly isShared: boolean;
  /** Where a cache in front of the files is, if there is one. */
  readonly cache?: 'memory' | 'disk';
  /** Runs before the first instance starts. */
  prepare?(app: StoreApplication): Promise<unknown>;
  /** Runs while the first instance works alone. */
  beforeScaleOut?(app: StoreApplication): Promise<unknown>;
};
export type ScaleOutOutcome = Outcome & {
  /** The count of each key in the shared database at the end. */
  readonly database: Readonly<Record<string, number>> | null;
  /** The changelog partitions that the second instance has copied while their tasks ran elsewhere. */
  readonly warmups: readonly string[];
};

/** An instance counts in a custom store. Under steady input, a second one joins, and the first is drained and stopped. */
export function scaleOutWithCustomStore(
  setting: Setting,
  scaleOut: ScaleOut,
): Promise<ScaleOutOutcome> {
  const folder = join(setting.site.cluster.folder, `${setting.id}-database`);
  const options = {
    stores: 'custom',
    restoreRate: RESTORE_RATE,
    ...(scaleOut.isShared && { database: folder }),
    ...(scaleOut.cache && { databaseCache: scaleOut.cache }),
  };
  return StoreApplication.play(setting, options, async (app) => {
    let rounds = 0;
    const produce = async (count: number, perSecond = 0) => {
      const records = { count: count * KEYS.length, keys: KEYS.length, value: 'v', now: true };
      await app.cluster.client.call('produce', { topic: app.input, ...records, perSecond });
      rounds += count;
    };
    await scaleOut.prepare?.(app);
    const a = await app.startProcess('a');
    await produce(INITIAL_ROUNDS);
    await app.commitsEnd();
    await scaleOut.beforeScaleOut?.(app);

    let isFeeding = true;
    const feed = async () => {
      while (isFeeding) await produce(2 * ROUNDS_PER_SECOND, ROUNDS_PER_SECOND * KEYS.length);
    };
    const handOver = async () => {
      await app.start('b');
      await app.balanced(a);
      // The output has this many rounds only once the moved task runs again.
      await app.rows(rounds + 2 * ROUNDS_PER_SECOND);
      return app.terminate('a', a);
    };
    const [drain] = await Promise.all([
      handOver().finally(() => {
        isFeeding = false;
      }),
      feed(),
    ]);
    await produce(1);
    const rows = await app.rows(rounds);
    const warmups = app.cluster.client.lines
      .filter(
        ({ event, partition }) =>
          event === 'standby-start' && partition?.startsWith(`${app.id}-counts-`),
      )
      .flatMap(({ partition }) => partition ?? []);
    const database = scaleOut.isShared ? readDatabase(folder) : null;
    return { rows, rounds, drain, log: a.log, database, warmups: [...new Set(warmups)].sort() };
  });
}

function readDatabase(folder: string): Record<string, number> {
  const countOf = (key: string) => Number(readFileSync(join(folder, key)).readBigInt64BE());
  return Object.fromEntries(readdirSync(folder).map((key) => [key, countOf(key)]));
}
