import { expect } from 'chai';
import { type Chart, charts } from '../../../machines/charts/index.ts';
import { observeTransitions } from '../../../machines/charts/step.ts';
import { transitionsOf } from '../../../machines/charts/transitions.ts';
import { removeMember } from '../../../machines/membership/remove-member.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import type { MemberState } from '../../../machines/model/member.ts';
import { apply } from '../../../machines/state/apply.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { arrangeChart } from '../../../src/charts/chart-drawing.ts';
import { readChartModel } from '../../../src/charts/chart-model.ts';
import { PLANS } from '../../model/plans.ts';
import { randomSteps } from '../../model/walks.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { readTasks } from '../../support/machines/task-notation.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { recordKey } from '../../support/store/group-records.ts';

function chartNamed(name: Chart['name']): Chart {
  const chart = charts.find((candidate) => candidate.name === name);
  if (chart === undefined) throw new Error(`No chart is named ${name}`);
  return chart;
}

/** The state changes in a diagram, with each frame expanded into one arrow per state. */
function drawnArrows(name: Chart['name']): ReadonlySet<string> {
  const { arrows, frames } = arrangeChart(readChartModel(chartNamed(name)));
  return new Set([
    ...arrows.map(({ from, to }) => `${from} -> ${to}`),
    ...frames.flatMap(({ states, to }) => states.map((from) => `${from} -> ${to}`)),
  ]);
}

describe('the state machines under real commands', () => {
  const machines = [chartNamed('group').machine, chartNamed('member').machine];
  /** The transitions taken, as JSON. */
  const taken = new Set<string>();
  /** Group state changes from before a command to after it, which is what clients can observe. */
  const groupChanges = new Set<string>();

  const untaken = (name: Chart['name']) =>
    transitionsOf(chartNamed(name).machine)
      .filter((transition) => !taken.has(JSON.stringify(transition)))
      .map(({ from, event, to }) => `${from} ${event} ${to}`);

  before(function () {
    this.timeout(60_000);
    for (const machine of machines) {
      observeTransitions(machine, (transition) => taken.add(JSON.stringify(transition)));
    }
    runRandomCommands(groupChanges);
    loadCompacted({ waiting: false });
    loadCompacted({ waiting: true });
    changeTargetsDuringRebalance();
    recoverFromUnknownState();
    removeInEveryState();
    loseTopicWhileStable();
  });

  after(() => {
    for (const machine of machines) observeTransitions(machine, undefined);
  });

  it('take every reachable group transition', () => {
    expect(untaken('group')).to.deep.equal([
      // The target is written before any member reaches its epoch, so this takes two records.
      'Assigning RECORD_APPLIED Stable',
      // A member's assignment is deleted before the member, so this also takes several records.
      'Stable RECORD_APPLIED Empty',
    ]);
  });

  it('take every reachable member transition', () => {
    // A member in an unknown state is admitted only if it owns no tasks.
    expect(untaken('member')).to.deep.equal(['unknown HEARTBEAT unrevokedTasks']);
  });

  it('make exactly the state changes in the group diagram', () => {
    expect([...groupChanges].sort()).to.deep.equal([...drawnArrows('group')].sort());
  });

  it('make exactly the state changes in the member diagram', () => {
    const changes = transitionsOf(chartNamed('member').machine)
      .filter((transition) => taken.has(JSON.stringify(transition)))
      .filter(({ from, to }) => from !== to)
      .map(({ from, to }) => `${from} -> ${to}`);
    expect(new Set(changes)).to.deep.equal(drawnArrows('member'));
  });
});

function runRandomCommands(groupChanges: Set<string>): void {
  const random = new SeededRandom(1);
  for (const { setup } of PLANS) {
    // With slow runs, the end of an assignor run is a command of its own, as it is in a shard.
    const slowSetup = { ...setup, faults: { ...setup.faults, slowRuns: true } };
    for (let walk = 0; walk < 20; walk++) {
      for (const { before, transition: played } of randomSteps(slowSetup, random, 60)) {
        const from = before.coordinator.entry.group?.state;
        const to = played.state.coordinator.entry.group?.state;
        if (from !== to) groupChanges.add(`${from ?? 'Empty'} -> ${to ?? 'Dead'}`);
      }
    }
  }
}

function loseTopicWhileStable(): void {
  const fixture = new GroupFixture();
  fixture.join('A');
  fixture.settle('A');
  fixture.coordinator.setTopic('in', 0);
  fixture.settle('A');
}

