import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { VERSION } from '../../src/lib/version.ts';
import { MAVEN_ENVIRONMENT } from '../support/direct/java-library.ts';
import { extended } from '../support/extended.ts';
import { projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const SCRIPT = join(projectRoot, 'src/build/release.mjs');
const LIBRARY = `headgate-streams-${VERSION}`;
const TOOLS = ['npm', 'javac', 'mvn'];

/** Runs `work` in a copy of the project whose package has no code to compile. */
function inProject(work: (folder: string) => void, version = VERSION): Promise<void> {
  return inTemporaryFolder(async (folder) => {
    for (const path of ['CHANGELOG.md', 'src/java/pom.xml', 'src/java/src/main']) {
      cpSync(join(projectRoot, path), join(folder, path), { recursive: true });
    }
    const { name, files } = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ name, version, files }));
    work(folder);
  });
}

/** Runs the script with a `PATH` on which these tools do nothing, and returns its error. */
function errorOf(folder: string, tools: readonly string[], ...args: string[]): string {
  const bin = join(folder, 'bin');
  mkdirSync(bin);
  for (const tool of tools) writeFileSync(join(bin, tool), '#!/bin/sh\n', { mode: 0o755 });
  const options = { cwd: folder, env: { PATH: bin }, encoding: 'utf8' } as const;
  const { status, stderr } = spawnSync(process.execPath, [SCRIPT, ...args], options);
  expect(status).to.equal(1);
  expect(readdirSync(folder)).not.to.include('release');
  return stderr;
}

function outputOf(cwd: string, program: string, ...args: string[]): string {
  // The variables of an enclosing npm command would point to the checkout.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('npm_'));
  const env = { ...Object.fromEntries(inherited), ...MAVEN_ENVIRONMENT };
  const { status, stdout, stderr } = spawnSync(program, args, { cwd, env, encoding: 'utf8' });
  expect(status, stderr).to.equal(0);
  return stdout;
}

describe('the release script', () => {
  it('refuses a tag that differs from the version', () =>
    inProject((folder) => {
      expect(errorOf(folder, TOOLS, 'v0.0.1')).to.contain(
        `the tag is "v0.0.1", but package.json has version ${VERSION}. Expected "v${VERSION}".`,
      );
    }));

  it('refuses a library with another version', () =>
    inProject((folder) => {
      expect(errorOf(folder, TOOLS)).to.contain(
        `src/java/pom.xml has version ${VERSION}, but package.json has 0.0.1.`,
      );
    }, '0.0.1'));

  for (const missing of TOOLS) {
    it(`names ${missing} if it is missing`, () =>
      inProject((folder) => {
        const tools = TOOLS.filter((tool) => tool !== missing);
        expect(errorOf(folder, tools, `v${VERSION}`)).to.contain(`${missing} does not run.`);
      }));
  }

  extended(() => {
    it('builds the same files twice, with the changelog, licence and version', function () {
      requireKafka(this);
      this.timeout(600_000);
      return inProject((folder) => {
        const release = join(folder, 'release');
        const build = () => outputOf(folder, process.execPath, SCRIPT, `v${VERSION}`);
        const checksums = build();
        writeFileSync(join(release, 'headgate-0.0.1.tgz'), '');
        writeFileSync(join(folder, 'src/java/target/classes/removed.properties'), '');
        expect(build()).to.equal(checksums);

        const [tarball, jar] = [`headgate-${VERSION}.tgz`, `${LIBRARY}.jar`];
        const files = [tarball, `${LIBRARY}-sources.jar`, jar, `${LIBRARY}.pom`];
        expect(outputOf(release, 'sha256sum', '--check', 'SHA256SUMS')).to.equal(
          files.map((file) => `${file}: OK\n`).join(''),
        );
        expect(outputOf(release, 'tar', '-tf', tarball)).to.contain('package/CHANGELOG.md\n');
        outputOf(release, 'jar', '--extract', '--file', jar);
        expect(readFileSync(join(release, 'META-INF/LICENSE'), 'utf8')).to.equal(
          readFileSync(join(projectRoot, 'LICENSE'), 'utf8'),
        );
        expect(readFileSync(join(release, 'META-INF/MANIFEST.MF'), 'utf8'))
          .to.contain(`Implementation-Version: ${VERSION}\r\n`)
          .and.contain('Bundle-License: Apache-2.0\r\n');
      });
    });
  });
});
