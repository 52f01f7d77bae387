import { expect } from 'chai';
import { newMember } from '../../../machines/model/empty.ts';
import {
  findMissingTags,
  missingTagText,
  storedTags,
  tagsMissingFrom,
} from '../../../machines/state/client-tags.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';

const tagged = (memberId: string, ...keys: readonly string[]) => ({
  ...newMember(memberId),
  clientTags: keys.map((key) => ({ key, value: '' })),
});

describe('storedTags()', () => {
  it('reads the stored tags, or none if the key is absent', () => {
    const standbys = { key: 'num.standby.replicas', value: '1' };
    const tags = { key: 'rack.aware.assignment.tags', value: 'zone,rack' };
    expect(storedTags([standbys, tags])).to.deep.equal(['zone', 'rack']);
    expect(storedTags([standbys])).to.deep.equal([]);
  });
});

describe('findMissingTags()', () => {
  const members = [tagged('B', 'zone'), tagged('A', 'zone', 'rack'), tagged('C')];

  it('lists the members that lack each tag, in tag order', () => {
    expect(findMissingTags(members, ['zoen', 'rack', 'zone'])).to.deep.equal([
      { tag: 'zoen', memberIds: ['A', 'B', 'C'] },
      { tag: 'rack', memberIds: ['B', 'C'] },
      { tag: 'zone', memberIds: ['C'] },
    ]);
    expect(findMissingTags(members.slice(0, 2), ['zone'])).to.deep.equal([]);
    expect(findMissingTags([], ['zone'])).to.deep.equal([]);
    expect(tagsMissingFrom(tagged('B', 'zone'), ['zoen', 'zone', 'rack'])).to.deep.equal([
      'zoen',
      'rack',
    ]);
  });

  it('distinguishes a tag that all members lack from one that only some lack', () => {
    const named = members.map((member) => ({ ...member, clientId: 'app', processId: 'p' }));
    const lines = findMissingTags(members, ['zoen', 'zone']).map((missing) =>
      missingTagText(missing, named),
    );
    expect(lines).to.deep.equal([
      'No member has the client tag zoen, which is listed in rack.aware.assignment.tags',
      '1 of 3 members lack the client tag zone, which is listed in rack.aware.assignment.tags: C (client app, process p)',
    ]);
  });
});

describe('the journal of a group with rack-aware tags', () => {
  const client = { clientId: 'c', clientHost: '/127.0.0.1', apiVersion: 1 };
  const setTags = ({ coordinator }: GroupFixture, ...tags: readonly string[]) => {
    coordinator.settings = { ...coordinator.settings, rackAwareAssignmentTags: tags };
  };
  /**
   * Sends a heartbeat with the given client tags and returns the journal lines on joins and tags.
   */
  function journalLines(
    fixture: GroupFixture,
    name: string,
    ...keys: readonly string[]
  ): readonly string[] {
    const member = fixture.member(name);
    const { clientTags } = tagged(name, ...keys);
    const { response: answer, because } = fixture.coordinator.heartbeat(
      { ...member.request('silent'), clientTags },
      client,
    );
    if (answer !== undefined) member.receive(answer);
    return because.filter((line) => /tag|joined/.test(line));
  }

  it('reports missing tags when a member joins or changes its tags', () => {
    const fixture = new GroupFixture();
    setTags(fixture, 'zone', 'rack');
    expect(journalLines(fixture, 'A', 'zone')).to.deep.equal([
      'A joined (it lacks the client tag rack); Member A initialized the topology at epoch 0; All topics required by the topology exist; group epoch 1 -> 2',
    ]);
    expect(journalLines(fixture, 'B', 'zone', 'rack')).to.deep.equal([
      'B joined; group epoch 2 -> 3',
    ]);
    expect(journalLines(fixture, 'A', 'zoen')).to.deep.equal([
      'A changed its client tags (it lacks the client tags zone, rack); group epoch 3 -> 4',
    ]);
  });

  it('reports the members that lack a newly configured tag', () => {
    const fixture = new GroupFixture();
    journalLines(fixture, 'A', 'zone');
    journalLines(fixture, 'B');
    setTags(fixture, 'zone', 'zoen');
    expect(journalLines(fixture, 'A', 'zone')).to.deep.equal([
      'rack.aware.assignment.tags changed; group epoch 3 -> 4',
      '1 of 2 members lack the client tag zone, which is listed in rack.aware.assignment.tags: B (client c, process pB)',
      'No member has the client tag zoen, which is listed in rack.aware.assignment.tags',
    ]);
    expect(journalLines(fixture, 'A', 'zone')).to.deep.equal([]);
  });
});
