import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { IS_EXTENDED } from '../support/extended.ts';
import { withLowPriority } from './low-priority.ts';
import { ProcessTree, readProcess } from './process-tree.ts';
import type { JobResult } from './summary.ts';

const SAMPLE_INTERVAL_MS = 1_000;
/** A failed test can keep its process alive, so every job has a time limit. */
const LIMIT_MINUTES = IS_EXTENDED ? 120 : 30;
const MOCHA = 'node_modules/mocha/bin/mocha.js';

export type Job = {
  readonly part: string;
  readonly name: string;
  /** Mocha's options, or a command line. */
  readonly work: object | string;
  readonly environment: Readonly<Record<string, string>>;
  readonly hasLowPriority: boolean;
};

const running = new Set<ProcessTree>();
let reapedCpuSeconds = 0;

export function killJobs(): void {
  for (const tree of running) tree.kill();
}

/** Runs a job with its files in the empty `folder`, and kills any process that it leaves behind. */
export async function runJob(job: Job, worker: number, folder: string): Promise<JobResult> {
  const configFile = join(folder, 'mocha.json');
  const logFile = join(folder, 'log');
  const tallyFile = join(folder, 'tally');
  const { part, name, work } = job;
  if (typeof work === 'object') writeFileSync(configFile, JSON.stringify(work));
  const command =
    typeof work === 'string' ? work.split(' ') : [process.execPath, MOCHA, '--config', configFile];
  const [program = '', ...args] = job.hasLowPriority ? withLowPriority(command) : command;
  // The workers of `npm test` have numbers of their own.
  const ports = typeof work === 'string' ? {} : { TEST_WORKER: `${worker}` };

  const startMs = performance.now();
  const log = openSync(logFile, 'a');
  const child = spawn(program, args, {
    env: { ...process.env, ...job.environment, ...ports, TEST_TALLY: tallyFile },
    stdio: ['ignore', log, log],
    detached: true,
  });
  closeSync(log);
  if (child.pid === undefined) throw new Error(`Cannot start ${program} for ${name}`);

  const tree = new ProcessTree(child.pid);
  running.add(tree);
  let problem: string | undefined;
  const sampler = setInterval(() => tree.sample(), SAMPLE_INTERVAL_MS);
  const deadline = setTimeout(() => {
    problem = `did not finish within ${LIMIT_MINUTES} minutes`;
    tree.kill();
  }, LIMIT_MINUTES * 60_000);
  const status = await new Promise((resolve) => {
    child.once('exit', (code, signal) => resolve(code ?? signal));
  });
  clearInterval(sampler);
  clearTimeout(deadline);
  tree.kill();
  running.delete(tree);
  if (status !== 0) problem ??= `exited with ${status}`;

  const reapedBefore = reapedCpuSeconds;
  reapedCpuSeconds = readProcess(process.pid)?.reapedCpuSeconds ?? 0;
  return {
    part,
    name,
    hasTests: work !== 'npm run check',
    tally: existsSync(tallyFile) ? JSON.parse(readFileSync(tallyFile, 'utf8')) : undefined,
    problem,
    output: readFileSync(logFile, 'utf8'),
    elapsedSeconds: (performance.now() - startMs) / 1000,
    cpuSeconds: reapedCpuSeconds - reapedBefore + tree.orphanCpuSeconds,
  };
}
