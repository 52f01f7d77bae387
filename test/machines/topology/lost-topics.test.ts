import { expect } from 'chai';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { statusesOf } from '../../support/machines/group-fixture.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const CHANGELOG = 'g-counts-changelog';
const REPARTITION = 'g-keys-repartition';
const reader = subtopology('0', { sourceTopics: ['a', 'b'], repartitionSinkTopics: [REPARTITION] });
const counter = subtopology('1', { repartitionSourceTopics: [topicInfo(REPARTITION)] });
const APP = topology(reader, { ...counter, stateChangelogTopics: [topicInfo(CHANGELOG)] });
const LOST_CHANGELOG = `A changelog was deleted with the state in it (${CHANGELOG}). Keep the state directories, which may hold the only copy. If you need that state, save them before the application runs again. To process the input again, reset the application (docs/application-changes.md#resetting-an-application). To continue without what is lost, run "headgate groups accept-loss g --topic ${CHANGELOG}".`;
const REFUSED = `STREAMS_INVALID_TOPOLOGY: ${LOST_CHANGELOG}`;
const STOPPED = ['INCORRECTLY_PARTITIONED_TOPICS'];

function running(...members: string[]): GuardedGroup {
  const group = new GuardedGroup();
  group.run(APP, ...members);
  group.coordinator.createdTopics.length = 0;
  return group;
}

function stopped(readTopics: string[] = []): GuardedGroup {
  const group = running('A');
  group.stop(readTopics);
  return group;
}

