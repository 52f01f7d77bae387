/** Runs a generator to completion synchronously and returns its result. */
export function runToCompletion<T>(work: Generator<void, T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}
