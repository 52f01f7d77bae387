import { expect } from 'chai';
import { FAST_PROBES } from './probes.ts';
import { breakingChanges, serialize, shapeOf, testProbes } from './snapshot.ts';

describe('compatibility with the release', () => {
  testProbes(FAST_PROBES);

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
