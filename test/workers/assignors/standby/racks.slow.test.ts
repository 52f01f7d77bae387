import { expect } from 'chai';
import { TAG_INDEX_LIMITS } from '../../../../workers/assignors/standby/tag-index.ts';
import { assignDirectly } from '../../../support/assignors/assignment.ts';
import { forEachState } from '../../../support/assignors/assignment-scenario.ts';
import { seeds } from '../../../support/seeds.ts';

describe('pickForDiversity()', () => {
  it('returns the same assignment with the tag index as with a full scan', () => {
    const defaults = { ...TAG_INDEX_LIMITS };
    const variants = [
      { groupThreshold: Infinity, maxProbes: 16, maxBuckets: 64 },
      { groupThreshold: 0, maxProbes: 16, maxBuckets: 64 },
      { groupThreshold: 0, maxProbes: 2, maxBuckets: 0 },
      { groupThreshold: 0, maxProbes: 1, maxBuckets: 64 },
      { groupThreshold: 0, maxProbes: 16, maxBuckets: 3 },
    ];
    try {
      for (const seed of seeds(60)) {
        forEachState(seed, 'small', ({ problem }) => {
          for (const assignor of ['sticky', 'balanced', 'highly_available']) {
            const [result, ...others] = variants.map((limits) => {
              Object.assign(TAG_INDEX_LIMITS, limits);
              return assignDirectly({ ...problem, assignor });
            });
            for (const other of others) expect(other, `${assignor} ${seed}`).to.deep.equal(result);
          }
          return assignDirectly(problem);
        });
      }
    } finally {
      Object.assign(TAG_INDEX_LIMITS, defaults);
    }
  }).timeout(60_000);
});
