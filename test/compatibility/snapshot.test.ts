import { expect } from 'chai';
import { breakingChanges, serialize, shapeOf } from './snapshot.ts';

describe('the comparison with a recorded snapshot', () => {
  it('accepts added keys, and rejects renamed keys, renamed enums and lost elements', () => {
    for (const observe of [shapeOf, (value: unknown) => value]) {
      const recorded = JSON.parse(serialize(observe([{ role: 'active', to: null }])));
      const changes = (value: unknown) => breakingChanges(recorded, observe(value));
      expect(changes([{ role: 'active', to: null, added: 1 }])).to.deep.equal([]);
      expect(changes([{ role: 'active', target: null }])).to.have.length(1);
      expect(changes([{ role: 'primary', to: null }])).to.have.length(1);
      expect(changes([])).not.to.deep.equal([]);
    }
  });
});
