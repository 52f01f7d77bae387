import { type ChildProcess, spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';
import type { Placement } from '../validation/placement.ts';
import { ModuleFault } from './circuit-breaker.ts';
import { FrameReader, encodeFrameHeader } from './frames.ts';
import {
  decodeModuleResponse,
  type ModuleResponse,
  maxResponseBytes,
  PLAIN_RESPONSE_BYTES_MAX,
} from './module-frames.ts';
import { killProcessGroup } from './process-group.ts';

export type ModuleProcessOptions = {
  /** Absolute path of the module. */
  readonly file: string;
  /** For one assignment, from when its process has it. */
  readonly timeoutMs: number;
  readonly memoryMaxBytes: number;
  /** Told when the process ends by itself while nothing is asked of it; the next question starts another. */
  readonly onIdleExit: (fault: ModuleFault) => void;
};

/** A question, and what its answer may look like. */
export type ModuleCall = {
  readonly payload: Uint8Array;
  readonly tasks: number;
  readonly standbysPerTask: number;
};

/** A process that starts and loads its module takes no longer. */
const START_TIMEOUT_MS = 20_000;
/** A process that was killed is gone by then; what is left of it is the system's. */
const EXIT_TIMEOUT_MS = 2_000;
/** What a process says that is about to end. */
const FATAL_FAULTS: ReadonlySet<ModuleFaultName> = new Set(['memory', 'ended']);
const MEGABYTE = 1_024 * 1_024;
const CHILD_FILE = fileURLToPath(new URL('./module-child.js', import.meta.url));

/**
 * The process of one assignor module. A thread would not do: one that runs out of memory takes the whole process along as
 * often as not, and one that hangs in a system call cannot be ended. One question at a time.
 *
 * It leads a process group of its own. What the module starts is in that group, and ends with it; only what leaves the group
 * is out of reach.
 */
export class ModuleProcess {
  readonly #options: ModuleProcessOptions;
  #handle: ProcessHandle | undefined;
  #isClosed = false;

  constructor(options: ModuleProcessOptions) {
    this.#options = options;
  }

  /** Sees to it that the module is loaded. @throws {@link ModuleFault} `load` */
  async load(): Promise<void> {
    await this.#start();
  }

  /** @throws {@link ModuleFault} */
  async call({ payload, tasks, standbysPerTask }: ModuleCall): Promise<Placement> {
    const handle = await this.#start();
    const { timeoutMs } = this.#options;
    const response = await this.#awaitOrKill(
      handle,
      timeoutMs,
      handle.send(payload, { tasks, bytesMax: maxResponseBytes(tasks, standbysPerTask) }),
    );
    if (response.kind === 'placed') return response.placement;
    if (response.kind === 'fault') throw new ModuleFault(response.fault, response.text);
    throw await this.#killWithFault(handle, 'invalid', 'Its process answered out of turn');
  }

  /** Ends the process, if there is one; the next question starts another. Resolves when it is gone, or soon after. */
  async kill(): Promise<void> {
    await this.#handle?.kill();
  }

  /** Ends the process for good: what is asked now or later fails. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.kill();
  }

  async #start(): Promise<ProcessHandle> {
    if (this.#handle?.isAlive === true) return this.#handle;
    if (this.#isClosed) throw new ModuleFault('ended', 'Its process was closed');
    const handle = new ProcessHandle(this.#options);
    this.#handle = handle;
    try {
      const response = await this.#awaitOrKill(handle, START_TIMEOUT_MS, handle.loadResponse);
      if (response.kind === 'ready') return handle;
      const text =
        response.kind === 'fault' ? response.text : 'Its process began with an assignment';
      throw await this.#killWithFault(handle, 'load', text);
    } catch (error) {
      throw error instanceof ModuleFault ? new ModuleFault('load', error.message) : error;
    }
  }

  /** The answer, or a fault after which the process is gone. */
  async #awaitOrKill(
    handle: ProcessHandle,
    timeoutMs: number,
    response: Promise<ModuleResponse>,
  ): Promise<ModuleResponse> {
    try {
      return await withModuleTimeout(timeoutMs, response);
    } catch (error) {
      await handle.kill();
      throw error;
    }
  }

  async #killWithFault(
    handle: ProcessHandle,
    fault: ModuleFaultName,
    text: string,
  ): Promise<ModuleFault> {
    await handle.kill();
    return new ModuleFault(fault, text);
  }
}

/** One life of the process. */
class ProcessHandle {
  /** What it says when its module is loaded, or is not. */
  readonly loadResponse: Promise<ModuleResponse>;
  readonly #child: ChildProcess;
  readonly #reader = new FrameReader(PLAIN_RESPONSE_BYTES_MAX);
  readonly #exited: Promise<void>;
  readonly #onIdleExit: ModuleProcessOptions['onIdleExit'];
  #pending:
    | { tasks: number; resolve(response: ModuleResponse): void; reject(error: Error): void }
    | undefined;
  isAlive = true;

