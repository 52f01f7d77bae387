import { expect } from 'chai';
import type { Subtopology } from '../../../machines/model/topology.ts';
import { describeDifference } from '../../../machines/topology/describe-difference.ts';
import { activeOf, GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const topologyWith = (fields: Partial<Subtopology>) =>
  topology(subtopology('0', { sourceTopics: ['in'], ...fields }));
const joining = (fields: Partial<Subtopology>) => ({ with: { topology: topologyWith(fields) } });
const matching = (pattern: string) => joining({ sourceTopics: [], sourceTopicRegex: [pattern] });
const retaining = (value: string) => ({
  stateChangelogTopics: [{ ...topicInfo('log'), topicConfigs: [{ key: 'retention.ms', value }] }],
});

describe('a join with a changed topology and the same topology epoch', () => {
  it('replaces the topology of an empty group and creates its internal topics', () => {
    const fixture = new GroupFixture();
    fixture.join('A');
    fixture.leave('A');
    expect(statusesOf(fixture.join('B', joining(retaining('1'))))).to.deep.equal([
      'MISSING_INTERNAL_TOPICS',
    ]);
    expect(fixture.coordinator.createdTopics).to.deep.equal(['log:2']);
    fixture.coordinator.failOver();
    expect(fixture.coordinator.entry.group?.topology).to.deep.equal(topologyWith(retaining('1')));
  });

  it('ignores an assignor run for the old topology', () => {
    const fixture = new GroupFixture();
    fixture.coordinator.holdRuns = true;
    fixture.join('A');
    fixture.leave('A');
    fixture.join('A', joining({ subtopologyId: '1' }));
    expect(fixture.coordinator.release().records).to.deep.equal([]);
    expect(activeOf(fixture.coordinator.release().response)).to.equal('1:[0-1]');
  });

  it('does not use the matches of the old patterns', () => {
    const fixture = new GroupFixture();
    fixture.coordinator.setTopic('other', 3);
    fixture.join('A', matching('i.*'));
    fixture.leave('A');
    fixture.coordinator.searchFailure = 'timed out';
    expect(fixture.join('B', matching('o.*'))?.error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    fixture.coordinator.searchFailure = undefined;
    expect(activeOf(fixture.join('B', matching('o.*')))).to.equal('0:[0-2]');
  });

  it('ignores a search for the old patterns that finishes later', () => {
    const fixture = new GroupFixture();
    fixture.join('A', matching('i.*'));
    fixture.advance(10_000, 'told', 'A');
    fixture.coordinator.setTopic('other', 3);
    expect(fixture.coordinator.timers).to.include('search');
    fixture.leave('A');
    fixture.join('B', matching('o.*'));
    fixture.coordinator.setTopic('unrelated', 1);
    fixture.advance(1000, 'told', 'B');
    expect(fixture.describe()).to.deep.equal(['Stable 4/4', 'B 4 0:[0-2]|[]']);
  });

  it('is told what differs and what to do if the group has members', () => {
    const fixture = new GroupFixture();
    fixture.join('A', joining(retaining('1')));
    expect(fixture.join('B', joining(retaining('3')))).to.include({
      error: 'STREAMS_INVALID_TOPOLOGY_EPOCH',
      errorMessage:
        `Cannot join with a topology that differs from the group's: config "retention.ms" of ` +
        'changelog topic "log" of subtopology "0" changed from "1" to "3". Stop all instances, ' +
        'then start the new version. Static members and crashed instances stay in the group ' +
        'until their session expires (45000 ms).',
    });
  });

  it('is rejected by an empty group in profile kafka', () => {
    const fixture = new GroupFixture({ profile: 'kafka' });
    fixture.join('A');
    fixture.leave('A');
    const response = fixture.join('B', joining(retaining('1')));
    expect(response?.error).to.equal('INVALID_REQUEST');
    expect(response?.errorMessage).to.include('Use a new application.id');
  });
});

describe('describeDifference', () => {
  const copartitionGroups = [
    { sourceTopics: [0], sourceTopicRegex: [], repartitionSourceTopics: [] },
  ];
  const cases: [Partial<Subtopology>, string][] = [
    [{ subtopologyId: '1' }, 'subtopology "0" was removed, subtopology "1" was added'],
    [{ sourceTopics: [] }, 'source topic "in" of subtopology "0" was removed'],
    [{ sourceTopicRegex: ['a.*'] }, 'source topic pattern "a.*" of subtopology "0" was added'],
    [{ repartitionSinkTopics: ['r'] }, 'repartition sink topic "r" of subtopology "0" was added'],
    [
      { repartitionSourceTopics: [topicInfo('r')] },
      'repartition source topic "r" of subtopology "0" was added',
    ],
    [{ copartitionGroups }, 'copartition group "in" of subtopology "0" was added'],
    [{ sourceTopics: ['in', 'in'] }, 'its lists are ordered differently or repeat an entry'],
  ];
  for (const [fields, text] of cases) {
    it(`reports that ${text}`, () => {
      expect(describeDifference(topologyWith({}), topologyWith(fields))).to.equal(text);
    });
  }

  it('limits the length of the text', () => {
    const sourceTopicRegex = [...'abcde'].map((letter) => letter.repeat(30_000));
    const text = describeDifference(topologyWith({}), topologyWith({ sourceTopicRegex }));
    expect(text).to.match(/^.{1,1600} and 2 more$/);
  });
});
