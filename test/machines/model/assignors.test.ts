import { expect } from 'chai';
import { fallbackText, MODULE_FAULTS } from '../../../machines/model/assignors.ts';

describe('fallbackText()', () => {
  it('describes each fault as a failed, skipped or unregistered assignor', () => {
    const texts = MODULE_FAULTS.map((fault) =>
      fallbackText({ assignor: 'sticky', insteadOf: 'mine', fault, reason: 'details' }),
    );
    const because = (what: string) => `Assigned by sticky, because ${what}: details`;
    expect(texts).to.deep.equal([
      ...Array(7).fill(because('the custom assignor mine failed')),
      ...Array(2).fill(because('the custom assignor mine was skipped')),
      because('the configured assignor mine is not registered'),
    ]);
  });
});
