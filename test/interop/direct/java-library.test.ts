import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { MAVEN_ENVIRONMENT } from '../../support/direct/java-library.ts';
import { projectRoot, run } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const TIMEOUT_MS = 480_000;
const INPUTS = [
  'src/java/pom.xml',
  'src/java/src',
  'test/compatibility/fixtures/0f3159fb/state-directory',
];

describe('the Java library', () => {
  before(function () {
    requireKafka(this);
  });

  // Other tests use the jar in the source folder, so this one builds a copy.
  it('passes its unit tests, its formatter and its linter', () =>
    inTemporaryFolder(async (root) => {
      for (const path of INPUTS)
        cpSync(join(projectRoot, path), join(root, path), { recursive: true });
      const cwd = join(root, 'src/java');
      const options = { cwd, timeoutMs: TIMEOUT_MS, env: MAVEN_ENVIRONMENT };
      const { code, output } = await run('mvn', ['-B', '-ntp', '-Pcheck', 'verify'], options);
      expect(code, output).to.equal(0);
      expect(output).to.match(/Tests run: [1-9]\d*, Failures: 0, Errors: 0, Skipped: 0/);
    }));
});
