import { statSync } from 'node:fs';
import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';
import type { Placement } from '../validation/placement.ts';
import { ModuleFault, CircuitBreaker } from './circuit-breaker.ts';
import { ModuleProcess, type ModuleCall } from './module-process.ts';

/** Assignors of the user's own, and their bounds. */
export type AssignorModulesOptions = {
  readonly modules: readonly { readonly name: string; readonly file: string }[];
  /** For one assignment. */
  readonly timeoutMs: number;
  /** So long a group waits for its turn; `timeoutMs` when left out. */
  readonly queueTimeoutMs?: number;
  /** So many groups wait for their turn with one module; 1,000 when left out. */
  readonly waitingMax?: number;
  readonly memoryMaxBytes: number;
  /** Aborted while modules load, it ends that; afterwards it means nothing. */
  readonly signal?: AbortSignal | undefined;
  readonly log: Pick<Log, 'warn' | 'info'>;
  /** Told of each process of a module that ends by itself while nothing is asked of it. */
  readonly onIdleExit?: (assignor: string, fault: ModuleFaultName) => void;
  /** A clock that never runs backwards, ms. */
  readonly monotonicMs?: () => number;
  /** The clock on the wall, ms since 1970: by it people are told until when a module rests. */
  readonly wallMs?: () => number;
};

/** What a module is asked for. */
export type ModuleJob = {
  readonly groupId: string;
  /** Called when its turn has come. What it throws is thrown on, and is no fault of the module. */
  readonly buildCall: () => Promise<ModuleCall>;
  /** Says what is wrong with a placement. What it throws is thrown on, and is no fault of the module. */
  readonly validate: (placement: Placement) => Promise<string | undefined>;
};

/** A module that cannot be used, found at the start. Its message is one line for each. */
export class AssignorModuleError extends Error {
  override readonly name = 'AssignorModuleError';
}

/** Groups that wait for their turn with one module, where nothing else is said. */
const WAITING_MAX = 1_000;
/** Groups with which a module has failed that are remembered; of more, those that were heard of the longest ago are not. */
const FAILING_GROUPS_MAX = 1_000;
/** So long after a warning that a process of a module ended between two questions there is no other; the next one counts them. */
const IDLE_EXIT_LOG_INTERVAL_MS = 60_000;

/**
 * The assignors of the user's own. Each runs in a process of its own and answers one group after the other, so whatever one of
 * them does costs the groups that selected it a bounded time, and nobody else anything. What it answers is a proposal: whether
 * it counts is for the caller's check to say. After any fault its process is ended; the next question starts another.
 *
 * A process that ends by itself between two questions fails nobody: it is told of, and the next question starts another.
 *
 * A module that fails three times in a row with a group rests ({@link CircuitBreaker}) for that group alone, since others may
 * well give it no trouble; one that cannot be loaded rests for all.
 */
export class AssignorModules {
  readonly #modules: ReadonlyMap<string, CustomAssignor>;

  private constructor(options: AssignorModulesOptions) {
    this.#modules = new Map(
      options.modules.map(({ name, file }) => [name, new CustomAssignor(name, file, options)]),
    );
  }

  /**
   * Starts all processes and loads the modules, all at the same time; one that is not loaded within 20 s cannot be used.
   *
   * @throws {@link AssignorModuleError} naming every module that cannot be used, or the signal's reason; nothing is left
   *   running then.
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
   * Asks a module for an assignment.
   *
   * @returns undefined when the check found nothing wrong; else why there is no assignment.
   */
  async assign(name: string, job: ModuleJob): Promise<ModuleFault | undefined> {
    const assignor = this.#modules.get(name);
    if (assignor === undefined) throw new Error(`Cannot ask assignor module: "${name}" is none`);
    return assignor.assign(job);
  }

  /** Ends all processes. */
  async close(): Promise<void> {
    await Promise.all([...this.#modules.values()].map((assignor) => assignor.close()));
  }
}

/** A group without an assignment of its own assignor. */
type FailingGroup = {
  readonly breaker: CircuitBreaker;
  /** What was warned about last. */
  lastLoggedFault: ModuleFaultName | undefined;
};

/** One module: its process, who waits for it, and how it has behaved. */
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
  /** Groups with which it has failed since it last assigned for them; the one heard of last comes last. */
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

  /** @returns why it cannot be used, in a line; undefined when it can. */
  async load(): Promise<string | undefined> {
    try {
      const stats = statSync(this.#file, { throwIfNoEntry: false });
      if (stats === undefined) throw new ModuleFault('load', 'There is no such file');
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
      return new ModuleFault('busy', `As many as ${this.#waitingMax} groups wait for it already`);
    }
    if (!(await this.#acquire())) {
      return new ModuleFault('busy', `It had no turn within ${this.#queueTimeoutMs} ms`);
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
    // Nobody knows what state it is in; the next group meets a new one.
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
    this.#failingGroups.delete(groupId);
    this.#failingGroups.set(groupId, group);
    const [oldest] = this.#failingGroups.keys();
    if (this.#failingGroups.size > FAILING_GROUPS_MAX && oldest !== undefined)
      this.#failingGroups.delete(oldest);
    return group;
  }

  /** Warns once for each change of what is wrong. */
  #logFault({ fault, message: reason }: ModuleFault, groupId: string): void {
    const group = this.#trackFailingGroup(groupId);
    if (fault === group.lastLoggedFault) return;
    group.lastLoggedFault = fault;
    const fields = { assignor: this.#name, groupId, fault, reason };
    this.#log.warn(fields, 'Assignor module gave no assignment');
  }

  #recordSuccess(groupId: string): void {
    if (!this.#failingGroups.delete(groupId)) return;
    this.#log.info({ assignor: this.#name, groupId }, 'Assignor module assigns again');
  }

  /** Nobody asked, so no group has trouble. */
  #handleIdleExit({ fault, message: reason }: ModuleFault): void {
    this.#onIdleExit(this.#name, fault);
    this.#unloggedIdleExits++;
    const nowMs = this.#monotonicMs();
    if (nowMs - this.#idleExitLoggedAtMs < IDLE_EXIT_LOG_INTERVAL_MS) return;
    const fields = { assignor: this.#name, fault, reason, ends: this.#unloggedIdleExits };
    this.#log.warn(fields, 'Process of assignor module ended while nothing was asked of it');
    this.#idleExitLoggedAtMs = nowMs;
    this.#unloggedIdleExits = 0;
  }

  /** @returns whether its turn came in time; then {@link #endTurn} is to be called. */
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
