import { expect } from 'chai';
import { KNOWN_TOPICS_MAX } from '../../../machines/model/known-topics.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { findStateRisks } from '../../../machines/topology/state-risks.ts';
import { SUBTOPOLOGIES_MAX } from '../../../machines/topology/topology-size.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const unnamed = (index: number) => `g-KSTREAM-AGGREGATE-STATE-STORE-000000000${index}-changelog`;
const [S1, S2, S5] = [unnamed(1), unnamed(2), unnamed(5)];
const joinStore = (kind: string, index: number) =>
  `g-KSTREAM-${kind}-000000000${index}-store-changelog`;
const [X, Y] = ['g-x-changelog', 'g-y-changelog'];
const [R1, R5] = ['g-KEYS-0000000001-repartition', 'g-KEYS-0000000005-repartition'];

function reads(input: string, ...changelogs: string[]): Partial<Subtopology> {
  const stateChangelogTopics = changelogs.map((name) => topicInfo(name));
  return input.endsWith('-repartition')
    ? { repartitionSourceTopics: [topicInfo(input)], stateChangelogTopics }
    : { sourceTopics: [input], stateChangelogTopics };
}
const writes = (input: string, sink: string) => ({
  ...reads(input),
  repartitionSinkTopics: [sink],
});
const app = (...parts: Partial<Subtopology>[]) =>
  topology(...parts.map((part, index) => subtopology(String(index), part)));

function stoppedAfter(old: Topology): GuardedGroup {
  const group = runningWith(old);
  group.stop();
  return group;
}

/** Joins, and returns the topics that the printed command would accept, or null if the join is accepted. */
function topicsRefused(group: GuardedGroup, name: string, next: Topology): string[] | null {
  const error = group.start(name, next);
  if (error === null) return null;
  expect(error).to.match(/^STREAMS_INVALID_TOPOLOGY: .* run "headgate groups accept-loss g"\.$/);
  const { outcome } = group.acceptLoss([], false);
  return outcome.kind === 'accepted' ? outcome.losses.map(({ topic }) => topic) : [];
}

function runningWith(old: Topology): GuardedGroup {
  const group = new GuardedGroup();
  group.run(old, 'A');
  return group;
}

/** The changes that drop a changelog and gain an internal one, and with which two versions could run together. */
const REPLACEMENTS: Record<string, [old: Topology, next: Topology, atRisk: string[]]> = {
  'gives a store its first name': [app(reads('a', S1)), app(reads('a', X)), [S1]],
  'renames a named store': [app(reads('a', X)), app(reads('a', Y)), [X]],
  'makes a join a left join': [
    app(reads('a', joinStore('JOINTHIS', 4), joinStore('JOINOTHER', 5))),
    app(
      reads('a', joinStore('JOINTHIS', 4), joinStore('OUTEROTHER', 5), joinStore('OUTERSHARED', 4)),
    ),
    [joinStore('JOINOTHER', 5)],
  ],
  'removes a store and adds an unrelated one': [
    app(reads('a', X), reads('b')),
    app(reads('a'), reads('b', Y)),
    [X],
  ],
  "switches a table's optimization off": [app(reads('a', 'a')), app(reads('a', X)), ['a']],
};

