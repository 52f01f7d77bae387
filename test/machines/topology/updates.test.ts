import { expect } from 'chai';
import { validateCommit } from '../../../machines/admin/offsets.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { decideDeniedUpdate } from '../../../machines/topology/guard-update.ts';
import { subtopologiesWithOtherChangelogs } from '../../../machines/topology/stale-members.ts';
import { activeOf, errorOf } from '../../support/machines/group-fixture.ts';
import { subtopology, topicInfo } from '../../support/machines/topology-samples.ts';
import {
  IN,
  IN2,
  type Part,
  reads,
  repartitions,
  STATIC,
  stores,
  UpdateFixture,
} from '../../support/machines/update-fixture.ts';
import { refineToText } from '../../support/warmup/refiner.ts';
import { commitOf } from '../admin/offset-samples.ts';

const LAG_FIRST =
  'Otherwise, stop the input, wait until "headgate groups lag" says that the application is idle, and stop all instances before you start this version';
const generated = (index: number) => `app-STATE-STORE-000000000${index}-changelog`;

describe('a topology update', () => {
  for (const [change, before, after] of [
    ['an appended subtopology', [IN], [IN, IN2]],
    ['a removed last subtopology', [IN, IN2], [IN]],
    ['an added input', [IN], [reads('in', 'in2')]],
    ['an added store', [stores(IN, 'log')], [stores(IN, 'log', 'log2')]],
    ['an added repartition topic', [IN], repartitions('r1')],
    ['no change', [IN], [IN]],
  ] as [string, Part[], Part[]][]) {
    it(`is adopted with ${change}`, () => {
      const fixture = new UpdateFixture(...before);
      expect(errorOf(fixture.joinWith('B', 1, after))).to.equal('NONE');
      expect(fixture.coordinator.entry.group?.topology?.epoch).to.equal(1);
    });
  }

  for (const [before, after, conflict, remedy = 'declare new parts last'] of [
    [[IN], [IN2, IN], 'input topic "in" passes from subtopology "0" to "1"'],
    [
      [stores(IN, 'log'), IN2],
      [IN, stores(IN2, 'log')],
      'changelog topic "log" passes from subtopology "0" to "1"',
    ],
    [
      [{ sourceTopicRegex: ['in2.*'] }],
      [IN, { sourceTopicRegex: ['in2.*'] }],
      'input pattern "in2.*" passes from subtopology "0" to "1"',
    ],
    [repartitions('r1'), repartitions('r2'), 'it drops a repartition topic', LAG_FIRST],
    [repartitions('r1'), [IN, IN2], 'it drops a repartition topic', LAG_FIRST],
    [
      [...repartitions('r1'), IN2],
      [...repartitions('r1'), { ...IN2, repartitionSinkTopics: ['r1'] }],
      'repartition sink topic "r1" is added to subtopology "2", but both versions use it',
    ],
    [
      [stores(IN, 'log'), stores(IN2, 'log')],
      [IN, stores(IN2, 'log', 'log2')],
      'changelog topic "log" is removed from subtopology "0", but both versions use it',
    ],
    [
      [IN],
      [{ ...IN, repartitionSinkTopics: ['r1'] }],
      'no subtopology reads the new repartition topic "r1"',
      'Add its reader',
    ],
    [
      [{ sourceTopicRegex: ['in.*'] }],
      [{ sourceTopicRegex: ['in.*'] }, IN2],
      'subtopology "1" changes its topics, which a pattern of subtopology "0" may match',
      'keep the topics and patterns of all others',
    ],
    [
      [stores(IN, generated(1))],
      [stores(IN, generated(2))],
      `the generated name of changelog topic "${generated(2)}" has shifted`,
      'Give the store its former generated name',
    ],
  ] as [Part[], Part[], string, string?][]) {
    it(`is rejected and journaled once if ${conflict}`, () => {
      const fixture = new UpdateFixture(...before);
      const { group } = fixture.coordinator.entry;
      fixture.joinWith('C', 1, after);
      const response = fixture.joinWith('B', 1, after);
      expect(response?.error).to.equal('STREAMS_INVALID_TOPOLOGY');
      expect(response?.errorMessage).to.include(conflict).and.include(remedy);
      expect(fixture.coordinator.entry.group).to.deep.equal(group);
      expect(fixture.journal).to.have.length(1);
      expect(fixture.journal[0]).to.include(conflict).and.include(' was added');
    });
  }

  it('is compared with the topology of a stale member, until that has gone', () => {
    const fixture = new UpdateFixture(IN, IN2);
    fixture.joinWith('B', 1, [IN]);
    fixture.coordinator.failOver();
    expect(fixture.joinWith('C', 2, [reads('in', 'in2')])?.errorMessage).to.include(
      'compared with topology epoch 0, input topic "in2" passes',
    );
    fixture.leave('A');
    expect(errorOf(fixture.joinWith('C', 2, [reads('in', 'in2')]))).to.equal('NONE');
  });

  it('may only remove parts while the topology of a running member is not stored', () => {
    const fixture = new UpdateFixture(IN);
    fixture.joinWith('B', 1, [IN, IN2]);
    fixture.forgetOtherTopologies();
    expect(fixture.joinWith('C', 2, [stores(IN, 'log'), IN2])?.errorMessage).to.include(
      'subtopology "0" gains the changelog topic "log", and the coordinator no longer knows the topology of epoch 0. Replace the members of epoch 0',
    );
    expect(errorOf(fixture.joinWith('C', 2, [IN]))).to.equal('NONE');
  });

  it('journals its differences and the topics that it abandons', () => {
    const fixture = new UpdateFixture(
      { ...stores(IN, 'log'), repartitionSinkTopics: ['r1'] },
      { repartitionSourceTopics: [topicInfo('r1')] },
    );
    fixture.leave('A');
    fixture.journal.length = 0;
    fixture.joinWith('B', 1, [IN]);
    expect(fixture.journal.slice(0, 3)).to.deep.equal([
      'Compared with topology epoch 0, repartition sink topic "r1" of subtopology "0" was removed, changelog topic "log" of subtopology "0" was removed, subtopology "1" was removed',
      'The topology abandons the changelog topic log: that state is no longer used',
      'The topology abandons the repartition topic r1: unread records remain unprocessed',
    ]);
  });

  describe('that does not fit the partition counts', () => {
    const sized = (name: string, partitions: number): Part[] => [
      { ...IN, repartitionSinkTopics: [name] },
      { repartitionSourceTopics: [{ ...topicInfo(name), partitions }] },
    ];

    for (const isReady of [true, false]) {
      it(`is rejected for every client in a group that is ${isReady ? 'ready' : 'not ready'}`, () => {
        const fixture = new UpdateFixture(...sized('r1', 2), isReady ? IN2 : reads('late'));
        fixture.directMembers.add('B');
        for (const name of ['B', 'C']) {
          const response = fixture.joinWith(name, 1, sized('r1', 4));
          expect(response?.error).to.equal('STREAMS_INVALID_TOPOLOGY');
          expect(response?.errorMessage).to.include(
            'Internal topic r1 has 2 partitions, expected 4. Do not change a topic that is in use.',
          );
        }
        expect(fixture.epoch).to.equal(0);
      });
    }

    it('is told to delete an internal topic only if no member uses it', () => {
      const fixture = new UpdateFixture(IN);
      expect(fixture.joinWith('B', 1, sized('r1', 4))?.errorMessage).to.include(
        'No running member uses r1. Choose another name for each, or delete',
      );
      fixture.coordinator.setTopic('r1', 0);
      expect(errorOf(fixture.joinWith('B', 1, sized('r1', 4)))).to.equal('NONE');
    });
  });

  describe('in direct mode', () => {
    function waiting(...parts: Part[]) {
      const fixture = new UpdateFixture(IN);
      fixture.directMembers.add('B');
      const retry = () => fixture.joinWith('B', 1, parts);
      return { fixture, coordinator: fixture.coordinator, retry };
    }

    it('waits for a source topic without a change to the group, also after a failover', () => {
      const { fixture, coordinator, retry } = waiting(IN, reads('late'));
      const records = coordinator.log.length;
      retry();
      expect(retry()).to.include({
        error: 'COORDINATOR_LOAD_IN_PROGRESS',
        errorMessage: 'The update to topology epoch 1 is waiting: Source topics are missing: late',
      });
      expect(fixture.journal).to.deep.equal([
        'The update to topology epoch 1 is waiting: Source topics are missing: late. Compared with topology epoch 0, subtopology "1" was added',
      ]);
      coordinator.failOver();
      expect(errorOf(retry())).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      expect(coordinator.log).to.have.length(records);
      coordinator.setTopic('late', 2);
      expect(errorOf(retry())).to.equal('NONE');
      expect(coordinator.entry.transient.updates.waiting).to.equal(undefined);
    });

    it('creates its internal topics first, and reports a failure', () => {
      const { coordinator, retry } = waiting(stores(IN, 'new-log'));
      coordinator.creationFailures = 'creation failed';
      expect(retry()?.errorMessage).to.match(
        /Internal topics are missing: new-log; creation failed$/,
      );
      expect(coordinator.createdTopics).to.deep.equal(['new-log:2']);
      expect(retry()?.missingTopicsOfUpdate?.map(({ name }) => name)).to.deep.equal(['new-log']);
    });

    it('is told to stop all instances for a prepended pipeline, and what follows that', () => {
      const fixture = new UpdateFixture(stores(IN, generated(1)));
      const prepended = [stores(IN2, generated(1)), stores(IN, generated(5))];
      fixture.directMembers.add('B');
      for (const [name, epoch] of [
        ['B', 0],
        ['B', 1],
        ['C', 0],
      ] as const)
        expect(fixture.joinWith(name, epoch, prepended)?.errorMessage).to.match(
          /stop all instances/i,
        );
      fixture.leave('A');
      fixture.coordinator.behaviour = resolveBehaviour('kip', { emptyGroupAdoptsTopology: false });
      expect(fixture.joinWith('B', 0, prepended)?.errorMessage).to.include('Set topology.epoch=1');
      expect(errorOf(fixture.joinWith('B', 1, prepended))).to.equal('NONE');
    });

    it('stops waiting if a topic is created with a partition count that does not fit', () => {
      const { coordinator, retry } = waiting(stores(reads('in', 'wide'), 'log'));
      expect(errorOf(retry())).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      coordinator.setTopic('wide', 3);
      expect(errorOf(retry())).to.equal('STREAMS_INVALID_TOPOLOGY');
      expect(coordinator.entry.transient.updates.waiting).to.equal(undefined);
    });

    it('is not told to set the next epoch for a change that would be rejected with it', () => {
      const fixture = new UpdateFixture(stores(IN, generated(1)));
      fixture.directMembers.add('B');
      for (const name of ['B', 'C']) {
        expect(fixture.joinWith(name, 0, [stores(IN, generated(2))])?.errorMessage)
          .to.include('Give the store its former generated name')
          .and.not.match(/topology\.epoch|stop all/i);
      }
    });

    it('waits for the right to describe a topic only if it updates a running group', () => {
      const { fixture, coordinator } = waiting();
      const records = coordinator.log.length;
      const deny = (epoch: number) => {
        const topology = { epoch, subtopologies: [subtopology('0', IN2), subtopology('1', IN)] };
        const request = { memberId: 'B', topology } as unknown as HeartbeatRequest;
        const { existingEntry } = coordinator;
        const decision = decideDeniedUpdate(existingEntry, request, 'No', coordinator.context());
        return coordinator.execute(decision);
      };
      expect(deny(1).because.join()).to.match(/^The update to topology epoch 1 is waiting: No\./);
      expect(coordinator.entry.transient.updates.waiting).to.include({ detail: 'No' });
      expect(coordinator.log).to.have.length(records);
      expect(() => deny(2))
        .to.throw()
        .with.property('error', 'TOPIC_AUTHORIZATION_FAILED');
      fixture.leave('A');
      expect(() => deny(1))
        .to.throw()
        .with.property('error', 'TOPIC_AUTHORIZATION_FAILED');
    });

    it('waits for a match of its pattern', () => {
      const { coordinator, retry } = waiting(IN, { sourceTopicRegex: ['late.*'] });
      expect(retry()?.errorMessage).to.match(/missing: pattern late/);
      coordinator.setTopic('later', 2);
      expect(errorOf(retry())).to.equal('NONE');
    });

    it('does not wait in a group that is not ready', () => {
      const { fixture, coordinator, retry } = waiting(reads('late'));
      coordinator.setTopic('in', 0);
      fixture.heartbeat('A');
      expect(errorOf(retry())).to.equal('NONE');
    });

    for (const [epoch, parts, advice] of [
      [
        0,
        [IN],
        'To undo the update, stop every instance with a higher epoch, or deploy the old code with topology.epoch=2.',
      ],
      [0, [IN, IN2], 'Set topology.epoch=1, because'],
      [5, [IN, IN2], 'Set topology.epoch=1, because'],
      [1, [IN], 'Set topology.epoch=2 to roll'],
      [5, [IN], 'Set topology.epoch=2 to roll'],
    ] as [number, Part[], string][]) {
      it(`answers epoch ${epoch} with "${advice}"`, () => {
        const { fixture } = waiting();
        fixture.joinWith('C', 1, [IN, IN2]);
        expect(fixture.joinWith('B', epoch, parts)?.errorMessage).to.include(advice);
        expect(fixture.joinWith('D', epoch, parts)?.errorMessage).not.to.include('topology.epoch');
      });
    }
  });

  describe('of an empty group', () => {
    function emptied(): UpdateFixture {
      const fixture = new UpdateFixture();
      fixture.joinWith('A', 3, [{ sourceTopicRegex: ['in2.*'] }]);
      fixture.leave('A');
      return fixture;
    }

    for (const epoch of [0, 7]) {
      it(`accepts epoch ${epoch}`, () => {
        expect(activeOf(emptied().joinWith('B', epoch, [IN, IN2]))).to.equal('0:[0-1];1:[0-1]');
      });
    }

    it('keeps no match of a pattern for an epoch that is used again', () => {
      const fixture = emptied();
      fixture.joinWith('B', 2, [IN]);
      fixture.joinWith('C', 3, [IN, { sourceTopicRegex: ['r1.*'] }]);
      const { configured } = fixture.coordinator.entry.transient;
      expect(configured?.subtopologies.map(({ sourceTopics }) => sourceTopics)).to.deep.equal([
        ['in'],
        ['r1'],
      ]);
    });

    it('is fenced without empty.group.adopts.topology', () => {
      const fixture = emptied();
      fixture.coordinator.behaviour = resolveBehaviour('kip', { emptyGroupAdoptsTopology: false });
      expect(errorOf(fixture.joinWith('B', 0, [IN]))).to.equal('STREAMS_TOPOLOGY_FENCED');
    });
  });

  describe('by a static member', () => {
    function left(epoch: number, ...parts: Part[]): UpdateFixture {
      const fixture = new UpdateFixture();
      const { coordinator } = fixture;
      coordinator.settings = { ...coordinator.settings, assignmentIntervalMs: 1_000 };
      fixture.joinWith('A', epoch, parts, STATIC);
      fixture.leave('A', { ...STATIC, memberEpoch: -2 });
      return fixture;
    }

    it('may conflict with members that have left, and passes on only the tasks that exist', () => {
      expect(activeOf(left(0, IN, IN2).joinWith('B', 1, [IN2], STATIC))).to.equal('0:[0-1]');
    });

    it('keeps the tasks of a middle epoch that joins with its stale topology', () => {
      const fixture = new UpdateFixture(IN);
      fixture.coordinator.behaviour = resolveBehaviour('kip', { acceptStaleTopologyJoin: true });
      fixture.joinWith('C', 1, repartitions('r1'), STATIC);
      fixture.settle('A', 'C');
      fixture.joinWith('D', 2, [...repartitions('r1'), IN2]);
      fixture.leave('C', { ...STATIC, memberEpoch: -2 });
      expect(activeOf(fixture.joinWith('E', 1, repartitions('r1'), STATIC))).to.include('1:[');
    });

    it('passes on no task while the new topology is not ready', () => {
      expect(activeOf(left(0, IN).joinWith('B', 1, [stores(IN, 'new-log')], STATIC))).to.equal(
        '[]',
      );
    });

    for (const [parts, tasks] of [
      [[IN], '0:[0-1]'],
      [[IN2], '[]'],
    ] as [Part[], string][]) {
      it(`gives a successor that joins with a stale topology the tasks ${tasks}`, () => {
        const fixture = left(1, IN, IN2);
        fixture.coordinator.behaviour = resolveBehaviour('kip', { acceptStaleTopologyJoin: true });
        expect(activeOf(fixture.joinWith('B', 0, parts, STATIC))).to.equal(tasks);
      });
    }
  });
});

