/** What direct mode must make of each scenario, with the library's default settings. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  type Case,
  expectRestored,
  expectRows,
  expectVerdicts,
  foldersSetAside,
  isContinued,
  isDiscarded,
  isSetAside,
  rowsIn,
  staysStale,
} from './expectations.ts';
import { rowsOf, type Variant } from './rows-application.ts';
import {
  abortBeforeFullStop,
  abortDuringFullStop,
  compactionWithinRetention,
  DELETED,
  deleteChangelogs,
  emptiedBatch,
  KEPT,
  killedAndOutdated,
  killedInstance,
  longAbsence,
  longFullStop,
  oldReplica,
  oldVolume,
  recreatedChangelog,
  returnToCopy,
} from './scenarios.ts';

export const EXACTLY_ONCE: Variant = { guarantee: 'exactly_once_v2' };
export const TRANSACTIONAL: Variant = {
  ...EXACTLY_ONCE,
  config: { 'enable.transactional.statestores': true },
};
const EVERY_KIND: Variant = { stores: ['plain', 'window', 'session', 'versioned'] };
const GLOBAL: Variant = { stores: ['global'] };
const TABLE: Variant = { stores: ['table'] };

/** Returns a case for other stores or settings. */
function vary(base: Case, suffix: string, subject: string, variant: Variant): Case {
  return { ...base, name: `${base.name}-${suffix}`, title: `${base.title}, ${subject}`, variant };
}

export const OLD_VOLUME: Case = {
  name: 'old-volume',
  title: 'discards a copy that has missed expired tombstones',
  scenario: oldVolume,
  expectation: isDiscarded,
};
export const OLD_GLOBAL_TABLE = vary(OLD_VOLUME, 'global', 'of a global table', GLOBAL);
export const OLD_TABLE = vary(
  OLD_VOLUME,
  'table',
  'of a table whose source is its changelog',
  TABLE,
);
/** Each kind is alone in its task, because one stale store discards all of them. */
export const OLD_KINDS: readonly Case[] = (['window', 'session', 'versioned'] as const).map(
  (store) => vary(OLD_VOLUME, store, `of a ${store} store`, { stores: [store] }),
);
export const OLD_EVERY_KIND = vary(OLD_VOLUME, 'kinds', 'of every kind of store', EVERY_KIND);
export const OLD_THREADS = vary(OLD_VOLUME, 'threads', 'with three threads', {
  partitions: 6,
  config: { 'num.stream.threads': 3 },
});
export const ONE_OF_TWO = vary(OLD_VOLUME, 'two', 'with the other store of its task', {
  stores: ['plain', 'patient'],
});
export const OLD_STANDBY: Case = {
  ...vary(OLD_VOLUME, 'standby', 'in a standby', {
    partitions: 1,
    groupConfig: { 'streams.num.standby.replicas': 1, 'streams.acceptable.recovery.lag': 0 },
  }),
  scenario: oldReplica,
};
export const OLD_WARMUP: Case = {
  ...vary(OLD_VOLUME, 'warmup', 'in a warm-up', {
    groupConfig: { 'streams.acceptable.recovery.lag': 0 },
  }),
  scenario: oldReplica,
};

export const EMPTIED_BATCH: Case = {
  ...vary(OLD_VOLUME, 'batch', 'and no other record', { partitions: 1, keepsTicks: true }),
  scenario: emptiedBatch,
};

