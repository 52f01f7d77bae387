import { expect } from 'chai';
import { topicsInUse } from '../../src/gateway/other-topologies.ts';
import { IN, reads, UpdateFixture } from '../support/machines/update-fixture.ts';

describe('the topics to which a placeholder subscribes', () => {
  it('include a removed input until its last reader has left', () => {
    const fixture = new UpdateFixture(reads('in', 'in2'));
    const topics = () => {
      const { group = expect.fail(), transient } = fixture.coordinator.entry;
      return topicsInUse({ group, transient });
    };
    fixture.joinWith('C', 1, [IN]);
    expect(topics()).to.deep.equal(['in', 'in2']);
    fixture.leave('A');
    expect(topics()).to.deep.equal(['in']);
  });
});
