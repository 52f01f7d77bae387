import { expect } from 'chai';
import { BacklogGaps } from './placement/backlog-gaps.ts';
import { plainScenario } from './placement/busy-drain.ts';
import { Cluster } from './placement/cluster.ts';
import { PromiseChecker } from './placement/promise-checker.ts';
import { statefulTasks } from './placement/stream-thread.ts';

const TASK = 0;

/** Returns a slow process whose copy of a task has been noted as dropped, and is still open. */
function withDroppedCopy() {
  const cluster = new Cluster({ ...plainScenario(1), threads: 1, pollIntervalMaxMs: 2_000 });
  const gaps = new BacklogGaps(cluster);
  const run = (ms: number) => {
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs; gaps.notePlan()) cluster.tick();
  };
  const process = cluster.start();
  const hasCopy = () => process.threads.some(({ tasks }) => tasks.has(TASK));
  const runUntil = (isOpen: boolean) => {
    for (let second = 0; second < 900 && hasCopy() !== isOpen; second++) run(1_000);
    expect(hasCopy()).to.equal(isOpen);
  };
  runUntil(true);
  const other = cluster.start();
  run(10_000);
  gaps.noteDropped(TASK, process, 'unreportedStandby');
  return {
    /** Closes the copy, and returns the excuse for a loss that is noticed after the given time. */
    close(laterMs = 0) {
      cluster.setDraining(other, false);
      cluster.setDraining(process, true);
      runUntil(false);
      run(laterMs);
      const sinceMs = cluster.nowMs - 2_000;
      return () => gaps.explainLostCopy(TASK, process, sinceMs);
    },
    reopen() {
      cluster.setDraining(process, false);
      cluster.setDraining(other, true);
      runUntil(true);
    },
  };
}

describe('the excuse for a dropped standby', () => {
  it('covers the closing of that copy, once', () => {
    const explain = withDroppedCopy().close();
    expect([explain(), explain()]).to.deep.equal(['unreportedStandby', undefined]);
  });

  it('does not cover a loss that begins after that copy was closed', () => {
    expect(withDroppedCopy().close(10_000)()).to.equal(undefined);
  });

  it('does not cover a copy that the process opens later', () => {
    const copy = withDroppedCopy();
    copy.close();
    copy.reopen();
    expect(copy.close()()).to.equal(undefined);
  });
});

/** Drains four busy tasks to one thread. The holder is blocked for a minute when it must revoke the first. */
function drainBlockedHolder(pollIntervalMaxMs: number) {
  const cluster = new Cluster({
    ...plainScenario(1),
    family: 'drains',
    usesWholeRate: true,
    threads: 1,
    pollIntervalMaxMs,
    changelogs: Array.from({ length: 4 }, () => ({ records: 40_000, recordsPerSecond: 2_000 })),
  });
  const checker = new PromiseChecker(cluster);
  const runUntil = (isDone: () => boolean) => {
    for (; !isDone(); checker.check()) {
      expect(cluster.nowMs).to.be.below(3_600_000);
      cluster.tick();
    }
  };
  const [holder = expect.fail()] = cluster.start().threads;
  runUntil(() => holder.tasks.get(TASK)?.runningSinceMs !== undefined);
  cluster.start();
  runUntil(() => cluster.group?.members.size === 2);
  cluster.setDraining(holder.process, true);
  const assigned = () => cluster.group?.members.get(holder.memberId)?.assigned.active ?? [];
  runUntil(() => statefulTasks(assigned()).length < 4);
  const poll = holder.poll.bind(holder);
  const unblockedAtMs = cluster.nowMs + 60_000;
  holder.poll = (nowMs) => {
    if (nowMs >= unblockedAtMs) poll(nowMs);
  };
  runUntil(() => cluster.nowMs >= unblockedAtMs + 2 * pollIntervalMaxMs + 10_000);
  return checker.excuses;
}

describe('the excuse for a granted task that has fallen behind', () => {
  it('covers what the task writes in two polls', () => {
    expect(drainBlockedHolder(30_000)).to.have.all.keys('grantedTaskFellBehind');
  });

  it('does not cover a larger lag', () => {
    expect(() => drainBlockedHolder(2_000)).to.throw('was drained to a copy that is not caught up');
  });
});
