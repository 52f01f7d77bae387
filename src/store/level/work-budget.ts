export type WorkBudgetBounds = { readonly countMax: number; readonly bytesMax: number };

/**
 * Tracks how much work was done since the caller last yielded to the event loop. The budget is
 * exhausted when either the item count or the byte count reaches its limit.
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

  reset(): void {
    this.#count = 0;
    this.#bytes = 0;
  }
}
