/** An exponential back-off, which starts at `firstMs` and doubles until it reaches `maxMs`. */
export type BackOff = { readonly firstMs: number; readonly maxMs: number };

/** Returns the delay that follows `earlierDelays` consecutive delays, so 0 gives `firstMs`. */
export function backOffMs({ firstMs, maxMs }: BackOff, earlierDelays: number): number {
  return Math.min(firstMs * 2 ** earlierDelays, maxMs);
}
