import { expect } from 'chai';
import type { Profile } from '../../../machines/model/profile.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';
import { writeTasks } from '../../support/machines/task-notation.ts';

/** Creates a stable group of two members with one stateful task each. */
function stableGroup(
  profile: Profile = 'kip',
  settings: Partial<GroupSettings> = {},
): GroupFixture {
  const fixture = new GroupFixture({ topology: 'T', profile });
  change(fixture, settings);
  fixture.join('A');
  fixture.settle('A');
  fixture.join('B');
  fixture.settle('A', 'B');
  return fixture;
}

function change(fixture: GroupFixture, settings: Partial<GroupSettings>): void {
  fixture.coordinator.settings = { ...fixture.coordinator.settings, ...settings };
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
  readonly bumps: { readonly kip: number; readonly kafka: number };
};

const noBumps = { kip: 0, kafka: 0 };

/** One case for each group setting, keyed by config name without the `streams.` prefix. */
const rows: Readonly<Record<string, Row>> = {
  'num.standby.replicas': { change: { numStandbyReplicas: 1 }, bumps: { kip: 1, kafka: 1 } },
  'rack.aware.assignment.tags': {
    change: { rackAwareAssignmentTags: ['zone'] },
    bumps: { kip: 1, kafka: 1 },
  },
  'assignor.name': {
    change: { assignorName: 'sticky', assignorSelected: true },
    bumps: { kip: 1, kafka: 0 },
  },
  'session.timeout.ms': { change: { sessionTimeoutMs: 50_000 }, bumps: noBumps },
  'disconnect.timeout.ms': { change: { disconnectTimeoutMs: -1 }, bumps: noBumps },
  'takeover.timeout.ms': { change: { takeoverTimeoutMs: 20_000 }, bumps: noBumps },
  'load.window.ms': { change: { loadWindowMs: 30_000 }, bumps: noBumps },
  'heartbeat.interval.ms': { change: { heartbeatIntervalMs: 6_000 }, bumps: noBumps },
  'task.offset.interval.ms': { change: { taskOffsetIntervalMs: 15_000 }, bumps: noBumps },
  'acceptable.recovery.lag': { change: { acceptableRecoveryLag: 1n }, bumps: noBumps },
  'num.warmup.replicas': { change: { numWarmupReplicas: 5 }, bumps: noBumps },
  'assignment.interval.ms': { change: { assignmentIntervalMs: 9 }, bumps: noBumps },
  'initial.rebalance.delay.ms': { change: { initialRebalanceDelayMs: 9 }, bumps: noBumps },
};

