import { expect } from 'chai';
import { fallbackText, MODULE_FAULTS } from '../../../machines/model/assignors.ts';

describe('fallbackText()', () => {
  it('says of each fault whether the assignor failed, was not asked or is not there', () => {
    const texts = MODULE_FAULTS.map((fault) =>
      fallbackText({ assignor: 'sticky', insteadOf: 'mine', fault, reason: 'So it is' }),
    );
    const because = (what: string) => `Assigned by sticky, because ${what}: So it is`;
    expect(texts).to.deep.equal([
      ...Array(7).fill(because('the own assignor mine failed')),
      ...Array(2).fill(because('the own assignor mine was not asked')),
      because('the assignor mine that the group selects is missing'),
    ]);
  });
});
