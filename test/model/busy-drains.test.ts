import { expect } from 'chai';
import { IS_EXTENDED } from '../support/extended.ts';
import { seeds } from '../support/seeds.ts';
import { busyDrain, measureDrain } from './placement/busy-drain.ts';

describe('a drain of busy tasks in the placement model', () => {
  for (const percent of [1, 50, 80, 110]) {
    it(`is no slower than with two warm-ups if the tasks write ${percent}% of the restoration rate`, () => {
      for (const seed of seeds(IS_EXTENDED ? 20 : 3)) {
        const secondsWith = (warmups: number) =>
          measureDrain(busyDrain(seed, percent / 100, warmups)).drainSeconds;
        expect(secondsWith(20), `TEST_SEED=${seed}`).to.be.at.most(1.1 * secondsWith(2));
      }
    });
  }
});
