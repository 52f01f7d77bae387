import { expect } from 'chai';
import type { Profile } from '../../../machines/model/profile.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';

/** Creates a stable group of two members with one stateful task each. */
function settled(profile: Profile = 'kip', settings: Partial<GroupSettings> = {}): GroupFixture {
  const stage = new GroupFixture({ topology: 'T', profile });
  change(stage, settings);
  stage.join('A');
  stage.settle('A');
  stage.join('B');
  stage.settle('A', 'B');
  return stage;
}

function change(stage: GroupFixture, settings: Partial<GroupSettings>): void {
  stage.coordinator.settings = { ...stage.coordinator.settings, ...settings };
}

function groupEpoch({ coordinator }: GroupFixture): number {
  return coordinator.entry.group?.groupEpoch ?? -1;
}

/** Returns the stored assignment configs as `key=value` strings. */
function storedConfigs({ coordinator }: GroupFixture): readonly string[] {
  const stored = coordinator.entry.group?.lastAssignmentConfigs ?? [];
  return stored.map(({ key, value }) => `${key}=${value}`);
}

type Row = {
  readonly change: Partial<GroupSettings>;
  /** The number of group epoch bumps that the change causes. */
  readonly raises: { readonly kip: number; readonly kafka: number };
};

const never = { kip: 0, kafka: 0 };

/** One case for each group setting, keyed by config name without the `streams.` prefix. */
const rows: Readonly<Record<string, Row>> = {
  'num.standby.replicas': { change: { numStandbyReplicas: 1 }, raises: { kip: 1, kafka: 1 } },
  'rack.aware.assignment.tags': {
    change: { rackAwareAssignmentTags: ['zone'] },
    raises: { kip: 1, kafka: 1 },
  },
  'assignor.name': {
    change: { assignorName: 'sticky', assignorSelected: true },
    raises: { kip: 1, kafka: 0 },
  },
  'session.timeout.ms': { change: { sessionTimeoutMs: 50_000 }, raises: never },
  'heartbeat.interval.ms': { change: { heartbeatIntervalMs: 6_000 }, raises: never },
  'task.offset.interval.ms': { change: { taskOffsetIntervalMs: 15_000 }, raises: never },
  'acceptable.recovery.lag': { change: { acceptableRecoveryLag: 1n }, raises: never },
  'num.warmup.replicas': { change: { numWarmupReplicas: 5 }, raises: never },
  'assignment.interval.ms': { change: { assignmentIntervalMs: 9 }, raises: never },
  'initial.rebalance.delay.ms': { change: { initialRebalanceDelayMs: 9 }, raises: never },
};

