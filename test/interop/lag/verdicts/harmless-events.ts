/** The events that must get no warning. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { HARMLESS_DELETIONS, isOneOf } from '../../../lag/verdict-cases.ts';
import { HeadgateProcess } from '../../../support/headgate-process.ts';
import { openTransaction } from './faults.ts';
import { playHarmlessDeletion } from './harmless-deletions.ts';
import { FEED, HOLD_MS, type VerdictResult, type VerdictRun } from './verdict-run.ts';

const HARMLESS_MS = 150_000;
/** 3 MiB in each partition, of which a thread processes 50 records per second. */
const BACKLOG = { records: 15_000, value: 'v'.repeat(200), slowMs: 20 };
const PROCESSES = ['a', 'b', 'c', 'd'];
/** Each of the 1,000 records of a poll takes 150 ms, and each of the 100 batches of a restoration 2 s. */
const SLOW_START = { records: 3_000, slowMs: 150, changelogRecords: 100_000, restoreMs: 2_000 };

export async function playHarmless(run: VerdictRun): Promise<VerdictResult> {
  const endMs = Date.now() + HARMLESS_MS;
  let skipped: number | undefined;
  const playing = harmlessEvent(run).then((count) => {
    skipped = count;
  });
  const isOver = async () => skipped !== undefined && Date.now() >= endMs;
  await Promise.all([playing, run.healthyUntil('the end of the event', isOver)]);
  if (run.case.event === 'quietInput') expect((await run.scaling())?.lag).to.be.below(1_000);
  if (run.case.event === 'backlog') await run.app.update('a', { slowMs: 0 });
  await run.app.feed(0);
  await run.healthyUntil('all records', async () => (await run.unprocessed()) <= (skipped ?? 0));
  return {};
}

/** Returns the most offsets that the running instance need not process. */
async function harmlessEvent(run: VerdictRun): Promise<number> {
  const { app } = run;
  const { event } = run.case;
  if (isOneOf(event, HARMLESS_DELETIONS)) return playHarmlessDeletion(run, event);
  switch (event) {
    case 'longTransaction':
      await openTransaction(run);
      return 0;
    case 'shortTransaction':
      for (const _ of [1, 2]) {
        const commit = await openTransaction(run);
        await sleep(50_000);
        await commit();
      }
      return 2;
    case 'abortedRecords':
      await app.feed(0);
      await app.produce(500, { partition: 1, transaction: app.id, abort: true });
      return 501;
    case 'backlog':
      await app.close('a');
      await app.produce(4 * BACKLOG.records, { keys: 1_000, value: BACKLOG.value });
      await run.start({ slowMs: BACKLOG.slowMs });
      return (await run.end()) - 4 * BACKLOG.records;
    case 'rollingRestart':
      await Promise.all(PROCESSES.slice(1).map((name) => run.start({}, name)));
      for (const name of PROCESSES) {
        await sleep(15_000);
        await app.close(name);
        await sleep(8_000);
        await run.start({}, name);
      }
      return Number.POSITIVE_INFINITY;
    case 'slowBesideRestoration': {
      const { records, changelogRecords, ...delays } = SLOW_START;
      await app.close('a');
      const state = {
        topic: `${app.id}-counts-changelog`,
        keyPrefix: 'old',
        value: '0'.repeat(8),
      };
      await app.produce(changelogRecords, { ...state, partition: 1 });
      for (const partition of [0, 1]) await app.produce(records, { partition });
      await run.start({ ...delays, threads: 1 });
      await sleep(HARMLESS_MS + HOLD_MS);
      await app.update('a', { slowMs: 0, restoreMs: 0 });
      return (await run.end()) - 2 * records;
    }
    case 'drainedStaticMember': {
      await run.start({}, 'b');
      await sleep(HOLD_MS);
      const drain = ['groups', 'drain', app.id, '--client-id', `${app.id}-b`];
      const command = new HeadgateProcess([...drain, '--admin', app.rig.admin]);
      expect(await command.exited, command.err.join('\n')).to.equal(0);
      await app.close('b');
      return Number.POSITIVE_INFINITY;
    }
    case 'bursts':
      for (const _ of [1, 2, 3]) await Promise.all([app.produce(3_000), sleep(40_000)]);
      return 0;
    case 'leaderChanges':
      for (let move = 0; move < 7; move++) {
        await run.call('moveLeader', { partition: move % 2, broker: 1 + (move % 3) });
        await sleep(20_000);
      }
      return 0;
    default:
      // With auto.offset.reset=latest, the records before the first poll are skipped. One tick
      // of the input can fall between the two readings.
      return (await run.unprocessed()) + FEED.perSecond;
  }
}
