import { expect } from 'chai';
import { PendingTasks } from '../../src/admin/pending-tasks.ts';
import { GroupFixture } from '../support/machines/group-fixture.ts';

/** Creates a group of two single-member processes and four stateful tasks with one standby each. */
function createFixture(warmups: number): GroupFixture {
  const fixture = new GroupFixture({ in: 4, topology: 'T' });
  const { coordinator } = fixture;
  coordinator.settings = {
    ...coordinator.settings,
    numWarmupReplicas: warmups,
    numStandbyReplicas: 1,
  };
  fixture.join('A');
  fixture.settle('A');
  fixture.join('B');
  return fixture;
}

/** Summarizes each member's pending tasks as "role task reason blockers". */
function summarizePending({
  coordinator,
}: GroupFixture): Readonly<Record<string, readonly string[]>> {
  const { group, transient } = coordinator.entry;
  if (group === undefined) throw new Error('There is no group');
  const pendingTasks = new PendingTasks(group, transient);
  const entries = [...group.members.values()].map((member) => [
    member.memberId,
    pendingTasks.forMember(member).map(({ task, role, until, heldBy }) => {
      const blockers = heldBy.map(({ memberId }) => memberId).join('+');
      return `${role} ${task} ${until}${blockers === '' ? '' : ` ${blockers}`}`;
    }),
  ]);
  return Object.fromEntries(entries);
}

describe('PendingTasks', () => {
  it('reports active tasks and their standbys as staged during a warm-up', () => {
    const fixture = createFixture(1);
    fixture.settle('A', 'B');
    expect(summarizePending(fixture)).to.deep.equal({
      A: ['standby 0_2 staged', 'standby 0_3 staged'],
      B: ['active 0_2 staged', 'active 0_3 staged'],
    });
  });

  it('reports tasks held by another member, but does not treat a role change as blocked', () => {
    const fixture = createFixture(0);
    expect(summarizePending(fixture)).to.deep.equal({
      A: ['standby 0_2 heartbeat', 'standby 0_3 heartbeat'],
      B: ['active 0_2 held A', 'active 0_3 held A'],
    });
    fixture.heartbeat('A');
    expect(summarizePending(fixture)).to.deep.equal({
      A: [],
      B: ['active 0_2 held A', 'active 0_3 held A'],
    });
    fixture.settle('A', 'B');
    expect(summarizePending(fixture)).to.deep.equal({ A: [], B: [] });
  });

  it('reports a member as its own blocker if it regains a task that it is still revoking', () => {
    const fixture = createFixture(0);
    fixture.heartbeat('A');
    fixture.leave('B');
    fixture.heartbeat('A');
    expect(summarizePending(fixture)).to.deep.equal({
      A: ['active 0_2 held A', 'active 0_3 held A'],
    });
  });
});
