import { expect } from 'chai';
import { type FiredTimer, Timers } from '../../../actors/runtime/timers.ts';
import { fc } from '../../support/fast-check.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function createTimers(clock: ManualClock) {
  const fired: { key: string; atMs: number }[] = [];
  const timers: Timers<string> = new Timers<string>(clock, (event: FiredTimer<string>) => {
    if (timers.claim(event)) fired.push({ key: event.payload, atMs: clock.nowMs() });
  });
  return { timers, fired };
}

describe('Timers', () => {
  it('fires no sooner than its deadline and at most a bucket later', async () => {
    const clock = new ManualClock(0);
    const { timers, fired } = createTimers(clock);
    timers.arm('a', 1234, 'a');
    await clock.advance(1233);
    expect(fired).to.deep.equal([]);
    await clock.advance(20);
    expect(fired).to.deep.equal([{ key: 'a', atMs: 1240 }]);
  });

  it('replaces the timer of a key with a later or an earlier one (TMR-1)', async () => {
    const clock = new ManualClock(0);
    const { timers, fired } = createTimers(clock);
    timers.arm('later', 100, 'later');
    timers.arm('later', 500, 'later');
    timers.arm('sooner', 500, 'sooner');
    timers.arm('sooner', 100, 'sooner');
    await clock.advance(1000);
    expect(fired).to.deep.equal([
      { key: 'sooner', atMs: 100 },
      { key: 'later', atMs: 500 },
    ]);
    expect(timers.size).to.equal(0);
  });

  it('rejects the claim of a timer that was re-armed after it fired', async () => {
    const clock = new ManualClock(0);
    const waiting: FiredTimer<string>[] = [];
    const timers = new Timers<string>(clock, (event) => waiting.push(event));
    timers.arm('a', 100, 'a');
    await clock.advance(100);
    timers.arm('a', 100, 'a');
    expect(waiting.map((event) => timers.claim(event))).to.deep.equal([false]);
    await clock.advance(110);
    expect(waiting.slice(1).map((event) => timers.claim(event))).to.deep.equal([true]);
  });

  it('frees cancelled timers within a minute regardless of their deadlines', async () => {
    const clock = new ManualClock(0);
    const { timers, fired } = createTimers(clock);
    for (let n = 0; n < 100; n++) timers.arm(`${n}`, 2 ** 31 - 1, `${n}`);
    for (let n = 0; n < 100; n++) timers.cancel(`${n}`);
    await clock.advance(61_000);
    expect([timers.bucketedCount, timers.size, fired]).to.deep.equal([0, 0, []]);
  });

  it('fires a timer whose deadline is more than a minute away', async () => {
    const clock = new ManualClock(0);
    const { timers, fired } = createTimers(clock);
    timers.arm('a', 3_600_000, 'a');
    await clock.advance(3_599_999);
    expect(fired).to.deep.equal([]);
    await clock.advance(20);
    expect(fired).to.deep.equal([{ key: 'a', atMs: 3_600_000 }]);
  });

  it('matches a plain list of deadlines for any sequence of operations', async () => {
    const step = fc.oneof(
      fc.record({
        do: fc.constant('arm' as const),
        key: fc.nat({ max: 4 }),
        ms: fc.nat({ max: 300 }),
      }),
      fc.record({ do: fc.constant('cancel' as const), key: fc.nat({ max: 4 }) }),
      fc.record({ do: fc.constant('pass' as const), ms: fc.nat({ max: 200 }) }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
        const clock = new ManualClock(0);
        const { timers, fired } = createTimers(clock);
        const deadlines = new Map<string, number>();
        const due: string[] = [];
        for (const event of steps) {
          if (event.do === 'arm') {
            timers.arm(`${event.key}`, event.ms, `${event.key}`);
            deadlines.set(`${event.key}`, clock.nowMs() + event.ms);
          } else if (event.do === 'cancel') {
            timers.cancel(`${event.key}`);
            deadlines.delete(`${event.key}`);
          } else {
            // Advance to a bucket boundary, where rounding cannot change which timers are due.
            const endMs = Math.ceil((clock.nowMs() + event.ms) / 10) * 10;
            await clock.advance(endMs - clock.nowMs());
            for (const [key, atMs] of [...deadlines].sort((a, b) => a[1] - b[1])) {
              if (atMs > endMs) continue;
              deadlines.delete(key);
              due.push(key);
            }
          }
        }
        expect(fired.map((event) => event.key).sort()).to.deep.equal(due.sort());
        expect(timers.size).to.equal(deadlines.size);
      }),
      { numRuns: 60 },
    );
  });
});
