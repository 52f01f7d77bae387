/**
 * What a team does, up to the point at which an unprotected application has wrong results. The
 * steps expect no refusal and follow no advice, so they apply to any coordinator. `expectations.ts`
 * says what Headgate must do about them.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Options } from '../../support/direct/direct-application.ts';
import { everyKey, KEYS, RoundApplication, recordCount } from './round-application.ts';

type Steps = (app: RoundApplication) => Promise<void>;

export type Scenario = {
  readonly id: string;
  readonly title: string;
  /** The options of `StreamsApp.java` for the first version. */
  readonly version: Options;
  /** Runs the first version, and ends with the loss or the change of the version. */
  readonly cause: Steps;
  /** Carries on as if nothing had happened, and waits for no result. */
  readonly carryOn: Steps;
  /** The instance that is meant to run from then on, by default `a`. */
  readonly survivor?: string;
  /** Further steps, which need the survivor to run. */
  readonly finish?: Steps;
};

export const COUNT = { shape: 'dsl', base: 'count' };
export const REPARTITIONED_COUNT = { ...COUNT, edits: ['repartition'] };
/** The keys that get a record between the deletion of a changelog and the drain. */
export const EARLY_KEYS = KEYS.slice(0, 4);

/** Waits until the results of three rounds are committed. */
export async function processThreeRounds(app: RoundApplication): Promise<void> {
  await app.process([1, 2, 3]);
  await app.values(app.output, 3 * KEYS.length);
}

export async function restartWithFourthRound(app: RoundApplication): Promise<void> {
  await app.start('a');
  await app.write([4]);
}

/** Starts `b` on an empty disk, and closes `a`. On Headgate, a drain must first call that safe. */
export async function drainToEmptyDisk(app: RoundApplication, timeout: string): Promise<void> {
  await app.start('b');
  if (!app.isOnHeadgate) {
    // Kafka has no drain, but gets as long to notice a mishap as the shortest drain gives Headgate.
    await sleep(10_000);
    await app.close('a');
    return;
  }
  await app.joinsOrFails('b');
  const drain = ['drain', app.id, '--client-id', `${app.id}-a`, '--timeout', timeout];
  if ((await app.command('groups', ...drain)).code === 0) await app.close('a');
}

export const SHIFTED_NAME: Scenario = {
  id: 'shifted',
  title: 'a filter is added before an unnamed count in a full stop',
  version: { ...COUNT, named: false },
  async cause(app) {
    await app.start('a');
    await processThreeRounds(app);
    await app.stopAll();
    app.version = { ...app.version, edits: ['filter'] };
  },
  carryOn: restartWithFourthRound,
};

export const SWAPPED_STORES: Scenario = {
  id: 'swapped',
  title: 'two unnamed counts change their order in a full stop',
  version: { ...COUNT, named: false, edits: ['appended'] },
  async cause(app) {
    await app.start('a');
    await processThreeRounds(app);
    await app.process([1], { topic: app.secondInput });
    await app.stopAll();
    // The pipelines exchange their topics, so that no generated name is added or dropped.
    const { input, output, secondInput, secondOutput } = app;
    app.version = { ...app.version, in: secondInput, out: secondOutput, in2: input, out2: output };
  },
  async carryOn(app) {
    await restartWithFourthRound(app);
    await app.write([2], { topic: app.secondInput });
  },
};

export const CHANGELOG_OF_STOPPED_GROUP: Scenario = {
  id: 'stopped',
  title: 'the changelog and the disk of a stopped application are deleted',
  version: COUNT,
  async cause(app) {
    await app.start('a');
    await processThreeRounds(app);
    await app.stopAll();
    await app.deleteTopics(`${app.id}-counts-changelog`);
    app.deleteLocalState('a');
  },
  carryOn: restartWithFourthRound,
};

/** The thread that writes to the deleted changelog blocks in its next commit. */
export const CHANGELOG_OF_RUNNING_GROUP: Scenario = {
  id: 'running',
  title: 'the changelog of a running application is deleted, and its instance is replaced',
  version: COUNT,
  async cause(app) {
    await app.startKillable('a');
    await processThreeRounds(app);
    await app.deleteTopics(`${app.id}-counts-changelog`);
  },
  async carryOn(app) {
    await app.write([4], { keyCount: EARLY_KEYS.length });
    await drainToEmptyDisk(app, '10s');
    await app.write([5]);
  },
  survivor: 'b',
};

export const RECREATED_INPUT: Scenario = {
  id: 'input',
  title: 'the input of a running application is deleted and created again',
  version: { shape: 'dsl', base: 'copy' },
  async cause(app) {
    // The commit of a transaction with offsets of the new topic can block for minutes.
    await (app.guarantee === 'exactly-once' ? app.startKillable('a') : app.start('a'));
    await processThreeRounds(app);
    await app.deleteTopics(app.input);
    // After a longer pause, the application can end because its source topic is missing.
    await sleep(500);
    await app.createTopics([app.input]);
  },
  carryOn: (app) => app.write([4, 5, 6, 7, 8]),
};