/**
 * Replays a log as Kafka's compaction leaves it: the last record of each key, in offset order. A
 * static member changes its endpoint without an epoch bump, which puts its metadata record last.
 * With `waiting`, its first assignor run has not finished, so that is its only record.
 */
function loadCompacted({ waiting }: { readonly waiting: boolean }): void {
  const fixture = new GroupFixture();
  const { coordinator } = fixture;
  const onPort = (port: number) => ({
    with: { instanceId: 'i', userEndpoint: { host: 'h', port } },
  });
  fixture.join('A', onPort(1));
  if (waiting) {
    fixture.leave('A', { instanceId: 'i' });
    coordinator.holdRuns = true;
    fixture.join('A', onPort(1));
  }
  fixture.join('A', onPort(2));
  const last = new Map(coordinator.log.map((record, index) => [recordKey(record), index]));
  const compacted = coordinator.log.filter(
    (record, index) => last.get(recordKey(record)) === index,
  );
  compacted.filter(({ value }) => value !== null).reduce(apply, emptyGroupEntry(GROUP_ID));
}

/** Changes the target while A is revoking tasks and while B is waiting for tasks. */
function changeTargetsDuringRebalance(): void {
  const fixture = new GroupFixture({ in: 4 });
  const { coordinator } = fixture;
  const join = (name: string, target: Readonly<Record<string, string>>) => {
    coordinator.assignor = ({ members }) => ({
      members: members.map(({ memberId }) => ({
        active: readTasks(target[memberId] ?? '[]'),
        standby: [],
      })),
      unassigned: [],
    });
    fixture.join(name);
  };
  join('A', { A: '0:[0-3]' });
  join('B', { A: '0:[0-2]', B: '0:[3]' });
  fixture.heartbeat('A', 'silent');
  join('C', { A: '0:[0]', B: '0:[2-3]', C: '0:[1]' });
  fixture.heartbeat('A', 'told');
  fixture.heartbeat('B', 'silent');
  join('D', { A: '0:[0]', B: '0:[2]', C: '0:[1]', D: '0:[3]' });
  fixture.heartbeat('B', 'told');
  fixture.heartbeat('B', 'silent');
  join('E', { A: '0:[0,3]', B: '0:[2]', C: '0:[1]' });
  fixture.heartbeat('A', 'told');
}

/** Returns a group in which member A is in the given state. */
function groupWithMemberIn(state: MemberState): GroupFixture {
  const fixture = new GroupFixture();
  const { coordinator } = fixture;
  const ownsTasks = state === 'stable' || state === 'unrevokedTasks';
  for (const name of ownsTasks ? ['A', 'B'] : ['B', 'A']) fixture.join(name);
  if (state === 'unrevokedTasks') fixture.heartbeat('A');
  if (state === 'unknown') {
    const last = coordinator.log.findLast((record) => record.type === 'currentAssignment');
    if (!last?.value) throw new Error('A has no assignment record');
    coordinator.log.push({ ...last, value: { ...last.value, state } });
    coordinator.failOver();
  }
  expect(coordinator.entry.group?.members.get('A')?.state).to.equal(state);
  return fixture;
}

function recoverFromUnknownState(): void {
  for (const tasksAreFree of [false, true]) {
    const fixture = groupWithMemberIn('unknown');
    if (tasksAreFree) fixture.leave('B');
    fixture.heartbeat('A', 'told');
  }
}

function removeInEveryState(): void {
  const removals: readonly ((fixture: GroupFixture) => unknown)[] = [
    (fixture) => fixture.leave('A'),
    (fixture) => fixture.heartbeat('A', 'told', { with: { memberEpoch: 99 } }),
    (fixture) => fixture.coordinator.fire('session A'),
  ];
  // The evidence for these events needs connections and timers, which only a shard has.
  const earlyRemovals = ['DISCONNECTED', 'SILENT', 'REPLACED'] as const;
  for (const state of ['stable', 'unrevokedTasks', 'unreleasedTasks', 'unknown'] as const) {
    for (const remove of removals) {
      const fixture = groupWithMemberIn(state);
      remove(fixture);
      expect(fixture.coordinator.entry.group?.members.has('A'), state).to.equal(false);
    }
    for (const type of earlyRemovals) {
      const { coordinator } = groupWithMemberIn(state);
      const builder = new DecisionBuilder(coordinator.entry, coordinator.context());
      removeMember(builder, 'A', { type });
      expect(builder.hasMember('A'), `${state} ${type}`).to.equal(false);
    }
  }
}
