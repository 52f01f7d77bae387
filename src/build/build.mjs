// Compiles the package, and bundles its console, into dist/. The build takes place in another
// folder, because a server that runs from dist/ loads some of its files only when it needs them.

import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { bundleConsole } from '../admin/bundle-console.ts';

/** The source maps are relative, so this folder must be beside dist/. */
const NEXT = 'dist.next';
const FORMER = 'dist.former';

for (const folder of [NEXT, FORMER]) rmSync(folder, { recursive: true, force: true });
mkdirSync(`${NEXT}/console`, { recursive: true });
for (const [name, contents] of await bundleConsole()) {
  writeFileSync(`${NEXT}/console/${name}`, contents);
}

const { status } = spawnSync(`tsc -p src/build --outDir ${NEXT}`, {
  shell: true,
  stdio: 'inherit',
});
if (status !== 0) process.exit(status ?? 1);
// The image links its `headgate` command to this file.
chmodSync(`${NEXT}/src/main.js`, 0o755);

if (existsSync('dist')) renameSync('dist', FORMER);
renameSync(NEXT, 'dist');
rmSync(FORMER, { recursive: true, force: true });
