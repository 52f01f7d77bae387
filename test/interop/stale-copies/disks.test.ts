/** Copies without a usable stamp, and a deletion that is interrupted. */

import {
  type FSWatcher,
  linkSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { releasedLibraryJar, skipWithoutRelease } from '../../support/released-build.ts';
import { concurrently } from '../lost-state/site.ts';
import { EXACTLY_ONCE } from './cases.ts';
import {
  type Case,
  expectRestored,
  isContinued,
  isDiscarded,
  staysStale,
  testOf,
} from './expectations.ts';
import type { RowsApplication } from './rows-application.ts';
import { EXPIRING, makeCopy, outcomeOf, outdateCopy, returnToCopy } from './scenarios.ts';
import { useSite } from './site.ts';

const KAFKAS_FILE =
  /(^|\/)(rocksdb\/|\.lock$|\.checkpoint|kafka-streams-process-metadata$)|\.position$/;
/** Deleting this many files takes long enough for a signal to arrive. */
const PADDING_FILES = 30_000;

function filesOnDisk(app: RowsApplication): readonly string[] {
  const folder = app.folderOn('a');
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((file) => join(folder, file))
    .filter((file) => statSync(file).isFile());
}

/** Returns the files that the library has written beside the copy. */
function stampsOf(app: RowsApplication): readonly string[] {
  const stamps = filesOnDisk(app).filter((file) => !KAFKAS_FILE.test(file));
  expect(stamps, 'the stamps').to.not.be.empty;
  return stamps;
}

/** Permissions do not stop root, so these faults use the wrong type of file. */
const DAMAGES: Readonly<Record<string, (stamp: string) => void>> = {
  empty: (stamp) => truncateSync(stamp),
  truncated: (stamp) => truncateSync(stamp, Math.floor(statSync(stamp).size / 2)),
  garbled: (stamp) => writeFileSync(stamp, Buffer.alloc(statSync(stamp).size, 0xfe)),
  unreadable(stamp) {
    rmSync(stamp);
    mkdirSync(join(stamp, 'obstacle'), { recursive: true });
  },
};

const DAMAGED_STAMPS: readonly Case[] = Object.entries(DAMAGES).map(([name, damage]) => ({
  name: `${name}-stamp`,
  title: `keeps a copy whose stamp is ${name}`,
  async scenario(app) {
    await app.create(EXPIRING);
    await makeCopy(app);
    await outdateCopy(app);
    for (const stamp of stampsOf(app)) damage(stamp);
    return returnToCopy(app);
  },
  expectation: staysStale(),
}));

const UNWRITABLE_STAMP: Case = {
  name: 'unwritable-stamp',
  title: 'keeps running on a disk that cannot take a stamp',
  async scenario(app) {
    await app.create(EXPIRING);
    await makeCopy(app);
    for (const folder of new Set(stampsOf(app).map(dirname))) {
      rmSync(folder, { recursive: true });
      writeFileSync(folder, '');
    }
    const instance = await app.start('a');
    await outcomeOf(app, instance);
    return { ...(await returnToCopy(app)), unread: 0 };
  },
  expectation: isContinued,
};

async function makeReleasedCopy(app: RowsApplication): Promise<void> {
  await app.create(EXPIRING);
  await makeCopy(app, await app.site.sharedJvm(app.variant.version, await releasedLibraryJar()));
}

/** A library before 0.10.0 has left such copies, and so has an application on the gateway. */
async function makeUnstampedCopy(app: RowsApplication): Promise<void> {
  await makeReleasedCopy(app);
  for (const folder of new Set(stampsOf(app).map(dirname))) rmSync(folder, { recursive: true });
}

const RELEASED_COPY: Case = {
  name: 'released',
  title: "discards a stale copy that the last release's library has stamped",
  async scenario(app) {
    await makeReleasedCopy(app);
    await outdateCopy(app);
    return returnToCopy(app);
  },
  expectation: isDiscarded,
};

const UNSTAMPED_COPY: Case = {
  name: 'unstamped',
  title: 'keeps a copy without a stamp',
  async scenario(app) {
    await makeUnstampedCopy(app);
    await outdateCopy(app);
    return returnToCopy(app);
  },
  expectation: staysStale(),
};

const UPGRADED_COPY: Case = {
  name: 'upgraded',
  title: 'discards a copy without a stamp if it becomes stale after the next run',
  async scenario(app) {
    await makeUnstampedCopy(app);
    await app.close(await app.start('a'));
    await outdateCopy(app);
    return returnToCopy(app);
  },
  expectation: isDiscarded,
};

/** Adds files that RocksDB ignores to a store's folder. Links are the cheapest files to create. */
function pad(folder: string): void {
  const original = join(folder, 'padding');
  writeFileSync(original, '');
  for (let index = 0; index < PADDING_FILES; index++) linkSync(original, `${original}-${index}`);
}

const INTERRUPTED_DELETION: Case = {
  name: 'interrupted',
  title: 'uses no store that SIGKILL has left half deleted',
  async scenario(app) {
    await app.create(EXPIRING);
    await makeCopy(app);
    await outdateCopy(app);
    const folders = filesOnDisk(app)
      .filter((file) => file.endsWith('/CURRENT'))
      .map(dirname);
    for (const folder of folders) pad(folder);
    const jvm = await app.ownJvm();
    let isDeleting = false;
    let isKilled = false;
    // The signal follows the first file of RocksDB that is deleted among the padding.
    const watchers: readonly FSWatcher[] = folders.map((folder) =>
      watch(folder, (_, file) => {
        if (file?.startsWith('padding')) isDeleting = true;
        else if (isDeleting && !isKilled) {
          jvm.signal('SIGKILL');
          isKilled = true;
        }
      }),
    );
    try {
      const instance = await app.launch('a', { jvm });
      await app.waitFor('the deletion', async () => isKilled);
      await app.kill(instance);
    } finally {
      for (const watcher of watchers) watcher.close();
    }
    const padding = () => filesOnDisk(app).filter((file) => file.includes('/padding')).length;
    expect(padding(), 'the files that were left').to.be.within(1, folders.length * PADDING_FILES);
    const outcome = await returnToCopy(app);
    await app.waitFor('the deletion of the remaining files', async () => padding() === 0);
    return outcome;
  },
  expectation: (app, outcome) => expectRestored(app, outcome),
  variant: { stores: ['plain', 'patient'], partitions: 1 },
};

extendedSuite('the disks of real applications', () => {
  before(function () {
    skipWithoutRelease(this);
  });
  const site = useSite();
  const global = { stores: ['global'], partitions: 1 } as const;
  const ofGlobalTable = (base: Case) =>
    testOf(site, { ...base, name: `${base.name}-global` }, global);

  concurrently([
    ...[...DAMAGED_STAMPS, UNWRITABLE_STAMP].map((each) => testOf(site, each)),
    testOf(site, RELEASED_COPY),
    ...[UNSTAMPED_COPY, UPGRADED_COPY, INTERRUPTED_DELETION].flatMap((each) => [
      testOf(site, each),
      testOf(site, each, EXACTLY_ONCE),
      ofGlobalTable(each),
    ]),
    ofGlobalTable(UNWRITABLE_STAMP),
    testOf(site, INTERRUPTED_DELETION, { version: '4.2.2' }),
  ]);
});
