// Cases with the same workload and label form a batch and run at the same time, so that they can be compared.
// A batch starts as soon as the machine has room for it.

import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { Application, type Batch, type CaseResult, type Run } from './application.ts';
import { type Case, DEFAULT_RATE, workloadOf } from './case.ts';
import type { Testbed } from './testbed.ts';

const HOT_FACTOR = 10;
const BULK_TICK_MS = 50;
const INSTANCES = 3;
/** Groups act one after another, so that opening and closing stores does not delay the others. */
const STAGGER_MS = 1300;
const SPARE_CPU = { percentMax: 70, windowMs: 1000 };
const APPEND_TIME = { 'message.timestamp.type': 'LogAppendTime' };

/** Estimates the CPU use of a case, in stream threads. Standbys, transactions and input cost extra. */
function loadOf({ threads, standbys, exactlyOnce, rate, bulkRate, plan }: Case): number {
  const input = (rate - DEFAULT_RATE) * 0.25 + bulkRate / 200;
  const extra = standbys * 0.3 + (exactlyOnce ? 0.5 : 0) + input;
  return Math.max(INSTANCES, plan.instances.length) * threads * (1 + extra);
}

const totalLoad = (applications: Iterable<Application>) =>
  [...applications].reduce((total, application) => total + loadOf(application.case), 0);
const isSteady = (application: Application) => application.case.scenario === 'steady';

export type Reporter = {
  /** Receives the benchmark's own steps. */
  log(message: string): void;
  onStart?(applications: readonly Application[]): void;
  onResult(result: CaseResult): void;
};

export async function runBatches(
  cases: readonly Case[],
  { testbed, options, concurrency }: Pick<Run, 'testbed' | 'options'> & { concurrency: number },
  { log, onStart, onResult }: Reporter,
): Promise<void> {
  const unfinished = new Set<Application>();
  const running = new Set<Application>();
  const isEnding = () => [...unfinished].every(isSteady);
  const run: Run = { testbed, options, gateways: new Map(), isEnding, log };
  const waiting = formBatches(cases, run);
  for (const application of waiting.flatMap((batch) => batch.applications))
    unfinished.add(application);
  onStart?.([...unfinished]);

  const measure = async (application: Application) => {
    const result = await application.measure();
    onResult(result);
    if (options.keep !== undefined)
      await application.save(result).catch((error) => log(errorMessage(error)));
    unfinished.delete(application);
    await spareCpu(testbed, 10_000);
    if (!testbed.isInterrupted) await application.tearDown();
    running.delete(application);
  };
  const next = () =>
    waiting.find(
      ({ applications }) =>
        [...running].every(isSteady) || totalLoad([...running, ...applications]) <= concurrency,
    );

  log(`Running ${cases.length} cases in ${waiting.length} batches, with logs in ${testbed.logDir}`);
  await testbed.start();
  const output = { name: 'output', partitions: cases.length };
  await testbed.host().call('topic', { ...output, config: APPEND_TIME });
  await testbed.host().call('observe', output);
  const started: Promise<void>[] = [];
  while (waiting.length > 0 && (await testbed.until(() => next() !== undefined))) {
    const batch = next();
    if (batch === undefined) continue;
    waiting.splice(waiting.indexOf(batch), 1);
    for (const application of batch.applications) running.add(application);
    const setUps = await startBatch(batch, run);
    started.push(measureBatch(batch, setUps, run, measure));
  }
  await Promise.all(started);
}

/** Returns steady batches first, because they observe the others, and then the rest in order. */
function formBatches(cases: readonly Case[], run: Run): Batch[] {
  const batches = new Map<string, Batch & { applications: Application[] }>();
  for (const [index, spec] of cases.entries()) {
    const id = `batch${batches.size}`;
    const inputs = Array.from({ length: spec.subtopologies }, (_, input) => `${id}-input-${input}`);
    const key = workloadOf(spec) + spec.label;
    const partitions = spec.tasks / spec.subtopologies;
    const batch = batches.get(key) ?? { id, inputs, partitions, applications: [] };
    batch.applications.push(new Application(spec, index, batch, run));
    batches.set(key, batch);
  }
  const rank = ({ applications }: Batch) => (applications.some(isSteady) ? 0 : 1);
  return [...batches.values()].sort((a, b) => rank(a) - rank(b));
}

