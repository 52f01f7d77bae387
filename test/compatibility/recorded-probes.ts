import { ALL_RELEASES, type Release } from '../support/released-build.ts';
import { COMMAND_PROBES } from './command-probes.ts';
import { DIRECT_PROBES } from './direct-probes.ts';
import { HELM_POD_PROBES, HELM_PROBES } from './helm-probes.ts';
import { OBSERVER_PROBES } from './observer-probes.ts';
import { OPERATION_PROBES } from './operation-probes.ts';
import { EXTENDED_SINCE, PROBES } from './probes.ts';
import type { Probe } from './snapshot.ts';

/** The first snapshot is complete, and each later one holds what its release added. */
type RecordedProbe = { name: string; probe: Probe; snapshots: readonly string[] };

/** Release 0.9.1 stores nothing new, and adds nothing to the result of any probe. */
export const RECORDED_RELEASES: readonly Release[] = ALL_RELEASES.filter(
  (release) => release !== '51049178',
);

/** Every probe, except those of the later releases' stored data. */
export const RECORDED_PROBES: readonly RecordedProbe[] = [
  ...Object.entries(PROBES).map(([name, probe]) => {
    const first = EXTENDED_SINCE[name];
    return { name, probe, snapshots: [name, ...(first ? snapshotsSince(first, name) : [])] };
  }),
  ...since('ac4f76cc', OPERATION_PROBES),
  ...since('489bb8ff', { ...COMMAND_PROBES, ...DIRECT_PROBES }),
  ...since('3a794f68', { ...OBSERVER_PROBES, ...HELM_PROBES }),
  ...since('5cdea609', HELM_POD_PROBES),
];

/** The probes that run benchmarks. CI runs them with the benchmarks' tests, outside its core. */
export const BENCHMARK_PROBES: readonly string[] = ['bench-assign', 'benchmarks'];

function since(first: Release, probes: Record<string, Probe>): RecordedProbe[] {
  return Object.entries(probes).map(([name, probe]) => ({
    name,
    probe,
    snapshots: snapshotsSince(first, name),
  }));
}

function snapshotsSince(first: Release, name: string): string[] {
  return RECORDED_RELEASES.slice(RECORDED_RELEASES.indexOf(first)).map(
    (release) => `${release}/${name}`,
  );
}
