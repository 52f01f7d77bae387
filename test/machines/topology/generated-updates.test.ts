import { expect } from 'chai';
import { extended } from '../../support/extended.ts';
import { checkUpdates, QUICK_SERIES, type Verdict } from '../../support/rollouts/play-updates.ts';
import { isReplay, SEED, seeds } from '../../support/seeds.ts';

function kindOf({ outcome, harms }: Verdict): string {
  if (outcome !== 'refused') return outcome;
  return `refused, breaks ${harms[0]?.invariant ?? 'nothing'}`;
}

function check(chosen: readonly number[], updates: number): void {
  const kinds = chosen.flatMap((seed) => checkUpdates(seed, updates).map(kindOf));
  if (isReplay) return;
  expect([...new Set(kinds)]).to.include.members([
    'adopted',
    'refused, breaks A',
    'refused, breaks C',
    'refused, breaks D',
  ]);
}

describe('generated topology updates lose no record, and shift no store', () => {
  it('in series with departures, returns and failovers', () => {
    check(isReplay ? [SEED] : QUICK_SERIES.seeds, QUICK_SERIES.updates);
  });

  extended(() => {
    it('in pairs', () => check(seeds(2000), 1)).timeout(300_000);
    it('in many more series', () => check(seeds(500), QUICK_SERIES.updates)).timeout(300_000);
  });
});
