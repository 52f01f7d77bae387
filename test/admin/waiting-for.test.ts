import { expect } from 'chai';
import { Waits } from '../../src/admin/waiting-for.ts';
import { GroupFixture } from '../support/machines/group-fixture.ts';

/** Creates a group of two single-member processes and four stateful tasks with one standby each. */
function stageWith(warmups: number): GroupFixture {
  const stage = new GroupFixture({ in: 4, topology: 'T' });
  const { coordinator } = stage;
  coordinator.settings = {
    ...coordinator.settings,
    numWarmupReplicas: warmups,
    numStandbyReplicas: 1,
  };
  stage.join('A');
  stage.settle('A');
  stage.join('B');
  return stage;
}

/** Summarizes each member's pending tasks as "role task reason blockers". */
function waitsIn({ coordinator }: GroupFixture): Readonly<Record<string, readonly string[]>> {
  const { group, transient } = coordinator.slot;
  if (group === undefined) throw new Error('There is no group');
  const waits = new Waits(group, transient);
  const found = [...group.members.values()].map((member) => [
    member.memberId,
    waits.of(member).map(({ task, role, until, heldBy }) => {
      const by = heldBy.map(({ memberId }) => memberId).join('+');
      return `${role} ${task} ${until}${by === '' ? '' : ` ${by}`}`;
    }),
  ]);
  return Object.fromEntries(found);
}

describe('PendingTasks', () => {
  it('reports active tasks and their standbys as staged during a warm-up', () => {
    const stage = stageWith(1);
    stage.settle('A', 'B');
    expect(waitsIn(stage)).to.deep.equal({
      A: ['standby 0_2 staged', 'standby 0_3 staged'],
      B: ['active 0_2 staged', 'active 0_3 staged'],
    });
  });

  it('reports tasks held by another member, but does not treat a role change as blocked', () => {
    const stage = stageWith(0);
    expect(waitsIn(stage)).to.deep.equal({
      A: ['standby 0_2 heartbeat', 'standby 0_3 heartbeat'],
      B: ['active 0_2 held A', 'active 0_3 held A'],
    });
    stage.beat('A');
    expect(waitsIn(stage)).to.deep.equal({
      A: [],
      B: ['active 0_2 held A', 'active 0_3 held A'],
    });
    stage.settle('A', 'B');
    expect(waitsIn(stage)).to.deep.equal({ A: [], B: [] });
  });

  it('reports a member as its own blocker if it regains a task that it is still revoking', () => {
    const stage = stageWith(0);
    stage.beat('A');
    stage.leave('B');
    stage.beat('A');
    expect(waitsIn(stage)).to.deep.equal({ A: ['active 0_2 held A', 'active 0_3 held A'] });
  });
});
