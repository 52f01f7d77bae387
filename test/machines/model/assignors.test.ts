import { expect } from 'chai';
import { fallbackText, MODULE_FAULTS } from '../../../machines/model/assignors.ts';

describe('fallbackText()', () => {
  it('describes each fault as a failed, skipped or unregistered assignor', () => {
    const texts = MODULE_FAULTS.map((fault) =>
      fallbackText({ assignor: 'sticky', insteadOf: 'mine', fault, reason: 'details' }),
    );
    const message = (fault: string) => `Assigned by sticky, because ${fault}: details`;
    expect(texts).to.deep.equal([
      ...Array(7).fill(message('the custom assignor mine failed')),
      ...Array(2).fill(message('the custom assignor mine was skipped')),
      message('the configured assignor mine is not registered'),
    ]);
  });
});