describe('A new topology in an empty group', () => {
  const refused: Record<string, [old: Topology, next: Topology, atRisk: string[]]> = {
    ...REPLACEMENTS,
    'shifts a generated name': [app(reads('a', S1)), app(reads('a', S2)), [S1]],
    'swaps two unnamed stores': [
      app(reads('a', S1), reads('b', S5)),
      app(reads('b', S1), reads('a', S5)),
      [S1, S5],
    ],
    'swaps two unnamed stores together with their repartition topics': [
      app(writes('a', R1), reads(R1, S1), writes('b', R5), reads(R5, S5)),
      app(writes('b', R1), reads(R1, S1), writes('a', R5), reads(R5, S5)),
      [S1, S5, R1, R5],
    ],
    'gives an unnamed store another input': [app(reads('a', S1)), app(reads('b', S1)), [S1]],
    'adds an unnamed store beside another': [app(reads('a', S1)), app(reads('a', S1, S5)), [S1]],
    'removes an unnamed store beside another': [app(reads('a', S1, S5)), app(reads('a', S1)), [S1]],
    "gives a repartition topic's generated name to an inserted operator": [
      app(writes('a', R1), reads(R1)),
      app(writes('b', R1), reads(R1), writes('a', R5), reads(R5)),
      [R1],
    ],
    'drops a repartition topic': [app(writes('a', R1), reads(R1)), app(reads('a')), [R1]],
  };
  for (const [change, [old, next, atRisk]] of Object.entries(refused)) {
    it(`is refused if it ${change}, until the loss is accepted, and can be rolled back`, () => {
      const group = stoppedAfter(old);
      for (const epoch of [0, 1])
        expect(topicsRefused(group, 'B', { ...next, epoch })).to.deep.equal(atRisk);
      expect(group.coordinator.entry.group?.topology).to.deep.equal(old);
      group.acceptLoss();
      group.run(next, 'B');
      group.stop();
      group.coordinator.failOver();
      expect(group.start('C', old)).to.equal(null);
    });

    it(`may start after a reset that deleted the old topics if it ${change}`, () => {
      const group = stoppedAfter(old);
      for (const name of [...group.offsets.keys()]) group.reset(name, 0n);
      for (const name of atRisk) if (name !== 'a') group.delete(name);
      expect(group.start('B', next)).to.equal(null);
    });

    it(`is refused only for topics with records at stake if it ${change}`, () => {
      const group = stoppedAfter(old);
      for (const [index, name] of atRisk.entries()) {
        expect(topicsRefused(group, 'B', next)).to.deep.equal(atRisk.slice(index));
        group.emptyTopics.add(name);
      }
      expect(group.start('B', next)).to.equal(null);
    });

    it(`is still refused after a skip if it ${change}`, () => {
      const group = stoppedAfter(old);
      group.skip('a');
      expect(topicsRefused(group, 'B', next)).to.deep.equal(atRisk);
    });
  }

  const pattern = (regex: string) => ({
    ...reads('', S1),
    sourceTopics: [],
    sourceTopicRegex: [regex],
  });
  it("may not switch a table's optimization off, although a stale changelog exists", () => {
    const group = new GuardedGroup();
    group.create(X);
    group.run(app(reads('a', 'a')), 'A');
    group.stop();
    expect(group.start('B', app(reads('a', X)))).to.include('it drops the store of a');
  });

  it("may not switch a table's optimization off at offsets that a tool has only repeated", () => {
    const group = stoppedAfter(app(reads('a', 'a')));
    group.reset('a');
    expect(topicsRefused(group, 'B', app(reads('a', X)))).to.deep.equal(['a']);
  });

  it('is refused after an unknown stop if its new repartition topic shows that it has not run', () => {
    const group = runningWith(app(writes('a', R1), reads(R1, X)));
    group.leave('A');
    const next = app(writes('b', R1), reads(R1), writes('a', R5), reads(R5, X));
    expect(topicsRefused(group, 'B', next)).to.deep.equal([R1]);
  });

  it('needs no acceptance once the old version has started again', () => {
    const group = stoppedAfter(app(reads('a', X)));
    expect(topicsRefused(group, 'B', app(reads('a', Y)))).to.deep.equal([X]);
    group.run(app(reads('a', X)), 'C');
    expect(group.acceptLoss().outcome).to.deep.equal({ kind: 'accepted', losses: [] });
  });

  it('is not accepted together with a later loss', () => {
    const group = stoppedAfter(app(writes('a', R1), reads(R1, X)));
    expect(topicsRefused(group, 'B', app(writes('a', R1), reads(R1, Y)))).to.deep.equal([X]);
    group.delete(R1);
    expect(topicsRefused(group, 'C', app(writes('a', R1), reads(R1, X)))).to.deep.equal([R1]);
  });

  it('does not count as reset because it reads other inputs', () => {
    const group = stoppedAfter(app(reads('a', X)));
    group.delete(X);
    expect(topicsRefused(group, 'B', app(reads('b', X)))).to.deep.equal([X]);
    group.reset('b');
    expect(topicsRefused(group, 'B', app(reads('b', X)))).to.equal(null);
  });

  const accepted: Record<string, [old: Topology, next: Topology]> = {
    "switches a table's optimization on": [app(reads('a', X)), app(reads('a', 'a'))],
    'drops an optimized table with its input, and adds a store': [
      app(reads('a', 'a')),
      app(reads('b', X)),
    ],
    'gives a named store another input': [
      app(reads('a', 'g-x-changelog')),
      app(reads('b', 'g-x-changelog')),
    ],
    'renumbers the subtopology of an unnamed store': [
      app(reads('a', S1)),
      app(reads('b'), reads('a', S1)),
    ],
    'appends a pipeline with an unnamed store': [
      app(reads('a', S1)),
      app(reads('a', S1), reads('b', S5)),
    ],
    'adds an input to an unnamed store': [
      app(reads('a', S1)),
      app({ ...reads('a', S1), sourceTopics: ['a', 'b'] }),
    ],
    'replaces the input of an unnamed store by a pattern': [
      app(reads('a', S1)),
      app(pattern('a.*')),
    ],
    'removes its only unnamed store': [app(reads('a', S1)), app(reads('a'))],
  };
  for (const [change, [old, next]] of Object.entries(accepted)) {
    it(`is accepted if it ${change}`, () => {
      expect(stoppedAfter(old).start('B', next)).to.equal(null);
    });
  }

  it('is refused after a reset that kept the old changelog, even if its own exists', () => {
    const group = stoppedAfter(app(reads('a', S1)));
    group.reset('a', 0n);
    group.create(S2);
    expect(topicsRefused(group, 'B', app(reads('a', S2)))).to.deep.equal([S1]);
  });

  it('is accepted after a run elsewhere or an unknown stop only if all its changelogs exist', () => {
    const [old, next] = [app(reads('a', X)), app(reads('a', Y, S1))];
    const [elsewhere, unknown] = [stoppedAfter(old), runningWith(old)];
    elsewhere.commit('a');
    unknown.leave('A');
    for (const group of [elsewhere, unknown]) {
      group.create(Y);
      expect(topicsRefused(group, 'B', next)).to.deep.equal([X]);
      group.create(S1);
      expect(group.start('B', next)).to.equal(null);
    }
  });

  it('is compared with the last topology that became ready', () => {
    const group = stoppedAfter(app(reads('a', S1)));
    expect(group.start('B', app(reads('misspelt')))).to.equal(null);
    group.stop();
    expect(topicsRefused(group, 'C', app(reads('a', S2)))).to.deep.equal([S1]);
  });

  it('can be rolled back if it has replaced a canary before any old member was heard', () => {
    const old = app(reads('a', S1));
    const adding = (topic: string) => ({
      ...app(reads('a', S1), writes('b', topic), reads(topic)),
      epoch: 1,
    });
    const group = new GuardedGroup();
    group.run(old, 'A');
    group.run(adding('g-x-repartition'), 'B');
    group.leave('B');
    group.run(adding('g-y-repartition'), 'C');
    group.stop();
    expect(group.start('D', old)).to.equal(null);
  });

  it('keeps the acceptance of a running group for a topic beyond the stored ones', () => {
    const sourceTopics = Array.from({ length: KNOWN_TOPICS_MAX }, (_, index) => `a${index}`);
    const group = new GuardedGroup();
    group.run(app({ ...reads('a', S1), sourceTopics }), 'A');
    const next = { ...app({ ...reads('a', S1, S5), sourceTopics }), epoch: 1 };
    expect(topicsRefused(group, 'B', next)).to.deep.equal([S1]);
    group.acceptLoss([S1]);
    group.heartbeat('A');
    expect(group.start('B', next)).to.equal(null);
  });

  it('is compared in a bounded number of steps, however many paths lead to its stores', () => {
    let steps = 0;
    const counted = (part: Partial<Subtopology>, index: number): Subtopology =>
      new Proxy(subtopology(String(index), part), {
        get(target, key: keyof Subtopology) {
          steps++;
          return target[key];
        },
      });
    const parts = Array.from({ length: SUBTOPOLOGIES_MAX }, (_, index) => ({
      ...reads(index === 0 ? 'a' : `${index}-repartition`, unnamed(0).replace('g', `g${index}`)),
      repartitionSinkTopics: [`${index + 1}-repartition`],
    }));
    const chain = () => topology(...parts.map(counted));
    expect(findStateRisks('g', chain(), chain()).flatMap(({ topics }) => topics)).to.deep.equal([]);
    expect(steps).to.be.below(SUBTOPOLOGIES_MAX ** 2 / 2);
  });

  it('uses up an acceptance', () => {
    const group = stoppedAfter(app(reads('a', S1)));
    group.acceptLoss([S1]);
    group.run(app(reads('b', S1)), 'B');
    group.stop();
    expect(topicsRefused(group, 'C', app(reads('c', S1)))).to.deep.equal([S1]);
  });

  it('is refused in a running group too if it adds an unnamed store beside another', () => {
    const group = new GuardedGroup();
    group.run(app(reads('a', S1)), 'A');
    const next = { ...app(reads('a', S1, S5)), epoch: 1 };
    expect(topicsRefused(group, 'B', next)).to.deep.equal([S1]);
    group.acceptLoss([S1]);
    expect(group.start('B', next)).to.equal(null);
  });
});

