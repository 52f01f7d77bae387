import type { Clock } from '../ports.ts';

/** Runs a generator to completion, returning to the event loop at each `yield`. */
export async function runCooperatively<T>(
  work: Generator<void, T>,
  clock: Pick<Clock, 'soon'>,
): Promise<T> {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
    await new Promise<void>((resolve) => clock.soon(resolve));
  }
}
