import { expect } from 'chai';
import { BacklogGaps } from './placement/backlog-gaps.ts';
import { plainScenario } from './placement/busy-drain.ts';
import { Cluster } from './placement/cluster.ts';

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
