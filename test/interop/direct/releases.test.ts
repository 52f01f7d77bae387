import { extendedSuite } from '../../support/extended.ts';
import {
  ALL_RELEASES,
  DIRECT_RELEASES,
  RETURNS_RELEASE,
  releasedBuild,
  skipWithoutRelease,
} from '../../support/released-build.ts';
import {
  BESIDE_RELEASES,
  RELEASED_LIBRARIES,
  RELEASED_SERVERS,
  ROLLBACKS,
  SILENT_LIBRARY,
} from './releases.ts';
import { defineScenarios } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('direct mode with earlier releases of Headgate', () => {
  before(async function () {
    for (const release of ALL_RELEASES) skipWithoutRelease(this, release);
    // Build the releases first. The scenarios would build them all at once, beside running applications.
    for (const release of ALL_RELEASES) await releasedBuild(release);
  });
  const libraries = DIRECT_RELEASES.map((library) => ({ version: '4.3.1', library }));
  const cluster = useCluster('4.4.0', '4.4.0', ...libraries);

  // These three suites run one after another, because together they leave a server no CPU to restart.
  describe('a rollback', () => defineScenarios(ROLLBACKS, () => cluster()));

  describe('a released server', () => defineScenarios(RELEASED_SERVERS, () => cluster()));

  describe('a released library', () =>
    defineScenarios(RELEASED_LIBRARIES, (scenario) =>
      cluster(RELEASED_LIBRARIES.indexOf(scenario) + 1),
    ));

  describe('an outage of the brokers', () =>
    defineScenarios([SILENT_LIBRARY], () => cluster(DIRECT_RELEASES.indexOf(RETURNS_RELEASE) + 1)));

  // The first instance creates a Kafka store, which is too slow while other scenarios start.
  describe('several instances', () => defineScenarios(BESIDE_RELEASES, () => cluster()));
});
