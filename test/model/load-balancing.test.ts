import { expect } from 'chai';
import { taskKeys } from '../../machines/model/task-list.ts';
import { Chance } from '../differential/chance.ts';
import { BalancedGroup, SAMPLE_MS } from '../support/machines/balanced-group.ts';
import { times } from '../support/times.ts';
import { Cluster } from './placement/cluster.ts';
import { PlacementChecker } from './placement/placement-checker.ts';
import { generateScenario } from './placement/scenario.ts';
import { TICK_MS } from './placement/stream-thread.ts';

/** Longer than the six windows for which a swapped task stays, plus one window. */
const QUIET_MS = 240_000;
const STATELESS_PAUSE_MS = 1_000;

/** Runs a constant load until nothing has moved for a while. Returns the swaps' reasons. */
async function simulate(seed: number): Promise<readonly string[]> {
  const random = new Chance(seed);
  const assignor = random.pick(['sticky', 'highly_available'] as const);
  const cluster = new Cluster({ ...generateScenario('planned', seed), assignor });
  cluster.coordinator.setTopic('stateless', 8);
  const checker = new PlacementChecker(cluster);
  const group = new BalancedGroup(cluster.coordinator);
  const rates = new Map<string, number>();
  const rateOf = (task: string) => {
    if (!rates.has(task)) rates.set(task, random.pick([5, 20, 20, 60, 200]));
    return rates.get(task) ?? 0;
  };
  const ownedAtMs = new Map<string, number>();
  const runSample = () => {
    for (let elapsedMs = 0; elapsedMs < SAMPLE_MS; elapsedMs += TICK_MS) {
      cluster.tick();
      checker.check();
      for (const { owned } of cluster.processes.flatMap(({ threads }) => threads)) {
        for (const task of taskKeys(owned.active, Infinity)) {
          const pauseMs = cluster.nowMs - (ownedAtMs.get(task) ?? cluster.nowMs) - TICK_MS;
          if (task.startsWith('1_')) expect(pauseMs, task).to.be.at.most(STATELESS_PAUSE_MS);
          if (group.swaps.length > 0) ownedAtMs.set(task, cluster.nowMs);
        }
      }
    }
  };

  while (cluster.processes.length < cluster.scenario.processes) cluster.start();
  for (let i = 0; i < 3; i++) runSample();
  const placements = [JSON.stringify(group.placement)];
  for (let busyAtMs = cluster.nowMs; cluster.nowMs - busyAtMs < QUIET_MS;) {
    runSample();
    group.produce(rateOf);
    await group.observe();
    const placement = JSON.stringify(group.placement);
    if (placement !== placements.at(-1)) {
      expect(placements, 'earlier placements').not.to.include(placement);
      placements.push(placement);
    }
    const isRestoring = cluster.coordinator.entry.transient.restoringMembers.size > 0;
    if (isRestoring || cluster.group?.offTarget.size !== 0) busyAtMs = cluster.nowMs;
    expect(cluster.nowMs, 'the time for which tasks have been moving').to.be.below(3_600_000);
  }

  group.rebalance();
  for (let i = 0; i < 3; i++) runSample();
  expect(JSON.stringify(group.placement), 'after an assignor run').to.equal(placements.at(-1));
  return group.swaps.map(([reason = '']) => reason);
}

describe('load balancing in the placement model', () => {
  it('ends without repeating a placement, pausing a task or losing a standby', async () => {
    const reasons: string[] = [];
    for (let seed = 1; seed <= times(10); seed++) {
      const swaps = await simulate(seed).catch((cause: Error) => {
        throw new Error(`Seed ${seed}: ${cause.message}`, { cause });
      });
      reasons.push(...swaps);
    }
    for (const pattern of [/swapped 0_/, /swapped 1_/])
      expect(reasons.filter((reason) => pattern.test(reason))).to.have.length.above(2);
  });
});
