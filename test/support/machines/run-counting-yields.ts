/** Runs a generator to completion and returns its result and the number of times it yielded. */
export function runCountingYields<T>(work: Generator<void, T>): {
  readonly result: T;
  readonly yields: number;
} {
  for (let yields = 0; ; yields++) {
    const { done, value } = work.next();
    if (done === true) return { result: value, yields };
  }
}
