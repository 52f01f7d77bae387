// Records the fixtures of a release from its built checkout. See README.md for usage.
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { Build } from './build.ts';
import { EXTENDED_PROBES, PROBES } from './probes.ts';
import { runScenario, withDeployment } from './scenario.ts';
import {
  additions,
  FIRST_RELEASE,
  fixture,
  readSnapshot,
  SECOND_RELEASE,
  serialize,
} from './snapshot.ts';
import { copyStore, recordStoredData, STORED_DATA_PROBES } from './stored-data.ts';

const [release, root, ...names] = process.argv.slice(2);
if (root === undefined || (release !== FIRST_RELEASE && release !== SECOND_RELEASE))
  throw new Error(`Usage: record.js ${FIRST_RELEASE}|${SECOND_RELEASE} <checkout> [snapshot...]`);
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

async function recordSecondRelease(): Promise<void> {
  if (isSelected('stored-data')) await recordStoredData(build);
  for (const [name, probe] of Object.entries(STORED_DATA_PROBES)) {
    if (isSelected('stored-data') || isSelected(name))
      await save(`${SECOND_RELEASE}/${name}`, await probe(build));
  }
  for (const name of EXTENDED_PROBES.filter(isSelected)) {
    const observed = await PROBES[name]?.(build);
    await save(`${SECOND_RELEASE}/${name}`, additions(readSnapshot(name), observed));
  }
}

await (release === FIRST_RELEASE ? recordFirstRelease() : recordSecondRelease());
