import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import { measureLoopBlocking } from '../../../bench/lib/loop-delay.ts';

describe('measureLoopBlocking()', () => {
  it('reports how long the work blocked the event loop', async () => {
    const { p50, ownP95, ownMax, idleP50 } = await measureLoopBlocking(5, {
      before: async () => {},
      work: async () => work(10),
    });

    expect(p50).to.be.at.least(2);
    expect(ownP95).to.be.within(2, ownMax);
    expect(idleP50).to.be.below(p50);
  });

  it('excludes time spent waiting for a CPU from ownP95', async function () {
    if (process.platform !== 'linux') this.skip();
    const competitors = busyThreads(3 * availableParallelism());
    try {
      await competitors.started;
      const { p95, ownP95 } = await measureLoopBlocking(4, {
        before: async () => {},
        // Shorter work may end before the scheduler preempts it, and then never waits for a CPU.
        work: async () => work(100),
      });
      expect(ownP95).to.be.below(0.8 * p95);
    } finally {
      await competitors.end();
    }
  });
});

/** Uses roughly `ms` of CPU time (within a factor of two), regardless of the machine's load. */
function work(ms: number): void {
  for (let i = 0, x = 1; i < ms * 1e6 || x === 0; i++) x = (Math.imul(x, 1_664_525) + i) | 1;
}

/** Starts threads that spin until they are stopped. */
function busyThreads(count: number) {
  const stopFlag = new Int32Array(new SharedArrayBuffer(4));
  const source =
    "const { workerData } = require('node:worker_threads'); while (Atomics.load(workerData, 0) === 0);";
  const threads = Array.from(
    { length: count },
    () => new Worker(source, { eval: true, workerData: stopFlag }),
  );
  const event = (name: string) =>
    Promise.all(threads.map((thread) => new Promise((done) => thread.once(name, done))));
  const ended = event('exit');
  return {
    started: event('online'),
    end: () => {
      Atomics.store(stopFlag, 0, 1);
      return ended;
    },
  };
}
