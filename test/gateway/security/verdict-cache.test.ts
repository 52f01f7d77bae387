import { expect } from 'chai';
import { VerdictCache } from '../../../src/gateway/security/verdict-cache.ts';

const RIGHT = { operation: 'READ', type: 'GROUP', name: 'orders' } as const;
const ALLOWED = { isAllowed: true, atMs: 0, generation: 1 };

describe('VerdictCache', () => {
  it('returns the latest verdict when a lookup is repeated', () => {
    const cache = new VerdictCache();
    const lookUp = () => cache.get('READ', 'GROUP', 'orders');
    expect(lookUp()).to.equal(undefined);
    for (const verdict of [ALLOWED, { ...ALLOWED, isAllowed: false }]) {
      cache.set(RIGHT, verdict);
      expect([lookUp(), lookUp()]).to.deep.equal([verdict, verdict]);
    }
    cache.clear();
    expect(lookUp()).to.equal(undefined);
  });

  it('does not return the verdict of another right', () => {
    const cache = new VerdictCache();
    cache.set(RIGHT, ALLOWED);
    for (const change of [{ operation: 'DELETE' }, { type: 'TOPIC' }, { name: 'other' }] as const) {
      const { operation, type, name } = { ...RIGHT, ...change };
      expect(cache.get('READ', 'GROUP', 'orders')).to.equal(ALLOWED);
      expect(cache.get(operation, type, name)).to.equal(undefined);
    }
  });
});
