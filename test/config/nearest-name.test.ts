import { expect } from 'chai';
import { editDistance, nearestName } from '../../src/config/nearest-name.ts';
import { fc } from '../support/fast-check.ts';

describe('nearestName()', () => {
  it('finds a name with a letter missing, added, changed or swapped', () => {
    for (const misspelt of ['data.di', 'data.dirr', 'data.dor', 'data.dri']) {
      expect(nearestName(misspelt, ['port', 'data.dir', 'store'])).to.equal('data.dir');
    }
  });

  it('ignores case', () => {
    expect(nearestName('DATA.DIR', ['port', 'data.dir', 'store'])).to.equal('data.dir');
    expect(nearestName('zookeeper.clientcnxn', ['zookeeper.clientCnxn'])).to.equal(
      'zookeeper.clientCnxn',
    );
  });

  it('returns undefined if no name is close', () => {
    expect(nearestName('colour', ['port', 'data.dir', 'store'])).to.equal(undefined);
  });
});

describe('editDistance()', () => {
  const word = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 6 });

  it('is symmetric, and zero only for equal strings', async () => {
    await fc.assert(
      fc.property(word, word, (a, b) => {
        expect(editDistance(a, b) === 0).to.equal(a === b);
        expect(editDistance(a, b)).to.equal(editDistance(b, a));
      }),
    );
  });

  it('changes by at most one when a character is appended', async () => {
    await fc.assert(
      fc.property(word, word, (a, b) => {
        const step = editDistance(a, `${b}a`) - editDistance(a, b);
        expect(Math.abs(step)).to.be.at.most(1);
      }),
    );
  });
});
