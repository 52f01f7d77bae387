// Removes compiled files whose source no longer exists, so that they are neither tested nor packed.
// Deleting all of dist/ would break a server that runs from it, and would drop the executable bit
// that `npm link` sets on main.js.

import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** The bundler overwrites the same few files here on every build. */
const CONSOLE_BUNDLE = join('dist', 'console');
/** The compiler skips the files that this record lists as written, even if they are gone. */
const BUILD_RECORD = join('dist', 'tsconfig.tsbuildinfo');

function removeStaleOutput(outputDir, sourceDir) {
  for (const entry of readdirSync(outputDir, { withFileTypes: true })) {
    const output = join(outputDir, entry.name);
    if (output === CONSOLE_BUNDLE || output === BUILD_RECORD) continue;
    const source = join(sourceDir, entry.name);
    if (entry.isDirectory()) {
      removeStaleOutput(output, source);
      if (readdirSync(output).length === 0) rmdirSync(output);
    } else if (!existsSync(source.replace(/\.js(\.map)?$/, '.ts'))) {
      rmSync(BUILD_RECORD, { force: true });
      rmSync(output);
    }
  }
}

if (existsSync('dist')) removeStaleOutput('dist', '.');
