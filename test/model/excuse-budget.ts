import { addExcuses, type ExceptionId, type Excuses } from '../support/exceptions.ts';

export function describeExcuses(excuses: Readonly<Excuses>): string {
  const counts = Object.entries(excuses).map(([id, count]) => `${id} (${count})`);
  return `excused: ${counts.sort().join(', ') || 'nothing'}`;
}

/**
 * Limits how often the fixed seeds of a model may use each exception, so that a regression cannot hide
 * behind one. An exception without a limit must not be used at all.
 */
export class ExcuseBudget {
  /** The excuses of all seeds, including those that only a longer run adds. */
  readonly total: Excuses = {};
  readonly #lastSeed: number;
  readonly #limits: Readonly<Excuses>;
  readonly #bySeed = new Map<number, Readonly<Excuses>>();

  /** @param lastSeed The limits apply to the seeds from 1 to this one. */
  constructor(lastSeed: number, limits: Readonly<Excuses>) {
    this.#lastSeed = lastSeed;
    this.#limits = limits;
  }

  add(seed: number, excuses: Readonly<Excuses>): void {
    addExcuses(this.total, excuses);
    if (seed >= 1 && seed <= this.#lastSeed) this.#bySeed.set(seed, excuses);
  }

  /**
   * @param howToTrace A sentence that says how to find the cause of an excuse.
   * @throws If an exception was used more often than its limit.
   */
  check(howToTrace = 'Replay a seed with TEST_SEED.'): void {
    const overruns = (Object.keys(this.total) as ExceptionId[]).sort().flatMap((id) => {
      const uses = [...this.#bySeed].map(([seed, excuses]) => ({ seed, count: excuses[id] ?? 0 }));
      const sum = uses.reduce((total, { count }) => total + count, 0);
      const limit = this.#limits[id] ?? 0;
      if (sum <= limit) return [];
      const seeds = uses.flatMap(({ seed, count }) => (count > 0 ? `${seed} (${count})` : []));
      return `${id} was excused ${sum} times, and its budget is ${limit}. Seeds: ${seeds.join(', ')}`;
    });
    if (overruns.length === 0) return;
    const advice = `${howToTrace} Raise a budget only if the new cases are intended.`;
    throw new Error([...overruns, advice].join('\n'));
  }
}

/**
 * Limits a search of new seeds to twice the excuses of a measured one, plus five for chance, because one
 * fault can strike a whole batch. A shorter search gets the whole budget, and a longer one more in proportion.
 *
 * @param measured The uses of each excuse in `caseCount` cases.
 * @throws If an excuse was used more often than its budget allows.
 */
export function checkSearchBudgets(
  caseCount: number,
  measured: Readonly<Excuses>,
  bySeed: ReadonlyMap<number, Readonly<Excuses>>,
): void {
  const scale = Math.max(1, bySeed.size / caseCount);
  const limits = Object.entries(measured).map(([id, count]) => [
    id,
    Math.floor(scale * (2 * count + 5)),
  ]);
  const budget = new ExcuseBudget(Number.POSITIVE_INFINITY, Object.fromEntries(limits));
  for (const [seed, excuses] of bySeed) budget.add(seed, excuses);
  budget.check("Read those seeds' journals in the logs.");
}
