// Compiles the package, and bundles its console, into an empty dist/.

import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { bundleConsole } from '../admin/bundle-console.ts';

const files = await bundleConsole();
rmSync('dist', { recursive: true, force: true });
mkdirSync('dist/console', { recursive: true });
for (const [name, contents] of files) writeFileSync(`dist/console/${name}`, contents);

const { status } = spawnSync('tsc -p src/build', { shell: true, stdio: 'inherit' });
if (status !== 0) process.exit(status ?? 1);
// The image links its `headgate` command to this file.
chmodSync('dist/src/main.js', 0o755);
