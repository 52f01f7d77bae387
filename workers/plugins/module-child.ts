import { spawnSync } from 'node:child_process';
import { writeFileSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { threadOptions } from '../threads/thread-options.ts';
import { lowerPriority } from '../threads/thread-priority.ts';
import { FrameReader, encodeFrame } from './frames.ts';
import { moduleErrorText } from './module-error-text.ts';
import { encodeModuleResponse, type ModuleResponse } from './module-frames.ts';
import { readAssignment, buildModuleProblem } from './module-problem.ts';
import type { GuardOptions } from './module-guard.ts';
import { decodeModuleRequest } from './module-request.ts';
import { killProcessGroup } from './process-group.ts';

/** The program of the process in which one assignor module runs; `module-process.ts` starts it. */

/** Where answers go; standard output is the module's own. */
const RESPONSE_FD = 3;

type AssignFunction = (problem: unknown) => unknown;

async function main(memoryMaxBytes: number): Promise<void> {
  configureProcess();
  const workerData: GuardOptions = {
    parentPid: process.ppid,
    memoryMaxBytes,
    responseFd: RESPONSE_FD,
  };
  const { execArgv } = threadOptions;
  new Worker(new URL('./module-guard.js', import.meta.url), { workerData, execArgv }).unref();
  const responses = new Socket({ fd: RESPONSE_FD });
  const send = (response: ModuleResponse) =>
    responses.write(encodeFrame(...encodeModuleResponse(response)));

  // What a module throws while nobody waits for it: it has lost its way, and begins anew.
  process.on('uncaughtException', (error) => {
    const text = `An error was left to itself: ${moduleErrorText(error, href)}`;
    writeSync(
      RESPONSE_FD,
      encodeFrame(...encodeModuleResponse({ kind: 'fault', fault: 'ended', text })),
    );
    process.exit(1);
  });

  const assign = await load(send);
  if (assign === undefined) return;
  send({ kind: 'ready' });
  const reader = new FrameReader(Number.POSITIVE_INFINITY);
  for await (const chunk of process.stdin) {
    for (const frame of reader.push(chunk as Buffer)) send(await handleRequest(assign, frame));
  }
  // Nobody asks any more, whatever the module still has open or running.
  killProcessGroup(process.pid);
}

/** The first to go where processors or memory are short; and no signal of a terminal ends it before its parent does. */
function configureProcess(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {});
  lowerPriority();
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {
    // There is no such thing here.
  }
}

/** @returns undefined where there is none; its parent was told why. */
async function load(send: (response: ModuleResponse) => void): Promise<AssignFunction | undefined> {
  let defaultExport: unknown;
  try {
    defaultExport = ((await import(href)) as { readonly default?: unknown }).default;
  } catch (error) {
    const text = moduleErrorText(error, href);
    const location =
      error instanceof SyntaxError && !text.includes(href) ? locateSyntaxError() : '';
    send({ kind: 'fault', fault: 'load', text: text + location });
    return undefined;
  }
  if (typeof defaultExport === 'function') return defaultExport as AssignFunction;
  const text = `Its default export is of type ${typeof defaultExport}, wanted a function`;
  send({ kind: 'fault', fault: 'load', text });
  return undefined;
}

async function handleRequest(assign: AssignFunction, frame: Buffer): Promise<ModuleResponse> {
  const moduleProblem = buildModuleProblem(decodeModuleRequest(frame));
  let returned: unknown;
  try {
    returned = await assign(moduleProblem.problem);
  } catch (error) {
    return { kind: 'fault', fault: 'threw', text: moduleErrorText(error, href) };
  }
  try {
    return { kind: 'placed', placement: readAssignment(returned, moduleProblem) };
  } catch (error) {
    return { kind: 'fault', fault: 'invalid', text: moduleErrorText(error, href) };
  }
}

const SYNTAX_CHECK_TIMEOUT_MS = 5_000;

/**
 * Where the module does not parse: an error that is caught does not tell, one that nobody catches does. The module is read
 * once more, by a process that runs nothing of it.
 *
 * @returns nothing where it is not the module itself that does not parse, but one that it imports.
 */
function locateSyntaxError(): string {
  const { error, stderr } = spawnSync(process.execPath, ['--check', file], {
    encoding: 'utf8',
    timeout: SYNTAX_CHECK_TIMEOUT_MS,
  });
  if (error !== undefined) return '';
  const [line = ''] = stderr.split('\n');
  return line.startsWith(file) || line.startsWith(href) ? ` (at ${line.trim()})` : '';
}

const [, , file = '', memoryMaxBytes = ''] = process.argv;
const { href } = pathToFileURL(file);
await main(Number(memoryMaxBytes));
