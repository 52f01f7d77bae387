import { libraryJar } from '../support/direct/java-library.ts';
import { extendedSuite } from '../support/extended.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { InProcessBuild } from './in-process-build.ts';
import { BENCHMARK_PROBES, RECORDED_PROBES, RECORDED_RELEASES } from './recorded-probes.ts';
import { testProbe } from './snapshot.ts';
import { probeBackup, storedDataProbes } from './stored-data.ts';

/** These probes need the executable's exit codes, environment, standard streams or log. */
const EXECUTABLE_PROBES = [
  'standalone-server',
  'group-commands',
  'environment',
  'flags',
  'assignments',
  'read-token',
];
const IN_PROCESS = new InProcessBuild();

describe('compatibility with the releases', () => {
  for (const { name, probe, snapshots } of RECORDED_PROBES) {
    if (name === 'java-library') {
      describe('the Java library', () => {
        before(function () {
          this.timeout(300_000);
          requireKafka(this);
          libraryJar();
        });
        testProbe(probe, snapshots);
      });
    } else if (name.startsWith('helm-manifests')) {
      extendedSuite('the rendered Helm chart', () => {
        before(function () {
          requireTools(this, 'helm');
        });
        testProbe(probe, snapshots);
      });
    } else if (EXECUTABLE_PROBES.includes(name)) {
      testProbe(probe, snapshots);
    } else if (!BENCHMARK_PROBES.includes(name)) {
      testProbe(probe, snapshots, IN_PROCESS);
    }
  }

  for (const release of RECORDED_RELEASES) {
    for (const [name, probe] of Object.entries(storedDataProbes(release)))
      testProbe(probe, [`${release}/${name}`], IN_PROCESS);

    describe(`a restored backup of ${release}`, () => {
      testProbe(
        (build) => probeBackup(build, release),
        [`${release}/standalone-level`],
        IN_PROCESS,
      );
    });
  }
});
