import { isWithin } from '../../machines/model/timing.ts';
import {
  isConclusive,
  type PauseContext,
  type Restoration,
  type Restorations,
  reportDueMs,
} from './restoration-report.ts';

/** A client acknowledges a task before it opens it. Until this much later, a report may omit it. */
const OPENING_MAX_MS = 2_000;

type Sample = { readonly atMs: number; readonly lag: number };

/** Deduces from its owner's heartbeats when a paused stateful task began to run. */
export class RestorationWatch {
  /** The time until which the task is known or estimated not to have run. It never decreases. */
  pausedUntilMs: number;
  readonly #sinceMs: number;
  #acknowledgedAtMs: number | undefined;
  /** What the latest report says about the task, while the task is taken to be restoring. */
  #restoration: Restoration | undefined;
  #isRevoked = false;
  #first: Sample | undefined;
  #latest: Sample | undefined;

  /** @param isOpened Whether the owner has already reported the task, and so has acknowledged it. */
  constructor(sinceMs: number, isOpened = false) {
    this.#sinceMs = sinceMs;
    this.pausedUntilMs = sinceMs;
    if (isOpened) this.#acknowledgedAtMs = sinceMs;
  }

  get isRestoring(): boolean {
    return this.#restoration !== undefined;
  }

  /**
   * Applies a report. A restoration ends between two reports, which can be a minute apart, so its
   * end is estimated from its speed.
   */
  report(task: string, restorations: Restorations, reportedAtMs: number): void {
    if (this.#isRevoked) return;
    const restoration = restorations.get(task);
    const lag = restoration?.records;
    this.#restoration = restoration?.hasOffset ? restoration : undefined;
    this.#extendTo(this.isRestoring ? reportedAtMs : Math.min(reportedAtMs, this.#endMs ?? 0));
    this.#latest = lag === undefined ? undefined : { atMs: this.pausedUntilMs, lag };
    if (this.#first === undefined || (lag ?? 0) > this.#first.lag) this.#first = this.#latest;
  }

  /**
   * Notes that the owner is giving up the task. A suspended restoration vanishes from the reports
   * like a finished one, so the task counts as restoring from here on only if the last report was
   * conclusive, and the restoration was too slow to have ended since.
   */
  revoke(nowMs: number, { settings, hasPromptReports }: PauseContext): void {
    const restoration = this.#isRevoked ? undefined : this.#restoration;
    this.#isRevoked = true;
    if (restoration === undefined) return;
    const endMs = this.#endMs ?? Number.POSITIVE_INFINITY;
    const hasEnded = endMs <= nowMs && endMs >= this.pausedUntilMs;
    if (hasEnded) this.#extendTo(endMs);
    const isNew = isWithin(reportDueMs(settings, hasPromptReports), this.#sinceMs, nowMs);
    if (hasEnded || !isConclusive(restoration, undefined, isNew, settings))
      this.#restoration = undefined;
  }

  /**
   * Returns whether the task runs. A client sends no report that is unchanged, so a heartbeat
   * without one confirms the previous report, as of one report interval ago.
   */
  check(owner: {
    readonly nowMs: number;
    readonly hasAcknowledged: boolean;
    readonly tasksChangedAtMs: number | undefined;
    readonly heardAtMs: number;
    readonly reportIntervalMs: number;
  }): boolean {
    if (owner.hasAcknowledged) this.#acknowledgedAtMs ??= owner.nowMs;
    if (this.#acknowledgedAtMs === undefined) {
      // The heartbeat that acknowledges a task can get the next assignment. The owner then still
      // owes an acknowledgement, although the task runs.
      const isLatestAssignment = (owner.tasksChangedAtMs ?? 0) <= this.#sinceMs;
      if (isLatestAssignment) this.#extendTo(owner.nowMs);
    } else if (this.isRestoring) this.#extendTo(owner.heardAtMs - owner.reportIntervalMs);
    else return owner.heardAtMs >= this.#acknowledgedAtMs + OPENING_MAX_MS;
    return false;
  }

  /** When the restoration ends if it keeps its average speed. */
  get #endMs(): number | undefined {
    const [first, latest] = [this.#first, this.#latest];
    if (first === undefined || latest === undefined || first.lag <= latest.lag) return undefined;
    const msPerRecord = (latest.atMs - first.atMs) / (first.lag - latest.lag);
    return Math.round(latest.atMs + latest.lag * msPerRecord);
  }

  #extendTo(atMs: number): void {
    this.pausedUntilMs = Math.max(this.pausedUntilMs, atMs);
  }
}
