import { libraryJar } from '../support/direct/java-library.ts';
import { extendedSuite } from '../support/extended.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { BENCHMARK_PROBES, PROBE_NAMES, testSnapshot } from './interface-probes.ts';

describe('the public interface', () => {
  for (const name of PROBE_NAMES) {
    if (name === 'java-library') {
      describe('of the Java library', () => {
        before(function () {
          this.timeout(300_000);
          requireKafka(this);
          libraryJar();
        });
        testSnapshot(name);
      });
    } else if (name.startsWith('helm-manifests')) {
      extendedSuite('of the rendered Helm chart', () => {
        before(function () {
          requireTools(this, 'helm');
        });
        testSnapshot(name);
      });
    } else if (!BENCHMARK_PROBES.includes(name)) {
      testSnapshot(name);
    }
  }
});
