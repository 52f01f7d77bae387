import { BENCHMARK_PROBES, RECORDED_PROBES } from './recorded-probes.ts';
import { testProbe } from './snapshot.ts';

describe('compatibility with the benchmarks of the releases', () => {
  for (const { name, probe, snapshots } of RECORDED_PROBES)
    if (BENCHMARK_PROBES.includes(name)) testProbe(probe, snapshots);
});
