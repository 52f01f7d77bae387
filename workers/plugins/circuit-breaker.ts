import type { ModuleFaultName } from '../../machines/model/assignors.ts';

/** Why an assignor module gave no assignment that could be used. */
export class ModuleFault extends Error {
  override readonly name = 'ModuleFault';
  readonly fault: ModuleFaultName;
  constructor(fault: ModuleFaultName, text: string) {
    super(text);
    this.fault = fault;
  }
}

/** After so many faults in a row a module is left alone for a while. */
const FAILURE_THRESHOLD = 3;
/** The first rest; each further fault doubles it. */
const OPEN_MIN_MS = 10_000;
const OPEN_MAX_MS = 600_000;

/**
 * How an assignor module has behaved of late. After three faults in a row it rests: it is not to be asked for 10 s, then once
 * more; each further fault doubles the rest, up to 10 minutes. Times are of a clock that never runs backwards, ms; people are
 * told the end of a rest by the clock on the wall.
 */
export class CircuitBreaker {
  #consecutiveFailures = 0;
  #openUntilMs = 0;
  #lastMessage = '';

  recordFailure({ message }: ModuleFault, nowMs: number): void {
    this.#consecutiveFailures++;
    this.#lastMessage = message;
    const doublings = this.#consecutiveFailures - FAILURE_THRESHOLD;
    if (doublings >= 0) {
      this.#openUntilMs = nowMs + Math.min(OPEN_MAX_MS, OPEN_MIN_MS * 2 ** doublings);
    }
  }

  recordSuccess(): void {
    this.#consecutiveFailures = 0;
    this.#openUntilMs = 0;
  }

  /** @returns why it is not to be asked now, in words that stay true; undefined when it may be. */
  check({ monotonicMs, wallMs }: Instant): ModuleFault | undefined {
    const remainingMs = this.#openUntilMs - monotonicMs;
    if (remainingMs <= 0) return undefined;
    return new ModuleFault(
      'resting',
      `It rests until ${formatTime(wallMs + remainingMs)}, and is asked at the next assignment after that; ${this.#consecutiveFailures} faults in a row, the last: ${this.#lastMessage}`,
    );
  }
}

/** One moment by two clocks. */
export type Instant = { readonly monotonicMs: number; readonly wallMs: number };

/** A moment as people and programs read it, not before it has come. */
function formatTime(wallMs: number): string {
  const text = new Date(Math.ceil(wallMs / 1_000) * 1_000).toISOString();
  return text.replace('.000Z', 'Z');
}
