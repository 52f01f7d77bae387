import { backOffMs } from '../../machines/lib/back-off.ts';
import type { ModuleFaultName } from '../../machines/model/assignors.ts';

/** The reason why an assignor module did not provide a usable assignment. */
export class ModuleFault extends Error {
  override readonly name = 'ModuleFault';
  readonly fault: ModuleFaultName;
  constructor(fault: ModuleFaultName, text: string) {
    super(text);
    this.fault = fault;
  }
}

const FAILURE_THRESHOLD = 3;
const BACK_OFF = { firstMs: 10_000, maxMs: 600_000 };

/**
 * Suspends calls to a failing assignor module.
 *
 * The breaker opens for 10 s after three consecutive failures, and then allows another attempt.
 * Each further failure doubles the delay, up to 10 minutes. Delays use a monotonic clock.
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
      this.#openUntilMs = nowMs + backOffMs(BACK_OFF, doublings);
    }
  }

  recordSuccess(): void {
    this.#consecutiveFailures = 0;
    this.#openUntilMs = 0;
  }

  /**
   * Returns a fault with the public reason code `resting` while the breaker is open. The message
   * gives an absolute time because it is stored and displayed later.
   */
  check({ monotonicMs, wallMs }: Instant): ModuleFault | undefined {
    const remainingMs = this.#openUntilMs - monotonicMs;
    if (remainingMs <= 0) return undefined;
    return new ModuleFault(
      'resting',
      `The circuit breaker is open until ${formatTime(wallMs + remainingMs)} after ${this.#consecutiveFailures} consecutive failures; the first rebalance after that retries the module. Last failure: ${this.#lastMessage}`,
    );
  }
}

/** One point in time, read from both the monotonic clock and the wall clock. */
export type Instant = { readonly monotonicMs: number; readonly wallMs: number };

/** Formats a time as ISO 8601, rounded up to the next second. */
function formatTime(wallMs: number): string {
  const text = new Date(Math.ceil(wallMs / 1_000) * 1_000).toISOString();
  return text.replace('.000Z', 'Z');
}
