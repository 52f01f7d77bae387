/** Applications whose input, or whose global table's topic, grows from 2 to 4 partitions. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import type { Options } from '../../support/direct/direct-application.ts';
import {
  everyKey,
  KEYS,
  type RoundApplication,
  type Values,
  type Variant,
} from './round-application.ts';
import { drainToEmptyDisk } from './scenarios.ts';
import type { ConcurrentTest, Site } from './site.ts';
import { testOf } from './variants.ts';

export type GrowthCase = {
  readonly id: string;
  readonly outcome: string;
  readonly title: string;
  readonly version: Options;
  check(app: RoundApplication): Promise<void>;
};

/** No key of a round belongs to partition 3, so it stays idle. */
const ADDED = [2, 3];
const PROBE = 'probe';
/** Headgate refreshes its metadata twice in this time. */
const NOTICE_MS = 10_000;
const COPY_LATEST = { shape: 'dsl', base: 'copy', config: { 'auto.offset.reset': 'latest' } };
/** The tests' applications otherwise set the age of their metadata. */
const GLOBAL_JOIN = { shape: 'globaljoin', config: { 'consumer.metadata.max.age.ms': null } };

export function growthTest(site: () => Site, test: GrowthCase, variant: Variant): ConcurrentTest {
  return testOf(site, test, variant, test.outcome, async (app) => {
    await app.createTopics();
    await test.check(app);
    expect(app.events('uncaught')).to.deep.equal([]);
  });
}

/** The cases that share the broker of another suite. */
export function defaultGrowthTests(site: () => Site): readonly ConcurrentTest[] {
  const variant: Variant = { mode: 'direct', guarantee: 'at-least-once' };
  return [DURING_STOP, GLOBAL_TABLE].map((test) => growthTest(site, test, variant));
}

function grow(app: RoundApplication, topic = app.input): Promise<unknown> {
  return app.cluster.client.call('addPartitions', { topic, count: 4 });
}

/** Writes a round, of which an added partition must get records. */
async function writeToAdded(app: RoundApplication, value: string, topic = app.input) {
  const ends = async () => (await app.cluster.client.call('endOffsets', { topic })) as number[];
  const before = await app.waitFor(`the growth of ${topic}`, async () => {
    const offsets = await ends();
    return offsets.length === 4 && offsets;
  });
  await app.write([value], { topic });
  expect((await ends())[2], 'the end of partition 2').to.be.above(before[2] ?? Infinity);
}

/** Starts an instance, and writes probes until it has a position in every partition. */
async function startReading(app: RoundApplication): Promise<void> {
  const before = await app.values();
  await app.start('a');
  await app.waitFor('a probe of every key', async () => {
    await app.write([PROBE]);
    const values = await app.values();
    return KEYS.every((key) => (values[key]?.length ?? 0) > (before[key]?.length ?? 0));
  });
  await app.commitsEnd();
}

function mapValues(output: Values, map: (values: readonly string[]) => readonly string[]): Values {
  return Object.fromEntries(Object.entries(output).map(([key, values]) => [key, map(values)]));
}

async function copiedRounds(app: RoundApplication): Promise<Values> {
  return mapValues(await app.values(), (values) => values.filter((value) => value !== PROBE));
}

async function expectCopied(app: RoundApplication, ...rounds: readonly string[]): Promise<void> {
  await app.commitsEnd();
  // The markers of a transaction reach the offsets and the output separately.
  const expected = everyKey(...rounds);
  await app
    .waitFor('the output', async () => isDeepStrictEqual(await copiedRounds(app), expected))
    .catch(async () => expect(await copiedRounds(app)).to.deep.equal(expected));
}

async function committedAdded(app: RoundApplication): Promise<readonly number[]> {
  const offsets = await app.offsets();
  return ADDED.filter((partition) => `${app.input}-${partition}` in offsets);
}

function hasFourTasks(app: RoundApplication): Promise<unknown> {
  return app.group(
    'four tasks',
    ({ state, members }) => state === 'Stable' && members[0]?.assigned.active.length === 4,
  );
}

export const WHILE_RUNNING: GrowthCase = {
  id: 'grows',
  outcome: 'skips the history of its first start, but no later record,',
  title: 'its input grows while it runs',
  version: COPY_LATEST,
  async check(app) {
    await app.write(['history']);
    await startReading(app);
    await grow(app);
    await writeToAdded(app, 'first');
    await expectCopied(app, 'first');
  },
};

export const DURING_STOP: GrowthCase = {
  id: 'grew',
  outcome: 'reads the added partitions from their start',
  title: 'its input grows during a stop',
  version: COPY_LATEST,
  async check(app) {
    await startReading(app);
    await app.stopAll();
    await grow(app);
    await writeToAdded(app, 'first');
    await app.start('a');
    await expectCopied(app, 'first');
  },
};

