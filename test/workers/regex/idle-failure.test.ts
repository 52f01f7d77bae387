import { once } from 'node:events';
import type { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import { PatternPool } from '../../../workers/regex/pattern-pool.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

describe('PatternPool with a thread that fails while idle', () => {
  it('warns and runs the next job on a new thread', async () => {
    const log = new RecordingLogger();
    const pool = new PatternPool({ matchesMax: 1, log });
    try {
      const started = once(process, 'worker');
      const outcome = await pool.match(['a'], 'a');
      const [thread] = (await started) as [Worker];
      thread.emit('error', new Error('Failed on purpose'));
      expect(log.texts('warn')).to.deep.equal(['Pattern thread exited while idle']);
      expect(await pool.match(['a'], 'a')).to.deep.equal(outcome);
    } finally {
      await pool.close();
    }
  });
});
