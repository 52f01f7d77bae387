import { ALL_RELEASES, type Release } from '../support/released-build.ts';
import { COMMAND_PROBES } from './command-probes.ts';
import { DIRECT_PROBES } from './direct-probes.ts';
import { OPERATION_PROBES } from './operation-probes.ts';
import { EXTENDED_PROBES, PROBES } from './probes.ts';
import { FOURTH_RELEASE, type Probe, THIRD_RELEASE } from './snapshot.ts';

/** The first snapshot is complete, and each later one holds what its release added. */
type RecordedProbe = { name: string; probe: Probe; snapshots: readonly string[] };

/** Every probe, except those of the later releases' stored data. */
export const RECORDED_PROBES: readonly RecordedProbe[] = [
  ...Object.entries(PROBES).map(([name, probe]) => {
    const later = EXTENDED_PROBES.includes(name) ? ALL_RELEASES : [];
    return { name, probe, snapshots: [name, ...later.map((release) => `${release}/${name}`)] };
  }),
  ...since(THIRD_RELEASE, OPERATION_PROBES),
  ...since(FOURTH_RELEASE, { ...COMMAND_PROBES, ...DIRECT_PROBES }),
];

function since(first: Release, probes: Record<string, Probe>): RecordedProbe[] {
  const releases = ALL_RELEASES.slice(ALL_RELEASES.indexOf(first));
  return Object.entries(probes).map(([name, probe]) => ({
    name,
    probe,
    snapshots: releases.map((release) => `${release}/${name}`),
  }));
}
