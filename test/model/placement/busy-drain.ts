/** Drains whose tasks together write almost as fast as their receivers can restore, or faster. */

import { Chance } from '../../differential/chance.ts';
import { Cluster } from './cluster.ts';
import { PlacementChecker } from './placement-checker.ts';
import { generateSimpleScenario, type Scenario } from './scenario.ts';
import { RESTORED_PER_SECOND } from './stream-thread.ts';

const DRAIN_MS_MAX = 1_500_000;

/** @param writeShare What all tasks write, as a share of the rate at which their receivers restore. */
export function busyScenario(seed: number, writeShare: number): Scenario {
  const random = new Chance(seed);
  const threads = random.pick([1, 1, 2]);
  const tasks = threads * random.between(8, 12);
  const recordsPerSecond = 4 * Math.round((writeShare * threads * RESTORED_PER_SECOND) / tasks / 4);
  const changelog = () => ({ records: 1_000 * random.between(40, 80), recordsPerSecond });
  return {
    ...generateSimpleScenario('planned', seed),
    assignor: 'sticky',
    isGateway: true,
    standbys: 0,
    drainWarmupsMax: 20,
    threads,
    changelogs: Array.from({ length: tasks }, changelog),
  };
}

/** Replaces the only process, and returns the time of its drain, or infinity if that does not end. */
export function timeDrain(scenario: Scenario): number {
  const cluster = new Cluster(scenario);
  const checker = new PlacementChecker(cluster);
  const runUntil = (isDone: () => boolean): number => {
    const startMs = cluster.nowMs;
    while (!isDone()) {
      if (cluster.nowMs - startMs > DRAIN_MS_MAX) return Number.POSITIVE_INFINITY;
      cluster.tick();
      checker.check();
    }
    return cluster.nowMs - startMs;
  };
  const leaving = cluster.start();
  const isRunning = (_: unknown, task: number) =>
    cluster.ownerOf(task)?.tasks.get(task)?.runningSinceMs !== undefined;
  runUntil(() => scenario.changelogs.every(isRunning));
  const { threads } = cluster.start();
  runUntil(() => threads.every(({ epoch }) => epoch > 0));
  cluster.setDraining(leaving, true);
  return runUntil(() => cluster.drainState(leaving) === 'safe');
}
