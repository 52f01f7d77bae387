import { extendedSuite } from '../../support/extended.ts';
import { releasedBuild, skipWithoutRelease } from '../../support/released-build.ts';
import {
  BESIDE_RELEASE,
  RELEASED_LIBRARY,
  RELEASED_SERVER,
  ROLLBACK,
  SILENT_LIBRARY,
} from './releases.ts';
import { defineScenarios } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('direct mode with the last release of Headgate', () => {
  before(async function () {
    skipWithoutRelease(this);
    // Build the release first. Each scenario would build it too, beside running applications.
    await releasedBuild();
  });
  const cluster = useCluster('4.4.0', '4.4.0', { version: '4.3.2', hasReleasedLibrary: true });

  describe('one instance', () => {
    const withLibrary = [RELEASED_LIBRARY, SILENT_LIBRARY];
    defineScenarios([ROLLBACK, RELEASED_SERVER, ...withLibrary], (scenario) =>
      cluster(withLibrary.includes(scenario) ? 1 : 0),
    );
  });

  // The first instance creates a Kafka store, which is too slow while other scenarios start.
  describe('several instances', () => defineScenarios([BESIDE_RELEASE], () => cluster()));
});
