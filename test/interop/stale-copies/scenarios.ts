/**
 * Histories of a local copy, for any coordinator. Each ends when an instance has started on the
 * disk `a`, which holds that copy, and returns what that instance has in its stores.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import {
  type ByStore,
  type Instance,
  type Rows,
  type RowsApplication,
  rowsOf,
  type Settings,
  type Store,
} from './rows-application.ts';

/** How long a changelog keeps its tombstones. Kafka's default is a day. */
export const RETENTION_MS = 8_000;
/** The broker compacts only closed segments, and a write closes a segment that is this old. */
const COMPACTING = { 'segment.ms': 2_000, 'min.cleanable.dirty.ratio': 0.001 };
export const SHORT_RETENTION = { 'delete.retention.ms': RETENTION_MS };
export const EXPIRING: Settings = { ...COMPACTING, ...SHORT_RETENTION };
const TICK_INTERVAL_MS = 2_000;

export const KEPT: Rows = rowsOf('kept', 100, 'first');
/** The rows that are deleted after the copy was made. */
export const DELETED: Rows = rowsOf('deleted', 200, 'first');
const TOMBSTONES = rowsOf('deleted', 200, null);

export type Outcome = {
  readonly rows: ByStore<Rows>;
  /** The rows that every store should have. */
  readonly expected: Rows;
  /** The number of records that the last instance has read from each changelog. */
  readonly restored: ByStore<number>;
  /** The number of records that the copy had yet to read, in a history in which it is not stale. */
  readonly unread?: number;
  /** How many of those the log cleaner may have removed since they were counted. */
  readonly superseded?: number;
};
export type Scenario = (app: RowsApplication) => Promise<Outcome>;

// The steps

/** Leaves a copy of all rows on the disk `a`. */
export async function makeCopy(app: RowsApplication, jvm?: LoadClient): Promise<void> {
  await runOn(app, 'a', () => app.write({ ...KEPT, ...DELETED }), jvm);
}

/** Runs an instance until it has processed what the action writes. */
async function runOn(
  app: RowsApplication,
  disk: string,
  action: () => Promise<unknown>,
  jvm?: LoadClient,
): Promise<void> {
  const instance = await app.start(disk, jvm && { jvm });
  await action();
  await app.currentRows(instance);
  await app.close(instance);
}

async function deleteAndExpire(app: RowsApplication): Promise<void> {
  await app.write(TOMBSTONES);
  await expireTombstones(app);
}

/** Keeps writing until no changelog with the short retention has a trace of the deleted rows. */
async function expireTombstones(app: RowsApplication): Promise<void> {
  const patient = ['patient', 'lookup', 'unlogged'];
  const stores = app.variant.stores.filter((store) => !patient.includes(store));
  await tickUntil(app, 'the tombstones to expire', async () => {
    for (const store of stores)
      if ((await app.changelogKeys(store)).some((key) => key.includes('deleted'))) return false;
    return true;
  });
}

export async function tickUntil(
  app: RowsApplication,
  description: string,
  poll: () => Promise<boolean>,
) {
  await app.waitFor(description, () => app.tick().then(poll), TICK_INTERVAL_MS);
}

/** Lets an instance on another disk delete rows of the copy, until their tombstones have expired. */
export async function outdateCopy(app: RowsApplication): Promise<void> {
  await runOn(app, 'b', () => deleteAndExpire(app));
}

export async function outcomeOf(app: RowsApplication, instance: Instance): Promise<Outcome> {
  await app.runs(instance);
  const rows = await app.currentRows(instance);
  const { restored, replicated } = await app.healthyStatus(instance);
  const total = (store: Store) => [store, (restored[store] ?? 0) + (replicated[store] ?? 0)];
  await app.close(instance);
  return {
    rows,
    expected: app.expectedRows,
    restored: Object.fromEntries(app.variant.stores.map(total)),
  };
}

export async function returnToCopy(app: RowsApplication): Promise<Outcome> {
  return outcomeOf(app, await app.launch('a'));
}

async function changelogLength(app: RowsApplication): Promise<number> {
  return (await app.changelogKeys(app.variant.stores[0] as Store)).length;
}

/** Appends what an instance leaves behind when it fails in a transaction. */
async function abortTransactions(app: RowsApplication): Promise<void> {
  const records = { keyPrefix: 'aborted', count: 20, now: true, transaction: app.id, abort: true };
  for (const store of app.variant.stores)
    await app.site.admin.call('produce', { topic: app.changelogOf(store), ...records });
}

// The copy is stale

/** An instance returns with a volume that it has not used for longer than the retention. */
export const oldVolume: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  await outdateCopy(app);
  return returnToCopy(app);
};

/**
 * The tombstones are the last batch of their producer, so the log cleaner keeps that batch without
 * its records. With `keepsTicks` and one partition, it removes no other record that the copy lacks.
 */
export const emptiedBatch: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  const keys = Object.keys(DELETED);
  await app.site.admin.call('produce', {
    topic: app.changelogOf(app.variant.stores[0] as Store),
    ...{ keyPrefix: 'deleted', keys: keys.length, count: keys.length, tombstones: true, now: true },
    ...(app.variant.guarantee === 'exactly_once_v2' && { transaction: app.id }),
  });
  app.forgetRows(keys);
  await runOn(app, 'b', () => expireTombstones(app));
  return returnToCopy(app);
};

/**
 * RocksDB has no write-ahead log, so SIGKILL sets a store back to its last flush. Unless the library
 * has flushed it since, that is the copy from before the deletions.
 */
