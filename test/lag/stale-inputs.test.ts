import { expect } from 'chai';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { newMember } from '../../machines/model/empty.ts';
import { NO_HELD_TASKS } from '../../machines/model/tasks.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { workOf } from '../../src/lag/verdict.ts';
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

describe('lag during a rollout', () => {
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