export const KILLED: Case = {
  name: 'killed',
  title: 'continues a copy that had applied the expired tombstones before a SIGKILL',
  scenario: killedInstance,
  expectation(app, { rows, expected, restored }) {
    for (const store of app.variant.stores) {
      expectRows(rows[store], expected, store);
      expect(restored[store], `the records restored into ${store}`).to.be.below(
        Object.keys(KEPT).length,
      );
    }
    expectVerdicts(app, []);
  },
};
export const KILLED_EVERY_KIND = vary(KILLED, 'kinds', 'of every kind of store', EVERY_KIND);
/** A checkpoint file keeps the older offset, whatever the library flushes. */
export const KILLED_WITH_CHECKPOINT: Case = {
  ...KILLED,
  title: 'discards a copy that SIGKILL has set back behind expired tombstones',
  expectation: isDiscarded,
  variant: { version: '4.2.2' },
};
/** Kafka records a global store's offset only every 10,000 records. */
export const KILLED_GLOBAL_TABLE = vary(
  KILLED_WITH_CHECKPOINT,
  'global',
  'of a global table',
  GLOBAL,
);
/** The library flushes nothing, and Kafka Streams may wipe the task before the library sees it. */
export const KILLED_EXACTLY_ONCE: Case = {
  ...KILLED_WITH_CHECKPOINT,
  expectation: (app, outcome) => expectRestored(app, outcome),
  variant: EXACTLY_ONCE,
};
export const KILLED_AND_OUTDATED: Case = {
  ...vary(OLD_VOLUME, 'killed', 'since a SIGKILL', {}),
  scenario: killedAndOutdated,
};

export const LONGER_CHANGELOG: Case = {
  name: 'longer',
  title: 'sets a copy aside after a reset, when the new changelog is longer',
  scenario: recreatedChangelog('reset', 600),
  expectation: isSetAside,
};
export const SHORTER_CHANGELOG: Case = {
  name: 'shorter',
  title: 'sets a copy aside after an accepted loss, when the new changelog is shorter',
  scenario: recreatedChangelog('accept-loss', 20),
  expectation: isSetAside,
};
export const SHORTER_EVERY_KIND = vary(
  SHORTER_CHANGELOG,
  'kinds',
  'of every kind of store',
  EVERY_KIND,
);
export const EMPTY_CHANGELOG: Case = {
  name: 'empty',
  title: 'sets a copy aside after an accepted loss, when the new changelog is empty',
  scenario: recreatedChangelog('accept-loss', 0),
  expectation: isSetAside,
};
export const RECREATED_GLOBAL_TABLE: Case = {
  name: 'recreated-global',
  title: 'sets a global table aside whose topic was created again',
  scenario: recreatedChangelog('accept-loss', 600),
  expectation: isSetAside,
  variant: GLOBAL,
};
export const RECREATED_TWICE: Case = {
  name: 'twice',
  title: 'keeps the copy that is set aside when the changelog is created a third time',
  async scenario(app) {
    await isSetAside(app, await SHORTER_CHANGELOG.scenario(app));
    const folders = foldersSetAside(app);
    await deleteChangelogs(app, 'accept-loss');
    const outcome = await returnToCopy(app);
    expectRows(await rowsIn(app, folders), { ...KEPT, ...DELETED }, 'the first copy');
    return outcome;
  },
  expectation: (app, outcome) => expectRestored(app, outcome),
};
export const FOUR_RESETS: Case = {
  name: 'four-resets',
  title: 'keeps only the first and the latest copy of four resets',
  variant: { partitions: 1 },
  async scenario(app) {
    await app.create({});
    for (let reset = 1; reset <= 4; reset++) {
      const instance = await app.start('a');
      await app.write(rowsOf('row', 10, `before reset ${reset}`));
      await app.currentRows(instance);
      await app.close(instance);
      await deleteChangelogs(app, 'reset');
    }
    return returnToCopy(app);
  },
  async expectation(app, { rows, expected }) {
    expectRows(rows.plain, expected, 'plain');
    const folder = join(app.folderOn('a'), 'headgate-set-aside');
    const copies = readdirSync(folder).map((name) => rowsIn(app, [join(folder, name)]));
    expect(await Promise.all(copies)).to.have.deep.members(
      [1, 4].map((reset) => rowsOf('row', 10, `before reset ${reset}`)),
    );
  },
};