describe('a stale member', () => {
  it('commits a removed input with its previous member epoch, also after a failover', () => {
    const fixture = new UpdateFixture(reads('in', 'in2'));
    const { coordinator } = fixture;
    const { epoch: memberEpoch } = fixture.member('A');
    fixture.joinWith('B', 1, [IN]);
    fixture.settle('A', 'B');
    const errors = (profile: 'kip' | 'kafka' = 'kip') => {
      const { topics, coordinator: settings } = coordinator.context();
      const behaviour = resolveBehaviour(profile);
      return [0, 1].map((partition) => {
        const request = commitOf({ in2: [partition] }, { memberId: 'A', memberEpoch });
        const response = validateCommit(coordinator.entry, request, topics, settings, behaviour);
        return response.topics[0]?.partitions[0]?.error;
      });
    };
    expect(fixture.describe()[1]).to.equal('A 3 0:[0]|[]');
    expect(errors()).to.deep.equal(['NONE', 'STALE_MEMBER_EPOCH']);
    expect(errors('kafka')).to.deep.equal(['STALE_MEMBER_EPOCH', 'STALE_MEMBER_EPOCH']);
    coordinator.failOver();
    expect(errors()).to.deep.equal(['NONE', 'STALE_MEMBER_EPOCH']);
    fixture.forgetOtherTopologies();
    expect(errors()).to.deep.equal(['NONE', 'STALE_MEMBER_EPOCH']);
  });

  it('has other offset sums where its changelogs differ, and everywhere if its topology is not stored', () => {
    const fixture = new UpdateFixture(stores(IN, 'log'), IN2);
    fixture.joinWith('B', 1, [stores(IN, 'log'), stores(IN2, 'log2')]);
    const differing = (name: string) => {
      const { group = expect.fail() } = fixture.coordinator.entry;
      const ids = subtopologiesWithOtherChangelogs(group, group.members.get(name) ?? expect.fail());
      return ids && [...ids];
    };
    expect([differing('A'), differing('B')]).to.deep.equal([['1'], undefined]);
    fixture.forgetOtherTopologies();
    expect(differing('A')).to.deep.equal(['0', '1']);
  });

  describe('with other offset sums', () => {
    const stale = { acceptsNewTasks: false, otherChangelogs: new Set(['0']) };
    const end = 50_000n;
    const options = {
      usesPlacementRules: true,
      measuredEndOf: () => ({ measuredAtMs: 0, end, size: end, emptiedEnds: [] }),
    };

    it('takes over a task if its standby has reached its own end offset', () => {
      const members = {
        A: { ...stale, has: '[]|0:[0]', target: '[]|0:[0]', reports: '0_0:9000/9000' },
        B: { target: '0:[0]', has: '[]|0:[0]', reports: '0_0:20000/50000' },
      };
      expect(refineToText(members, options).slices['A']).to.equal('0:[0]|[]|[]');
    });

    it('does not keep a task that it is restoring because its sum is larger', () => {
      const members = {
        A: { ...stale, has: '0:[0]', reports: '0_0:45000/90000' },
        B: { target: '0:[0]', has: '[]|0:[0]', reports: '0_0:30000/50000' },
      };
      expect(refineToText(members, options).slices['B']).to.equal('0:[0]|[]|[]');
    });
  });
});
