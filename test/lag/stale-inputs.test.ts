import { expect } from 'chai';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { newMember } from '../../machines/model/empty.ts';
import { resolveBehaviour } from '../../machines/model/profile.ts';
import { NO_HELD_TASKS } from '../../machines/model/tasks.ts';
import { lagView } from '../../src/admin/api/views/lag.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { withUncountedRecords } from '../../src/lag/uncounted-records.ts';
import { judgeTask, workOf } from '../../src/lag/verdict.ts';
import { subtopology } from '../support/machines/topology-samples.ts';
import { Simulation } from './simulation.ts';

const reading = (epoch: number, ...sourceTopics: string[]) => ({
  epoch,
  subtopologies: [subtopology('0', { sourceTopics })],
});

/** Gives task `0_N` to a member with the Nth topology epoch. */
function own(simulation: Simulation, ...epochs: number[]): void {
  let members = PersistentMap.empty<ReturnType<typeof newMember>>();
  for (const [partition, topologyEpoch] of epochs.entries()) {
    const active = [{ subtopologyId: '0', partitions: [partition], assignmentEpochs: [1] }];
    const member = { ...newMember(`m${partition}`), topologyEpoch };
    members = members.set(member.memberId, { ...member, assigned: { ...NO_HELD_TASKS, active } });
  }
  simulation.changeGroup({ members });
}

/** Runs for two minutes with steady input, of which only the named partitions are processed. */
async function run(simulation: Simulation, ...processed: string[]) {
  await simulation.run(120, () => {
    for (const [topic, { partitions }] of simulation.topics) {
      for (const [index, partition] of partitions.entries()) {
        partition.end += 3;
        if (processed.includes(`${topic}-${index}`)) partition.committed = partition.end;
      }
    }
  });
  return simulation.sample.tasks.map(
    ({ progress, partitions }) => `${progress}: ${partitions.map(({ topic }) => topic).join(' ')}`,
  );
}

const IDLE = { severity: 'ok', text: 'g is idle: no records are waiting.' } as const;

/** Returns the verdict on a group whose tasks are idle. */
function verdictOn({ sample }: Simulation) {
  expect(sample.progress).to.have.all.keys('idle');
  return withUncountedRecords(IDLE, 'g', new Set(sample.tasks.map(({ task }) => task)), sample);
}

/** Starts a rollout whose new version also reads a repartition topic. */
function addRepartition(): Simulation {
  const simulation = new Simulation(2);
  simulation.createTopic('keys', 2, NO_COMMIT);
  const topic = { name: 'keys', partitions: 0, replicationFactor: 0, topicConfigs: [] };
  const added = subtopology('0', { sourceTopics: ['in'], repartitionSourceTopics: [topic] });
  const topology = { epoch: 1, subtopologies: [added] };
  simulation.changeGroup({ topology, otherTopologies: [reading(0, 'in')] });
  own(simulation, 0, 1);
  return simulation;
}

