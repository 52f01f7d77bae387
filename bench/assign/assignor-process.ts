import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import type { ProblemFile } from '../../src/problem/problem-file.ts';
import type { CaseResult } from './run-case.ts';

export type Command = readonly [program: string, ...args: string[]];

/** A child process that reads one case per line and prints one result per line, as JSON. */
export class AssignorProcess {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: AsyncIterator<string>;
  readonly #exitReason: Promise<string>;

  constructor([program, ...args]: Command) {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#child = child;
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    this.#exitReason = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message));
      child.once('close', (code, signal) => resolve(`${program} exited with ${code ?? signal}`));
    });
    // A write fails only if the process has ended, which `run` reports.
    child.stdin.on('error', () => {});
  }

  async run(problem: ProblemFile): Promise<CaseResult> {
    this.#child.stdin.write(`${JSON.stringify(problem)}\n`);
    const line = await this.#lines.next();
    if (line.done) throw new Error(`No result for ${problem.cell}: ${await this.#exitReason}`);
    return JSON.parse(line.value) as CaseResult;
  }

  async close(): Promise<void> {
    this.#child.stdin.end();
    await this.#exitReason;
  }
}

/** Runs a case in a new process, so that JIT profiles from other cases cannot affect its times. */
export async function runInNewProcess(command: Command, problem: ProblemFile): Promise<CaseResult> {
  const assignor = new AssignorProcess(command);
  try {
    return await assignor.run(problem);
  } finally {
    await assignor.close();
  }
}
