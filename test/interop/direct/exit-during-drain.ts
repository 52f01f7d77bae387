/** Scenarios in which an exception handler calls `System.exit` on a stream thread. */

import { expect } from 'chai';
import { awaitTasks } from './draining-process.ts';
import { scenario } from './drains.ts';
import { EOS, type Scenario } from './scenarios.ts';

const DRAIN_MS = 540_000;
const STOP_MAX_MS = 60_000;
/** Each of the two tasks gets more keys than the acceptable recovery lag. */
const KEYS = 30_000;

function exits(moment: 'before' | 'during'): Scenario {
  const title = `ends a process whose stream thread calls System.exit ${moment} its drain`;
  return scenario(
    { id: `drain-exit-${moment}`, title, options: EOS },
    async ({ app, gateway, start }) => {
      const { client } = app.cluster;
      await client.call('produce', {
        topic: app.input,
        count: KEYS,
        keys: KEYS,
        keyPrefix: 'large',
        now: true,
      });
      const a = await start('a', { drainMs: DRAIN_MS, onError: 'exit' });
      await app.digest(KEYS, 300_000);
      await app.feed(4);
      await app.start('b', { blocked: 'standbys' });
      const awaitWarmups = (expected: number) =>
        awaitTasks(
          app,
          gateway.bootstrap,
          `${expected} warm-ups`,
          (count) => count('b', 'warmup') === expected,
        );
      try {
        await awaitWarmups(1);
        if (moment === 'during') {
          a.signal('SIGTERM');
          await awaitWarmups(2);
        }
        const startMs = Date.now();
        a.send('fail');
        expect(await a.event('drained')).to.include({ isSafe: false });
        await a.exited();
        console.log(`      The process ended after ${Date.now() - startMs} ms.`);
        expect(Date.now() - startMs).to.be.below(STOP_MAX_MS);
        expect(a.log.join('\n')).to.contain('StreamThread-1 has called System.exit');
      } finally {
        await app.update('b', { blocked: '' });
      }
      await awaitTasks(app, gateway.bootstrap, 'both tasks on b', (count) => count('b') === 2);
      await app.progresses();
      await app.expectExactOutput();
    },
  );
}

export const EXITS = [exits('before'), exits('during')];
