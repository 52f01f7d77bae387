import type { Restorations } from './restoration-report.ts';

/** A client acknowledges a task before it opens it. Until this much later, a report may omit it. */
const OPENING_MAX_MS = 2_000;

type Sample = { readonly atMs: number; readonly lag: number };

/** Deduces from its owner's heartbeats when a paused stateful task began to run. */
export class RestorationWatch {
  /** The time until which the task is known or estimated not to have run. It never decreases. */
  pausedUntilMs: number;
  #acknowledgedAtMs: number | undefined;
  #isRestoring = false;
  #isRevoked = false;
  #first: Sample | undefined;
  #latest: Sample | undefined;

  /** @param isOpened Whether the owner has already reported the task, and so has acknowledged it. */
  constructor(sinceMs: number, isOpened = false) {
    this.pausedUntilMs = sinceMs;
    if (isOpened) this.#acknowledgedAtMs = sinceMs;
  }

  /**
   * Applies a report. A restoration ends between two reports, which can be a minute apart, so its
   * end is estimated from its speed.
   */
  report(task: string, restorations: Restorations, reportedAtMs: number): void {
    if (this.#isRevoked) return;
    const { hasOffset = false, records: lag } = restorations.get(task) ?? {};
    this.#isRestoring = hasOffset;
    this.#extendTo(this.#isRestoring ? reportedAtMs : Math.min(reportedAtMs, this.#endMs ?? 0));
    this.#latest = lag === undefined ? undefined : { atMs: this.pausedUntilMs, lag };
    if (this.#first === undefined || (lag ?? 0) > this.#first.lag) this.#first = this.#latest;
  }

  /**
   * Notes that the owner is giving up the task. A suspended restoration vanishes from the reports
   * like a finished one, so only its speed can tell whether the task has run.
   */
  revoke(nowMs: number): void {
    const endMs = this.#isRevoked ? undefined : this.#endMs;
    this.#isRevoked = true;
    if (endMs === undefined || endMs > nowMs || endMs < this.pausedUntilMs) return;
    this.#extendTo(endMs);
    this.#isRestoring = false;
  }

  /**
   * Returns whether the task runs. A client sends no report that is unchanged, so a heartbeat
   * without one confirms the previous report, as of one report interval ago.
   */
  check(owner: {
    readonly nowMs: number;
    readonly hasAcknowledged: boolean;
    readonly heardAtMs: number;
    readonly reportIntervalMs: number;
  }): boolean {
    if (owner.hasAcknowledged) this.#acknowledgedAtMs ??= owner.nowMs;
    if (this.#acknowledgedAtMs === undefined) this.#extendTo(owner.nowMs);
    else if (this.#isRestoring) this.#extendTo(owner.heardAtMs - owner.reportIntervalMs);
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
