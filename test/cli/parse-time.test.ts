import { expect } from 'chai';
import { formatTime } from '../../src/cli/output/journal.ts';
import { parsePastTime } from '../../src/cli/parse-time.ts';
import { fc } from '../support/fast-check.ts';

const NOW_MS = Date.parse('2026-01-31T08:00:00Z');

describe('parsePastTime()', () => {
  it('accepts durations and times', () => {
    const texts = [
      '90m',
      '1h30m',
      '5400s',
      '89m60.0s',
      'PT1H30M',
      '2026-01-31T06:30',
      '2026-01-31 06:30:00',
    ];
    for (const text of [...texts, '2026-01-31T07:30+01:00', '2026-01-31T06:30:00.000Z'])
      expect(parsePastTime(text, NOW_MS), text).to.equal(NOW_MS - 5_400_000);
    expect(parsePastTime('2026-01-31', NOW_MS)).to.equal(NOW_MS - 8 * 3_600_000);
    expect(parsePastTime(`${'9'.repeat(400)}d`, NOW_MS)).to.equal(0);
  });

  it('rejects anything else', () => {
    for (const text of ['', '10', '-5m', '5ms', '1m1h', 'P', '2026-02-30', '2026-13-01', '08:00'])
      expect(parsePastTime(text, NOW_MS), text).to.equal(undefined);
  });

  it('reads the times that the journal prints, and never throws', async () => {
    const readsBack = fc.property(fc.integer({ min: 0, max: NOW_MS }), (atMs) => {
      expect(parsePastTime(formatTime(atMs), NOW_MS)).to.equal(atMs);
    });
    const isTimeOrUndefined = fc.property(fc.stringMatching(/^[\dPTZdhms:. +-]{0,24}$/), (text) =>
      Number.isFinite(parsePastTime(text, NOW_MS) ?? 0),
    );
    await fc.assert(readsBack, { seed: 1 });
    await fc.assert(isTimeOrUndefined, { seed: 1 });
  });
});
