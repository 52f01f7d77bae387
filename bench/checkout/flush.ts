// Measures how long the Java library's flushes pause a task with large state, beside the classic
// protocol, which flushes only full memtables. Fails if a pause reaches a second.

import '../../src/lib/exit-on-old-node.js';
import { Command } from 'commander';
import { RowsApplication } from '../../test/interop/stale-copies/rows-application.ts';
import type { Site } from '../../test/interop/stale-copies/site.ts';
import { libraryJar } from '../../test/support/direct/java-library.ts';
import { describeMachine, formatNumber } from '../lib/output.ts';
import { runBench } from '../lib/run-bench.ts';
import { Rig } from './mishaps/rig.ts';

const ROW_BYTES = 1_000;
const STATE_ROWS = 1_000_000;
const ROWS_PER_CALL = 100_000;
const MEASURED_SECONDS = 50;
/** The library flushes eight times per retention, so every 5 s. */
const RETENTION_MS = 40_000;
/** At this rate, each flush finds 10 MB in a memtable of 16 MiB. */
const ROWS_PER_SECOND = 2_000;
const PAUSE_LIMIT_MS = 1_000;

type Progress = { readonly processed: number; readonly longestGapMs: number };
type Result = { readonly longestGapMs: number; readonly flushes: number };

async function measure(site: Site, coordinator: 'classic' | 'direct'): Promise<Result> {
  const app = new RowsApplication(`flush-${coordinator}`, site, { coordinator, partitions: 1 });
  await app.create({ 'delete.retention.ms': RETENTION_MS });
  const [producer, jvm] = [await site.sharedJvm(), await app.ownJvm()];
  const instance = await app.launch('a', { jvm });
  await app.runs(instance);
  const progress = async () => (await jvm.call('progress', { name: instance.name })) as Progress;
  const load = (count: number, perSecond: number) =>
    producer.call('load', { topic: app.input, count, perSecond, bytes: ROW_BYTES });
  const countFlushes = () => jvm.log.filter((line) => line.includes('Flushed the store')).length;

  for (let rows = 0; rows < STATE_ROWS; rows += ROWS_PER_CALL)
    await load(ROWS_PER_CALL, STATE_ROWS);
  await app.waitFor('the state', async () => (await progress()).processed >= STATE_ROWS);
  const steady = load(ROWS_PER_SECOND * MEASURED_SECONDS, ROWS_PER_SECOND);
  // The gap before the first steady record is no pause.
  await app.waitFor('steady input', async () => (await progress()).processed > STATE_ROWS);
  const flushesBefore = countFlushes();
  await steady;
  const { longestGapMs } = await progress();
  const flushes = countFlushes() - flushesBefore;
  await app.close(instance);
  return { longestGapMs, flushes };
}

const command = new Command('node bench/checkout/flush.ts').description(
  "Measure the pauses that the Java library's flushes cause in a task with 1 GB of state.",
);

await runBench(command, async () => {
  libraryJar();
  await Rig.use(async (rig) => {
    const site = await rig.copySite();
    const classic = await measure(site, 'classic');
    const direct = await measure(site, 'direct');
    console.log(describeMachine());
    console.log(`Classic protocol: longest pause ${formatNumber(classic.longestGapMs)} ms`);
    console.log(
      `Direct mode: longest pause ${formatNumber(direct.longestGapMs)} ms, with ${direct.flushes} flushes`,
    );
    if (direct.flushes === 0) throw new Error('The library has not flushed the store.');
    if (direct.longestGapMs >= PAUSE_LIMIT_MS)
      throw new Error(`A pause has reached the limit of ${PAUSE_LIMIT_MS} ms.`);
  });
});
