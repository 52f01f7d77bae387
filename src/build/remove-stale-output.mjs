// Removes compiled files whose source no longer exists, so that they are neither tested nor packed.
// Deleting all of dist/ would break a server that runs from it, and would drop the executable bit
// that `npm link` sets on main.js. Also forces a full build if anything else has changed dist/.

import { existsSync, readdirSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** The bundler overwrites the same few files here on every build. */
const CONSOLE_BUNDLE = join('dist', 'console');
/** The compiler writes this last, and then trusts it instead of the files in dist/. */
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
      rmSync(output);
    }
  }
}

/**
 * Whether dist/ has changed since the last complete build. A deletion changes the time of its folder.
 * @type {() => boolean}
 */
function isRecordOutdated() {
  const { mtimeMs } = statSync(BUILD_RECORD);
  return ['', ...readdirSync('dist', { recursive: true, encoding: 'utf8' })]
    .map((name) => join('dist', name))
    .some((path) => !path.startsWith(CONSOLE_BUNDLE) && statSync(path).mtimeMs > mtimeMs);
}

if (existsSync('dist')) removeStaleOutput('dist', '.');
if (existsSync(BUILD_RECORD) && isRecordOutdated()) rmSync(BUILD_RECORD);
