// Builds the files of a release into release/: the npm tarball, the Java library's jar, sources
// and POM, and their checksums.
//
//   npm run release:build [-- TAG]

import '../lib/exit-on-old-node.js';
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const OUTPUT = 'release';
const POM = 'src/java/pom.xml';
const TOOLS = { npm: 'npm', javac: 'JDK 25 or later', mvn: 'Apache Maven' };

/** @type {(message: string) => never} */
function fail(message) {
  process.stderr.write(`Cannot build the release: ${message}\n`);
  process.exit(1);
}

/** @type {(command: string) => void} */
function run(command) {
  const { status } = spawnSync(command, { shell: true, stdio: [0, 2, 2] });
  if (status !== 0) fail(`"${command}" failed.`);
}

/** @type {(version: string, tags: string[]) => void} */
function checkVersion(version, tags) {
  const tag = tags.find((name) => name !== `v${version}`);
  if (tag !== undefined) {
    fail(`the tag is "${tag}", but package.json has version ${version}. Expected "v${version}".`);
  }
  const libraryVersion = /<version>(.*?)<\/version>/.exec(readFileSync(POM, 'utf8'))?.[1];
  if (libraryVersion !== version) {
    fail(`${POM} has version ${libraryVersion}, but package.json has ${version}.`);
  }
}

function checkTools() {
  for (const [tool, product] of Object.entries(TOOLS)) {
    const { status, stderr } = spawnSync(`${tool} --version`, { shell: true, encoding: 'utf8' });
    if (status !== 0) {
      fail(`${tool} does not run. Install ${product}, and add it to the PATH.\n${stderr.trim()}`);
    }
  }
}

/** @type {(name: string) => string} */
function checksumLine(name) {
  const content = readFileSync(join(OUTPUT, name));
  return `${createHash('sha256').update(content).digest('hex')}  ${name}\n`;
}

const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
checkVersion(version, process.argv.slice(2));
checkTools();

rmSync(OUTPUT, { recursive: true, force: true });
mkdirSync(OUTPUT);

// Maven would otherwise pack the classes and resources of deleted source files.
run(`mvn -q -B -f ${POM} -Dmaven.test.skip clean verify`);
const library = `headgate-streams-${version}`;
for (const jar of [`${library}.jar`, `${library}-sources.jar`]) {
  copyFileSync(join('src/java/target', jar), join(OUTPUT, jar));
}
copyFileSync(POM, join(OUTPUT, `${library}.pom`));

// The prepare script compiles the code, so it must run even if npm is configured to skip scripts.
run(`npm pack --ignore-scripts=false --loglevel=warn --pack-destination=${OUTPUT}`);

const checksums = readdirSync(OUTPUT).sort().map(checksumLine).join('');
writeFileSync(join(OUTPUT, 'SHA256SUMS'), checksums);
process.stdout.write(`Built in ${OUTPUT}/:\n${checksums}`);
