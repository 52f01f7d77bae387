/** Runs the manual's shell steps for the example application, on free ports and in a temporary folder. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect } from 'chai';
import { freePorts, oracleEnvironment, projectRoot } from './oracle.ts';

const EXAMPLE = 'docs/examples/word-count';
const LIBRARY = 'src/java';
const SCRIPT_TIMEOUT_MS = 540_000;
export const RUN_TIMEOUT_MS = SCRIPT_TIMEOUT_MS + 30_000;

export type ExampleRun = {
  /** Returns the standard output of the first step that contains the given text. */
  outputOf(command: string): string;
  readonly hasLeftData: boolean;
};

export function codeBlocks(page: string, language: string): string[] {
  const blocks = [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)];
  return blocks.filter((block) => block[1] === language).map(([, , code = '']) => code);
}

export async function runExample(steps: readonly string[]): Promise<ExampleRun> {
  const folder = mkdtempSync(join(tmpdir(), 'headgate-example-'));
  try {
    const options = { recursive: true, filter: (path: string) => basename(path) !== 'target' };
    cpSync(join(projectRoot, EXAMPLE), join(folder, 'example'), options);
    cpSync(join(projectRoot, LIBRARY), join(folder, 'library'), options);
    // The broker and the gateway each use two consecutive ports.
    const brokerPort = await freePorts(5);
    const env = { HEADGATE_PORT: `${brokerPort + 2}`, HEADGATE_ADMIN_PORT: `${brokerPort + 4}` };
    const script = steps
      .map((step, index) => `{\n${step}} > "$TEST_DIR/${index}.out"`)
      .join('\n')
      .replaceAll(/\b19092\b/g, `${brokerPort}`)
      .replaceAll(/\b9092\b/g, env.HEADGATE_PORT)
      .replaceAll(/\b10093\b/g, env.HEADGATE_ADMIN_PORT)
      .replaceAll('quickstart-data', '"$TEST_DIR"/data')
      .replaceAll(LIBRARY, '"$TEST_DIR"/library')
      .replaceAll(EXAMPLE, '"$TEST_DIR"/example');
    // Commands without `--admin` must find this gateway, which is not on the default port.
    const admin = `127.0.0.1:${env.HEADGATE_ADMIN_PORT}`;
    await runScript(script, { ...env, HEADGATE_ADMIN: admin, TEST_DIR: folder });
    const outputs = steps.map((_, index) => readFileSync(join(folder, `${index}.out`), 'utf8'));
    return {
      outputOf: (command) =>
        outputs[steps.findIndex((step) => step.includes(command))] ??
        expect.fail(`No step contains "${command}"`),
      hasLeftData: existsSync(join(folder, 'data')),
    };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs a script in its own process group, and kills any processes that it leaves behind. */
async function runScript(script: string, env: Record<string, string>): Promise<void> {
  const shell = spawn('bash', ['-exo', 'pipefail', '-c', script], {
    cwd: projectRoot,
    env: { ...oracleEnvironment, ...env },
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
    timeout: SCRIPT_TIMEOUT_MS,
  });
  let trace = '';
  shell.stderr.on('data', (chunk: Buffer) => {
    trace = (trace + chunk.toString()).slice(-4000);
  });
  const [exitCode] = await once(shell, 'exit');
  try {
    if (shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
  } catch {
    // The script has already stopped all of its processes.
  }
  expect(exitCode, trace).to.equal(0);
}
