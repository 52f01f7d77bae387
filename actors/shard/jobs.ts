import { prepareTarget } from '../../machines/assignment/prepare-target.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { GroupProblem } from '../../machines/model/assignment.ts';
import type { AssignmentRun, RunOutcome } from '../../machines/state/decision.ts';
import type { AssignorPort, Clock, PendingAnalysis, RuntimeMetrics } from '../ports.ts';
import { runCooperatively } from '../runtime/run-cooperatively.ts';

/** Takes what became of a run, and what it is looked back on with, if it is. */
export type RunCallback = (outcome: RunOutcome, analysis?: PendingAnalysis) => void;

/**
 * Sends runs to the assignor and brings back what became of them, tagged as they went (OFF-2). A run past its
 * deadline comes back as failed; whatever the pool says later was not asked for any more.
 */
export class Jobs {
  readonly #assignor: AssignorPort;
  readonly #clock: Clock;
  readonly #deadlineMs: number;
  readonly #metrics: RuntimeMetrics;
  #inFlight = 0;

  constructor(dependencies: {
    assignor: AssignorPort;
    clock: Clock;
    deadlineMs: number;
    metrics: RuntimeMetrics;
  }) {
    this.#assignor = dependencies.assignor;
    this.#clock = dependencies.clock;
    this.#deadlineMs = dependencies.deadlineMs;
    this.#metrics = dependencies.metrics;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Lets the assignor get ready for a run that is to come. */
  prepare(problem: GroupProblem): void {
    this.#assignor.prepare(problem);
  }

  /** `over` is called exactly once. */
  start(run: AssignmentRun, onFinished: RunCallback): void {
    this.#inFlight++;
    void this.#execute(run).then(([outcome, analysis]) => {
      this.#inFlight--;
      onFinished(outcome, analysis);
    });
  }

  /** Never rejects. */
  async #execute(run: AssignmentRun): Promise<Parameters<RunCallback>> {
    const startedMs = this.#clock.monotonicMs();
    const { incarnation, run: runNumber, groupEpoch, problem } = run;
    const runId = { incarnation, run: runNumber };
    try {
      const { analysis, ...result } = await this.#assignor.assign(problem, {
        deadlineMs: this.#deadlineMs,
      });
      const ms = this.#clock.monotonicMs() - startedMs;
      const prepared = await runCooperatively(prepareTarget(problem.group, result), this.#clock);
      this.#metrics.assignmentRun('assigned', ms, result.threadMs);
      if (result.fallback !== undefined) this.#metrics.fallbackUsed(result.fallback);
      const hasPendingAnalysis = analysis !== undefined;
      const assigned = { groupEpoch, problem, result, prepared, hasPendingAnalysis };
      return [{ kind: 'assigned', ...runId, ...assigned }, analysis];
    } catch (cause) {
      this.#metrics.assignmentRun('failed', this.#clock.monotonicMs() - startedMs);
      return [{ kind: 'failed', ...runId, reason: errorMessage(cause) }];
    }
  }
}
