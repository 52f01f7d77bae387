import { expect } from 'chai';
import { benchCodec } from '../../bench/codec.ts';

describe('benchCodec()', () => {
  it('includes every run in the checksums', () => {
    const checks = benchCodec(10).map(({ check }) => check);
    expect(checks).to.deep.equal([70, 700, 1260]);
  });
});
