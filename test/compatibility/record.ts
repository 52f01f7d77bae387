// Records the fixtures from a built checkout. See README.md for usage.
import { cp, rm, writeFile } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import { Build } from './build.ts';
import { PROBES } from './probes.ts';
import { runScenario, withDeployment } from './scenario.ts';
import { fixture, serialize } from './snapshot.ts';

/** LevelDB's diagnostic log is excluded because it can contain local paths. */
const EXCLUDED = ['LOG', 'LOG.old', 'LOCK'];

const [root, ...names] = process.argv.slice(2);
if (root === undefined) throw new Error('Usage: record.js <built checkout> [snapshot...]');
const build = new Build(resolve(root));
const isSelected = (name: string) => names.length === 0 || names.includes(name);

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
    await rm(fixture(mode), { recursive: true, force: true });
    const filter = (path: string) => !EXCLUDED.includes(basename(path));
    await cp(dataDir, fixture(mode), { recursive: true, filter });
  });
}
for (const [name, probe] of Object.entries(PROBES)) {
  if (!isSelected(name)) continue;
  await writeFile(fixture(`${name}.json`), serialize(await probe(build)));
  console.log(`Recorded ${name}.json`);
}
