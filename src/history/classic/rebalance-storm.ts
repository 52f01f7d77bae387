import { RepeatedFailures, type ThreadFailures } from '../repeated-failures.ts';
import { type GenerationMember, memberKey } from './generation.ts';

/** A thread that keeps causing rebalances, named after the member that caused the latest. */
export type Storm = {
  readonly memberId: string;
  readonly name: string;
  readonly rebalances: number;
  readonly sinceMs: number;
  /** The latest trigger, as a clause. */
  readonly text: string;
};

type Culprit = ThreadFailures & { readonly text: string; readonly timesMs: readonly number[] };

/** A deployment removes each thread once, and may be rolled back and repeated. */
const STORM_REBALANCES = 4;
const WINDOW_MS = 600_000;
const THREADS_MAX = 50;
const TIMES_MAX = 50;

/** Counts the rebalances that each thread of a classic group has caused, other than by joining. */
export class RebalanceStorms {
  readonly #culprits = new RepeatedFailures<Culprit>(THREADS_MAX);

  get size(): number {
    return this.#culprits.threads.size;
  }

  record(member: GenerationMember, text: string, atMs: number): void {
    const { memberId, name, clientId } = member;
    const key = memberKey(member);
    const known = this.#culprits.threads.get(key);
    const earlier = known?.timesMs.slice(1 - TIMES_MAX) ?? [];
    const timesMs = [...earlier.filter((timeMs) => atMs - timeMs < WINDOW_MS), atMs];
    const count = timesMs.length;
    const periodMs = atMs - (known?.atMs ?? atMs);
    this.#culprits.record(key, { memberId, name, clientId, text, timesMs, count, atMs, periodMs });
  }

  /** Passes the counts of departed members to the members that are new in a generation. */
  succeed(
    before: ReadonlyMap<string, GenerationMember>,
    after: ReadonlyMap<string, GenerationMember>,
  ): void {
    const joiners = [...after].filter(([key]) => !before.has(key));
    this.#culprits.succeed(joiners, (_, key) => !after.has(key));
  }

  /** Returns the latest member that is still causing rebalances at its usual rate. */
  find(nowMs: number): Storm | undefined {
    const culprit = this.#culprits.recurring(STORM_REBALANCES, nowMs).at(-1);
    if (culprit === undefined) return undefined;
    const { memberId, name, text, count, timesMs, atMs } = culprit;
    return { memberId, name, text, rebalances: count, sinceMs: timesMs[0] ?? atMs };
  }
}