describe('A lost topic', () => {
  describe('in a running group', () => {
    for (const [fate, happen] of [
      ['deleted', 'delete'],
      ['created again', 'create'],
    ] as const) {
      it(`stops the members and refuses joins if a changelog is ${fate}`, () => {
        const group = running('A');
        group[happen](CHANGELOG);
        const response = group.heartbeat('A');
        expect(response?.statuses).to.deep.equal([{ status: STOPPED[0], detail: LOST_CHANGELOG }]);
        expect(response?.activeTasks).to.deep.equal([]);
        expect(group.start('B', APP)).to.equal(REFUSED);
        expect(group.coordinator.createdTopics).to.deep.equal([]);
      });
    }

    it('is not created for a topology update', () => {
      const group = running('A');
      group.directMembers.add('B');
      group.delete(CHANGELOG);
      expect(group.start('B', { ...APP, epoch: 1 })).to.include('whether its members still run');
      group.heartbeat('A');
      expect(group.start('B', { ...APP, epoch: 1 })).to.equal(REFUSED);
      expect(group.coordinator.createdTopics).to.deep.equal([]);
    });

    it('changes nothing until the loss is confirmed', () => {
      const group = running('A');
      const topicId = group.ids.get(CHANGELOG);
      const { length } = group.coordinator.log;
      group.coordinator.failOver();
      group.isConfirmed = false;
      group.delete(CHANGELOG);
      expect(group.heartbeat('A')?.error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      expect(group.start('B', APP)).to.match(/^COORDINATOR_LOAD_IN_PROGRESS/);
      group.create(CHANGELOG, topicId);
      expect(statusesOf(group.heartbeat('A'))).to.deep.equal([]);
      expect(group.coordinator.log.slice(length)).to.deep.equal([]);
    });

    it('continues once the loss is accepted, and notices the next one', () => {
      const group = running('A');
      group.create(CHANGELOG);
      group.heartbeat('A');
      group.acceptLoss([CHANGELOG]);
      group.settle('A');
      expect(group.coordinator.entry.group?.state).to.equal('Stable');
      group.create(CHANGELOG);
      expect(statusesOf(group.heartbeat('A'))).to.deep.equal(STOPPED);
    });

    it('is created again if the brokers report no ids, or under the profile kafka', () => {
      const withoutIds = new GuardedGroup();
      withoutIds.create(CHANGELOG, UNKNOWN_TOPIC_ID);
      for (const group of [withoutIds, new GuardedGroup('kafka')]) {
        group.run(APP, 'A');
        group.delete(CHANGELOG);
        expect(statusesOf(group.heartbeat('A'))).to.deep.equal(['MISSING_INTERNAL_TOPICS']);
      }
    });

    it('lets a join wait after a load until a member is heard, or all have expired', () => {
      const [heard, expired] = [running('A'), running('A')];
      for (const group of [heard, expired]) {
        group.coordinator.failOver();
        group.delete(CHANGELOG);
        expect(group.start('B', APP)).to.match(/^COORDINATOR_LOAD_IN_PROGRESS/);
      }
      heard.heartbeat('A');
      expired.advance(46_000, 'silent');
      expect([heard.start('B', APP), expired.start('B', APP)]).to.deep.equal([REFUSED, null]);
    });

    it('stays lost if the stopped members expire under another coordinator', () => {
      const group = running('A');
      group.delete(CHANGELOG);
      group.heartbeat('A');
      group.coordinator.failOver();
      group.advance(46_000, 'silent');
      expect(group.start('B', APP)).to.equal(REFUSED);
      group.offsets.set('a', 2n);
      expect(group.start('B', APP)).to.equal(null);
    });
  });

  describe('that is an input', () => {
    it('stops the group at the next heartbeat of a member that has its tasks', () => {
      const group = running('A');
      group.create('a');
      expect(group.start('B', APP)).to.equal(null);
      expect(group.heartbeat('A')?.statuses[0]?.detail).to.equal(
        'An input was deleted and created again while the application read it, so its first records may have been skipped (a). To read the new topic from its start, stop all instances and run "headgate groups reset-offsets g --topic a --to-earliest --execute". To continue without what is lost, run "headgate groups accept-loss g --topic a".',
      );
    });

    it('does not stop the group for a second reader once the loss has been accepted', () => {
      const group = running('A', 'B');
      group.create('a');
      expect(statusesOf(group.heartbeat('A'))).to.deep.equal(STOPPED);
      group.acceptLoss(['a']);
      expect(statusesOf(group.heartbeat('B'))).to.deep.equal([]);
    });

    it('stays lost until a reset, although every input has a new id and no offset', () => {
      const group = running('A');
      for (const name of ['a', 'b']) group.create(name);
      group.heartbeat('A');
      group.stop();
      for (const name of ['a', 'b']) group.create(name);
      expect(group.start('B', APP)).to.contain('accept-loss g --topic a --topic b');
      group.resetThroughHeadgate();
      group.run(APP, 'B');
      expect(group.coordinator.entry.group?.state).to.equal('Stable');
    });

    const harmless: Record<string, (group: GuardedGroup) => void> = {
      'has crashed': (group) => group.advance(46_000, 'told', 'B'),
      'joins again': (group) => group.start('A', APP),
      'has left': (group) => group.leave('A'),
    };
    for (const [fate, happen] of Object.entries(harmless)) {
      it(`stops nothing if its reader ${fate}`, () => {
        const group = running('A');
        group.create('a');
        group.start('B', APP);
        happen(group);
        group.settle(...(group.coordinator.entry.group?.members.keys() ?? []));
        expect(group.coordinator.entry.group?.state).to.equal('Stable');
      });
    }

    it('stops nothing if the tasks were revoked while it was missing', () => {
      const group = running('A');
      group.delete('a');
      group.settle('A');
      group.create('a');
      group.settle('A');
      expect(group.coordinator.entry.group?.state).to.equal('Stable');
    });
  });

  describe('in an empty group', () => {
    const accidents: Record<string, (group: GuardedGroup) => void> = {
      'nothing else has changed': () => {},
      'one of two inputs is new': (group) => group.create('a'),
      'Headgate has failed over': (group) => group.coordinator.failOver(),
      'the loss of another topic was accepted': (group) => group.acceptLoss([REPARTITION]),
      'the acceptance was a dry run': (group) => group.acceptLoss([CHANGELOG], false),
      'the acceptance has expired': (group) => {
        group.acceptLoss([CHANGELOG]);
        group.coordinator.advance(7 * 86_400_000);
      },
      'the group has run since its reset': (group) => {
        group.resetThroughHeadgate();
        group.run(APP, 'A');
        group.stop();
      },
    };
    for (const [circumstance, happen] of Object.entries(accidents)) {
      it(`refuses a join if ${circumstance}`, () => {
        const group = stopped();
        happen(group);
        group.delete(CHANGELOG);
        expect([group.start('B', APP), group.start('B', APP)]).to.deep.equal([REFUSED, REFUSED]);
        expect(group.coordinator.createdTopics).to.deep.equal([]);
      });
    }

    const intentions: Record<string, (group: GuardedGroup) => void> = {
      'a reset through Headgate that changes no offset': (group) => group.resetThroughHeadgate(),
      'a rewind on the brokers': (group) => group.offsets.set('a', 2n),
      'the deletion of offsets on the brokers': (group) => group.offsets.delete('b'),
      'the creation of every input again': (group) => ['a', 'b'].map((name) => group.create(name)),
      'the acceptance of the loss': (group) => group.acceptLoss([CHANGELOG]),
    };
    for (const [intention, happen] of Object.entries(intentions)) {
      for (const wasRefused of [false, true]) {
        it(`is created again after ${wasRefused ? 'a refusal and ' : ''}${intention}`, () => {
          const group = stopped();
          group.delete(CHANGELOG);
          if (wasRefused) group.start('B', APP);
          happen(group);
          group.run(APP, 'B');
          expect(group.coordinator.createdTopics).to.deep.equal([`${CHANGELOG}:2`]);
          group.delete(CHANGELOG);
          expect(statusesOf(group.heartbeat('B'))).to.deep.equal(STOPPED);
        });
      }
    }

    it('lets a join wait for the present offsets', () => {
      const group = stopped();
      group.delete(CHANGELOG);
      expect(group.start('B', APP, { evidence: {} })).to.match(/^COORDINATOR_LOAD_IN_PROGRESS/);
    });

    it('creates a repartition topic again only if it had no unread record', () => {
      const errors = [stopped([REPARTITION]), stopped()].map((group) => {
        group.delete(REPARTITION);
        return group.start('B', APP);
      });
      expect(errors[0]).to.equal(null);
      expect(errors[1]).to.contain(`may have had unread records (${REPARTITION})`);
    });

    it('guards a repartition topic again once the group runs, although it was read at the stop', () => {
      const group = stopped([REPARTITION]);
      group.run(APP, 'B');
      group.delete(REPARTITION);
      expect(statusesOf(group.heartbeat('B'))).to.deep.equal(STOPPED);
    });

    it('is forgotten once the topology has dropped it', () => {
      const group = stopped();
      group.delete(CHANGELOG);
      group.run(topology(reader, counter), 'B');
      group.stop();
      expect(group.start('C', APP)).to.equal(null);
    });
  });

  it('cannot be accepted for an unknown group or topic', () => {
    const { outcome, records } = stopped().acceptLoss([CHANGELOG, 'other']);
    expect([outcome.kind, records]).to.deep.equal(['unknownTopic', []]);
    expect(new GuardedGroup().acceptLoss([CHANGELOG]).outcome.kind).to.equal('unknownGroup');
  });
});
