import { statSync } from 'node:fs';
import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';
import type { Placement } from '../validation/placement.ts';
import { CircuitBreaker, ModuleFault } from './circuit-breaker.ts';
import { type ModuleCall, ModuleProcess } from './module-process.ts';

/** The custom assignors to load, and their resource limits. */
export type AssignorModulesOptions = {
  readonly modules: readonly { readonly name: string; readonly file: string }[];
  /** The time limit for one assignment. */
  readonly timeoutMs: number;
  /** How long a group may wait while the module is busy. Defaults to `timeoutMs`. */
  readonly queueTimeoutMs?: number;
  /** The maximum number of groups queued for one module. Defaults to 1,000. */
  readonly waitingMax?: number;
  readonly memoryMaxBytes: number;
  /** Cancels the initial loading. It has no effect afterwards. */
  readonly signal?: AbortSignal | undefined;
  readonly log: Pick<Log, 'warn' | 'info'>;
  /** Called when a module's process exits unexpectedly while idle. */
  readonly onIdleExit?: (assignor: string, fault: ModuleFaultName) => void;
  readonly monotonicMs?: () => number;
  /** Unix time. Used only to report how long a circuit breaker stays open. */
  readonly wallMs?: () => number;
};

/**
 * One assignment to compute. Errors thrown by the callbacks propagate to the caller and do not
 * count as failures of the module.
 */
export type ModuleJob = {
  readonly groupId: string;
  /** Called once the job reaches the front of the queue. */
  readonly buildCall: () => Promise<ModuleCall>;
  /** Returns a description of the violated invariant, or undefined if the placement is valid. */
  readonly validate: (placement: Placement) => Promise<string | undefined>;
};

/** Thrown at startup if modules cannot be loaded. The message has one line per module. */
export class AssignorModuleError extends Error {
  override readonly name = 'AssignorModuleError';
}

const WAITING_MAX = 1_000;
/** The number of failing groups tracked per module. The least recent failure is evicted first. */
const FAILING_GROUPS_MAX = 1_000;
/**
 * The minimum interval between warnings that a module's process exited while idle. The log field
 * `ends` gives the number of exits since the previous warning.
 */
const IDLE_EXIT_LOG_INTERVAL_MS = 60_000;

/**
 * Hosts the custom assignors (docs/reference/assignors.md#custom-assignors).
 *
 * Each module runs in its own process and handles one group at a time, so a faulty module delays
 * only the groups that selected it, and only for a bounded time. After a failed call the process is
 * killed, and the next call starts a new one. An exit while idle is logged but is not a failure.
 *
 * Each group has its own {@link CircuitBreaker}, because a module may fail only on certain input.
 * Load failures use a separate breaker that applies to all groups.
 */
export class AssignorModules {
  readonly #modules: ReadonlyMap<string, CustomAssignor>;

