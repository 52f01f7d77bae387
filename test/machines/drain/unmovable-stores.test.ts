import { expect } from 'chai';
import { findObstacle } from '../../../machines/balancing/eligibility.ts';
import { refuseIfUnsafe } from '../../../machines/drain/drain.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import type { KeyValue } from '../../../machines/model/topology.ts';
import { GroupHistory } from '../../../src/history/group-history.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { CUSTOM_REPORT, UNLOGGED_REPORT } from '../../support/machines/store-reports.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';

const DEFAULTS = { numWarmupReplicas: 2, drainWarmupsMax: 20 };
const EXPLICIT = { numWarmupReplicas: 2 };
const REFUSED = { kind: 'refused', reason: 'unmovableStore' };
const LAG = 19_000;

function start(
  clientTags: readonly KeyValue[],
  settings: Partial<GroupSettings> = DEFAULTS,
  topology: 'S' | 'T' = 'T',
): DrainFixture {
  const fixture = new DrainFixture({ topology, in: 4, settings });
  fixture.join('A', { with: { clientTags } });
  return fixture.run('A');
}

function list({ coordinator }: DrainFixture, ...movableStores: readonly string[]): void {
  coordinator.settings = { ...coordinator.settings, movableStores };
}

describe('the drain of a group with an unmovable store', () => {
  const cases = [
    ['a store without a changelog', 'counts', () => start(UNLOGGED_REPORT)],
    [
      'such a store in a topology without changelogs',
      'counts',
      () => start(UNLOGGED_REPORT, DEFAULTS, 'S'),
    ],
    ['a custom store', 'shared', () => start(CUSTOM_REPORT)],
    ['a custom store with warm-ups that were set', 'shared', () => start(CUSTOM_REPORT, EXPLICIT)],
  ] as const;
  for (const [kind, name, startGroup] of cases) {
    it(`is refused for every process until ${kind} is listed`, () => {
      const fixture = startGroup().start('B').run('A', 'B');
      list(fixture, 'cache');
      for (const { outcome, records } of [fixture.drain('pA'), fixture.stop('pB')]) {
        expect(records).to.deep.equal([]);
        expect(outcome)
          .to.include(REFUSED)
          .and.have.property('message')
          .that.contains(`its store "${name}"`)
          .and.matches(
            new RegExp(`: headgate groups config g --set streams.movable.stores=cache,${name}$`),
          );
      }
      list(fixture, 'cache', name);
      fixture.drain('pA');
      expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    });
  }

  it('ends with the first report, and the tasks that have not moved stay', () => {
    const fixture = start([]).start('B').run('A', 'B');
    fixture.drain('pA');
    const { groupEpoch } = fixture.runWithLag(LAG, 'A', 'B').group;
    const tasks = fixture.activeOf('A');
    fixture.join('B', { with: { clientTags: UNLOGGED_REPORT } });
    expect([fixture.marked, fixture.group.groupEpoch]).to.deep.equal([[], groupEpoch + 1]);
    expect(fixture.run('A', 'B').activeOf('A')).to.equal(tasks);
  });

  it('is no longer safe as soon as the store is taken off the list', () => {
    const fixture = start(UNLOGGED_REPORT).start('B').run('A', 'B');
    list(fixture, 'counts');
    fixture.drain('pA');
    expect(fixture.run('A', 'B').progress('pA').state).to.equal('safe');
    list(fixture);
    expect(fixture.progress('pA').state).to.equal('notDraining');
    expect(
      refuseIfUnsafe({ group: fixture.group, context: fixture.coordinator.context() }),
    ).to.include(REFUSED);
    expect(fixture.drain('pA').outcome).to.include(REFUSED);
    expect(fixture.run('A', 'B').marked).to.deep.equal([]);
  });
});

