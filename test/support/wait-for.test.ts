import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ManualClock } from './manual-clock.ts';
import { rejectionOf } from './rejection-of.ts';
import { advancing, waitFor } from './wait-for.ts';

describe('waitFor()', () => {
  it('returns the first value other than undefined and false', async () => {
    const values = [undefined, false, 0, 1];
    expect(await waitFor('a number', () => values.shift())).to.equal(0);
  });

  it('advances a fake clock between polls', async () => {
    const clock = new ManualClock(0);
    await waitFor('an hour', () => clock.nowMs() >= 3_600_000, advancing(clock, 1_000_000));
    expect(clock.nowMs()).to.equal(4_000_000);
  });

  for (const [situation, result, options] of [
    ['a condition stays false', false, {}],
    ['a poll never finishes', new Promise<never>(() => {}), {}],
    ['the pause starves the event loop', false, { pause: async () => {} }],
  ] as const) {
    it(`rejects at the deadline and stops polling if ${situation}`, async () => {
      let polls = 0;
      const poll = () => {
        polls += 1;
        return result;
      };
      const waiting = waitFor('rain', poll, { ...options, timeoutMs: 5, details: () => 'dry' });
      expect(String(await rejectionOf(waiting))).to.equal(
        'Error: Timed out after 5 ms waiting for rain:\ndry',
      );
      const pollsAtDeadline = polls;
      await sleep(5);
      expect(polls).to.equal(pollsAtDeadline);
    });
  }
});
