/**
 * Runs a gateway under traffic, churn and an open console, and reports whether its memory, file
 * descriptors or store grow. It needs Linux, a checkout, JDK 25, Maven, kcat and chromium.
 */

import '../../src/lib/exit-on-old-node.js';
import { deepStrictEqual } from 'node:assert';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { chromium } from 'playwright-core';
import { integerParser } from '../../src/cli/flags.ts';
import { AdminClient } from '../../src/client/admin.ts';
import { formatHostPort, type HostPort } from '../../src/lib/host-port.ts';
import { findChromium, rows } from '../../test/browser/browser.ts';
import { HeadgateProcess } from '../../test/support/headgate-process.ts';
import { CountingWorkload } from '../../test/support/kafka/counting-workload.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { startKafka } from '../../test/support/oracle.ts';
import { inTemporaryFolder } from '../../test/support/temporary-folder.ts';
import { clearProgress, printResults, type ResultRow, showProgress } from '../lib/output.ts';
import { quantile } from '../lib/quantile.ts';
import { runBench } from '../lib/run-bench.ts';
import {
  BULK_TOPIC,
  replaceGroups,
  replaceMembers,
  type SoakLoad,
  TASKS_TOPIC,
  transferRecords,
} from './soak-load.ts';

const MIB = 2 ** 20;
const PERIODS = 5;
const SAMPLE_INTERVAL_MS = 2_000;
const GROUPS = ['churn-0', 'churn-1', 'churn-2', 'churn-3'];
const JOURNAL_MAX_MIB = 8;
const PARTITION_COUNTS = { in: 4, out: 1, [TASKS_TOPIC]: 40, [BULK_TOPIC]: 1 };
/** Keeps the bulk topic from filling the disk. */
const BROKER_SETTINGS = { 'log.retention.bytes': 256 * MIB, 'log.segment.bytes': 64 * MIB };

type Flags = {
  readonly minutes: number;
  readonly json?: boolean;
};

const notes = `Each column covers a fifth of the run. The gateway has default settings, except that
journal.max.bytes is ${JOURNAL_MAX_MIB} MiB, so that the journal reaches its limit early.
The run fails if a request fails, a record changes or the application's counts are not exact.`;

type Period = Readonly<Record<string, number>>;

const ROWS: readonly ResultRow<Period>[] = [
  ['Resident memory, median MiB', 'residentMib'],
  ['Heap in use, lowest MiB', 'heapMib', 1],
  ['File descriptors, median', 'descriptors'],
  ['Store files, highest MiB', 'storeMib', 1],
  ['Journal, highest MiB', 'journalMib', 1],
  ['Joins so far', 'joins'],
  ['Groups deleted so far', 'deletedGroups'],
  ['MiB transferred so far', 'transferredMib'],
];

function readMetric(page: string, name: string): number {
  const value = new RegExp(`^${name} (\\S+)$`, 'm').exec(page)?.[1];
  if (value === undefined) throw new Error(`The gateway does not report the metric ${name}`);
  return Number(value);
}

async function measurePeriod(origin: string, load: SoakLoad, endMs: number): Promise<Period> {
  const pages: string[] = [];
  while (performance.now() < endMs) {
    pages.push(await (await fetch(`${origin}/metrics`)).text());
    await sleep(SAMPLE_INTERVAL_MS);
  }
  const samples = (name: string) => pages.map((page) => readMetric(page, name));
  return {
    residentMib: quantile(samples('process_resident_memory_bytes'), 0.5) / MIB,
    // The lowest value follows a garbage collection, so it is closest to the live data.
    heapMib: Math.min(...samples('nodejs_heap_size_used_bytes')) / MIB,
    descriptors: quantile(samples('process_open_fds'), 0.5),
    storeMib: Math.max(...samples('headgate_store_size_bytes')) / MIB,
    journalMib: Math.max(...samples('headgate_journal_size_bytes')) / MIB,
    joins: load.totals.joins,
    deletedGroups: load.totals.deletedGroups,
    transferredMib: load.totals.bytes / MIB,
  };
}

async function measureWithConsole(origin: string, load: SoakLoad): Promise<Period[]> {
  const browser = await chromium.launch({
    executablePath: findChromium(),
    args: ['--disable-gpu'],
  });
  try {
    const page = await browser.newPage();
    while (load.totals.joins < 3 * GROUPS.length) await sleep(SAMPLE_INTERVAL_MS);
    await page.goto(`${origin}/console/#/groups/${GROUPS[0]}/tasks`);
    await rows(page, 'Processes').first().waitFor();
    const periodMs = (load.endMs - performance.now()) / PERIODS;
    const periods: Period[] = [];
    for (let left = PERIODS - 1; left >= 0; left--) {
      showProgress(`Period ${PERIODS - left} of ${PERIODS}`);
      // This fails if the console has stopped refreshing.
      await page.waitForResponse((response) => response.ok() && /api\/tasks/.test(response.url()));
      periods.push(await measurePeriod(origin, load, load.endMs - left * periodMs));
    }
    clearProgress();
    return periods;
  } finally {
    await browser.close();
  }
}

async function createTopics(gateway: HostPort): Promise<void> {
  const admin = await AdminClient.connect([gateway], { clientId: 'soak' });
  for (const [name, count] of Object.entries(PARTITION_COUNTS))
    await admin.createTopic(name, count);
  admin.close();
}

async function soak(folder: string, minutes: number): Promise<Period[]> {
  const broker = await startKafka(KAFKA_VERSION, BROKER_SETTINGS);
  const server = HeadgateProcess.serveWithDefaults(
    join(folder, 'data'),
    ...['--upstream', broker.address, '--admin-port', '0'],
    ...['--set', `journal.max.bytes=${JOURNAL_MAX_MIB * MIB}`],
  );
  let workload: CountingWorkload | undefined;
  try {
    const gateway = await server.ready();
    const { admin } = JSON.parse(await server.waitForLine(server.err, /"admin":/));
    await createTopics(gateway);
    workload = new CountingWorkload({
      applicationId: 'counts',
      gateway: formatHostPort(gateway),
      cluster: broker.address,
      stateDir: join(folder, 'state'),
    });
    await workload.catchUp();
    const totals = { joins: 0, deletedGroups: 0, bytes: 0 };
    const load = { gateway, endMs: performance.now() + minutes * 60_000, totals };
    const [periods] = await Promise.all([
      measureWithConsole(`http://${admin}`, load),
      transferRecords(load, folder),
      replaceGroups(load),
      ...GROUPS.map((groupId) => replaceMembers(load, groupId)),
    ]);
    const { actual, expected } = await workload.finish();
    deepStrictEqual(actual, expected);
    return periods;
  } finally {
    await workload?.kill();
    await server.kill('SIGKILL');
    await broker.stop();
  }
}

const command = new Command('node bench/checkout/soak.ts')
  .option('--minutes <minutes>', 'duration of the load', integerParser(1, 1_440), 20)
  .option('--json', 'print JSON instead of a table')
  .addHelpText('after', `\n${notes}`);

await runBench<Flags>(command, async ({ minutes, json = false }) => {
  printResults(await inTemporaryFolder((folder) => soak(folder, minutes)), ROWS, json);
});
