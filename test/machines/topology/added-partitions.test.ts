import { expect } from 'chai';
import { firstAddedPartitions } from '../../../machines/topology/added-partitions.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const COPY = topology(subtopology('0', { sourceTopics: ['a', 'b'] }));

function firstAdded({ coordinator }: GuardedGroup): Record<string, number> {
  return Object.fromEntries(firstAddedPartitions(coordinator.entry.group ?? expect.fail()));
}

/** Runs a member with inputs of 2 partitions, and commits offsets for both. */
function running(profile?: 'kafka'): GuardedGroup {
  const group = new GuardedGroup(profile);
  group.run(COPY, 'A');
  return group;
}

function grow({ coordinator }: GuardedGroup): void {
  for (const name of ['a', 'b']) coordinator.setTopic(name, 4);
}

function stoppedAfterGrowth(): GuardedGroup {
  const group = running();
  grow(group);
  group.settle('A');
  group.stop();
  return group;
}

function restart(group: GuardedGroup): Record<string, number> {
  expect(group.start('B', COPY)).to.equal(null);
  group.settle('B');
  return firstAdded(group);
}

describe('The added partitions of an input', () => {
  it('begin after those of the first start, and no internal topic has any', () => {
    const group = new GuardedGroup();
    const store = { sourceTopics: ['a'], stateChangelogTopics: [topicInfo('g-x-changelog')] };
    group.run(topology(subtopology('0', store)), 'A');
    expect(firstAdded(group)).to.deep.equal({ a: 2 });
  });

  it('stay added through a failover and a restart', () => {
    const group = running();
    grow(group);
    group.settle('A');
    group.coordinator.failOver();
    group.settle('A');
    expect(firstAdded(group)).to.deep.equal({ a: 2, b: 2 });
    group.stop();
    expect(restart(group)).to.deep.equal({ a: 2, b: 2 });
  });

  it('include those of a growth during a stop, once the commits have been read', () => {
    const group = running();
    group.stop();
    expect(group.start('B', COPY, { evidence: {} })).to.equal(null);
    group.stop();
    grow(group);
    expect(group.start('B', COPY, { evidence: {} })).to.include('COORDINATOR_LOAD_IN_PROGRESS');
    expect(restart(group)).to.deep.equal({ a: 2, b: 2 });
  });

  const changes: Record<string, (group: GuardedGroup) => unknown> = {
    'reset its offsets': (group) => group.reset('a', 0n),
    'set its offsets to their present values': (group) => group.reset('a'),
    'moved one of its offsets': (group) => group.skip('a'),
    'deleted its offsets': (group) => group.offsets.delete('a'),
  };
  for (const [change, apply] of Object.entries(changes)) {
    it(`are forgotten, for that input alone, if a tool has ${change}`, () => {
      const group = stoppedAfterGrowth();
      apply(group);
      expect(restart(group)).to.deep.equal({ a: 4, b: 2 });
    });
  }

  it('are forgotten if the input grows and its offsets are deleted in one stop', () => {
    const group = running();
    group.stop();
    grow(group);
    group.offsets.delete('a');
    expect(restart(group)).to.deep.equal({ a: 4, b: 2 });
  });

  it('are kept when a member joins a running group, whatever the commits', () => {
    const group = running();
    grow(group);
    group.offsets.clear();
    expect(group.start('B', COPY)).to.equal(null);
    group.settle('A', 'B');
    expect(firstAdded(group)).to.deep.equal({ a: 2, b: 2 });
  });

  it('begin after those of an input that was created again', () => {
    const group = running();
    group.stop();
    group.create('a');
    group.commit('a');
    grow(group);
    expect(restart(group)).to.deep.equal({ a: 4, b: 2 });
  });

  it('do not exist under the profile kafka', () => {
    expect(firstAdded(running('kafka'))).to.deep.equal({});
  });
});
