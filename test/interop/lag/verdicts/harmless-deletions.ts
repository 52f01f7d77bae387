/** The events in which offsets leave a log or the lag, although no record is lost. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { HARMLESS_DELETIONS } from '../../../lag/verdict-cases.ts';
import { FEED, SAMPLE_MS, type VerdictRun } from './verdict-run.ts';

const RECORDS = 500;

/** Checks that the event has happened. Returns the offsets that the running instance need not process. */
export function playHarmlessDeletion(
  run: VerdictRun,
  event: (typeof HARMLESS_DELETIONS)[number],
): Promise<number> {
  const events = {
    compactedInput,
    deletedMarkers,
    purgedRepartition,
    newGroupOnOldTopic,
    resetToLatest,
    resetToEarliest,
  };
  return events[event](run);
}

async function compactedInput(run: VerdictRun): Promise<number> {
  const { app } = run;
  await run.closeAtEnd();
  await app.produce(RECORDS, { partition: 1, key: 'repeated' });
  // The cleaner leaves the last segment alone.
  await app.produce(1, { partition: 1, key: 'last' });
  await run.until('the compaction', async () => {
    const { keys } = (await run.call('digest', {})) as { keys: Record<string, { n: number }> };
    return keys['repeated']?.n === 1;
  });
  return resume(run, 2);
}

async function deletedMarkers(run: VerdictRun): Promise<number> {
  const { app } = run;
  const transaction = { partition: 1, transaction: app.id };
  // A running application commits past a marker, so the marker is written after it has closed.
  if (run.case.isExactlyOnce) {
    await run.closeAtEnd();
    await app.produce(1, { ...transaction, abort: true });
  } else {
    await app.produce(5, { ...transaction, open: true });
    await run.closeAtEnd();
    await run.call('commitTransaction', transaction);
  }
  await sleep(SAMPLE_MS);
  await run.call('deleteRecords', { partition: 1 });
  const gap = (await run.logStart()) - (await run.committed());
  expect(gap, 'the offsets between the commit and the log').to.equal(
    run.case.isExactlyOnce ? 2 : 1,
  );
  return resume(run, 0);
}

async function purgedRepartition(run: VerdictRun): Promise<number> {
  const starts = new Set<number>();
  await run.feed(40);
  await run.until('three purges', async () => {
    starts.add(await run.logStart(`${run.app.id}-regroup-repartition`));
    return starts.size > 3;
  });
  return 0;
}

/** The application starts at the end of a log whose start moves before and after its first commit. */
async function newGroupOnOldTopic(run: VerdictRun): Promise<number> {
  const [steps, stepRecords] = [25, 200];
  await run.app.produce(steps * stepRecords, { partition: 1 });
  for (let step = 1; step <= steps; step++) {
    await run.call('deleteRecords', { partition: 1, before: step * stepRecords });
    if (step === 1) await run.start({ config: { 'auto.offset.reset': 'latest' } });
    if (step === 8) await run.feed(FEED.perSecond);
    await sleep(5_000);
  }
  expect(await run.logStart(), 'the start of the log').to.equal(steps * stepRecords);
  expect(await run.committed(), 'the commit').to.be.above(steps * stepRecords);
  return (await run.unprocessed()) + FEED.perSecond;
}

async function resetToLatest(run: VerdictRun): Promise<number> {
  await run.closeAtEnd();
  const committed = await run.committed();
  await run.app.produce(RECORDS, { partition: 1 });
  await sleep(SAMPLE_MS);
  await resetOffsets(run, '--to-latest');
  await run.call('deleteRecords', { partition: 1 });
  expect(await run.committed(), 'the commit').to.equal(committed + RECORDS);
  expect(await run.logStart(), 'the start of the log').to.equal(committed + RECORDS);
  return resume(run, 0);
}

async function resetToEarliest(run: VerdictRun): Promise<number> {
  await run.app.produce(2 * RECORDS, { partition: 1 });
  const end = await run.closeAtEnd();
  await run.call('deleteRecords', { partition: 1, before: RECORDS });
  await sleep(SAMPLE_MS);
  await resetOffsets(run, '--to-earliest');
  expect(await run.committed(), 'the commit').to.equal(RECORDS);
  return resume(run, end - RECORDS);
}

function resetOffsets(run: VerdictRun, target: string): Promise<string> {
  const { app } = run;
  const flags = ['--reset-offsets', '--group', app.id, target, '--execute'];
  return run.case.mode === 'classic'
    ? app.tool('kafka-consumer-groups', ...flags, '--topic', app.input)
    : app.tool('kafka-streams-groups', ...flags, '--input-topic', app.input);
}

/** Starts the application after the next sample, and checks how many records it finds. */
async function resume(run: VerdictRun, waiting: number): Promise<number> {
  await sleep(SAMPLE_MS);
  await run.start();
  await run.app.produce(1, { partition: 1, key: 'resumed' });
  await run.until('the waiting records', async () => (await run.processed()) > waiting);
  await sleep(SAMPLE_MS);
  expect(await run.processed(), 'the processed records').to.equal(waiting + 1);
  return run.unprocessed();
}
