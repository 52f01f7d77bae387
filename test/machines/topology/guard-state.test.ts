import { expect } from 'chai';
import { KNOWN_TOPICS_MAX } from '../../../machines/model/known-topics.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { findStateRisks } from '../../../machines/topology/state-risks.ts';
import { SUBTOPOLOGIES_MAX } from '../../../machines/topology/topology-size.ts';
import { GuardedGroup } from '../../support/machines/guarded-group.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';

const unnamed = (index: number) => `g-KSTREAM-AGGREGATE-STATE-STORE-000000000${index}-changelog`;
const [S1, S2, S5] = [unnamed(1), unnamed(2), unnamed(5)];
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
  const group = new GuardedGroup();
  group.run(old, 'A');
  group.stop();
  return group;
}

/** Returns the topics of the command that a refusal prints, or null if the join is accepted. */
function topicsIn(error: string | null): string[] | null {
  if (error === null) return null;
  const [, command = ''] = /^STREAMS_INVALID_TOPOLOGY: .*accept-loss g (.*)"\.$/.exec(error) ?? [];
  return command.split(/ ?--topic /).slice(1);
}

describe('A new topology in an empty group', () => {
  const refused: Record<string, [old: Topology, next: Topology, atRisk: string[]]> = {
    'shifts a generated name': [app(reads('a', S1)), app(reads('a', S2)), [S1]],
    'swaps two unnamed stores': [
      app(reads('a', S1), reads('b', S5)),
      app(reads('b', S1), reads('a', S5)),
      [S1, S5],
    ],
    'swaps two unnamed stores together with their repartition topics': [
      app(writes('a', R1), reads(R1, S1), writes('b', R5), reads(R5, S5)),
      app(writes('b', R1), reads(R1, S1), writes('a', R5), reads(R5, S5)),
      [S1, S5],
    ],
    'gives an unnamed store another input': [app(reads('a', S1)), app(reads('b', S1)), [S1]],
    'adds an unnamed store beside another': [app(reads('a', S1)), app(reads('a', S1, S5)), [S1]],
    'removes an unnamed store beside another': [app(reads('a', S1, S5)), app(reads('a', S1)), [S1]],
    'drops a repartition topic': [app(writes('a', R1), reads(R1)), app(reads('a')), [R1]],
  };
  for (const [change, [old, next, atRisk]] of Object.entries(refused)) {
    it(`is refused if it ${change}, until the loss is accepted, and can be rolled back`, () => {
      const group = stoppedAfter(old);
      for (const epoch of [0, 1])
        expect(topicsIn(group.start('B', { ...next, epoch }))).to.deep.equal(atRisk);
      expect(group.coordinator.entry.group?.topology).to.deep.equal(old);
      group.acceptLoss(atRisk);
      group.run(next, 'B');
      group.stop();
      group.coordinator.failOver();
      expect(group.start('C', old)).to.equal(null);
    });

    it(`may start after a reset that deleted the old topics if it ${change}`, () => {
      const group = stoppedAfter(old);
      group.resetThroughHeadgate();
      for (const name of atRisk) group.delete(name);
      expect(group.start('B', next)).to.equal(null);
    });
  }

  const pattern = (regex: string) => ({
    ...reads('', S1),
    sourceTopics: [],
    sourceTopicRegex: [regex],
  });
  const accepted: Record<string, [old: Topology, next: Topology]> = {
    'renames a named store': [app(reads('a', 'g-x-changelog')), app(reads('a', 'g-y-changelog'))],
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

  it('is refused after a reset that kept the old changelog, unless its own exist too', () => {
    const group = stoppedAfter(app(reads('a', S1)));
    group.offsets.set('a', 2n);
    expect(topicsIn(group.start('B', app(reads('a', S2))))).to.deep.equal([S1]);
    group.create(S2);
    expect(group.start('B', app(reads('a', S2)))).to.equal(null);
  });

  it('is compared with the last topology that became ready', () => {
    const group = stoppedAfter(app(reads('a', S1)));
    expect(group.start('B', app(reads('misspelt')))).to.equal(null);
    group.stop();
    expect(topicsIn(group.start('C', app(reads('a', S2))))).to.deep.equal([S1]);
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
    expect(topicsIn(group.start('B', next))).to.deep.equal([S1]);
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
    expect(topicsIn(group.start('C', app(reads('c', S1))))).to.deep.equal([S1]);
  });

  it('is refused in a running group too if it adds an unnamed store beside another', () => {
    const group = new GuardedGroup();
    group.run(app(reads('a', S1)), 'A');
    const next = { ...app(reads('a', S1, S5)), epoch: 1 };
    expect(topicsIn(group.start('B', next))).to.deep.equal([S1]);
    group.acceptLoss([S1]);
    expect(group.start('B', next)).to.equal(null);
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

  it('is only reported if the configs cannot be read', () => {
    const group = groupWith(COMPACT, undefined);
    expect(group.start('B', asking(VERSIONED))).to.equal(null);
    expect(group.coordinator.entry.transient.updates.doubt?.text).to.contain(
      '--add-config min.compaction.lag.ms=2678400000',
    );
  });
});
