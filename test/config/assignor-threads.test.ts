import { expect } from 'chai';
import { defaultAssignorThreads } from '../../src/config/config.ts';

describe('defaultAssignorThreads()', () => {
  it('leaves one core to the event loop and uses at most four', () => {
    expect([1, 2, 4, 5, 64].map(defaultAssignorThreads)).to.deep.equal([1, 1, 3, 4, 4]);
  });
});