export const IDLE: GrowthCase = {
  id: 'idle',
  outcome: 'commits nothing for the added partitions, and reads them after a restart,',
  title: 'they get their first records during a stop',
  version: COPY_LATEST,
  async check(app) {
    await startReading(app);
    await grow(app);
    await hasFourTasks(app);
    // The application commits every second, and when it closes.
    await sleep(5_000);
    await app.stopAll();
    expect(await committedAdded(app)).to.deep.equal([]);
    await writeToAdded(app, 'first');
    await app.start('a');
    await expectCopied(app, 'first');
  },
};

/** At-least-once shows the output of the killed instance, and then repeats it. */
export const KILLED: GrowthCase = {
  id: 'killed',
  outcome: 'reads the added partitions again',
  title: 'it is killed before their first commit',
  version: COPY_LATEST,
  async check(app) {
    await startReading(app);
    await app.stopAll();
    const config = { ...COPY_LATEST.config, 'commit.interval.ms': 3_600_000 };
    app.version = { ...COPY_LATEST, config };
    await app.startKillable('a');
    await app.settled(1);
    await grow(app);
    await hasFourTasks(app);
    await sleep(5_000);
    await writeToAdded(app, 'first');
    await app.waitFor('the output', async () =>
      isDeepStrictEqual(await copiedRounds(app), everyKey('first')),
    );
    await app.stopAll();
    expect(await committedAdded(app)).to.deep.equal([]);
    app.version = COPY_LATEST;
    await app.start('b');
    await expectCopied(app, 'first', 'first');
  },
};

export const RESET: GrowthCase = {
  id: 'reset',
  outcome: 'skips the backlog of the added partitions too',
  title: 'the offsets of the others are reset',
  version: COPY_LATEST,
  async check(app) {
    await startReading(app);
    await app.stopAll();
    await grow(app);
    await writeToAdded(app, 'backlog');
    await sleep(NOTICE_MS);
    const reset = ['--topic', `${app.input}:0,1`, '--to-latest', '--execute'];
    await app.headgate('groups', 'reset-offsets', app.id, ...reset);
    await startReading(app);
    await app.write(['next']);
    await expectCopied(app, 'next');
  },
};

export const DELETED: GrowthCase = {
  id: 'deleted',
  outcome: 'neither repeats the added partitions nor reads their backlog',
  title: 'its offsets are deleted',
  version: COPY_LATEST,
  async check(app) {
    await WHILE_RUNNING.check(app);
    await app.stopAll();
    await writeToAdded(app, 'backlog');
    await app.headgate('groups', 'delete-offsets', app.id, '--topic', app.input, '--execute');
    await startReading(app);
    await app.write(['next']);
    await expectCopied(app, 'first', 'next');
  },
};

/** Joins one round, and returns each key's result. */
async function joinRound(app: RoundApplication, round: string): Promise<Values> {
  await app.process([round]);
  return app.waitFor(`the results of ${round}`, async () => {
    const last = mapValues(await app.values(), (values) => values.slice(-1));
    return KEYS.every((key) => last[key]?.[0]?.startsWith(`${round}|`)) && last;
  });
}

/** Writes all rows again, and waits until the running instance joins with them. */
async function updateTable(app: RoundApplication, row: string): Promise<void> {
  await writeToAdded(app, row, app.secondInput);
  let count = 0;
  await app.waitFor(`the rows "${row}"`, async () => {
    const round = `${row}${count++}`;
    return isDeepStrictEqual(await joinRound(app, round), everyKey(`${round}|${row}`));
  });
}

export const GLOBAL_TABLE: GrowthCase = {
  id: 'global',
  outcome: 'joins with the rows of the added partitions',
  title: "its global table's topic grows",
  version: GLOBAL_JOIN,
  async check(app) {
    await app.write(['old'], { topic: app.secondInput });
    await app.start('a');
    expect(await joinRound(app, 'first')).to.deep.equal(everyKey('first|old'));
    await grow(app, app.secondInput);
    await updateTable(app, 'new');
  },
};

export const GLOBAL_TABLE_MOVES: GrowthCase = {
  id: 'global-moves',
  outcome: 'keeps the rows of the added partitions through a restart and a drain',
  title: GLOBAL_TABLE.title,
  version: GLOBAL_JOIN,
  async check(app) {
    await GLOBAL_TABLE.check(app);
    // Without a stamp, the next start would not look for expired tombstones in a partition.
    const stamps = join(app.cluster.folder, `${app.id}-a`, app.id, 'global', '.headgate');
    await app.waitFor('the stamps of the added partitions', async () =>
      ADDED.every((partition) => existsSync(join(stamps, `${app.secondInput}-${partition}`))),
    );
    await app.stopAll();
    await writeToAdded(app, 'missed', app.secondInput);
    await app.start('a');
    expect(await joinRound(app, 'restarted')).to.deep.equal(everyKey('restarted|missed'));
    const isRejection = (line: string) => line.includes(app.id) && /stale|discarded/.test(line);
    expect(app.cluster.client.log.filter(isRejection)).to.deep.equal([]);
    await updateTable(app, 'last');
    await drainToEmptyDisk(app, '100s');
    expect(app.instances).to.deep.equal(['b']);
    expect(await joinRound(app, 'drained')).to.deep.equal(everyKey('drained|last'));
  },
};
