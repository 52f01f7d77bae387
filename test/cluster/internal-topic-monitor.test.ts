import { expect } from 'chai';
import { newGroup, newTransientState } from '../../machines/model/empty.ts';
import type { Group } from '../../machines/model/group.ts';
import { resolveBehaviour } from '../../machines/model/profile.ts';
import { InternalTopicMonitor } from '../../src/cluster/internal-topic-monitor.ts';
import { subtopology, topicInfo, topology } from '../support/machines/topology-samples.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

type Configs = Readonly<Record<string, string>>;
const COMPACT = { 'cleanup.policy': 'compact' };
const DELETE = { 'cleanup.policy': 'delete' };
const WARNING =
  'Internal topic c has cleanup.policy=delete, but the topology expects compact. State can be lost when retention deletes its records.';

function groupWith(configs: Configs, sourceTopic = 'in'): Group {
  const topicConfigs = Object.entries(configs).map(([key, value]) => ({ key, value }));
  const stateChangelogTopics = [topicInfo('c', { topicConfigs })];
  return {
    ...newGroup('g'),
    state: 'Stable',
    topology: topology(subtopology('0', { sourceTopics: [sourceTopic], stateChangelogTopics })),
  };
}

/** Starts a monitor and runs its first scan. Tests change `state` to simulate the cluster. */
async function monitor(
  group: Group,
  actual: Configs | 'unreachable' | 'forbidden',
  isGateway = true,
) {
  const state = { group, actual, reads: 0, topicId: 'first', journal: [] as string[] };
  const clock = new ManualClock();
  const log = new RecordingLogger();
  const topics = new InternalTopicMonitor({
    coordinator: {
      groupIds: () => ['g'],
      view: () => ({ group: state.group, transient: newTransientState(1) }),
      journal: (_, __, line) => state.journal.push(line),
    },
    topics: {
      view: () => ({
        topic: (name) => ({ name, topicId: state.topicId, partitionCount: 1, racks: [] }),
        ...(isGateway && { isGone: () => false }),
      }),
    },
    async readTopicConfigs() {
      state.reads += 1;
      if (state.actual === 'unreachable') throw new Error('no broker');
      return state.actual === 'forbidden'
        ? { configs: new Map(), errors: new Map([['c', 'TOPIC_AUTHORIZATION_FAILED']]) }
        : { configs: new Map([['c', new Map(Object.entries(state.actual))]]), errors: new Map() };
    },
    behaviour: resolveBehaviour('kip'),
    clock,
    log,
  });
  topics.start();
  await clock.advance(2_000);
  return { state, clock, log, topics };
}