describe('changing a setting of a running group', () => {
  it('has a test case for every setting', () => {
    const { settings } = settled().coordinator;
    const changed = Object.values(rows).flatMap((row) => Object.keys(row.change));
    expect(changed.sort()).to.deep.equal(Object.keys(settings).sort());
  });

  for (const profile of ['kip', 'kafka'] as const) {
    for (const [name, row] of Object.entries(rows)) {
      const raises = row.raises[profile];
      it(`${name}: ${raises === 0 ? 'does not bump the epoch' : 'bumps the epoch once'} on the next heartbeat (GE-7, RT-1, RT-2, ${profile})`, () => {
        const stage = settled(profile);
        const before = groupEpoch(stage);
        const { settings } = stage.coordinator;
        change(stage, row.change);
        expect(groupEpoch(stage), 'before any heartbeat').to.equal(before);
        stage.heartbeat('A');
        expect(groupEpoch(stage), 'after the first heartbeat').to.equal(before + raises);
        stage.settle('A', 'B');
        expect(groupEpoch(stage), 'after later heartbeats').to.equal(before + raises);
        stage.coordinator.settings = { ...settings };
        stage.settle('A', 'B');
        expect(groupEpoch(stage), 'after reverting').to.equal(before + 2 * raises);
        change(stage, row.change);
        stage.coordinator.settings = { ...settings };
        stage.settle('A', 'B');
        expect(groupEpoch(stage), 'changed and reverted between heartbeats').to.equal(
          before + 2 * raises,
        );
      });
    }
  }

  for (const profile of ['kip', 'kafka'] as const) {
    it(`does not bump the epoch when the selected assignor is removed or restored (${profile})`, () => {
      const own = { assignorName: 'own', assignorSelected: true };
      const stage = settled(profile, own);
      const { assignorMissing: _, ...settings } = stage.coordinator.settings;
      const before = groupEpoch(stage);
      const stored = storedConfigs(stage);
      change(stage, { assignorName: 'sticky', assignorSelected: false, assignorMissing: 'own' });
      stage.settle('A', 'B');
      stage.coordinator.settings = settings;
      stage.settle('A', 'B');
      expect(groupEpoch(stage)).to.equal(before);
      expect(storedConfigs(stage)).to.deep.equal(stored);
    });
  }

  it('bumps the epoch only once if a member joins in the same heartbeat (RT-3)', () => {
    const stage = settled();
    const before = groupEpoch(stage);
    change(stage, { numStandbyReplicas: 1 });
    stage.join('C');
    expect(groupEpoch(stage)).to.equal(before + 1);
    expect(storedConfigs(stage)).to.deep.equal(['num.standby.replicas=1']);
    stage.settle('A', 'B', 'C');
    expect(groupEpoch(stage)).to.equal(before + 1);
  });

  it('bumps the epoch immediately but waits for the assignment interval to assign (RT-4)', () => {
    const stage = settled('kip', { assignmentIntervalMs: 10_000 });
    stage.advance(20_000, 'told', 'A', 'B');
    change(stage, { rackAwareAssignmentTags: ['zone'] });
    stage.settle('A', 'B');
    expect(stage.describe()[0], 'the interval was over').to.equal('Stable 4/4');
    change(stage, { numStandbyReplicas: 1 });
    expect(statusesOf(stage.heartbeat('A'))).to.include('ASSIGNMENT_DELAYED');
    expect(stage.describe()[0]).to.equal('Assigning 5/4');
    stage.advance(10_000, 'told', 'A', 'B');
    expect(stage.describe()).to.deep.equal(['Stable 5/5', 'A 5 0:[0]|0:[1]', 'B 5 0:[1]|0:[0]']);
  });

  it('bumps the epoch immediately but waits for the initial delay to assign (RT-4)', () => {
    const stage = new GroupFixture({ topology: 'T' });
    change(stage, { initialRebalanceDelayMs: 3_000 });
    stage.join('A');
    stage.join('B');
    change(stage, { numStandbyReplicas: 1 });
    expect(statusesOf(stage.heartbeat('A'))).to.include('ASSIGNMENT_DELAYED');
    expect(stage.describe()[0]).to.equal('Assigning 4/1');
    stage.advance(3_000, 'silent', 'A', 'B');
    stage.settle('A', 'B');
    expect(stage.describe()).to.deep.equal(['Stable 4/4', 'A 4 0:[0]|0:[1]', 'B 4 0:[1]|0:[0]']);
  });

  for (const way of ['a leave', 'a session expiry'] as const) {
    it(`is still detected after ${way}, which stores the old configs (RT-5)`, () => {
      const stage = settled();
      change(stage, { numStandbyReplicas: 1 });
      if (way === 'a leave') stage.leave('B');
      else stage.deliver(stage.coordinator.advance(60_000));
      expect(storedConfigs(stage)).to.deep.equal(['num.standby.replicas=0']);
      const before = groupEpoch(stage);
      stage.join('C');
      expect(groupEpoch(stage), 'one bump for the join and the change').to.equal(before + 1);
      expect(storedConfigs(stage)).to.deep.equal(['num.standby.replicas=1']);
    });
  }

  it('revokes standbys when the number of standby replicas drops to 0 (RT-8)', () => {
    const stage = settled('kip', { numStandbyReplicas: 1 });
    expect(stage.describe().slice(1)).to.deep.equal(['A 3 0:[0]|0:[1]', 'B 3 0:[1]|0:[0]']);
    change(stage, { numStandbyReplicas: 0 });
    stage.settle('A', 'B');
    expect(stage.describe()).to.deep.equal(['Stable 4/4', 'A 4 0:[0]|[]', 'B 4 0:[1]|[]']);
    const told = stage.heartbeat('A', 'silent');
    expect(told?.standbyTasks ?? null, 'no further assignment change').to.equal(null);
  });

  it('applies a new session timeout only when the timer is next restarted', () => {
    const stage = settled();
    const { coordinator } = stage;
    const isThere = () => coordinator.entry.group?.members.has('B') === true;
    change(stage, { sessionTimeoutMs: 50_000 });
    stage.heartbeat('B');
    stage.advance(46_000, 'told', 'A');
    expect(isThere(), 'after 46 s').to.equal(true);
    stage.advance(5_000, 'told', 'A');
    expect(isThere(), 'after 51 s').to.equal(false);

    stage.join('B');
    stage.settle('A', 'B');
    change(stage, { sessionTimeoutMs: 60_000 });
    stage.advance(49_000, 'told', 'A');
    expect(isThere(), 'the running timer still uses 50 s').to.equal(true);
    stage.advance(2_000, 'told', 'A');
    expect(isThere(), 'after 51 s').to.equal(false);
  });

  it('sends the new intervals and recovery lag in the next response (RSP-1)', () => {
    const stage = settled();
    change(stage, {
      heartbeatIntervalMs: 7_000,
      taskOffsetIntervalMs: 15_000,
      acceptableRecoveryLag: 9_007_199_254_740_993n,
    });
    const answer = stage.heartbeat('B');
    expect([
      answer?.heartbeatIntervalMs,
      answer?.taskOffsetIntervalMs,
      answer?.acceptableRecoveryLag,
    ]).to.deep.equal([7_000, 15_000, 9_007_199_254_740_993n]);
  });

  it('applies a new initial delay only after the group has become empty again', () => {
    const stage = new GroupFixture();
    change(stage, { initialRebalanceDelayMs: 3_000 });
    stage.join('A');
    change(stage, { initialRebalanceDelayMs: 9_000 });
    stage.advance(3_000, 'silent', 'A');
    expect(stage.describe()[0]).to.equal('Stable 2/2');
    stage.leave('A');
    expect(statusesOf(stage.join('A'))).to.include('ASSIGNMENT_DELAYED');
    stage.advance(8_000, 'silent', 'A');
    expect(stage.describe()[0]).to.equal('Assigning 4/3');
    stage.advance(1_000, 'silent', 'A');
    expect(stage.describe()[0]).to.equal('Stable 4/4');
  });

  it('applies a new assignment interval to the next assignment', () => {
    const stage = settled();
    change(stage, { assignmentIntervalMs: 60_000 });
    stage.leave('B');
    expect(statusesOf(stage.heartbeat('A'))).to.include('ASSIGNMENT_DELAYED');
    change(stage, { assignmentIntervalMs: 0 });
    const answer = stage.heartbeat('A');
    expect(writeTasks(answer?.activeTasks ?? [])).to.equal('0:[0-1]');
  });

  it('reports newly required client tags until the requirement is removed (S16, RSP-3)', () => {
    const stage = settled();
    change(stage, { rackAwareAssignmentTags: ['zone', 'cluster'] });
    const beat = stage.heartbeat('A', 'silent', {
      with: { clientTags: [{ key: 'zone', value: '1' }] },
    });
    expect(beat?.statuses).to.deep.equal([
      {
        status: 'MISSING_CLIENT_TAGS',
        detail: 'The member lacks the client tag cluster',
      },
    ]);
    change(stage, { rackAwareAssignmentTags: [] });
    expect(statusesOf(stage.heartbeat('A'))).to.deep.equal([]);
  });
});
