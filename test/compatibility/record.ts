// Records the fixtures of a release from its built checkout. See README.md for usage.
import { mkdir, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Release } from '../support/released-build.ts';
import { Build } from './build.ts';
import { PROBES } from './probes.ts';
import { RECORDED_PROBES, RECORDED_RELEASES } from './recorded-probes.ts';
import { runScenario, withDeployment } from './scenario.ts';
import { additions, FIRST_RELEASE, fixture, readSnapshot, serialize } from './snapshot.ts';
import { copyStore, recordStoredData, storedDataProbes } from './stored-data.ts';

const [commit, root, ...names] = process.argv.slice(2);
const laterRelease = RECORDED_RELEASES.find((release) => release === commit);
if (root === undefined || (commit !== FIRST_RELEASE && laterRelease === undefined))
  throw new Error(
    `Usage: record.js ${FIRST_RELEASE}|${RECORDED_RELEASES.join('|')} <checkout> [snapshot...]`,
  );
const build = new Build(resolve(root));
const isSelected = (name: string) => names.length === 0 || names.includes(name);

async function save(name: string, observed: unknown): Promise<void> {
  await writeFile(fixture(`${name}.json`), serialize(observed));
  console.log(`Recorded ${name}.json`);
}

async function recordFirstRelease(): Promise<void> {
  for (const mode of ['standalone', 'gateway'] as const) {
    if (!isSelected(`${mode}-data`)) continue;
    await withDeployment(mode, async (settings, dataDir) => {
      await build.serve(settings, async (server) => {
        // An assignor failure would write a local path to the journal.
        await runScenario(server, mode, { failAssignor: false });
        if (mode === 'standalone' && isSelected('problem-file')) {
          const file = fixture('saved-problem.jsonl');
          await build.run(['assign', '--group=orders', '--admin', server.admin, '--write', file]);
        }
      });
      await copyStore(dataDir, fixture(mode));
    });
  }
  for (const [name, probe] of Object.entries(PROBES))
    if (isSelected(name)) await save(name, await probe(build));
}

async function recordLaterRelease(release: Release): Promise<void> {
  await mkdir(fixture(release), { recursive: true });
  if (isSelected('stored-data')) await recordStoredData(build, release);
  for (const [name, probe] of Object.entries(storedDataProbes(release))) {
    if (isSelected('stored-data') || isSelected(name))
      await save(`${release}/${name}`, await probe(build));
  }
  for (const { name, probe, snapshots } of RECORDED_PROBES) {
    const index = snapshots.indexOf(`${release}/${name}`);
    if (index < 0 || !isSelected(name)) continue;
    const earlier = snapshots.slice(0, index).map(readSnapshot);
    await save(`${release}/${name}`, additions(earlier, await probe(build)) ?? {});
  }
}

await (laterRelease === undefined ? recordFirstRelease() : recordLaterRelease(laterRelease));
