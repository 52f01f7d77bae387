import { expect } from 'chai';
import { FakeChangelogs } from './fake-changelogs.ts';
import { fakeReachability } from './fake-reachability.ts';
import { findingOf, freeze, start } from './takeover-group.ts';
import { type Options, StallingClock } from './threaded-group.ts';

export const REMOVED = [['a1 silent']];

/** Starts a group in which every process but `a` writes its changelogs, inside an open transaction. */
export async function startWriting(options: Options = {}, memberIds = ['a1', 'b1', 'c1']) {
  const clock = new StallingClock();
  const changelogs = new FakeChangelogs(clock);
  const cluster = { isBrokerDown: false, reachedAtMs: -1e9 };
  const reachability = fakeReachability({
    msSinceAnyBrokerDown: () => (cluster.isBrokerDown ? 0 : Number.POSITIVE_INFINITY),
    clusterReachedForMs: () => clock.monotonicMs() - cluster.reachedAtMs,
  });
  const group = await start(memberIds, {
    clock,
    hasThreadIds: true,
    settings: { numStandbyReplicas: 2 },
    overrides: { changelogs, reachability },
    ...options,
  });
  const ownerOf = (partition: number) =>
    memberIds.find((id) => group.activeTasks(id).includes(`0_${partition}`)) ?? '';
  /** The time between two writes, by member id. */
  const writeIntervalsMs = new Map(memberIds.filter((id) => id[0] !== 'a').map((id) => [id, 500]));
  changelogs.writtenTo = (partition) =>
    Math.floor(clock.monotonicMs() / (writeIntervalsMs.get(ownerOf(partition)) ?? Infinity));
  return Object.assign(group, {
    changelogs,
    cluster,
    ownerOf,
    writeIntervalsMs,
    /** Freezes `a` together with a broker, which the cluster replaces after a while. */
    async loseZone(outageMs = 8_000) {
      await freeze(group, ...memberIds.filter((id) => id[0] === 'a'));
      cluster.isBrokerDown = true;
      await group.run(outageMs);
      cluster.isBrokerDown = false;
    },
    async reload() {
      for (const shard of group.harness.shards.all) shard.unload();
      await group.harness.settle(group.harness.shards.load());
    },
    async expectStay(reason: string) {
      await group.run(14_000);
      expect(group.removals()).to.deep.equal([]);
      expect(group.refusals().filter((line) => line.endsWith(reason))).to.have.length(1);
      expect(findingOf(group, 'silentMember')?.text).to.contain(reason);
    },
    async expectRemovalBetween(earliestMs: number, latestMs: number, removals = REMOVED) {
      await group.run(earliestMs);
      expect(group.removals()).to.deep.equal([]);
      await group.run(latestMs - earliestMs);
      expect(group.removals()).to.deep.equal(removals);
    },
  });
}
