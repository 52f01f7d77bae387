import { expect } from 'chai';
import { plainScenario } from './placement/busy-drain.ts';
import { Cluster } from './placement/cluster.ts';
import { type StreamThread, TICK_MS } from './placement/stream-thread.ts';

const POLL_MS = 8_000;

function runUntil(cluster: Cluster, isDone: () => boolean): number {
  for (let ticks = 0; !isDone(); ticks++) {
    expect(ticks).to.be.below(2_000);
    cluster.tick();
  }
  return cluster.nowMs;
}

function countRunning({ tasks }: StreamThread): number {
  return [...tasks.values()].filter(({ runningSinceMs }) => runningSinceMs !== undefined).length;
}

/** Returns two running threads with two tasks each, of which the first has begun to drain. */
function draining() {
  const cluster = new Cluster({
    ...plainScenario(1),
    threads: 1,
    pollIntervalMaxMs: POLL_MS,
    changelogs: Array.from({ length: 4 }, () => ({ records: 200_000, recordsPerSecond: 4 })),
  });
  const [leaving, staying] = [cluster.start(), cluster.start()];
  const [holder = expect.fail(), receiver = expect.fail()] = [leaving, staying].flatMap(
    ({ threads }) => threads,
  );
  runUntil(cluster, () => countRunning(holder) === 2 && countRunning(receiver) === 2);
  cluster.setDraining(leaving, true);
  return { cluster, receiver };
}

describe('a modelled thread during a backlog', () => {
  it('sends heartbeats between its polls, but applies an assignment only in a poll', () => {
    const { cluster, receiver } = draining();
    const toldAtMs = runUntil(cluster, () => !receiver.isReconciled);
    const appliedAtMs = runUntil(cluster, () => receiver.tasks.size === 4);
    expect(appliedAtMs - toldAtMs).to.be.within(2 * TICK_MS, POLL_MS);
    expect(receiver.lastSilenceMs).to.be.below(appliedAtMs - toldAtMs);
  });

  it('restores between its polls, but reports the offsets of its last poll', () => {
    const { cluster, receiver } = draining();
    runUntil(cluster, () => receiver.tasks.size === 4);
    const reports = new Set<bigint>();
    const lags = new Set<number>();
    const [task = 0] = [...receiver.tasks].flatMap(([id, open]) =>
      open.role === 'warmup' ? id : [],
    );
    const endMs = cluster.nowMs + 4 * POLL_MS;
    runUntil(cluster, () => {
      const { taskOffsets = [] } =
        cluster.coordinator.entry.transient.members.get(receiver.memberId) ?? {};
      const report = taskOffsets.find(({ partition }) => partition === task);
      if (report !== undefined) reports.add(report.offset);
      lags.add(cluster.lagOn(receiver.process, task));
      return cluster.nowMs >= endMs;
    });
    expect(reports.size).to.be.within(3, 5);
    expect(lags.size).to.be.above(100);
  });

  it('has the records of two polls after it has revoked a task', () => {
    const cluster = new Cluster({
      ...plainScenario(1),
      threads: 1,
      pollIntervalMaxMs: POLL_MS,
      changelogs: [0, 1].map(() => ({ records: 20_000, recordsPerSecond: 4 })),
    });
    const [holder = expect.fail()] = cluster.start().threads;
    runUntil(cluster, () => countRunning(holder) === 2);
    cluster.start();
    const revokedAtMs = runUntil(cluster, () => countRunning(holder) === 1);
    cluster.setDraining(holder.process, true);
    const { owned } = holder;
    const nextPollAtMs = runUntil(cluster, () => holder.owned !== owned);
    expect(nextPollAtMs - revokedAtMs).to.be.within(1.5 * POLL_MS - TICK_MS, 2 * POLL_MS);
  });
});
