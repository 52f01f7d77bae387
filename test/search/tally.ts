/** How often each exception to a promise was excused. */
export type Excused = Readonly<Record<string, number>>;

export type SearchLimits = {
  readonly firstSeed: number;
  readonly count: number;
  readonly durationMs: number;
};

type Totals = { cases: number; readonly replays: string[]; readonly excused: Map<string, number> };

/** The results of a search, for each model and for the applications. */
export class Tally {
  readonly #subjects = new Map<string, Totals>();

  readonly #counts = new Map<string, number>();

  get hasFailures(): boolean {
    return [...this.#subjects.values()].some(({ replays }) => replays.length > 0);
  }

  /** @param replayFlags The flags of the search that replay the case, if it has failed. */
  add(subject: string, excused: Excused, replayFlags?: string): void {
    const totals = this.#totalsOf(subject);
    totals.cases++;
    if (replayFlags !== undefined) this.fail(subject, replayFlags);
    for (const [exception, count] of Object.entries(excused))
      totals.excused.set(exception, (totals.excused.get(exception) ?? 0) + count);
  }

  /** Notes a failure of several cases together, which have already been added. */
  fail(subject: string, replayFlags: string): void {
    this.#totalsOf(subject).replays.push(`npm run search -- ${replayFlags}`);
  }

  #totalsOf(subject: string): Totals {
    const totals = this.#subjects.get(subject) ?? { cases: 0, replays: [], excused: new Map() };
    this.#subjects.set(subject, totals);
    return totals;
  }

  /** Counts what a search has covered, or has been unable to judge. */
  count(name: string, amount = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + amount);
  }

  format(): string {
    const lines = [...this.#subjects].flatMap(([subject, { cases, replays, excused }]) => [
      `${subject}: ${cases} run, ${replays.length} failed`,
      ...[...excused].map(([exception, count]) => `  excused: ${exception} (${count})`).sort(),
      ...replays.map((command) => `  replay: ${command}`),
    ]);
    const counts = [...this.#counts].map(([name, count]) => `${name}: ${count}`).sort();
    return [...lines, ...counts].join('\n');
  }
}
