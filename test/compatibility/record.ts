// Records the interface snapshots from this checkout. It never writes to fixtures/. See README.md.
import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { libraryJar } from '../support/direct/java-library.ts';
import { observe, PROBE_NAMES } from './interface-probes.ts';
import { PROJECT_ROOT, serialize, snapshotFile } from './snapshot.ts';

const BIOME = join(PROJECT_ROOT, 'node_modules/.bin/biome');
const selected = process.argv.slice(2);

for (const name of selected.length > 0 ? selected : PROBE_NAMES) {
  if (name === 'java-library') libraryJar();
  await writeFile(snapshotFile(name), serialize(await observe(name)));
  execFileSync(BIOME, ['format', '--write', snapshotFile(name)], { cwd: PROJECT_ROOT });
  console.log(`Recorded snapshots/${name}.json`);
}
