import { expect } from 'chai';
import { activeOf, errorOf, GroupFixture } from '../../support/machines/group-fixture.ts';

const I1 = { instanceId: 'i1' };
const TEMPORARY_LEAVE = { memberEpoch: -2, ...I1 };

/** S1 is instance i1 and has both tasks. */
function stableGroup(profile: 'kip' | 'kafka' = 'kip'): GroupFixture {
  const fixture = new GroupFixture({ profile });
  fixture.join('S1', { processId: 'p', with: I1 });
  fixture.settle('S1');
  return fixture;
}

function rejoin(fixture: GroupFixture, name: string): string | undefined {
  return errorOf(fixture.join(name, { processId: 'p', with: I1 }));
}

describe('a static member', () => {
  it('counts toward the size limit after a temporary leave, but can be replaced (SIZE-1, SIZE-2)', () => {
    const fixture = stableGroup();
    fixture.coordinator.coordinatorSettings = {
      ...fixture.coordinator.coordinatorSettings,
      maxGroupSize: 1,
    };
    expect(errorOf(fixture.join('S2', { with: I1 }))).to.equal('UNRELEASED_INSTANCE_ID');
    fixture.leave('S1', TEMPORARY_LEAVE);
    expect(errorOf(fixture.join('B', { with: { instanceId: 'i2' } }))).to.equal(
      'GROUP_MAX_SIZE_REACHED',
    );
    expect(rejoin(fixture, 'S2')).to.equal('NONE');
  });

  it('releases tasks pending revocation when it leaves temporarily (LEAVE-4, REC-11)', () => {
    const fixture = stableGroup();
    fixture.join('B');
    fixture.heartbeat('S1');
    expect(fixture.coordinator.entry.group?.members.get('S1')?.state).to.equal('unrevokedTasks');
    fixture.leave('S1', TEMPORARY_LEAVE);
    const departed = fixture.coordinator.entry.group?.members.get('S1');
    expect(departed).to.deep.include({
      memberEpoch: -2,
      state: 'unrevokedTasks',
      pendingRevocation: { active: [], standby: [], warmup: [] },
    });
    expect(departed?.assigned.active).to.deep.equal([
      { subtopologyId: '0', partitions: [0], assignmentEpochs: [0] },
    ]);
    fixture.heartbeat('B', 'told');
    expect(rejoin(fixture, 'S2')).to.equal('NONE');
    fixture.settle('S2', 'B');
    expect(fixture.describe()).to.deep.equal(['Stable 3/3', 'B 3 0:[1]|[]', 'S2 3 0:[0]|[]']);
  });

  it('loses its transient state and timers when it is replaced (STAT-3, OFS-2)', () => {
    const fixture = stableGroup();
    fixture.heartbeat('S1', 'silent', {
      with: { taskOffsets: [{ subtopologyId: '0', partition: 0, offset: 7n }] },
    });
    fixture.leave('S1', TEMPORARY_LEAVE);
    rejoin(fixture, 'S2');
    const { transient, group } = fixture.coordinator.entry;
    expect([...transient.members.keys()]).to.deep.equal(['S2']);
    expect([...(group?.members.keys() ?? [])]).to.deep.equal(['S2']);
    expect(fixture.coordinator.timers).to.deep.equal(['session S2']);
  });

  it('can rejoin without its instance id and keep its tasks in the kafka profile (X24)', () => {
    const fixture = stableGroup('kafka');
    fixture.leave('S1', TEMPORARY_LEAVE);
    const response = fixture.join('S1', { with: { processId: 'q' } });
    expect([response?.error, response?.memberEpoch, activeOf(response)]).to.deep.equal([
      'NONE',
      3,
      '0:[0-1]',
    ]);
    fixture.settle('S1');
    expect(fixture.describe()).to.deep.equal(['Stable 3/3', 'S1 3 0:[0-1]|[]']);
  });

  it('can return from a temporary leave after a coordinator restart (LOAD-1, STAT-3)', () => {
    const fixture = stableGroup();
    fixture.leave('S1', TEMPORARY_LEAVE);
    fixture.coordinator.failOver();
    expect(fixture.coordinator.timers).to.deep.equal(['session S1']);
    expect(errorOf(fixture.join('X', { with: { instanceId: 'i2' } }))).to.equal('NONE');
    expect(rejoin(fixture, 'S2')).to.equal('NONE');
    expect(fixture.coordinator.entry.group?.staticMembers.get('i1')).to.equal('S2');
  });

  for (const [profile, error] of [
    ['kip', 'NONE'],
    ['kafka', 'UNRELEASED_INSTANCE_ID'],
  ] as const) {
    it(`gets ${error} for a repeated join in the ${profile} profile (STAT-2, X23)`, () => {
      const fixture = stableGroup(profile);
      const { length } = fixture.coordinator.log;
      expect(rejoin(fixture, 'S1')).to.equal(error);
      expect(fixture.coordinator.log.length).to.equal(length);
    });
  }

  it('cannot add, change or drop an instance id, except in the kafka profile (STAT-1, JOIN-5, X24)', () => {
    for (const profile of ['kip', 'kafka'] as const) {
      const expected = profile === 'kip' ? 'INVALID_REQUEST' : 'NONE';
      const other = stableGroup(profile);
      expect(errorOf(other.join('S1', { with: { instanceId: 'i2' } }))).to.equal(expected);
      const without = stableGroup(profile);
      expect(errorOf(without.join('S1'))).to.equal(expected);
      const dynamic = new GroupFixture({ profile });
      dynamic.join('D');
      expect(errorOf(dynamic.join('D', { with: I1 }))).to.equal(expected);
    }
  });

  it('is neither fenced nor removed if it leaves while its heartbeat is deferred (OFF-8, STAT-6)', () => {
    const fixture = new GroupFixture();
    fixture.coordinator.holdRuns = true;
    expect(fixture.join('S1', { with: I1 })).to.equal(undefined);
    fixture.leave('S1', TEMPORARY_LEAVE);
    const { response } = fixture.coordinator.release();
    expect(errorOf(response)).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    expect(fixture.coordinator.entry.group?.members.get('S1')?.memberEpoch).to.equal(-2);
  });

  it('holds its instance id while the response to its rejoin is deferred (OFF-8, STAT-3)', () => {
    const fixture = stableGroup();
    fixture.leave('S1', TEMPORARY_LEAVE);
    fixture.coordinator.holdRuns = true;
    const elsewhere = { ...I1, processId: 'elsewhere' };
    expect(fixture.join('S1', { with: elsewhere })).to.equal(undefined);
    expect(fixture.coordinator.entry.group?.members.get('S1')?.memberEpoch).to.equal(0);
    expect(errorOf(fixture.join('S2', { with: I1 }))).to.equal('UNRELEASED_INSTANCE_ID');
    expect(fixture.coordinator.release().response?.memberEpoch).to.equal(3);
  });
});
