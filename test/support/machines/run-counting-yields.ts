/** What a piece of work that stops now and then comes to, and how often it stopped. */
export function runCountingYields<T>(work: Generator<void, T>): {
  readonly result: T;
  readonly yields: number;
} {
  for (let yields = 0; ; yields++) {
    const { done, value } = work.next();
    if (done === true) return { result: value, yields };
  }
}
