import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LIBRARY_FOLDER } from '../../support/direct/java-library.ts';
import { oracleHome, oracleScript, run } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const TIMEOUT_MS = 480_000;

describe('the Java library', () => {
  before(function () {
    requireKafka(this);
  });

  // Maven compiles against the oldest release, but Kafka moves its internal classes between releases.
  for (const version of ['4.3.1', '4.4.0']) {
    it(`compiles against Kafka ${version}`, () =>
      inTemporaryFolder(async (folder) => {
        const options = { timeoutMs: TIMEOUT_MS, env: { KAFKA_VERSION: version } };
        await run('bash', [oracleScript, 'fetch'], options);
        const sources = join(LIBRARY_FOLDER, 'src/main/java/io/headgate/streams');
        const flags = ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-d', folder];
        const files = readdirSync(sources).map((file) => join(sources, file));
        const classPath = join(oracleHome, version, 'lib/*');
        const { code, output } = await run(
          'javac',
          [...flags, '-cp', classPath, ...files],
          options,
        );
        expect(code, output).to.equal(0);
      }));
  }
});