  private constructor(options: AssignorModulesOptions) {
    this.#modules = new Map(
      options.modules.map(({ name, file }) => [name, new CustomAssignor(name, file, options)]),
    );
  }

  /**
   * Starts the processes and loads all modules concurrently. No process is left running on failure.
   *
   * @throws {@link AssignorModuleError} listing every module that failed to load, or the signal's
   *   abort reason.
   */
  static async open(options: AssignorModulesOptions): Promise<AssignorModules> {
    const { signal } = options;
    signal?.throwIfAborted();
    const modules = new AssignorModules(options);
    const abort = () => void modules.close();
    signal?.addEventListener('abort', abort);
    const faults = await Promise.all(
      [...modules.#modules.values()].map((assignor) => assignor.load()),
    );
    signal?.removeEventListener('abort', abort);
    const messages = faults.filter((fault) => fault !== undefined);
    if (messages.length === 0 && signal?.aborted !== true) return modules;
    await modules.close();
    signal?.throwIfAborted();
    throw new AssignorModuleError(messages.join('\n'));
  }

  get size(): number {
    return this.#modules.size;
  }

  has(name: string): boolean {
    return this.#modules.has(name);
  }

  /**
   * Calls a module and passes its placement to `job.validate`.
   *
   * @returns Undefined if the placement was valid, otherwise the fault.
   */
  async assign(name: string, job: ModuleJob): Promise<ModuleFault | undefined> {
    const assignor = this.#modules.get(name);
    if (assignor === undefined) throw new Error(`Unknown assignor module "${name}"`);
    return assignor.assign(job);
  }

  /** Kills all module processes. */
  async close(): Promise<void> {
    await Promise.all([...this.#modules.values()].map((assignor) => assignor.close()));
  }
}

/** A group whose latest call to the module failed or was rejected. */
type FailingGroup = {
  readonly breaker: CircuitBreaker;
  lastLoggedFault: ModuleFaultName | undefined;
};

/** One module with its process, its queue of waiting groups and its circuit breakers. */
class CustomAssignor {
  readonly #name: string;
  readonly #file: string;
  readonly #process: ModuleProcess;
  readonly #queueTimeoutMs: number;
  readonly #waitingMax: number;
  readonly #log: AssignorModulesOptions['log'];
  readonly #monotonicMs: () => number;
  readonly #wallMs: () => number;
  readonly #waiting: ((isAcquired: boolean) => void)[] = [];
  /** Ordered from least to most recent failure. A success removes the group. */
  readonly #failingGroups = new Map<string, FailingGroup>();
  readonly #loadBreaker = new CircuitBreaker();
  readonly #onIdleExit: NonNullable<AssignorModulesOptions['onIdleExit']>;
  #isBusy = false;
  #unloggedIdleExits = 0;
  #idleExitLoggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, file: string, options: AssignorModulesOptions) {
    const { timeoutMs, memoryMaxBytes, log } = options;
    this.#name = name;
    this.#file = file;
    this.#process = new ModuleProcess({
      file,
      timeoutMs,
      memoryMaxBytes,
      onIdleExit: (fault) => this.#handleIdleExit(fault),
    });
    this.#onIdleExit = options.onIdleExit ?? (() => {});
    this.#queueTimeoutMs = options.queueTimeoutMs ?? timeoutMs;
    this.#waitingMax = options.waitingMax ?? WAITING_MAX;
    this.#log = log;
    this.#monotonicMs = options.monotonicMs ?? (() => performance.now());
    this.#wallMs = options.wallMs ?? Date.now;
  }

  /** @returns A one-line error message, or undefined if the module was loaded. */
  async load(): Promise<string | undefined> {
    try {
      const stats = statSync(this.#file, { throwIfNoEntry: false });
      if (stats === undefined) throw new ModuleFault('load', 'The file does not exist');
      await this.#process.load();
      return undefined;
    } catch (error) {
      const reason = errorMessage(error);
      return `Cannot use assignor module "${this.#name}" (${this.#file}): ${reason}`;
    }
  }

  async assign(job: ModuleJob): Promise<ModuleFault | undefined> {
    const { groupId } = job;
    const fault = await this.#assignExclusively(job);
    if (fault === undefined) this.#recordSuccess(groupId);
    else this.#logFault(fault, groupId);
    return fault;
  }

  async #assignExclusively(job: ModuleJob): Promise<ModuleFault | undefined> {
    const { groupId, buildCall, validate } = job;
    const breakerFault = this.#checkBreakers(groupId);
    if (breakerFault !== undefined) return breakerFault;
    if (this.#waiting.length >= this.#waitingMax) {
      return new ModuleFault('busy', `The module's queue is full (${this.#waitingMax} groups)`);
    }
    if (!(await this.#acquire())) {
      return new ModuleFault('busy', `The module was still busy after ${this.#queueTimeoutMs} ms`);
    }
    try {
      const breakerFaultAfterWait = this.#checkBreakers(groupId);
      if (breakerFaultAfterWait !== undefined) return breakerFaultAfterWait;
      const fault = await this.#callAndValidate(await buildCall(), validate);
      if (fault?.fault !== 'load') this.#loadBreaker.recordSuccess();
      if (fault !== undefined) await this.#recordFailure(fault, groupId);
      return fault;
    } finally {
      this.#release();
    }
  }

  async close(): Promise<void> {
    for (const wake of this.#waiting.splice(0)) wake(false);
    await this.#process.close();
  }

  async #callAndValidate(
    call: ModuleCall,
    validate: ModuleJob['validate'],
  ): Promise<ModuleFault | undefined> {
    let placement: Placement;
    try {
      placement = await this.#process.call(call);
    } catch (error) {
      return error instanceof ModuleFault ? error : new ModuleFault('ended', String(error));
    }
    const violation = await validate(placement);
    return violation === undefined ? undefined : new ModuleFault('broken', violation);
  }

  async #recordFailure(fault: ModuleFault, groupId: string): Promise<void> {
    // The module's state can no longer be trusted, so the next call gets a new process.
    await this.#process.kill();
    const breaker =
      fault.fault === 'load' ? this.#loadBreaker : this.#trackFailingGroup(groupId).breaker;
    breaker.recordFailure(fault, this.#monotonicMs());
  }

  #checkBreakers(groupId: string): ModuleFault | undefined {
    const now = { monotonicMs: this.#monotonicMs(), wallMs: this.#wallMs() };
    return this.#loadBreaker.check(now) ?? this.#failingGroups.get(groupId)?.breaker.check(now);
  }

  #trackFailingGroup(groupId: string): FailingGroup {
    const group = this.#failingGroups.get(groupId) ?? {
      breaker: new CircuitBreaker(),
      lastLoggedFault: undefined,
    };
    putLast(this.#failingGroups, groupId, group, FAILING_GROUPS_MAX);
    return group;
  }

  /** Logs a warning only when the group's kind of fault changes. */
  #logFault({ fault, message: reason }: ModuleFault, groupId: string): void {
    const group = this.#trackFailingGroup(groupId);
    if (fault === group.lastLoggedFault) return;
    group.lastLoggedFault = fault;
    const fields = { assignor: this.#name, groupId, fault, reason };
    this.#log.warn(fields, 'Assignor module failed to provide an assignment');
  }

  #recordSuccess(groupId: string): void {
    if (!this.#failingGroups.delete(groupId)) return;
    this.#log.info({ assignor: this.#name, groupId }, 'Assignor module recovered');
  }

  /** No call was in progress, so the exit does not count towards any circuit breaker. */
  #handleIdleExit({ fault, message: reason }: ModuleFault): void {
    this.#onIdleExit(this.#name, fault);
    this.#unloggedIdleExits++;
    const nowMs = this.#monotonicMs();
    if (nowMs - this.#idleExitLoggedAtMs < IDLE_EXIT_LOG_INTERVAL_MS) return;
    const fields = { assignor: this.#name, fault, reason, ends: this.#unloggedIdleExits };
    this.#log.warn(fields, 'Assignor module process exited while idle');
    this.#idleExitLoggedAtMs = nowMs;
    this.#unloggedIdleExits = 0;
  }

  /**
   * Waits for exclusive use of the process.
   *
   * @returns False on timeout or shutdown. If true, the caller must call `#release`.
   */
  #acquire(): Promise<boolean> | boolean {
    if (!this.#isBusy) {
      this.#isBusy = true;
      return true;
    }
    return new Promise((resolve) => {
      const wake = (isAcquired: boolean) => {
        clearTimeout(timer);
        resolve(isAcquired);
      };
      const timer = setTimeout(() => {
        this.#waiting.splice(this.#waiting.indexOf(wake), 1);
        resolve(false);
      }, this.#queueTimeoutMs);
      this.#waiting.push(wake);
    });
  }

  #release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#isBusy = false;
    else next(true);
  }
}
