import { expect } from 'chai';
import { IS_EXTENDED } from '../support/extended.ts';
import { seeds } from '../support/seeds.ts';
import { busyScenario, timeDrain } from './placement/busy-drain.ts';

describe('a drain of busy tasks in the placement model', () => {
  for (const percent of [1, 50, 80, 110]) {
    it(`is no slower than with two warm-ups if the tasks write ${percent}% of the restoration rate`, () => {
      for (const seed of seeds(IS_EXTENDED ? 20 : 3)) {
        const scenario = busyScenario(seed, percent / 100);
        const limitedMs = timeDrain({ ...scenario, drainWarmupsMax: 2 });
        expect(limitedMs, `TEST_SEED=${seed}`).to.be.finite;
        expect(timeDrain(scenario), `TEST_SEED=${seed}`).to.be.at.most(1.1 * limitedMs);
      }
    });
  }
});
