/** Bounds of a {@link WorkBudget}. */
export type WorkBudgetBounds = { readonly countMax: number; readonly bytesMax: number };

/**
 * What is done of a long piece of work in one go, before the event loop has its turn: full once it has so many things,
 * or things of so many bytes, whichever comes first.
 */
export class WorkBudget {
  readonly #bounds: WorkBudgetBounds;
  #count = 0;
  #bytes = 0;

  constructor(bounds: WorkBudgetBounds) {
    this.#bounds = bounds;
  }

  get isExhausted(): boolean {
    return this.#count >= this.#bounds.countMax || this.#bytes >= this.#bounds.bytesMax;
  }

  add(bytes: number): void {
    this.#count++;
    this.#bytes += bytes;
  }

  /** Begins the next one. */
  reset(): void {
    this.#count = 0;
    this.#bytes = 0;
  }
}
