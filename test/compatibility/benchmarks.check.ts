import { BENCHMARK_PROBES, testSnapshot } from './interface-probes.ts';

describe("the benchmarks' output", () => {
  for (const name of BENCHMARK_PROBES) testSnapshot(name);
});
