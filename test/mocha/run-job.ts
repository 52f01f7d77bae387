import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { ProcessTree, readProcess } from './process-tree.ts';
import type { JobResult } from './summary.ts';

const SAMPLE_INTERVAL_MS = 1_000;
const MOCHA = 'node_modules/mocha/bin/mocha.js';

export type Job = {
  readonly suite: string;
  readonly name: string;
  /** Mocha's options, or a command that is judged by its exit code. */
  readonly work: { readonly mocha: object } | { readonly command: readonly [string, ...string[]] };
  readonly environment: Readonly<Record<string, string>>;
  readonly niceness: number;
  /** A failed test can keep its process alive, so every job has a time limit. */
  readonly limitMinutes: number;
};

const running = new Set<ProcessTree>();
let reapedCpuSeconds = 0;

export function killJobs(): void {
  for (const tree of running) tree.kill();
}

/** Runs a job with its files in the empty `folder`, and kills any process that it leaves behind. */
export async function runJob(job: Job, folder: string): Promise<JobResult> {
  const configFile = join(folder, 'mocha.json');
  const logFile = join(folder, 'log');
  const tallyFile = join(folder, 'tally');
  const { work } = job;
  if ('mocha' in work) writeFileSync(configFile, JSON.stringify(work.mocha));
  const [program, ...args] =
    'command' in work ? work.command : [process.execPath, MOCHA, '--config', configFile];

  const startMs = performance.now();
  const log = openSync(logFile, 'a');
  const child = spawn(program, args, {
    env: { ...process.env, ...job.environment, TEST_TALLY: tallyFile },
    stdio: ['ignore', log, log],
    detached: true,
  });
  closeSync(log);
  if (child.pid === undefined) throw new Error(`Cannot start ${program} for ${job.name}`);
  prioritize(child.pid, job.niceness);

  const tree = new ProcessTree(child.pid);
  running.add(tree);
  let problem: string | undefined;
  const sampler = setInterval(() => tree.sample(), SAMPLE_INTERVAL_MS);
  const deadline = setTimeout(() => {
    problem = `did not finish within ${job.limitMinutes} minutes`;
    tree.kill();
  }, job.limitMinutes * 60_000);
  const status = await new Promise((resolve) => {
    child.once('exit', (code, signal) => resolve(code ?? signal));
  });
  clearInterval(sampler);
  clearTimeout(deadline);
  tree.kill();
  running.delete(tree);
  if (status !== 0) problem ??= `exited with ${status}`;

  const tally: JobResult['tally'] = existsSync(tallyFile)
    ? JSON.parse(readFileSync(tallyFile, 'utf8'))
    : undefined;
  const reapedBefore = reapedCpuSeconds;
  reapedCpuSeconds = readProcess(process.pid)?.reapedCpuSeconds ?? 0;
  return {
    suite: job.suite,
    name: job.name,
    hasTests: 'mocha' in work,
    tally,
    files: [],
    problem,
    output: readFileSync(logFile, 'utf8'),
    elapsedSeconds: (performance.now() - startMs) / 1000,
    cpuSeconds: reapedCpuSeconds - reapedBefore + tree.orphanCpuSeconds,
  };
}

/** With autogroups, Linux first divides the CPU among sessions, and each job is a session. */
function prioritize(pid: number, niceness: number): void {
  try {
    setPriority(pid, niceness);
    writeFileSync(`/proc/${pid}/autogroup`, String(niceness));
  } catch {
    // Only root may raise a priority, and not every kernel has autogroups.
  }
}
