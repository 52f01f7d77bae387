import { readFileSync } from 'node:fs';
import { Build } from './build.ts';
import { COMMAND_PROBES } from './command-probes.ts';
import { DIRECT_PROBES } from './direct-probes.ts';
import { HELM_PROBES } from './helm-probes.ts';
import { InProcessBuild } from './in-process-build.ts';
import { OBSERVER_PROBES } from './observer-probes.ts';
import { OPERATION_PROBES } from './operation-probes.ts';
import { PROBES } from './probes.ts';
import { expectPreserved, PROJECT_ROOT, type Probe, snapshotFile } from './snapshot.ts';
import { DEPLOYMENT_PROBES } from './stored-data.ts';

const INTERFACE_PROBES: Record<string, Probe> = {
  ...PROBES,
  ...OPERATION_PROBES,
  ...COMMAND_PROBES,
  ...DIRECT_PROBES,
  ...OBSERVER_PROBES,
  ...HELM_PROBES,
  ...DEPLOYMENT_PROBES,
};

/** Each of these probes has one file in `snapshots/`. */
export const PROBE_NAMES: readonly string[] = Object.keys(INTERFACE_PROBES);

/** The probes that run benchmarks. CI runs them with the benchmarks' tests, outside its core. */
export const BENCHMARK_PROBES: readonly string[] = ['bench-assign', 'benchmarks'];

/** These probes need the executable's exit codes, environment, standard streams or log. */
const EXECUTABLE_PROBES: readonly string[] = [
  'standalone-server',
  'group-commands',
  'environment',
  'flags',
  'assignments',
  'read-token',
  ...BENCHMARK_PROBES,
];

/** Runs a probe on this checkout. */
export function observe(name: string): Promise<unknown> {
  const probe = INTERFACE_PROBES[name];
  if (probe === undefined)
    throw new Error(`Unknown probe "${name}". Expected one of: ${PROBE_NAMES.join(', ')}.`);
  return probe(EXECUTABLE_PROBES.includes(name) ? new Build(PROJECT_ROOT) : new InProcessBuild());
}

/** Declares a test that compares what a probe observes with its snapshot. */
export function testSnapshot(name: string): void {
  it(`preserves everything in snapshots/${name}.json`, async () => {
    expectPreserved(JSON.parse(readFileSync(snapshotFile(name), 'utf8')), await observe(name));
  }).timeout(300_000);
}
