import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect } from 'chai';
import { LIBRARY_FOLDER } from '../../support/direct/java-library.ts';
import {
  oracleHome,
  oracleScript,
  projectRoot,
  run,
  SHORT_LIVED_JVM,
} from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const TIMEOUT_MS = 480_000;
const DESCRIPTION_UPDATE =
  'org/apache/kafka/common/message/StreamsGroupTopologyDescriptionUpdateRequestData.class';

describe('the Java library', () => {
  before(function () {
    requireKafka(this);
  });

  // Maven compiles against the oldest release, but Kafka moves its internal classes between releases.
  for (const version of ['4.3.2', '4.4.0']) {
    it(`compiles against Kafka ${version}, and finds there what it needs`, () =>
      inTemporaryFolder(async (folder) => {
        const options = { cwd: folder, timeoutMs: TIMEOUT_MS, env: { KAFKA_VERSION: version } };
        await run('bash', [oracleScript, 'fetch'], options);
        const sources = join(LIBRARY_FOLDER, 'src/main/java/io/headgate/streams');
        const flags = ['-J-XX:TieredStopAtLevel=1', '-proc:none', '-d', folder];
        const files = readdirSync(sources, { recursive: true, encoding: 'utf8' })
          .filter((file) => file.endsWith('.java'))
          .map((file) => join(sources, file));
        const lib = join(oracleHome, version, 'lib');
        const classPath = ['-cp', [folder, join(lib, '*')].join(delimiter)];
        const main = join(projectRoot, 'test/interop/direct/Configure.java');
        const compiled = await run('javac', [...flags, ...classPath, ...files, main], options);
        expect(compiled.code, compiled.output).to.equal(0);
        const configure = () =>
          run('java', [...SHORT_LIVED_JVM, ...classPath, 'Configure'], options);
        expect(await configure()).to.include({ code: 0, output: '' });
        if (version === '4.3.2') return;

        // The unit tests cannot rename this field, because their release lacks its class.
        const jar = join(lib, `kafka-clients-${version}.jar`);
        await run('jar', ['-xf', jar, DESCRIPTION_UPDATE], options);
        const file = join(folder, DESCRIPTION_UPDATE);
        const renamed = readFileSync(file, 'latin1').replaceAll('topologyEpoch', 'topologyEpocX');
        writeFileSync(file, renamed, 'latin1');
        expect((await configure()).output).to.match(/cannot find \S+RequestData\.topologyEpoch/);
      }));
  }
});
