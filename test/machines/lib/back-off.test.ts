import { expect } from 'chai';
import { backOffMs } from '../../../machines/lib/back-off.ts';

describe('backOffMs', () => {
  const backOff = { firstMs: 100, maxMs: 500 };

  it('doubles the first delay until it reaches the maximum', () => {
    const delaysMs = [0, 1, 2, 3, 4].map((count) => backOffMs(backOff, count));
    expect(delaysMs).to.deep.equal([100, 200, 400, 500, 500]);
  });

  it('stays at the maximum when the doubling overflows', () => {
    expect([31, 32, 2_000].map((count) => backOffMs(backOff, count))).to.deep.equal([
      500, 500, 500,
    ]);
  });
});
