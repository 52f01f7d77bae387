/** The rows about stores without a changelog, shared databases, and stale copies on a disk. */

import { recordCount } from '../../../test/interop/lost-state/round-application.ts';
import {
  RowsApplication,
  type Store,
} from '../../../test/interop/stale-copies/rows-application.ts';
import {
  killedInstance,
  oldVolume,
  recreatedChangelog,
  type Scenario,
} from '../../../test/interop/stale-copies/scenarios.ts';
import {
  type Outcome,
  restartWithUnloggedStore,
  scaleOutWithCustomStore,
} from '../../../test/interop/stores/scenarios.ts';
import { countsUpTo, KEYS, type Setting } from '../../../test/interop/stores/store-application.ts';
import { compare } from './judge.ts';
import { type Cell, type Row, race } from './row.ts';

function storeRow(id: string, title: string, play: (setting: Setting) => Promise<Cell>): Row {
  return {
    id,
    title,
    async prepare(rig) {
      const site = await rig.site();
      return (coordinator, applicationId) => play({ id: applicationId, site, coordinator });
    },
  };
}

/** These mishaps change values. A missing record only shows that the wait for it has timed out. */
function complete<T extends Outcome>(outcome: T): T {
  const missing = outcome.rounds * KEYS.length - recordCount(outcome.rows);
  if (missing > 0) throw new Error(`${missing} output records have not arrived in time.`);
  return outcome;
}

function unloggedRow(members: 'static' | 'dynamic'): Row {
  const title = `A ${members} member with a store without a changelog restarts with its disk`;
  return storeRow(`unlogged-${members}`, title, async (setting) => {
    const isStatic = members === 'static';
    const { rows, rounds } = complete(await restartWithUnloggedStore(setting, { isStatic }));
    return compare(rows, countsUpTo(rounds));
  });
}

function copyRow(id: string, title: string, scenario: Scenario, store: Store = 'plain'): Row {
  return {
    id,
    title,
    async prepare(rig) {
      const site = await rig.copySite();
      return async (coordinator, applicationId) => {
        const app = new RowsApplication(applicationId, site, { coordinator, stores: [store] });
        try {
          const { rows, expected } = await scenario(app);
          const actual = rows[store];
          if (actual === undefined) throw new Error(`The store ${store} was not read.`);
          return compare(actual, expected);
        } finally {
          await app.stop();
        }
      };
    },
  };
}

export const STORES: readonly Row[] = [
  unloggedRow('static'),
  unloggedRow('dynamic'),
  race(
    storeRow(
      'shared-database',
      'An application with a store in a shared database scales out',
      async (setting) => {
        const { database, rounds } = complete(
          await scaleOutWithCustomStore(setting, { isShared: true }),
        );
        if (database === null) throw new Error('The database was not read.');
        return compare(database, Object.fromEntries(KEYS.map((key) => [key, rounds])));
      },
    ),
  ),
];

export const STALE_COPIES: readonly Row[] = [
  copyRow(
    'old-volume',
    'An instance returns with a disk that has missed expired tombstones',
    oldVolume,
  ),
  copyRow(
    'old-global',
    'An instance returns with a global table that has missed expired tombstones',
    oldVolume,
    'global',
  ),
  copyRow('killed', 'A kill sets a store back to before expired tombstones', killedInstance),
  copyRow(
    'longer-changelog',
    'A changelog is deleted on purpose, and an old disk returns when the new one is longer',
    recreatedChangelog('accept-loss', 600),
  ),
  copyRow(
    'shorter-changelog',
    'A changelog is deleted on purpose, and an old disk returns when the new one is shorter',
    recreatedChangelog('accept-loss', 20),
  ),
];