describe('changing a setting of a running group', () => {
  it('has a test case for every setting', () => {
    const { settings } = stableGroup().coordinator;
    const changed = Object.values(rows).flatMap((row) => Object.keys(row.change));
    expect(changed.sort()).to.deep.equal(Object.keys(settings).sort());
  });

  for (const profile of ['kip', 'kafka'] as const) {
    for (const [name, row] of Object.entries(rows)) {
      const bumps = row.bumps[profile];
      it(`${name}: ${bumps === 0 ? 'does not bump the epoch' : 'bumps the epoch once'} on the next heartbeat (GE-7, ${profile})`, () => {
        const fixture = stableGroup(profile);
        const before = groupEpoch(fixture);
        const { settings } = fixture.coordinator;
        change(fixture, row.change);
        expect(groupEpoch(fixture), 'before any heartbeat').to.equal(before);
        fixture.heartbeat('A');
        expect(groupEpoch(fixture), 'after the first heartbeat').to.equal(before + bumps);
        fixture.settle('A', 'B');
        expect(groupEpoch(fixture), 'after later heartbeats').to.equal(before + bumps);
        fixture.coordinator.settings = { ...settings };
        fixture.settle('A', 'B');
        expect(groupEpoch(fixture), 'after reverting').to.equal(before + 2 * bumps);
        change(fixture, row.change);
        fixture.coordinator.settings = { ...settings };
        fixture.settle('A', 'B');
        expect(groupEpoch(fixture), 'changed and reverted between heartbeats').to.equal(
          before + 2 * bumps,
        );
      });
    }
  }

  for (const profile of ['kip', 'kafka'] as const) {
    it(`does not bump the epoch when the selected assignor is removed or restored (${profile})`, () => {
      const custom = { assignorName: 'own', assignorSelected: true };
      const fixture = stableGroup(profile, custom);
      const { assignorMissing: _, ...settings } = fixture.coordinator.settings;
      const before = groupEpoch(fixture);
      const stored = storedConfigs(fixture);
      change(fixture, { assignorName: 'sticky', assignorSelected: false, assignorMissing: 'own' });
      fixture.settle('A', 'B');
      fixture.coordinator.settings = settings;
      fixture.settle('A', 'B');
      expect(groupEpoch(fixture)).to.equal(before);
      expect(storedConfigs(fixture)).to.deep.equal(stored);
    });
  }

  it('bumps the epoch only once if a member joins in the same heartbeat', () => {
    const fixture = stableGroup();
    const before = groupEpoch(fixture);
    change(fixture, { numStandbyReplicas: 1 });
    fixture.join('C');
    expect(groupEpoch(fixture)).to.equal(before + 1);
    expect(storedConfigs(fixture)).to.deep.equal(['num.standby.replicas=1']);
    fixture.settle('A', 'B', 'C');
    expect(groupEpoch(fixture)).to.equal(before + 1);
  });

  it('bumps the epoch immediately but waits for the assignment interval to assign', () => {
    const fixture = stableGroup('kip', { assignmentIntervalMs: 10_000 });
    fixture.advance(20_000, 'told', 'A', 'B');
    change(fixture, { rackAwareAssignmentTags: ['zone'] });
    fixture.settle('A', 'B');
    expect(fixture.describe()[0], 'the interval was over').to.equal('Stable 4/4');
    change(fixture, { numStandbyReplicas: 1 });
    fixture.heartbeat('A');
    expect(fixture.describe()[0]).to.equal('Assigning 5/4');
    fixture.advance(10_000, 'told', 'A', 'B');
    expect(fixture.describe()).to.deep.equal(['Stable 5/5', 'A 5 0:[0]|0:[1]', 'B 5 0:[1]|0:[0]']);
  });

  it('bumps the epoch immediately but waits for the initial delay to assign', () => {
    const fixture = new GroupFixture({ topology: 'T' });
    change(fixture, { initialRebalanceDelayMs: 3_000 });
    fixture.join('A');
    fixture.join('B');
    change(fixture, { numStandbyReplicas: 1 });
    expect(statusesOf(fixture.heartbeat('A'))).to.include('ASSIGNMENT_DELAYED');
    expect(fixture.describe()[0]).to.equal('Assigning 4/1');
    fixture.advance(3_000, 'silent', 'A', 'B');
    fixture.settle('A', 'B');
    expect(fixture.describe()).to.deep.equal(['Stable 4/4', 'A 4 0:[0]|0:[1]', 'B 4 0:[1]|0:[0]']);
  });

  for (const removal of ['a leave', 'a session expiry'] as const) {
    it(`is still detected after ${removal}, which stores the old configs`, () => {
      const fixture = stableGroup();
      change(fixture, { numStandbyReplicas: 1 });
      if (removal === 'a leave') fixture.leave('B');
      else fixture.deliver(fixture.coordinator.advance(60_000));
      expect(storedConfigs(fixture)).to.deep.equal(['num.standby.replicas=0']);
      const before = groupEpoch(fixture);
      fixture.join('C');
      expect(groupEpoch(fixture), 'one bump for the join and the change').to.equal(before + 1);
      expect(storedConfigs(fixture)).to.deep.equal(['num.standby.replicas=1']);
    });
  }

  it('revokes standbys when the number of standby replicas drops to 0', () => {
    const fixture = stableGroup('kip', { numStandbyReplicas: 1 });
    expect(fixture.describe().slice(1)).to.deep.equal(['A 3 0:[0]|0:[1]', 'B 3 0:[1]|0:[0]']);
    change(fixture, { numStandbyReplicas: 0 });
    fixture.settle('A', 'B');
    expect(fixture.describe()).to.deep.equal(['Stable 4/4', 'A 4 0:[0]|[]', 'B 4 0:[1]|[]']);
    const response = fixture.heartbeat('A', 'silent');
    expect(response?.standbyTasks ?? null, 'no further assignment change').to.equal(null);
  });

  it('applies a new session timeout only when the timer is next restarted', () => {
    const fixture = stableGroup();
    const { coordinator } = fixture;
    const isMember = () => coordinator.entry.group?.members.has('B') === true;
    change(fixture, { sessionTimeoutMs: 50_000 });
    fixture.heartbeat('B');
    fixture.advance(46_000, 'told', 'A');
    expect(isMember(), 'after 46 s').to.equal(true);
    fixture.advance(5_000, 'told', 'A');
    expect(isMember(), 'after 51 s').to.equal(false);

    fixture.join('B');
    fixture.settle('A', 'B');
    change(fixture, { sessionTimeoutMs: 60_000 });
    fixture.advance(49_000, 'told', 'A');
    expect(isMember(), 'the running timer still uses 50 s').to.equal(true);
    fixture.advance(2_000, 'told', 'A');
    expect(isMember(), 'after 51 s').to.equal(false);
  });

  it('sends the new intervals and recovery lag in the next response (RSP-1)', () => {
    const fixture = stableGroup();
    change(fixture, {
      heartbeatIntervalMs: 7_000,
      taskOffsetIntervalMs: 15_000,
      acceptableRecoveryLag: 9_007_199_254_740_993n,
    });
    const response = fixture.heartbeat('B');
    expect([
      response?.heartbeatIntervalMs,
      response?.taskOffsetIntervalMs,
      response?.acceptableRecoveryLag,
    ]).to.deep.equal([7_000, 15_000, 9_007_199_254_740_993n]);
  });

  it('applies a new initial delay only after the group has become empty again', () => {
    const fixture = new GroupFixture();
    change(fixture, { initialRebalanceDelayMs: 3_000 });
    fixture.join('A');
    change(fixture, { initialRebalanceDelayMs: 9_000 });
    fixture.advance(3_000, 'silent', 'A');
    expect(fixture.describe()[0]).to.equal('Stable 2/2');
    fixture.leave('A');
    expect(statusesOf(fixture.join('A'))).to.include('ASSIGNMENT_DELAYED');
    fixture.advance(8_000, 'silent', 'A');
    expect(fixture.describe()[0]).to.equal('Assigning 4/3');
    fixture.advance(1_000, 'silent', 'A');
    expect(fixture.describe()[0]).to.equal('Stable 4/4');
  });

  it('applies a new assignment interval to the next assignment', () => {
    const fixture = stableGroup();
    change(fixture, { assignmentIntervalMs: 60_000 });
    fixture.leave('B');
    fixture.heartbeat('A');
    expect(fixture.describe()[0]).to.equal('Assigning 4/3');
    change(fixture, { assignmentIntervalMs: 0 });
    const response = fixture.heartbeat('A');
    expect(writeTasks(response?.activeTasks ?? [])).to.equal('0:[0-1]');
  });

  it('reports newly required client tags until the requirement is removed (S16, RSP-3)', () => {
    const fixture = stableGroup();
    change(fixture, { rackAwareAssignmentTags: ['zone', 'cluster'] });
    const response = fixture.heartbeat('A', 'silent', {
      with: { clientTags: [{ key: 'zone', value: '1' }] },
    });
    expect(response?.statuses).to.deep.equal([
      {
        status: 'MISSING_CLIENT_TAGS',
        detail: 'The member lacks the client tag cluster',
      },
    ]);
    change(fixture, { rackAwareAssignmentTags: [] });
    expect(statusesOf(fixture.heartbeat('A'))).to.deep.equal([]);
  });
});