export const killedInstance: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  const instance = await app.start('a', { jvm: await app.ownJvm() });
  await deleteAndExpire(app);
  await app.currentRows(instance);
  await app.kill(instance);
  return returnToCopy(app);
};

/** An instance is killed, and returns only after another one has deleted rows long ago. */
export const killedAndOutdated: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  const instance = await app.start('a', { jvm: await app.ownJvm() });
  await sleep(RETENTION_MS / 2);
  await app.kill(instance);
  await outdateCopy(app);
  return returnToCopy(app);
};

/**
 * The old volume returns beside the instance that has replaced it, and becomes a standby or a
 * warm-up, depending on the group's config. It takes all tasks once it has read its changelogs.
 */
export const oldReplica: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  const other = await app.start('b');
  await deleteAndExpire(app);
  const instance = await app.launch('a');
  const hasReplicated = async () =>
    Object.keys((await app.healthyStatus(instance)).replicated).length > 0;
  await tickUntil(app, 'a replica on the old volume', hasReplicated);
  await app.close(other);
  return outcomeOf(app, instance);
};

// The changelog is another topic

export type WayOut = 'reset' | 'accept-loss';

/** Deletes the changelogs of a stopped application, such that its coordinator lets it continue. */
export async function deleteChangelogs(app: RowsApplication, wayOut: WayOut): Promise<void> {
  const { admin, headgate } = app.site;
  const topics = app.variant.stores.map((store) => app.changelogOf(store));
  app.forgetRows();
  if (app.usesHeadgate) {
    const url = `http://${headgate.admin}/groups/${app.id}/state`;
    await waitForResponse<{ state: string }>('no members', url, ({ state }) => state === 'Empty');
  }
  if (app.usesHeadgate && wayOut === 'reset') {
    // The input has expired, so the reset does not bring the old rows back.
    for (let partition = 0; partition < app.variant.partitions; partition++)
      await admin.call('deleteRecords', { topic: app.input, partition });
    await app.groups('reset-offsets', '--all-input-topics', '--to-earliest', '--execute');
    await app.groups('delete-internal-topics', '--execute');
    return;
  }
  await admin.call('deleteTopics', { topics });
  if (app.hasTable) await app.createTable();
  else if (app.usesHeadgate)
    await app.groups('accept-loss', ...topics.flatMap((topic) => ['--topic', topic]), '--execute');
}

/**
 * The changelog is created again, and gets this many rows from an instance on another disk. The
 * copy has read about 300 records of the former changelog.
 */
export function recreatedChangelog(wayOut: WayOut, rowCount: number): Scenario {
  return async (app) => {
    await app.create({});
    await makeCopy(app);
    await deleteChangelogs(app, wayOut);
    if (rowCount > 0) await runOn(app, 'b', () => app.write(rowsOf('new', rowCount, 'second')));
    return returnToCopy(app);
  };
}

// The copy is old, but not stale

/** All instances stop for twice the retention. */
export const longFullStop: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  await sleep(2 * RETENTION_MS);
  return { ...(await returnToCopy(app)), unread: 0 };
};

/** The changelog ends with an aborted transaction, which the copy has passed in an idle run. */
export const abortBeforeFullStop: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  await abortTransactions(app);
  const instance = await app.launch('a');
  await app.runs(instance);
  await sleep(TICK_INTERVAL_MS);
  await app.close(instance);
  await sleep(2 * RETENTION_MS);
  return { ...(await returnToCopy(app)), unread: 0 };
};

/** The changelog ends with a transaction that was aborted after the copy had been closed. */
export const abortDuringFullStop: Scenario = async (app) => {
  await app.create(EXPIRING);
  await makeCopy(app);
  await abortTransactions(app);
  await sleep(2 * RETENTION_MS);
  return { ...(await returnToCopy(app)), unread: 0 };
};

/** Another instance changes rows that the copy reads only after twice the retention. Nothing is compacted. */
export const longAbsence: Scenario = async (app) => {
  await app.create(SHORT_RETENTION);
  await makeCopy(app);
  const lengthBefore = await changelogLength(app);
  const changes = { ...rowsOf('deleted', 10, null), ...rowsOf('new', 10, 'second') };
  await runOn(app, 'b', () => app.write(changes));
  await sleep(2 * RETENTION_MS);
  const unread = (await changelogLength(app)) - lengthBefore;
  return { ...(await returnToCopy(app)), unread };
};

/** Compaction removes most records that the copy has not read, but keeps tombstones for a day. */
export const compactionWithinRetention: Scenario = async (app) => {
  const store = app.variant.stores[0] as Store;
  const count = async (part: string) =>
    (await app.changelogKeys(store)).filter((key) => key.includes(part)).length;
  await app.create(COMPACTING);
  await makeCopy(app);
  await runOn(app, 'b', async () => {
    for (let round = 0; round < 50; round++) await app.write(rowsOf('new', 20, `${round}`));
    await app.write({ ...TOMBSTONES, ...rowsOf('last', app.variant.partitions, 'second') });
    const isCompacted = async () =>
      (await count('last')) === app.variant.partitions &&
      (await count('new')) === 20 &&
      (await count('deleted')) === 200;
    await tickUntil(app, 'the compaction', isCompacted);
  });
  const keys = (await app.changelogKeys(store)).filter((key) => !key.includes('kept'));
  const superseded = keys.length - new Set(keys).size;
  return { ...(await returnToCopy(app)), unread: keys.length, superseded };
};
