import { expect } from 'chai';
import { assignorInUse } from '../../../machines/assignment/assignor-in-use.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');
const stateless = { stateChangelogTopics: [] };
const stateful = { stateChangelogTopics: [{ name: 'changelog' }] };

describe('assignorInUse()', () => {
  it('chooses by whether the topology is stateful if no assignor is selected', () => {
    const unselected = { assignorName: 'sticky', assignorSelected: false };
    expect(assignorInUse(unselected, kip, [])).to.equal('sticky');
    expect(assignorInUse(unselected, kip, [stateless, stateless])).to.equal('sticky');
    expect(assignorInUse(unselected, kip, [stateless, stateful])).to.equal('highly_available');
  });

  it('uses the selected assignor for any topology', () => {
    const selected = { assignorName: 'balanced', assignorSelected: true };
    expect(assignorInUse(selected, kip, [stateless])).to.equal('balanced');
    expect(assignorInUse(selected, kip, [stateful])).to.equal('balanced');
  });

  it('uses the first configured assignor in the kafka profile', () => {
    const unselected = { assignorName: 'sticky', assignorSelected: false };
    expect(assignorInUse(unselected, kafka, [stateful])).to.equal('sticky');
  });
});