describe('the warm-ups of a group with a custom store', () => {
  /** Adds B while every replica lags. Returns the number of warm-ups. */
  function scaleOut(fixture: DrainFixture, clientTags: readonly KeyValue[] = []): number {
    let warmupCount = 0;
    fixture.coordinator.onDecision = () => {
      warmupCount = Math.max(warmupCount, fixture.group.holders.warmup.size);
    };
    fixture.join('B', { with: { clientTags, instanceId: 'b' } });
    fixture.runWithLag(LAG, 'A', 'B');
    return warmupCount;
  }

  it('are off by default, even if only the new member reports the store', () => {
    for (const [first, second] of [
      [CUSTOM_REPORT, []],
      [[], CUSTOM_REPORT],
    ] as const) {
      const fixture = start(first);
      expect([scaleOut(fixture, second), fixture.activeOf('B')]).to.deep.equal([0, '0:[2-3]']);
    }
  });

  it('run only once the store is listed, even if their number was set', () => {
    const listed = start(CUSTOM_REPORT);
    list(listed, 'shared');
    expect([start(CUSTOM_REPORT, EXPLICIT), listed].map((each) => scaleOut(each))).to.deep.equal([
      0, 2,
    ]);
  });

  it('end with the first report, even while another member is away', () => {
    const fixture = new DrainFixture({ topology: 'T', in: 6, settings: DEFAULTS });
    for (const name of ['A', 'C']) fixture.join(name, { with: { instanceId: name } });
    fixture.run('A', 'C').join('B');
    expect(fixture.runWithLag(LAG, 'A', 'B', 'C').group.holders.warmup.size).to.equal(2);
    for (const name of ['A', 'C']) fixture.leave(name, { instanceId: name, memberEpoch: -2 });
    fixture.join('A', { with: { instanceId: 'A', clientTags: CUSTOM_REPORT } });
    expect(fixture.activeOf('A'), 'the tasks in the response to that join').to.equal('0:[0-1]');
    fixture.runWithLag(LAG, 'A', 'B');
    // The other replica waits for its promotion, and its task does not run meanwhile.
    const { active, warmup } = fixture.member('B').assigned;
    expect([active, warmup].map(writeTasks)).to.deep.equal(['0:[2]', '0:[5]']);
    expect(['A', 'C'].map((name) => fixture.activeOf(name))).to.deep.equal(['0:[0-1]', '0:[3-5]']);
  });

  it('are not expected by the history, which then gets no prompt reports', () => {
    const hasPromptReports = [CUSTOM_REPORT, UNLOGGED_REPORT].map((report) => {
      const { group, coordinator } = start(report);
      const history = new GroupHistory({ group: () => coordinator.settings }, true);
      return history.pauseContext(group.groupId, group).hasPromptReports;
    });
    expect(hasPromptReports).to.deep.equal([false, true]);
  });

  it('end when the store is taken off the list', () => {
    const fixture = start(CUSTOM_REPORT);
    list(fixture, 'shared');
    scaleOut(fixture);
    list(fixture);
    expect(fixture.runWithLag(LAG, 'A', 'B').group.holders.warmup.size).to.equal(0);
  });
});

describe('the standbys of a group with a custom store', () => {
  it('exist only while the store is listed, although their number was set', () => {
    const fixture = start(CUSTOM_REPORT, { ...DEFAULTS, numStandbyReplicas: 1 }).start('B');
    const counts = [[], ['shared'], []].map((names) => {
      list(fixture, ...names);
      return fixture.run('A', 'B').group.holders.standby.size;
    });
    expect(counts).to.deep.equal([0, 4, 0]);
  });
});

describe('a static member that returns with a custom store before the next assignment', () => {
  /** Restarts B as a new process with the store, while the assignment interval runs. Returns the replicas in the response. */
  function restart(fixture: DrainFixture, changes: Partial<GroupSettings>): readonly string[] {
    const { coordinator } = fixture;
    fixture.leave('B', { instanceId: 'b', memberEpoch: -2 });
    coordinator.settings = { ...coordinator.settings, assignmentIntervalMs: 60_000, ...changes };
    const response = fixture.join('B2', { with: { instanceId: 'b', clientTags: CUSTOM_REPORT } });
    expect(fixture.group.state).to.equal('Assigning');
    const { activeTasks, standbyTasks, warmupTasks } = response ?? expect.fail('No response');
    return [activeTasks, standbyTasks, warmupTasks].map((tasks) => writeTasks(tasks ?? []));
  }

  function scaledOut(lag: number, settings: Partial<GroupSettings>): DrainFixture {
    const fixture = start([], settings);
    fixture.join('B', { with: { instanceId: 'b' } });
    return fixture.runWithLag(lag, 'A', 'B');
  }

  it("inherits its active tasks, but no standby that came from the application's properties", () => {
    const fixture = scaledOut(0, { ...DEFAULTS, numStandbyReplicas: 1 });
    expect(restart(fixture, { numStandbyReplicas: 0 })).to.deep.equal(['0:[2-3]', '[]', '[]']);
    expect(fixture.run('A', 'B2').member('B2').assigned.standby).to.deep.equal([]);
  });

  it('inherits no warm-up', () => {
    expect(restart(scaledOut(LAG, DEFAULTS), {})).to.deep.equal(['[]', '[]', '[]']);
  });

  it('inherits replicas only if the store is listed, whatever their numbers are set to', () => {
    const fixtures = [
      [scaledOut(0, { ...DEFAULTS, numStandbyReplicas: 1 }), {}],
      [scaledOut(LAG, EXPLICIT), {}],
      [scaledOut(0, { ...DEFAULTS, numStandbyReplicas: 1 }), { movableStores: ['shared'] }],
      [scaledOut(LAG, DEFAULTS), { movableStores: ['shared'] }],
    ] as const;
    expect(fixtures.map(([fixture, changes]) => restart(fixture, changes))).to.deep.equal([
      ['0:[2-3]', '[]', '[]'],
      ['[]', '[]', '[]'],
      ['0:[2-3]', '0:[0-1]', '[]'],
      ['[]', '[]', '0:[2-3]'],
    ]);
  });
});

describe('balancing by load', () => {
  it('is ruled out by an unmovable store, whatever warm-ups were set', () => {
    const fixtures = [
      start(UNLOGGED_REPORT, EXPLICIT),
      start(CUSTOM_REPORT),
      start(CUSTOM_REPORT, EXPLICIT),
    ];
    const remedies = fixtures.map(
      ({ group, coordinator }) =>
        findObstacle({ group, transient: coordinator.entry.transient }, coordinator.context())
          ?.remedy,
    );
    const advice =
      'If the stores can be moved, list them with: headgate groups config g --set streams.movable.stores=';
    expect(remedies).to.deep.equal([`${advice}counts`, `${advice}shared`, `${advice}shared`]);
  });
});