describe('A topology update', () => {
  for (const [change, [old, next, atRisk]] of Object.entries(REPLACEMENTS)) {
    it(`is refused if it ${change}, until the loss is accepted`, () => {
      const group = runningWith(old);
      const update = { ...next, epoch: 1 };
      const { length } = group.coordinator.log;
      // A running member can write to a topic that was empty a moment ago.
      for (const name of atRisk) group.emptyTopics.add(name);
      expect(topicsRefused(group, 'B', update)).to.deep.equal(atRisk);
      expect(group.coordinator.log).to.have.length(length);
      group.settle('A');
      group.acceptLoss();
      group.settle('A');
      group.run(update, 'B');
      group.leave('A');
      group.settle('B');
      expect(group.start('C', { ...old, epoch: 2 }), 'the rollback').to.equal(null);
    });
  }

  for (const [change, ...versions] of [
    ["switch a table's optimization on", app(reads('a', 'a'))],
    ['add a store, and then remove the old one', app(reads('a', X, Y)), app(reads('a', Y))],
    ['remove a store, and then add another', app(reads('a')), app(reads('a', Y))],
  ] as const) {
    it(`may ${change}`, () => {
      const group = runningWith(app(reads('a', X)));
      for (const [index, version] of versions.entries())
        group.run({ ...version, epoch: index + 1 }, `B${index}`);
      expect(group.coordinator.entry.group?.topology?.epoch).to.equal(versions.length);
    });
  }

  it('may not shift a generated name beside running members, even if the loss is accepted', () => {
    const group = runningWith(app(reads('a', S1)));
    group.acceptLoss([S1]);
    expect(group.start('B', { ...app(reads('a', S2)), epoch: 1 })).to.include('has shifted');
  });

  describe("that renames a withdrawn version's store", () => {
    const fix = (epoch: number) => ({ ...app(reads('a', S1, Y)), epoch });
    function afterCanary(hasReturned: boolean): GuardedGroup {
      const group = runningWith(app(reads('a', S1)));
      group.run({ ...app(reads('a', S1, X)), epoch: 1 }, 'C');
      group.leave('C');
      if (hasReturned) group.settle('A');
      return group;
    }

    for (const hasReturned of [true, false]) {
      for (const topics of [[], [X]]) {
        it(`is refused ${hasReturned ? 'after' : 'before'} the return, and starts after accept-loss ${topics.length > 0 ? 'with' : 'without'} topics`, () => {
          const group = afterCanary(hasReturned);
          for (const epoch of [1, 2])
            expect(topicsRefused(group, 'F', fix(epoch))).to.deep.equal([X]);
          group.settle('A');
          expect(group.acceptLoss(topics).because).to.deep.equal([
            `An operator accepted a future loss of ${X}`,
          ]);
          group.settle('A');
          group.coordinator.failOver();
          group.settle('A');
          group.run(fix(2), 'F');
          const known = group.coordinator.entry.group?.knownTopics.topics;
          expect(known?.map(({ name }) => name)).to.have.members(['a', S1, Y]);
        });
      }
    }

    it('is refused in a stopped group too, unless that store is empty', () => {
      const group = afterCanary(true);
      group.stop();
      expect(topicsRefused(group, 'F', fix(0))).to.deep.equal([X]);
      group.emptyTopics.add(X);
      expect(group.start('F', fix(0))).to.equal(null);
    });

    it('is accepted if it adds no store', () => {
      const update = { ...app(reads('a', S1), reads('b')), epoch: 1 };
      expect(afterCanary(true).start('F', update)).to.equal(null);
    });
  });
});