describe('lag during a rollout', () => {
  it('is not idle until the records of an unread partition have been committed', async () => {
    const simulation = addRepartition();
    const partition = simulation.partition(0, 'keys');
    await simulation.run(30);
    expect(verdictOn(simulation)).to.deep.equal(IDLE);
    partition.end = 24;
    await simulation.run(120);
    expect(verdictOn(simulation)).to.deep.equal({
      severity: 'info',
      text: 'g is behind: 24 records wait in 1 partition of keys that nobody reads. Complete the rollout.',
    });
    partition.failure = { reason: 'no leader' };
    await simulation.run(15);
    expect(verdictOn(simulation).text).to.include('records may wait');
    partition.failure = undefined;

    own(simulation, 1, 1);
    const seen = await simulation.run(60);
    expect(new Set(seen.map(({ workRecords }) => workRecords))).to.deep.equal(new Set([24]));
    partition.committed = 24;
    await simulation.run(15);
    expect(verdictOn(simulation)).to.deep.equal(IDLE);
  });

  it('is not idle while a withdrawn repartition topic has more than markers', async () => {
    const simulation = addRepartition();
    const otherTopologies = [simulation.groups.get('g')?.group.topology ?? expect.fail()];
    simulation.changeGroup({ topology: reading(0, 'in'), otherTopologies });
    own(simulation, 0, 0);
    Object.assign(simulation.partition(1, 'keys'), { committed: 9, end: 9 }).appendNonRecords(1);
    await simulation.run(45);
    expect(verdictOn(simulation)).to.deep.equal(IDLE);
    simulation.partition(0, 'keys').end = 1;
    await simulation.run(60);
    expect(verdictOn(simulation).text).to.equal(
      'g is behind: 1 record waits in 1 partition of keys that nobody reads. Deploy the withdrawn version again to read them.',
    );
    simulation.topics.delete('keys');
    await simulation.run(15);
    expect(verdictOn(simulation)).to.deep.equal(IDLE);
  });

  it('says that completing the rollout abandons the records of a removed input', async () => {
    const simulation = new Simulation(2);
    simulation.createTopic('old', 2);
    simulation.changeGroup({
      topology: reading(1, 'in'),
      otherTopologies: [reading(0, 'in', 'old')],
    });
    own(simulation, 0, 1);
    simulation.partition(1, 'old').end = 300;
    await simulation.run(30);
    expect(verdictOn(simulation).text).to.include(
      'Only the old version reads old, so completing the rollout abandons its records.',
    );
  });

  it('does not keep confirming the gap of an unread partition', async () => {
    const simulation = new Simulation(2);
    const { source } = simulation;
    simulation.createTopic('extra', 2);
    simulation.changeGroup({
      topology: reading(1, 'in', 'extra'),
      otherTopologies: [reading(0, 'in')],
    });
    own(simulation, 0, 1);
    let reads = 0;
    const { committedOffsets } = source;
    source.committedOffsets = (...query) => {
      reads++;
      return committedOffsets(...query);
    };
    Object.assign(simulation.partition(0, 'extra'), { committed: 99, end: 100 }).appendNonRecords(
      1,
    );
    await simulation.run(60);
    Object.assign(simulation.partition(0, 'extra'), { committed: 100, start: 101 });
    await simulation.run(15);
    reads = 0;
    await simulation.run(60);
    expect(reads, 'two inputs and one unread topic in four rounds').to.equal(12);
  });

  it('gives no verdict from the sample of another topology, or on the old records of a moved task', async () => {
    const simulation = new Simulation(2);
    simulation.createTopic('extra', 2, NO_COMMIT);
    const [old, next] = [reading(0, 'in'), reading(1, 'in', 'extra')];
    simulation.changeGroup({ topology: next, otherTopologies: [old] });
    own(simulation, 1, 1);
    simulation.partition(0, 'extra').end = 900;
    await simulation.run(20);
    const facts = {
      hasMembers: true,
      isRestartLoop: false,
      hasOwnerCommitted: true,
      restoration: 'none',
      silenced: [],
    } as const;
    const causes = (['new', 'settled'] as const).map(
      (owner) => judgeTask(simulation.task, { ...facts, owner }, simulation.clock.nowMs()).cause,
    );
    expect(causes).to.deep.equal(['newOwner', 'startedAtEnd']);

    simulation.changeGroup({ topology: old, otherTopologies: [next] });
    own(simulation, 0, 0);
    const dependencies = {
      coordinator: { view: () => simulation.groups.get('g') },
      lag: simulation.sampler,
      settings: { group: () => ({}) },
      behaviour: resolveBehaviour('kip'),
      clock: simulation.clock,
    } as never;
    const query = { member: undefined, subtopology: undefined, task: undefined, limit: 10 };
    const verdict = () => runToCompletion(lagView('g', query, dependencies)).verdict;
    expect(verdict()?.text).to.match(/^Cannot tell .* its topology has changed/);
    await simulation.run(15);
    expect(verdict()).to.deep.equal(IDLE);
  });

  it('counts the records that are deleted from an unread partition once', async () => {
    const simulation = addRepartition();
    Object.assign(simulation.partition(0, 'keys'), { committed: 10, start: 60, end: 90 });
    await simulation.run(60);
    expect(simulation.sample.deletedRecords).to.equal(50);
    own(simulation, 1, 1);
    await simulation.run(60);
    expect(simulation.sample).to.include({ deletedRecords: 50, records: 30 });
  });

  it('counts an added input only while its task has an owner that reads it', async () => {
    const simulation = new Simulation(2);
    simulation.createTopic('extra', 2, NO_COMMIT);
    const topologies = { topology: reading(1, 'in', 'extra'), otherTopologies: [reading(0, 'in')] };
    simulation.changeGroup(topologies);
    const ends: unknown[] = [];
    simulation.sampler.subscribe((_, each) => ends.push(each.get('0_0') === each.get('0_1')));
    own(simulation, 0, 1);
    const mixed = ['idle: in', 'idle: in extra'];
    expect(await run(simulation, 'in-0', 'in-1', 'extra-1')).to.deep.equal(mixed);
    expect(simulation.sample).to.include({ records: 0, uncommittedPartitions: 0 });
    expect(workOf(simulation.sample.tasks, true)).to.deep.equal({ records: 0, tasks: 0 });
    expect(new Set(ends)).to.deep.equal(new Set([true]));

    own(simulation, 1, 1);
    simulation.partition(0, 'extra').committed = 0;
    const [late] = await run(simulation, 'in-0', 'in-1', 'extra-1');
    expect(late).to.match(/^(stalled|fallingBehind): in extra$/);

    own(simulation, 0, 1);
    expect(await run(simulation, 'in-0', 'in-1', 'extra-1')).to.deep.equal(mixed);
    own(simulation, 1, 1);
    const seen = await simulation.run(30);
    expect(seen.map(({ progress }) => progress)).not.to.include('stalled');
  });

  it('counts a removed input while a stale owner reads it, and adds no task for it', async () => {
    const simulation = new Simulation(2);
    simulation.createTopic('old', 3);
    const topologies = { topology: reading(1, 'in'), otherTopologies: [reading(0, 'in', 'old')] };
    simulation.changeGroup(topologies);
    own(simulation, 0, 1);
    expect(await run(simulation, 'in-1')).to.deep.equal(['stalled: in old', 'idle: in']);
    own(simulation, 1, 1);
    expect(await run(simulation, 'in-0', 'in-1')).to.deep.equal(['idle: in', 'idle: in']);
  });

  it('follows a return, and a fix with the withdrawn epoch', async () => {
    const simulation = new Simulation(1);
    for (const name of ['withdrawn', 'fixed']) simulation.createTopic(name, 1);
    const [old, canary] = [reading(0, 'in'), reading(1, 'in', 'withdrawn')];
    simulation.changeGroup({ topology: canary, otherTopologies: [old] });
    own(simulation, 1);
    expect(await run(simulation)).to.deep.equal(['stalled: in withdrawn']);
    simulation.changeGroup({ topology: old, otherTopologies: [canary] });
    own(simulation, 0);
    expect(await run(simulation, 'in-0')).to.deep.equal(['idle: in']);
    simulation.changeGroup({ topology: reading(1, 'in', 'fixed'), otherTopologies: [old] });
    own(simulation, 1);
    expect(await run(simulation, 'in-0', 'fixed-0')).to.deep.equal(['idle: in fixed']);
  });
});