  constructor({ file, memoryMaxBytes, onIdleExit }: ModuleProcessOptions) {
    this.#onIdleExit = onIdleExit;
    const heap = `--max-old-space-size=${Math.ceil(memoryMaxBytes / MEGABYTE)}`;
    // Whatever the module prints is for people, and standard output is the program's own.
    this.#child = spawn(process.execPath, [heap, CHILD_FILE, file, String(memoryMaxBytes)], {
      stdio: ['pipe', 2, 2, 'pipe'],
      detached: true,
    });
    this.#child.once('exit', () => this.#killGroup());
    this.loadResponse = this.#expectResponse(0);
    // Who waits for nothing yet must not make it an unhandled rejection.
    this.loadResponse.catch(() => {});
    this.#exited = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => {
        this.#fail(exitFault(code, signal, memoryMaxBytes));
        resolve();
      });
      this.#child.once('error', (error) => {
        this.#fail(new ModuleFault('ended', `Its process could not be started: ${error.message}`));
        resolve();
      });
    });
    // A process that is gone says so by its end.
    this.#child.stdin?.on('error', () => {});
    const responses = this.#child.stdio[3] as Readable | null | undefined;
    responses?.on('error', () => {});
    responses?.on('data', (chunk: Buffer) => this.#read(chunk));
  }

  /** Sends a question; what comes back is bounded. */
  send(
    payload: Uint8Array,
    { tasks, bytesMax }: { readonly tasks: number; readonly bytesMax: number },
  ): Promise<ModuleResponse> {
    this.#reader.setLimit(bytesMax);
    const response = this.#expectResponse(tasks);
    // A question can be large: it is not copied to be made a frame.
    this.#child.stdin?.write(encodeFrameHeader(payload.byteLength));
    this.#child.stdin?.write(payload);
    return response;
  }

  async kill(): Promise<void> {
    this.isAlive = false;
    this.#killIfRunning();
    await withModuleTimeout(EXIT_TIMEOUT_MS, this.#exited).catch(() => {});
  }

  #killIfRunning(): void {
    const { exitCode, signalCode } = this.#child;
    // Once it is gone, its number can be that of another.
    if (exitCode === null && signalCode === null) this.#killGroup();
  }

  #killGroup(): void {
    const { pid } = this.#child;
    if (pid !== undefined) killProcessGroup(pid);
  }

  #expectResponse(tasks: number): Promise<ModuleResponse> {
    return new Promise((resolve, reject) => {
      this.#pending = { tasks, resolve, reject };
    });
  }

  #read(chunk: Buffer): void {
    try {
      for (const frame of this.#reader.push(chunk)) this.#handleFrame(frame);
    } catch (error) {
      this.#killIfRunning();
      this.#fail(new ModuleFault('invalid', `Its answer cannot be read: ${String(error)}`));
    }
  }

  #handleFrame(frame: Buffer): void {
    const pending = this.#pending;
    const response = decodeModuleResponse(frame, pending?.tasks ?? 0);
    if (response?.kind === 'fault' && FATAL_FAULTS.has(response.fault)) {
      this.#fail(new ModuleFault(response.fault, response.text));
      return;
    }
    if (response === undefined) throw new Error('Frame is of no known kind');
    if (pending === undefined) throw new Error('Nothing was asked');
    this.#pending = undefined;
    pending.resolve(response);
  }

  /** The first reason counts. Who asked is told, and where nobody did, whoever listens for that. */
  #fail(fault: ModuleFault): void {
    const { isAlive } = this;
    const pending = this.#pending;
    this.isAlive = false;
    this.#pending = undefined;
    if (pending !== undefined) pending.reject(fault);
    else if (isAlive) this.#onIdleExit(fault);
  }
}

function exitFault(
  code: number | null,
  signal: NodeJS.Signals | null,
  memoryMaxBytes: number,
): ModuleFault {
  // That is how Node ends when its heap is full.
  if (signal === 'SIGABRT' || signal === 'SIGTRAP') {
    return new ModuleFault(
      'memory',
      `It took more memory than the ${memoryMaxBytes} bytes allowed`,
    );
  }
  return new ModuleFault('ended', `Its process ended with ${signal ?? `code ${code}`}`);
}

/** As the promise settles, if that is soon enough. */
function withModuleTimeout<T>(timeoutMs: number, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      reject(new ModuleFault('timeout', `It gave no answer within ${timeoutMs} ms`));
    }, timeoutMs);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