describe('accept-loss without topics', () => {
  const NOTHING = { outcome: { kind: 'accepted', losses: [] }, records: [], because: [] };
  const [old, next] = [app(reads('a', X)), app(reads('a', Y))];

  it('changes nothing in a group that is not refused', () => {
    for (const group of [runningWith(old), stoppedAfter(old)])
      expect(group.acceptLoss()).to.deep.equal(NOTHING);
  });

  it('changes nothing once the refusal has been lifted', () => {
    const group = stoppedAfter(old);
    group.start('B', next);
    group.acceptLoss();
    expect(group.acceptLoss()).to.deep.equal(NOTHING);
  });

  for (const epoch of [0, 1]) {
    it(`changes nothing once a corrected version has started with epoch ${epoch}`, () => {
      const group = stoppedAfter(old);
      group.start('B', next);
      group.run({ ...app(reads('a', X, Y)), epoch }, 'B');
      expect(group.acceptLoss()).to.deep.equal(NOTHING);
    });
  }

  it('says that a rollback continues the replaced store', () => {
    const group = stoppedAfter(old);
    group.start('B', next);
    expect(group.acceptLoss().outcome)
      .to.have.nested.property('losses[0].consequence')
      .that.includes('a rollback continues the old store without the records in between');
  });
});

describe('A new topology that asks more of a changelog', () => {
  const TOPIC = 'g-rows-changelog';
  const DAY_MS = 86_400_000;
  const COMPACT = { 'cleanup.policy': 'compact' };
  const window = (days: number) => ({
    'cleanup.policy': 'compact,delete',
    'retention.ms': String((days + 1) * DAY_MS),
  });
  const VERSIONED = { ...COMPACT, 'min.compaction.lag.ms': String(31 * DAY_MS) };
  const asking = (configs: Record<string, string>) => {
    const topicConfigs = Object.entries(configs).map(([key, value]) => ({ key, value }));
    return app({ ...reads('a'), stateChangelogTopics: [topicInfo(TOPIC, { topicConfigs })] });
  };
  function groupWith(asked: Record<string, string>, actual: Record<string, string> | undefined) {
    const group = stoppedAfter(asking(asked));
    const defaults = { 'min.compaction.lag.ms': '0', 'retention.ms': String(7 * DAY_MS) };
    if (actual) group.configs.set(TOPIC, new Map(Object.entries({ ...defaults, ...actual })));
    return group;
  }

  for (const [change, old, next, repair] of [
    ['a table becomes versioned', COMPACT, VERSIONED, 'min.compaction.lag.ms=2678400000'],
    ['a window grows', window(1), window(30), 'retention.ms=2678400000'],
    ['a window store becomes a table', window(1), COMPACT, 'cleanup.policy=compact'],
  ] as const) {
    it(`is refused until the topic is repaired if ${change}`, () => {
      expect(groupWith(old, old).start('B', asking(next))).to.contain(
        `"kafka-configs.sh --bootstrap-server BROKER --alter --topic ${TOPIC} --add-config ${repair}"`,
      );
      expect(groupWith(old, next).start('B', asking(next))).to.equal(null);
    });
  }

  it('is accepted if the topic keeps enough, or if the old topology asked as much', () => {
    const errors = [
      groupWith(window(1), window(1)).start('B', asking(window(2))),
      groupWith(window(1), { ...window(1), ...COMPACT }).start('B', asking(window(30))),
      groupWith(window(30), window(1)).start('B', asking(window(20))),
    ];
    expect(errors).to.deep.equal([null, null, null]);
  });

  it('is accepted as a rollback', () => {
    const group = groupWith(VERSIONED, COMPACT);
    group.run(asking(COMPACT), 'B');
    group.stop();
    expect(group.start('C', asking(VERSIONED))).to.equal(null);
  });

  it('is accepted if the configs cannot be read', () => {
    expect(groupWith(COMPACT, undefined).start('B', asking(VERSIONED))).to.equal(null);
  });

  it('is refused for that and for a replaced store at once, and one command accepts both', () => {
    const beside = ({ subtopologies }: Topology, store: string) =>
      app(...subtopologies, reads('b', store));
    const group = stoppedAfter(beside(asking(COMPACT), X));
    group.configs.set(TOPIC, new Map(Object.entries({ ...COMPACT, 'min.compaction.lag.ms': '0' })));
    const next = beside(asking(VERSIONED), Y);
    expect(group.start('B', next)).to.include('Keep the names').and.include('Repair that with');
    expect(topicsRefused(group, 'B', next)).to.deep.equal([X, TOPIC]);
    group.acceptLoss();
    expect(group.start('B', next)).to.equal(null);
  });
});
