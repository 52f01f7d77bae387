import type { AssignedRun, AssignorPort, Clock, Log } from '../../actors/ports.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import type { GroupProblem } from '../../machines/model/assignment.ts';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';
import { AssignorError, type AssignorErrorName } from '../../workers/pool.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { VERSION } from '../lib/version.ts';
import type { ProblemFolder } from './problem-folder.ts';
import { serializeGroupProblem } from './write-problem-file.ts';

/**
 * The failures of built-in assignors that are worth saving. The others, such as a full queue,
 * cannot be diagnosed from the assignor's input.
 */
const BUILT_IN_FAULTS: ReadonlySet<AssignorErrorName> = new Set([
  'broken',
  'failed',
  'deadline',
  'crashed',
]);
/** Failures of custom assignors that a problem file helps to diagnose. */
const CUSTOM_FAULTS: ReadonlySet<ModuleFaultName> = new Set([
  'threw',
  'timeout',
  'ended',
  'memory',
  'invalid',
  'broken',
]);

type Fault = {
  readonly fault: AssignorErrorName | ModuleFaultName;
  readonly reason: string;
};

/** How the first occurrence of a failure is logged. */
const LOG_LINES = {
  /** The group did not get a new target assignment. */
  builtIn: { level: 'error', text: 'Assignment failed' },
  /** The fallback succeeded and a warning was already logged, so this line only names the file. */
  custom: { level: 'info', text: 'Saved the problem for an assignor module that failed' },
} as const;

/** Failures tend to repeat, so at most one file per group and fault is saved in this interval. */
const SAVE_INTERVAL_MS = 600_000;
const RECENT_FAILURES_MAX = 1_000;

/**
 * Wraps an assignor and saves its input as a problem file (docs/reference/assignors.md#problem-files) whenever a run
 * fails, even if a fallback assignor then succeeds. The file's path is logged and appended to the
 * failure reason, which `headgate groups why --steps` shows. Saving never changes or delays the assignment.
 */
export class FailureRecorder implements AssignorPort {
  readonly #assignor: AssignorPort;
  readonly #folder: ProblemFolder | undefined;
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly #log: Log;
  readonly #warnings: Pick<Log, 'warn'>;
  /** The latest file for each combination of fault, assignor and group, oldest first. */
  readonly #recentFailures = new Map<
    string,
    { readonly atMs: number; readonly file: string | undefined }
  >();

  /** @param dependencies.folder If undefined, failures are logged but no files are saved. */
  constructor(dependencies: {
    readonly assignor: AssignorPort;
    readonly folder: ProblemFolder | undefined;
    readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
    readonly log: Log;
  }) {
    this.#assignor = dependencies.assignor;
    this.#folder = dependencies.folder;
    this.#clock = dependencies.clock;
    this.#log = dependencies.log;
    this.#warnings = rateLimitedWarnings(this.#log, this.#clock);
  }

  async assign(
    problem: GroupProblem,
    options: { readonly deadlineMs: number },
  ): Promise<AssignedRun> {
    try {
      const result = await this.#assignor.assign(problem, options);
      const { fallback } = result;
      if (fallback === undefined || !CUSTOM_FAULTS.has(fallback.fault)) return result;
      const reason = this.#record(problem, fallback, 'custom');
      return { ...result, fallback: { ...fallback, reason } };
    } catch (error) {
      if (error instanceof AssignorError && error.error === 'full') {
        this.#warnings.warn(
          { reason: error.message },
          'Assignor threads are overloaded; assignments are delayed',
        );
      }
      if (!(error instanceof AssignorError) || !BUILT_IN_FAULTS.has(error.error)) throw error;
      const { error: fault, message } = error;
      const reason = this.#record(problem, { fault, reason: message }, 'builtIn');
      throw new AssignorError(fault, reason, { cause: error });
    }
  }

  prepare(problem: GroupProblem): void {
    this.#assignor.prepare(problem);
  }

  forget(groupId: string): void {
    this.#assignor.forget(groupId);
  }

  /**
   * Logs and saves a failure. Returns the reason, with the file's path appended if there is one.
   */
  #record(problem: GroupProblem, { fault, reason }: Fault, source: keyof typeof LOG_LINES): string {
    const { level, text } = LOG_LINES[source];
    const { groupId, assignor } = problem;
    const key = `${fault} ${assignor} ${groupId}`;
    const nowMs = this.#clock.monotonicMs();
    const previous = this.#recentFailures.get(key);
    const isRepeat = previous !== undefined && nowMs - previous.atMs < SAVE_INTERVAL_MS;
    const file = isRepeat ? previous.file : this.#write(problem, fault, reason);
    const fields = { groupId, assignor, fault, reason, ...(file !== undefined && { file }) };
    if (isRepeat) {
      this.#log.debug(fields, `${text} again`);
    } else {
      if (source === 'builtIn' || file !== undefined) this.#log[level](fields, text);
      // If the write queue was full, let the next failure try again.
      if (file !== undefined || this.#folder === undefined) {
        putLast(this.#recentFailures, key, { atMs: nowMs, file }, RECENT_FAILURES_MAX);
      }
    }
    if (file === undefined) return reason;
    const note = isRepeat ? 'a similar earlier problem is in' : 'the problem is in';
    return `${reason}; ${note} ${file}`;
  }

  #write(problem: GroupProblem, fault: Fault['fault'], detail: string): string | undefined {
    const { groupId } = problem;
    const atMs = this.#clock.nowMs();
    const dump = {
      at: new Date(atMs).toISOString(),
      why: fault,
      detail,
      by: `headgate ${VERSION}`,
    };
    const chunks = serializeGroupProblem(problem, { dump });
    return this.#folder?.save(`${groupId}-${fault}`, atMs, chunks);
  }
}
