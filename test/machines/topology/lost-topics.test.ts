import { expect } from 'chai';
import { REJOINS_ENDED } from '../../../machines/model/known-topics.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { statusesOf } from '../../support/machines/group-fixture.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const CHANGELOG = 'g-counts-changelog';
const REPARTITION = 'g-keys-repartition';
const reader = subtopology('0', { sourceTopics: ['a', 'b'], repartitionSinkTopics: [REPARTITION] });
const counter = subtopology('1', { repartitionSourceTopics: [topicInfo(REPARTITION)] });
const APP = topology(reader, { ...counter, stateChangelogTopics: [topicInfo(CHANGELOG)] });
const LOST_CHANGELOG = `A changelog was deleted with the state in it (${CHANGELOG}). Keep the state directories, which may hold the only copy. If you need that state, save them before the application runs again. To process the input again, reset the application (docs/application-changes.md#resetting-an-application). To continue without what is lost, run "headgate groups accept-loss g".`;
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

/** Sets every offset to the value that it has. */
function resetAll(group: GuardedGroup): void {
  for (const name of ['a', 'b']) group.reset(name);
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
      expect([heard.start('B', APP), expired.start('B', APP)]).to.deep.equal([REFUSED, REFUSED]);
    });

    it('stays lost if the stopped members expire under another coordinator', () => {
      const group = running('A');
      group.delete(CHANGELOG);
      group.heartbeat('A');
      group.coordinator.failOver();
      group.advance(46_000, 'silent');
      expect(group.start('B', APP)).to.equal(REFUSED);
      group.reset('a', 2n);
      expect(group.start('B', APP)).to.equal(null);
    });
  });

  describe('that is an input', () => {
    it('stops the group at the next heartbeat of a member that has its tasks', () => {
      const group = running('A');
      group.create('a');
      expect(group.start('B', APP)).to.equal(null);
      expect(group.heartbeat('A')?.statuses[0]?.detail).to.equal(
        'An input was deleted and created again while the application read it, so its first records may have been skipped (a). To read the new topic from its start, stop all instances and run "headgate groups reset-offsets g --topic a --to-earliest --execute". To continue without what is lost, run "headgate groups accept-loss g".',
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
      expect(group.start('B', APP)).to.contain('reset-offsets g --topic a --topic b --to');
      resetAll(group);
      group.run(APP, 'B');
      expect(group.coordinator.entry.group?.state).to.equal('Stable');
    });

    it('is excused once a tool has set all its offsets, although the other input continues', () => {
      const group = running('A');
      group.create('a');
      group.heartbeat('A');
      group.stop();
      const isRefused = () => group.start('B', APP)?.includes('reset-offsets g --topic a --to');
      group.reset('b', 0n);
      expect(isRefused()).to.equal(true);
      group.commit('b');
      group.skip('a');
      expect(isRefused()).to.equal(true);
      group.reset('a', 0n);
      group.run(APP, 'B');
      expect(group.coordinator.entry.group?.state).to.equal('Stable');
    });

    it('stops nothing if it has never had a record, and is guarded under its new id', () => {
      const group = running('A');
      group.unwrittenIds.add(group.ids.get('a'));
      group.create('a');
      expect(statusesOf(group.heartbeat('A'))).to.deep.equal([]);
      group.create('a');
      expect(statusesOf(group.heartbeat('A'))).to.deep.equal(STOPPED);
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
      'a record was skipped': (group) => group.skip('a'),
      'the application has run elsewhere': (group) => group.commit('a', 'b'),
      'a reset of one input has changed no offset': (group) => group.reset('a'),
      'the offsets of one input were deleted': (group) => group.offsets.delete('b'),
      'only the repartition topic was reset': (group) => group.reset(REPARTITION, 0n),
      'a tool has set the offsets of an input that is new': (group) => {
        group.create('a');
        group.reset('a', 0n);
      },
      'a tool has set the offsets of an input that had none': (group) => {
        group.run(APP, 'A');
        group.offsets.delete('b');
        group.stop();
        group.reset('b', 0n);
      },
      'the group has run since its reset': (group) => {
        resetAll(group);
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
      'a reset of all inputs that changes no offset': resetAll,
      'a rewind of one input': (group) => group.reset('a', 2n),
      'the deletion of all offsets': (group) => group.offsets.clear(),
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

    it('counts the matches of a pattern as inputs, but no repartition topic', () => {
      const byPattern = { ...reader, sourceTopics: [], sourceTopicRegex: ['a.*'] };
      const app = topology(byPattern, ...APP.subtopologies.slice(1));
      const group = new GuardedGroup();
      group.create('a1');
      group.run(app, 'A');
      group.commit('a1', REPARTITION);
      group.stop();
      group.delete(CHANGELOG);
      expect(group.start('B', app)).to.equal(REFUSED);
      group.reset('a1');
      expect(group.start('B', app)).to.equal(null);
    });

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

  describe('without a reset', () => {
    const circumstances: Record<string, () => GuardedGroup> = {
      'an unknown stop': () => {
        const group = running('A');
        group.leave('A');
        return group;
      },
      'a skip': () => {
        const group = stopped();
        group.skip('a');
        return group;
      },
      'a run elsewhere': () => {
        const group = stopped();
        group.commit('a');
        return group;
      },
    };
    for (const [circumstance, prepare] of Object.entries(circumstances)) {
      it(`is excused by ${circumstance}, unless it is a missing changelog or marked as lost`, () => {
        const [replaced, repartition, missing] = [prepare(), prepare(), prepare()];
        replaced.create(CHANGELOG);
        repartition.delete(REPARTITION);
        missing.delete(CHANGELOG);
        const errors = [replaced, repartition, missing].map((group) => group.start('B', APP));
        expect(errors).to.deep.equal([null, null, REFUSED]);
        missing.create(CHANGELOG);
        missing.commit('b');
        expect(missing.start('B', APP)).to.equal(REFUSED);
      });
    }

    it('is not excused under a new id if no offset has changed', () => {
      const group = stopped();
      group.create(CHANGELOG);
      expect(group.start('B', APP)).to.equal(REFUSED);
    });
  });

  it("is excused after an unknown stop by one input that has only a tool's commits", () => {
    const errors = (['reset', 'skip'] as const).map((tool) => {
      const group = running('A');
      group.leave('A');
      group.delete(CHANGELOG);
      group[tool]('a');
      return group.start('B', APP);
    });
    expect(errors).to.deep.equal([null, REFUSED]);
  });

  it('is accepted by one short command, together with many others', () => {
    const names = Array.from({ length: 12 }, (_, index) => `g-store${index}-changelog`);
    const stateChangelogTopics = names.map((name) => topicInfo(name));
    const app = topology(subtopology('0', { sourceTopics: ['a'], stateChangelogTopics }));
    const group = new GuardedGroup();
    group.run(app, 'A');
    group.stop();
    for (const name of names) group.delete(name);
    expect(group.start('B', app)).to.match(/run "headgate groups accept-loss g"\.$/);
    group.coordinator.failOver();
    expect(group.acceptLoss().outcome).to.have.property('losses').with.length(names.length);
    group.run(app, 'B');
    expect(group.coordinator.entry.group?.state).to.equal('Stable');
  });

  it('is described in a string that Kafka can read, however many inputs are lost', () => {
    const sourceTopics = Array.from({ length: 150 }, (_, index) => `${index}`.padEnd(249, 'x'));
    const app = topology(subtopology('0', { sourceTopics }));
    const group = new GuardedGroup();
    group.run(app, 'A');
    for (const name of sourceTopics) group.create(name);
    const detail = group.heartbeat('A')?.statuses[0]?.detail;
    expect(detail).to.match(/run "headgate groups accept-loss g"\.$/);
    expect(detail).to.have.length.below(2 ** 15);
  });

  it('cannot be accepted for an unknown group or topic', () => {
    const { outcome, records } = stopped().acceptLoss([CHANGELOG, 'other']);
    expect([outcome.kind, records]).to.deep.equal(['unknownTopic', []]);
    expect(new GuardedGroup().acceptLoss([CHANGELOG]).outcome.kind).to.equal('unknownGroup');
  });
});

describe('A group that is not stored', () => {
  const TWO_STORES = topology(reader, {
    ...counter,
    stateChangelogTopics: [topicInfo(CHANGELOG), topicInfo('g-sums-changelog')],
  });
  function migrating(): GuardedGroup {
    const group = new GuardedGroup();
    for (const name of ['a', 'b']) group.create(name);
    group.commit('a', 'b');
    return group;
  }

  it('is refused if it has only its own commits and no changelog, and nothing is stored', () => {
    const group = migrating();
    expect(group.start('A', TWO_STORES)).to.match(
      /^STREAMS_INVALID_TOPOLOGY: .*none of its changelogs exists.* run "headgate groups reset-offsets g --all-topics --to-current --execute"\.$/,
    );
    const { log, createdTopics, existingEntry } = group.coordinator;
    expect([log, createdTopics, existingEntry]).to.deep.equal([[], [], undefined]);
    resetAll(group);
    group.run(TWO_STORES, 'A');
    expect(group.coordinator.entry.group?.state).to.equal('Stable');
  });

  const healthy: Record<string, (group: GuardedGroup) => void> = {
    'has no commits': (group) => group.offsets.clear(),
    "has a tool's commit": (group) => group.skip('b'),
    'has one of its changelogs': (group) => group.create(CHANGELOG),
  };
  for (const [circumstance, happen] of Object.entries(healthy)) {
    it(`starts if it ${circumstance}`, () => {
      const group = migrating();
      happen(group);
      expect(group.start('A', TWO_STORES)).to.equal(null);
    });
  }

  it('starts if it has no internal changelog', () => {
    const table = topology({ ...reader, stateChangelogTopics: [topicInfo('a')] }, counter);
    expect(migrating().start('A', table)).to.equal(null);
  });
});

describe('The time of the last rejoin', () => {
  const timeOf = ({ coordinator }: GuardedGroup) =>
    coordinator.entry.group?.knownTopics.rejoinedAtMs;
  const epochOf = ({ coordinator }: GuardedGroup) => coordinator.entry.group?.groupEpoch ?? -1;

  it('is set by the stop and by each rejoin, and survives a failover', () => {
    const group = stopped();
    const stoppedAtMs = group.coordinator.nowMs;
    expect(timeOf(group)).to.equal(stoppedAtMs);
    group.coordinator.advance(5_000);
    group.rejoin({ groupEpoch: epochOf(group), outcome: 'rejoined' });
    group.coordinator.failOver();
    expect(timeOf(group)).to.equal(stoppedAtMs + 5_000);
  });

  it('marks the end of the rejoins until the next run', () => {
    const group = stopped();
    const { because } = group.rejoin({ groupEpoch: epochOf(group), outcome: 'ended' });
    expect(because.join()).to.include('no longer keeps its offsets');
    expect(timeOf(group)).to.equal(REJOINS_ENDED);
    group.run(APP, 'B');
    expect(timeOf(group)).to.equal(null);
    group.stop();
    expect(timeOf(group)).to.equal(group.coordinator.nowMs);
  });

  it('is not stored for a group that runs, has run since, or is gone', () => {
    const group = stopped();
    const recordsAt = (groupEpoch: number) =>
      group.rejoin({ groupEpoch, outcome: 'ended' }).records;
    const formerEpoch = epochOf(group);
    group.run(APP, 'B');
    expect(recordsAt(epochOf(group))).to.deep.equal([]);
    group.stop();
    expect(recordsAt(formerEpoch)).to.deep.equal([]);
    const lastEpoch = epochOf(group);
    group.deleteGroup();
    expect(recordsAt(lastEpoch)).to.deep.equal([]);
  });
});
