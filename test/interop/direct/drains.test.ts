import { extendedSuite } from '../../support/extended.ts';
import {
  DIRECT_RELEASE,
  OPTIONAL_STANDBY_RELEASE,
  skipWithoutRelease,
} from '../../support/released-build.ts';
import {
  ALL_REMAIN,
  DRAINS_WITH_RELEASE,
  DRAINS_WITHOUT_PROTECTED_BYTE,
  LONG_DRAINS,
} from './drains.ts';
import { EXITS } from './exit-during-drain.ts';
import { MICRONAUT_DRAIN } from './micronaut-scenario.ts';
import { OTHER_HOOKS, SLOW_THREADS, STUCK_THREADS } from './recipe-scenarios.ts';
import { defineScenarios } from './scenarios.ts';
import { SPRING_DRAINS } from './spring-scenario.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('an application that drains itself', () => {
  const cluster = useCluster('4.4.0', '4.4.0');

  describe('with this release', () => defineScenarios(LONG_DRAINS, () => cluster()));

  describe('beside other shutdown hooks', () =>
    defineScenarios([OTHER_HOOKS, ...SPRING_DRAINS, MICRONAUT_DRAIN], () => cluster()));

  describe('with a slow or stuck thread', () =>
    defineScenarios([...SLOW_THREADS, ...STUCK_THREADS], () => cluster()));

  describe('with this release, alone', () => defineScenarios([ALL_REMAIN], () => cluster()));

  describe('with a thread that exits', () => defineScenarios(EXITS, () => cluster()));

  describe('with release 0.7.0', () => {
    before(function () {
      skipWithoutRelease(this, OPTIONAL_STANDBY_RELEASE);
    });
    defineScenarios(DRAINS_WITHOUT_PROTECTED_BYTE, () => cluster());
  });

  describe('with release 0.3.0', () => {
    before(function () {
      skipWithoutRelease(this, DIRECT_RELEASE);
    });
    defineScenarios(DRAINS_WITH_RELEASE, () => cluster());
  });
});