describe('InternalTopicMonitor', () => {
  it('warns once about a changelog that is created again, unless the group was stopped', async () => {
    const stopped = groupWith(COMPACT);
    const running = { ...stopped, members: stopped.members.set('m', {} as never) };
    const { state, clock, log } = await monitor(running, COMPACT);
    for (const [group, topicId] of [
      [running, 'second'],
      [running, 'second'],
      [stopped, 'second'],
      [running, 'third'],
    ] as const) {
      Object.assign(state, { group, topicId });
      await clock.advance(60_000);
    }
    expect(log.texts('warn')).to.deep.equal(state.journal).and.have.length(1);
    expect(state.journal[0]).to.match(
      /\(c\).* subtopology 0 now exists only on their current instances/,
    );
  });

  it('checks once a minute, and logs a mismatch, its repair and its return once each', async () => {
    const { state, clock, log } = await monitor(groupWith(COMPACT), DELETE);
    for (const actual of [DELETE, COMPACT, COMPACT, DELETE]) {
      state.actual = actual;
      await clock.advance(60_000);
    }
    expect(log.lines.map(({ text }) => text)).to.deep.equal([
      WARNING,
      'Internal topics no longer differ from the topology',
      WARNING,
    ]);
    expect(state.reads).to.equal(5);
  });

  it('follows the safety of a changelog within a minute, and keeps it through a failed check', async () => {
    const { state, clock, topics } = await monitor(groupWith(COMPACT), COMPACT);
    const counts: number[] = [];
    for (const actual of [DELETE, 'unreachable', COMPACT] as const) {
      state.actual = actual;
      await clock.advance(60_000);
      counts.push(topics.unsafeChangelogs('g').length);
    }
    expect(counts).to.deep.equal([1, 1, 0]);
  });

  it('checks a new topology at the next scan', async () => {
    const { state, clock, log } = await monitor(groupWith(DELETE), DELETE);
    state.group = groupWith(COMPACT);
    await clock.advance(2_000);
    expect(log.texts('warn')).to.deep.equal([WARNING]);
  });

  it('reports a failed check and does not take it for a repair', async () => {
    const { state, clock, log } = await monitor(groupWith(COMPACT), DELETE);
    for (const actual of ['unreachable', 'forbidden', DELETE] as const) {
      state.actual = actual;
      await clock.advance(60_000);
    }
    expect(log.lines.slice(1).map(({ fields }) => fields)).to.deep.equal([
      { groupId: 'g', reason: 'no broker' },
      {
        groupId: 'g',
        reason: 'TOPIC_AUTHORIZATION_FAILED for topic c; grant the DESCRIBE_CONFIGS permission',
      },
    ]);
  });

  it('does not compare a source topic that serves as a changelog with the topology', async () => {
    expect((await monitor(groupWith(COMPACT, 'c'), DELETE)).log.lines).to.deep.equal([]);
  });

  const EXPIRING = { ...DELETE, 'retention.ms': '1000', 'retention.bytes': '-1' };

  for (const [title, actual, expected] of [
    ['a retention time', EXPIRING, ['cleanup.policy=delete and retention.ms=1000']],
    [
      'a size limit beside compaction',
      { 'cleanup.policy': 'compact,delete', 'retention.ms': '-1', 'retention.bytes': '5' },
      ['cleanup.policy=compact,delete and retention.bytes=5'],
    ],
    ['compaction alone', { ...EXPIRING, ...COMPACT }, []],
    ['no limit', { ...EXPIRING, 'retention.ms': '-1' }, []],
  ] as const) {
    it(`${expected.length > 0 ? 'reports' : 'accepts'} a table whose source topic has ${title}`, async () => {
      const { topics } = await monitor(groupWith(COMPACT, 'c'), actual);
      expect(topics.expiringTables('g').map(({ configs }) => configs)).to.deep.equal(expected);
    });
  }

  it('reports no table that has a changelog of its own, and none in standalone mode', async () => {
    for (const [source, isGateway] of [
      ['in', true],
      ['c', false],
    ] as const) {
      const { topics } = await monitor(groupWith(COMPACT, source), EXPIRING, isGateway);
      expect(topics.expiringTables('g')).to.deep.equal([]);
    }
  });

  it('keeps a table through an outage, and sees its repair while the group is empty', async () => {
    const { state, clock, topics } = await monitor(groupWith(COMPACT, 'c'), EXPIRING);
    state.group = { ...state.group, state: 'Empty' };
    const counts: number[] = [];
    for (const actual of ['unreachable', EXPIRING, COMPACT] as const) {
      state.actual = actual;
      await clock.advance(60_000);
      counts.push(topics.expiringTables('g').length);
    }
    expect(counts).to.deep.equal([1, 1, 0]);
  });

  it("logs once that it may not read the configs of a table's topic", async () => {
    const { clock, log } = await monitor(groupWith(COMPACT, 'c'), 'forbidden');
    await clock.advance(180_000);
    expect(log.texts('warn').filter((text) => text.includes('table'))).to.have.length(1);
  });

  for (const [config, expected, actual, warnings] of [
    ['cleanup.policy', 'delete, compact', 'compact,delete', 0],
    ['cleanup.policy', 'compact', 'compact,delete', 1],
    ['min.cleanable.dirty.ratio', '0.00010', '1.0E-4', 0],
    ['preallocate', 'TRUE', 'true', 0],
    ['retention.ms', ' +0100', '100', 0],
    ['retention.ms', '9223372036854775807', '9223372036854775806', 1],
  ] as const) {
    it(`treats ${config} "${expected}" and "${actual}" as ${warnings === 0 ? 'equal' : 'different'}`, async () => {
      const { log } = await monitor(groupWith({ [config]: expected, unreported: '1' }), {
        [config]: actual,
      });
      expect(log.lines).to.have.length(warnings);
    });
  }
});
