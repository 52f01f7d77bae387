import { extendedSuite } from '../../support/extended.ts';
import { skipWithoutRelease } from '../../support/released-build.ts';
import { ALL_REMAIN, BLOCKED_UPDATER, DRAINS_WITH_RELEASE, LONG_DRAINS } from './drains.ts';
import { EXITS } from './exit-during-drain.ts';
import { REFUSED_DRAINS, SEVERAL_APPLICATIONS } from './last-process.ts';
import { MICRONAUT_DRAIN } from './micronaut-scenario.ts';
import {
  NO_DRAIN_SECONDS,
  OTHER_HOOKS,
  OUTAGES,
  SLOW_THREADS,
  STUCK_THREADS,
} from './recipe-scenarios.ts';
import { defineScenarios } from './scenarios.ts';
import { NEXT_KAFKA, SPRING_DRAINS } from './spring-scenario.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('an application that drains itself', () => {
  const cluster = useCluster('4.4.0', '4.4.0');

  describe('with this release', () => defineScenarios(LONG_DRAINS, () => cluster()));

  describe('beside other shutdown hooks', () =>
    defineScenarios([OTHER_HOOKS, ...SPRING_DRAINS, MICRONAUT_DRAIN], () => cluster()));

  describe('without a timeout', () => defineScenarios([NO_DRAIN_SECONDS], () => cluster()));

  describe('with a later Kafka release', () => defineScenarios([NEXT_KAFKA], () => cluster()));

  describe('with a slow or stuck thread', () =>
    defineScenarios([...SLOW_THREADS, ...STUCK_THREADS], () => cluster()));

  describe('while Headgate is down, or Kafka holds a lock', () =>
    defineScenarios([...OUTAGES, BLOCKED_UPDATER], () => cluster()));

  describe('as the last process', () => defineScenarios(REFUSED_DRAINS, () => cluster()));

  describe('in several pods, alone', () =>
    defineScenarios([SEVERAL_APPLICATIONS], () => cluster()));

  describe('with this release, alone', () => defineScenarios([ALL_REMAIN], () => cluster()));

  describe('with a thread that exits', () => defineScenarios(EXITS, () => cluster()));

  describe('with the last release', () => {
    before(function () {
      skipWithoutRelease(this);
    });
    defineScenarios(DRAINS_WITH_RELEASE, () => cluster());
  });
});