export const FULL_STOP: Case = {
  name: 'full-stop',
  title: 'restores nothing after a long full stop',
  scenario: longFullStop,
  expectation: isContinued,
};
export const ABORTED_BEFORE_STOP: Case = {
  name: 'aborted-before',
  title: 'restores nothing after an aborted transaction and a long full stop',
  scenario: abortBeforeFullStop,
  expectation: isContinued,
  variant: EXACTLY_ONCE,
};
export const ABORTED_DURING_STOP: Case = {
  ...ABORTED_BEFORE_STOP,
  name: 'aborted-during',
  title: 'restores nothing after a long full stop in which a transaction was aborted',
  scenario: abortDuringFullStop,
};
export const ABSENCE: Case = {
  name: 'absence',
  title: 'restores only the new records after a long absence without compaction',
  scenario: longAbsence,
  expectation: isContinued,
};
export const COMPACTED: Case = {
  name: 'compacted',
  title: 'restores only the new records after a compaction within the retention',
  scenario: compactionWithinRetention,
  expectation: isContinued,
};
export const HARMLESS: readonly Case[] = [FULL_STOP, ABSENCE, COMPACTED];
export const HARMLESS_FOR_OTHER_STORES: readonly Case[] = [
  ...[FULL_STOP, ABSENCE].map((base) => vary(base, 'kinds', 'of every kind of store', EVERY_KIND)),
  ...HARMLESS.map((base) => vary(base, 'global', 'of a global table', GLOBAL)),
  ...HARMLESS.map((base) => vary(base, 'table', 'of a table whose source is its changelog', TABLE)),
];

export const CUSTOM_STORE: Case = {
  name: 'custom',
  title: 'keeps a stale copy beside a custom store, and warns',
  scenario: oldVolume,
  expectation: staysStale('kept'),
  variant: { stores: ['plain', 'custom'] },
};
export const EXPIRING_TABLE: Case = {
  name: 'expiring-table',
  title: "keeps a stale copy of a table whose topic's policy includes delete, and warns",
  scenario: oldVolume,
  expectation: staysStale('kept'),
  variant: { ...TABLE, tableConfig: { 'cleanup.policy': 'compact,delete' } },
};
export const EXPIRING_GLOBAL_TABLE = vary(EXPIRING_TABLE, 'global', 'for a global table too', {
  ...EXPIRING_TABLE.variant,
  ...GLOBAL,
});
export const UNLOGGED_STORE: Case = {
  name: 'unlogged',
  title: 'discards a stale copy, but not the store without a changelog in its task',
  scenario: oldVolume,
  expectation(app, outcome) {
    expectRestored(app, outcome, ['plain']);
    expectRows(outcome.rows.unlogged, { ...outcome.expected, ...DELETED }, 'unlogged');
    expectVerdicts(app, ['discarded']);
  },
  variant: { stores: ['plain', 'unlogged'] },
};
export const UNLOGGED_EXACTLY_ONCE: Case = {
  ...UNLOGGED_STORE,
  title: 'keeps a stale copy whose task has a store without a changelog, and warns',
  expectation: staysStale('kept'),
  variant: { ...UNLOGGED_STORE.variant, ...EXACTLY_ONCE },
};
export const MOVABLE_EXACTLY_ONCE: Case = {
  name: 'movable',
  title: 'discards a stale copy with its whole task, if the store without a changelog is movable',
  scenario: oldVolume,
  expectation(app, outcome) {
    const ticks = Object.entries(outcome.expected).filter(([key]) => key.startsWith('tick'));
    expectRestored(app, outcome, ['plain']);
    expectRows(outcome.rows.unlogged, Object.fromEntries(ticks), 'unlogged');
    expectVerdicts(app, ['discarded']);
  },
  variant: {
    ...UNLOGGED_EXACTLY_ONCE.variant,
    groupConfig: { 'streams.movable.stores': 'unlogged' },
  },
};
