import { extendedSuite } from '../../support/extended.ts';
import { ALL_RELEASES, DIRECT_RELEASE, skipWithoutRelease } from '../../support/released-build.ts';
import { BESIDE_RELEASES, RELEASED_LIBRARY, RELEASED_SERVER, ROLLBACKS } from './releases.ts';
import { defineScenarios } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('direct mode with earlier releases of Headgate', () => {
  before(function () {
    for (const release of ALL_RELEASES) skipWithoutRelease(this, release);
  });
  const cluster = useCluster('4.4.0', '4.4.0', { version: '4.3.1', library: DIRECT_RELEASE });

  describe('one instance', () =>
    defineScenarios([...ROLLBACKS, RELEASED_SERVER, RELEASED_LIBRARY], (scenario) =>
      cluster(scenario === RELEASED_LIBRARY ? 1 : 0),
    ));

  // The first instance creates a Kafka store, which is too slow while other scenarios start.
  describe('several instances', () => defineScenarios(BESIDE_RELEASES, () => cluster()));
});
