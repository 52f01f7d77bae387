import { extendedSuite } from '../../support/extended.ts';
import { DIRECT_RELEASE, skipWithoutRelease } from '../../support/released-build.ts';
import { ALL_REMAIN, DRAINS_WITH_RELEASE, LONG_DRAINS } from './drains.ts';
import { EXITS } from './exit-during-drain.ts';
import { defineScenarios } from './scenarios.ts';
import { SPRING_DRAIN } from './spring-scenario.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('Headgate.drain in a shutdown hook', () => {
  const cluster = useCluster('4.4.0', '4.4.0');

  describe('with this release', () =>
    defineScenarios([...LONG_DRAINS, SPRING_DRAIN], () => cluster()));

  describe('with this release, alone', () => defineScenarios([ALL_REMAIN], () => cluster()));

  describe('with a thread that exits', () => defineScenarios(EXITS, () => cluster()));

  describe('with release 0.3.0', () => {
    before(function () {
      skipWithoutRelease(this, DIRECT_RELEASE);
    });
    defineScenarios(DRAINS_WITH_RELEASE, () => cluster());
  });
});