/** Starts the input and the applications one by one. Returns each application's pending setup. */
async function startBatch(batch: Batch, { testbed, log }: Run) {
  const { id, inputs, partitions, applications } = batch;
  log(`Starting ${id}: ${applications.map((application) => application.id).join(' ')}`);
  for (const name of [...inputs, ...bulkTopicsOf(batch)])
    await testbed.host().call('topic', { name, partitions, config: APPEND_TIME });
  await setInput(batch, [], testbed);
  const setUps: Promise<void>[] = [];
  for (const application of applications) {
    if (testbed.isInterrupted) break;
    await spareCpu(testbed, 10_000);
    await application.prepare();
    setUps.push(application.setUp());
  }
  return setUps;
}

/** Starts the batch's input, or replaces its rates. */
function setInput(
  { id, inputs, partitions, applications }: Batch,
  hotTasks: readonly number[],
  testbed: Testbed,
): Promise<void> {
  const perTick = inputs.map((name, index) => [
    name,
    Array.from({ length: partitions }, (_, partition) =>
      hotTasks.includes(index * partitions + partition) ? HOT_FACTOR : 1,
    ),
  ]);
  const tickMs = 1000 / (applications[0]?.case.rate ?? DEFAULT_RATE);
  const args = { name: id, perTick: Object.fromEntries(perTick), tickMs };
  return testbed.host().call('trickle', args);
}

/** Returns the topics of the bulk input, if the batch has any. Host.java recognizes their suffix. */
function bulkTopicsOf({ inputs, applications }: Batch): string[] {
  return applications[0]?.case.bulkRate ? inputs.map((name) => `${name}-bulk`) : [];
}

function startBulkInput(batch: Batch, testbed: Testbed): Promise<void> {
  const records = ((batch.applications[0]?.case.bulkRate ?? 0) * BULK_TICK_MS) / 1000;
  const counts = Array<number>(batch.partitions).fill(records);
  const perTick = Object.fromEntries(bulkTopicsOf(batch).map((name) => [name, counts]));
  return testbed
    .host()
    .call('trickle', { name: `${batch.id}-bulk`, perTick, tickMs: BULK_TICK_MS });
}

async function measureBatch(
  batch: Batch,
  setUps: readonly Promise<void>[],
  { testbed, options, log }: Run,
  measure: (application: Application) => Promise<void>,
): Promise<void> {
  const { id, applications } = batch;
  await Promise.all(setUps);
  const hasBulkInput = bulkTopicsOf(batch).length > 0;
  if (hasBulkInput && !testbed.isInterrupted) await startBulkInput(batch, testbed);
  await testbed.until(() => false, options.restS * 1000);
  await spareCpu(testbed, 60_000);
  if (testbed.isInterrupted) return;
  log(`Measuring ${id}`);
  const hotTasks = applications[0]?.case.plan.hotTasks;
  if (hotTasks !== undefined) await setInput(batch, hotTasks, testbed);
  await Promise.all(
    applications.map(async (application, index) => {
      // Victims are killed together.
      if (application.case.plan.victims === undefined) await sleep(index * STAGGER_MS);
      await measure(application);
    }),
  );
  // A frozen JVM must keep its connections open until the last group of the batch has finished.
  for (const application of applications) application.endVictimJvm();
  if (testbed.isInterrupted) return;
  await testbed.host().call('stopTrickle', { name: id });
  if (hasBulkInput) await testbed.host().call('stopTrickle', { name: `${id}-bulk` });
}

let lastCpu = cpuTimes();

/** Processes with a lowered priority yield to the benchmark, so their time counts as idle. */
function cpuTimes() {
  const times = cpus().map((cpu) => cpu.times);
  const idle = times.reduce((total, { idle, nice }) => total + idle + nice, 0);
  const busy = times.reduce((total, { user, sys }) => total + user + sys, 0);
  return { idle, busy };
}

function cpuPercentSince(start: ReturnType<typeof cpuTimes>): number {
  const { busy, idle } = cpuTimes();
  return Math.round((100 * (busy - start.busy)) / (busy - start.busy + idle - start.idle || 1));
}

/** Holds back the benchmark's own work while the machine is busy, because it could cause pauses. */
async function spareCpu(testbed: Testbed, timeoutMs: number): Promise<void> {
  const deadline = Date.now() + timeoutMs;
  while (!testbed.isInterrupted && Date.now() < deadline) {
    const start = cpuTimes();
    await sleep(SPARE_CPU.windowMs);
    if (cpuPercentSince(start) <= SPARE_CPU.percentMax) return;
  }
}

/** Logs a line with the machine's CPU use since the previous line. */
export function logWithCpu(message: string): void {
  console.error(`[${Math.round(process.uptime())} s, CPU ${cpuPercentSince(lastCpu)}%] ${message}`);
  lastCpu = cpuTimes();
}
