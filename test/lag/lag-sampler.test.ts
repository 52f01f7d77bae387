import { expect } from 'chai';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { subtopology, topology } from '../support/machines/topology-samples.ts';
import { classicGroup, SimulatedPartition, Simulation, stableGroup } from './simulation.ts';

const historyOf = ({ sampler }: Simulation, ...tasks: string[]) =>
  runToCompletion(sampler.history('g', new Set(tasks))).map(({ records }) => records);

describe('LagSampler', () => {
  it('continues the history through a migration in either direction', async () => {
    const simulation = new Simulation();
    const streams = simulation.groups.get('g') ?? expect.fail();
    const minute = async (end: number) => {
      simulation.partition().end = end;
      await simulation.run(60);
    };
    simulation.groups.clear();
    simulation.classicGroups.set('g', classicGroup('g', ['in']));
    await minute(1);
    simulation.classicGroups.clear();
    simulation.groups.set('g', { ...streams, group: { ...streams.group, topology: undefined } });
    await minute(2);
    simulation.groups.set('g', streams);
    await minute(3);
    simulation.groups.clear();
    await minute(4);
    expect(simulation.sampler.sample('g')).to.equal(undefined);
    simulation.classicGroups.set('g', classicGroup('g', ['in']));
    await minute(5);
    expect(historyOf(simulation, '0_0')).to.deep.equal([1, 3, 5]);
  });

  it('makes only the affected tasks and their totals unknown', async () => {
    const simulation = new Simulation(2);
    const ends: unknown[] = [];
    simulation.sampler.subscribe((_, each) => ends.push(Object.fromEntries(each)));
    simulation.partition(0).end = 7;
    await simulation.run(60);
    simulation.partition(1).failure = { reason: 'broker 2 is down' };
    await simulation.run(1);
    expect(simulation.sample).to.include({ records: null, unknownReason: 'broker 2 is down' });
    expect(simulation.sample.tasks.map(({ records }) => records)).to.deep.equal([7, null]);
    expect(ends.slice(-2)).to.deep.equal([{ '0_0': 7, '0_1': 0 }, { '0_0': 7 }]);
    expect(historyOf(simulation, '0_0', '0_1')).to.deep.equal([7, null]);
    expect(historyOf(simulation, '0_0')).to.deep.equal([7, 7]);
  });

  it('follows a topic that grows, is deleted and is created again', async () => {
    const simulation = new Simulation(1);
    const records = () => simulation.sample.tasks.map((task) => task.records);
    simulation.partition().end = 50;
    await simulation.run(60);
    simulation.topics.get('in')?.partitions.push(new SimulatedPartition());
    await simulation.run(60);
    expect([records(), simulation.task.progress]).to.deep.equal([[50, 0], 'stalled']);
    simulation.topics.delete('in');
    await simulation.run(60);
    expect(records()).to.deep.equal([null, null]);
    expect(simulation.sample.unknownReason).to.match(/^topic in does not exist/);
    simulation.createTopic('in', 1, NO_COMMIT);
    simulation.partition().end = 3;
    await simulation.run(60);
    expect(simulation.task).to.include({ records: 3, inputRate: 0, progress: 'neverCommitted' });
    expect(historyOf(simulation, '0_0')).to.deep.equal([50, 50, null, 3]);
  });

  it('adds up source and repartition topics with different partition counts', async () => {
    const simulation = new Simulation(2);
    simulation.createTopic('again', 1);
    const again = { name: 'again', partitions: 0, replicationFactor: 0, topicConfigs: [] };
    const inputs = { sourceTopics: ['in'], repartitionSourceTopics: [again] };
    simulation.changeGroup({ topology: topology(subtopology('0', inputs)) });
    simulation.partition(0, 'again').end = 4;
    for (const index of [0, 1]) simulation.partition(index).end = 10;
    await simulation.run(1);
    expect(simulation.sample.tasks.map(({ records }) => records)).to.deep.equal([14, 10]);
  });

  it('does not report a partial lag before patterns are matched', async () => {
    const simulation = new Simulation();
    const inputs = { sourceTopics: ['in'], sourceTopicRegex: ['a.*'] };
    simulation.changeGroup({ topology: topology(subtopology('0', inputs)) });
    await simulation.run(1);
    expect(simulation.sample.records).to.equal(null);
    expect(simulation.sample.unknownReason).to.contain('patterns');
  });

  it('reads changelogs only for late tasks, and reports only a transaction that stays open', async () => {
    const simulation = new Simulation(3);
    const changelog = { name: 'c', partitions: 0, replicationFactor: 0, topicConfigs: [] };
    const inputs = { sourceTopics: ['in'], stateChangelogTopics: [changelog] };
    simulation.changeGroup({ topology: topology(subtopology('0', inputs)) });
    simulation.createTopic('c', 3);
    for (const index of [0, 1, 2])
      Object.assign(simulation.partition(index, 'c'), { openFrom: 7, end: 900 });
    await simulation.run(100);
    expect(simulation.calls).not.to.include('stable');
    for (const index of [0, 1]) simulation.partition(index).end = 5;
    await simulation.run(100, (second) => {
      simulation.partition(1, 'c').openFrom = second;
    });
    expect(simulation.sample.tasks.map((task) => task.changelogTransaction)).to.deep.equal([
      { topic: 'c', partition: 0, offset: 7 },
      undefined,
      undefined,
    ]);
  });

  it('keeps one point per minute for an hour', async () => {
    const simulation = new Simulation();
    for (let minute = 0; minute < 70; minute++) {
      simulation.second = 60 * minute;
      simulation.partition().end = minute;
      await simulation.run(1);
    }
    expect(historyOf(simulation, '0_0')).to.deep.equal(
      Array.from({ length: 60 }, (_, i) => i + 10),
    );
  });

  it('reads a shared topic once, and does not let one group wait for another', async () => {
    const simulation = new Simulation();
    const { source, sampler } = simulation;
    const { committedOffsets } = source;
    source.committedOffsets = (id, ...rest) =>
      id === 'a' ? new Promise(() => {}) : committedOffsets(id, ...rest);
    for (const id of ['a', 'z']) simulation.groups.set(id, stableGroup(id, ['in']));
    const sampled: string[] = [];
    sampler.subscribe((id) => sampled.push(id));
    await simulation.run(16);
    expect(sampled).to.deep.equal(['g', 'z', 'g', 'z']);
    expect(simulation.calls).to.deep.equal(['end', 'start', 'end']);
  });

  it('drops a group that is deleted or lost with its shard, or when sampling is off', async () => {
    const simulation = new Simulation();
    const { sampler, groups } = simulation;
    for (const id of ['deleted', 'lost']) groups.set(id, stableGroup(id, ['in']));
    const known = () => ['g', 'deleted', 'lost'].filter((id) => sampler.total(id));
    await simulation.run(1);
    groups.delete('lost');
    sampler.shardUnloaded(0, ['lost']);
    expect(known()).to.deep.equal(['g', 'deleted']);
    groups.delete('deleted');
    await simulation.run(1);
    expect(known()).to.deep.equal(['g']);
    simulation.intervalMs = 0;
    await simulation.run(1);
    expect([known(), sampler.unsampledReason()]).to.deep.equal([[], 'lag.sample.interval.ms is 0']);
  });

  it('leaves out a group that exceeds the partition limit', async () => {
    const simulation = new Simulation();
    simulation.topics.set('huge', { topicId: 'h', partitions: new Array(250_001) });
    simulation.groups.set('h', stableGroup('h', ['huge']));
    await simulation.run(1);
    expect(simulation.sampler.total('h')?.unknownReason).to.match(/at most \d+ partitions/);
    expect(simulation.sample.records).to.equal(0);
  });
});
