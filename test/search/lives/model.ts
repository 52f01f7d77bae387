/**
 * Computes the right output of `LifeCatalogue.java` from its input. The model knows nothing of tasks,
 * disks, versions or coordinators, none of which may change a result.
 */

/** The parts of the application that have a store. */
export const STORES = ['count', 'marks', 'table', 'global'] as const;
export type Store = (typeof STORES)[number];
export type Output = Readonly<Record<string, readonly string[]>>;
/** A change of the rows of the first keys. */
export type RowChange = { readonly kind: 'put' | 'delete'; readonly keyCount: number };

type InputRecord = { readonly key: string; readonly round: number; readonly change?: RowChange };

export class Model {
  readonly #keys: readonly string[];
  readonly #stores: readonly Store[];
  /** The records in the input topic. Those before `#position` have been processed or skipped. */
  #input: InputRecord[] = [];
  #position = 0;
  #round = 0;
  readonly #counts = new Map<string, number>();
  readonly #marks = new Map<string, number>();
  /** The rows of both tables. */
  readonly #rows = new Map<string, number>();
  #output = new Map<string, string[]>();
  /** The output that the application has really written. */
  #confirmed = new Map<string, string[]>();
  /** The stores whose loss the team has accepted. An old disk may still have their rows. */
  readonly #abandoned = new Set<Store>();

  constructor(keys: readonly string[], stores: readonly Store[]) {
    this.#keys = keys;
    this.#stores = stores;
  }

  get round(): number {
    return this.#round;
  }

  get hasBacklog(): boolean {
    return this.#position < this.#input.length;
  }

  /** Adds a round, which has one record for each key. Its change applies to the tables too. */
  write(change?: RowChange): number {
    const round = ++this.#round;
    for (const key of this.#keys) this.#input.push({ key, round, ...(change && { change }) });
    if (change !== undefined) this.changeTables(change);
    return round;
  }

  writeRecord(key: string): number {
    this.#input.push({ key, round: ++this.#round });
    return this.#round;
  }

  changeTables(change: RowChange): void {
    for (const key of this.#keys) this.#apply(this.#rows, { key, round: this.#round, change });
  }

  process(): void {
    for (const record of this.#input.slice(this.#position)) {
      const { key, round } = record;
      this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
      this.#apply(this.#marks, record);
      const values = { copy: '', count: this.#counts.get(key), marks: this.#marks.get(key) };
      for (const [part, value] of Object.entries(values))
        this.#output.getOrInsert(`${part}:${key}`, []).push(`${round}=${value ?? 'none'}`);
    }
    this.skipBacklog();
  }

  confirm(): void {
    this.#confirmed = structuredClone(this.#output);
  }

  skipBacklog(): void {
    this.#position = this.#input.length;
  }

  /**
   * The output since {@link confirm} is no longer due, because a refused application has not written it.
   *
   * @param written The application's output so far. An abandoned store is compared again after that.
   */
  reset(written: Output = {}): void {
    this.#output = structuredClone(this.#confirmed);
    for (const [key, values] of Object.entries(written)) {
      const store = storeOf(key);
      if (store !== undefined && this.#abandoned.has(store)) this.#output.set(key, [...values]);
    }
    this.#abandoned.clear();
    this.confirm();
    this.#position = 0;
    for (const state of [this.#counts, this.#marks]) state.clear();
  }

  emptyInput(): void {
    this.#input = [];
    this.#position = 0;
  }

  abandon(store: Store): void {
    this.#abandoned.add(store);
  }

  /**
   * Returns the output that is compared. Of the tables, that is only the latest round, because
   * Kafka joins the earlier rounds of a backlog with whichever rows it has read by then.
   */
  expected(): Output {
    const joins = ['table', 'global'].flatMap((part) =>
      this.#keys.map((key) => [
        `${part}:${key}`,
        [`${this.#round}=${this.#rows.get(key) ?? 'none'}`],
      ]),
    );
    return this.comparable(Object.fromEntries([...this.#output, ...joins]));
  }

  /** Returns the part of an application's output that {@link expected} covers. */
  comparable(output: Output): Output {
    const entries = Object.entries(output).flatMap(([key, values]) => {
      const store = storeOf(key);
      if (store !== undefined && (!this.#stores.includes(store) || this.#abandoned.has(store)))
        return [];
      const isJoin = store === 'table' || store === 'global';
      const kept = values.filter((value) => !isJoin || value.startsWith(`${this.#round}=`));
      return kept.length === 0 ? [] : [[key, kept] as const];
    });
    return Object.fromEntries(entries);
  }

  #apply(rows: Map<string, number>, { key, round, change }: InputRecord): void {
    if (change === undefined || this.#keys.indexOf(key) >= change.keyCount) return;
    if (change.kind === 'put') rows.set(key, round);
    else rows.delete(key);
  }
}

/** Returns the store whose value an output key shows, if any. */
export function storeOf(key: string): Store | undefined {
  return STORES.find((store) => key.startsWith(`${store}:`));
}