/** Each row's value is its age in days, and so is that of each record that is joined with a row. */
export const VERSIONED_TABLE: Scenario = {
  id: 'versioned',
  title: 'a table becomes versioned in a full stop',
  version: { shape: 'join' },
  async cause(app) {
    await app.start('a');
    await app.process([25], { topic: app.secondInput, ageDays: 25 });
    await app.process([24], { ageDays: 24 });
    await app.stopAll();
    // A versioned store cannot open the files of a plain one.
    app.deleteLocalState('a');
    app.version = { ...app.version, historyDays: 30 };
  },
  carryOn: (app) => app.start('a'),
  async finish(app) {
    for (const ageDays of [20, 10, 0])
      await app.process([ageDays], { topic: app.secondInput, ageDays });
    await app.process([15], { ageDays: 15 });
    await waitForCompaction(app);
    await drainToEmptyDisk(app, '100s');
    await app.process([14], { ageDays: 14 });
  },
};

/** Waits until the broker has compacted a topic that has the table's rows, but got them later. */
async function waitForCompaction(app: RoundApplication): Promise<void> {
  const topic = `${app.id}-compacted`;
  const config = { 'cleanup.policy': 'compact' };
  await app.cluster.client.call('createTopics', { topics: { [topic]: 1 }, config });
  for (const ageDays of [20, 10, 0]) await app.write([ageDays], { topic, ageDays });
  const isCompacted = async () => recordCount(await app.values(topic)) < 3 * KEYS.length;
  await app.waitFor('the compaction', isCompacted);
}

/**
 * Stops an application whose third round is unread in its repartition topic, and returns that topic.
 * It must have one partition, so that one instance writes the topic, and the other reads it.
 */
export async function leaveUnreadRound(app: RoundApplication): Promise<string> {
  await Promise.all([app.start('a'), app.start('b')]);
  await app.settled(2);
  await app.process([1, 2]);
  await app.values(app.output, 2 * KEYS.length);
  const topic = (await app.internalTopics()).find((name) => name.endsWith('-repartition'));
  if (topic === undefined) throw new Error(`${app.id} has no repartition topic`);
  await app.commitsEnd(topic);
  const readByA = await app.cluster.client.call('processed', { name: `${app.id}-a` });
  const [writer, reader] = readByA === 0 ? (['b', 'a'] as const) : (['a', 'b'] as const);
  await app.update(reader, { paused: true });
  await app.process([3]);
  await app.close(writer);
  await app.stopAll();
  return topic;
}

/** Writes one record to a stopped application, and skips it as docs/troubleshooting.md advises. */
export async function skipOneRecord(app: RoundApplication): Promise<void> {
  const { id, input: topic } = app;
  await app.cluster.client.call('produce', { topic, partition: 0, key: 'bad', now: true });
  const [end] = (await app.cluster.client.call('endOffsets', { topic })) as number[];
  const skip = ['--topic', `${topic}:0`, '--to-offset', `${end}`];
  await app.headgate('groups', 'reset-offsets', id, ...skip, '--execute');
}

export const UNREAD_REPARTITION: Scenario = {
  id: 'unread',
  title: 'a repartition topic with unread records is deleted in a full stop',
  version: { ...REPARTITIONED_COUNT, tasks: 1 },
  cause: async (app) => app.deleteTopics(await leaveUnreadRound(app)),
  carryOn: restartWithFourthRound,
};

export const READ_REPARTITION: Scenario = {
  id: 'emptied',
  title: 'a repartition topic without unread records is deleted in a full stop',
  version: REPARTITIONED_COUNT,
  async cause(app) {
    await app.start('a');
    await processThreeRounds(app);
    await app.stopAll();
    // An operator is no faster, and a coordinator may look at the topic meanwhile.
    await sleep(5_000);
    await app.deleteTopics(`${app.id}-spread-repartition`);
  },
  carryOn: restartWithFourthRound,
};

/** With these settings, a broker keeps the offsets of an empty group for a minute instead of a week. */
export const SHORT_RETENTION = {
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 1_000,
};

/** The broker must have a {@link SHORT_RETENTION}. */
export function longStop(afterStop?: (app: RoundApplication) => Promise<unknown>): Scenario {
  return {
    id: 'expired',
    title: 'a stop outlasts the retention of offsets',
    version: REPARTITIONED_COUNT,
    async cause(app) {
      await app.start('a');
      await app.process([1, 2]);
      await app.expectValues(everyKey(1, 2));
      await app.stopAll();
      await afterStop?.(app);
      await outlastRetention(app);
    },
    async carryOn(app) {
      await app.write([3]);
      await app.start('a');
    },
  };
}

/** Runs an application without a changelog, and waits until the brokers have expired its offsets. */
async function outlastRetention({ id, site }: RoundApplication): Promise<void> {
  const variant = { mode: 'gateway', guarantee: 'at-least-once' } as const;
  const stateless = new RoundApplication(`copy-${id}`, site, variant, { shape: 'stateless' });
  try {
    await stateless.createTopics();
    await stateless.start('a');
    await stateless.process([1]);
    await stateless.stopAll();
    const hasExpired = async () => Object.keys(await stateless.offsets()).length === 0;
    await stateless.waitFor('the expiry', hasExpired);
  } finally {
    await stateless.stop();
  }
}
