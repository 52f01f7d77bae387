import { expect } from 'chai';
import type { HeartbeatResponse } from '../../machines/state/commands.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import { GroupFixture } from '../support/machines/group-fixture.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { OwnershipChecker } from '../support/machines/ownership-checker.ts';
import { readTasks } from '../support/machines/task-notation.ts';

/** A and A2 run in process p, and B in process q. The topology is stateful. */
function threeMembers() {
  const stage = new GroupFixture({ topology: 'T', in: 4 });
  stage.join('A', { processId: 'p' });
  stage.join('A2', { processId: 'p' });
  stage.join('B', { processId: 'q' });
  const { group } = stage.coordinator.slot;
  const told = new OwnershipChecker();
  return {
    stage,
    told,
    tell: (memberId: string, lists: string) => told.told(answer(memberId, lists)),
    report: (memberId: string, lists: string) => {
      const { activeTasks, standbyTasks, warmupTasks } = answer(memberId, lists);
      const lost = { activeTasks, standbyTasks, warmupTasks };
      told.heard({ ...idleHeartbeat('g', memberId, 2), ...lost });
    },
    broken: () => told.violations(group),
  };
}

function answer(memberId: string, lists: string): HeartbeatResponse {
  const [active = '[]', standby = '[]', warmup = '[]'] = lists.split('|');
  return {
    ...heartbeatErrorResponse('NONE', null),
    memberId,
    activeTasks: readTasks(active),
    standbyTasks: readTasks(standby),
    warmupTasks: readTasks(warmup),
  };
}

describe('OwnershipChecker', () => {
  it('reports two owners until the first confirms the revocation (S08)', () => {
    const { tell, report, broken } = threeMembers();
    tell('A', '0:[0-1]');
    tell('A', '0:[0]');
    tell('B', '0:[1-2]');
    expect(broken()).to.deep.equal(['Two owners: 0_1 with A and B']);
    report('A', '0:[0]');
    expect(broken()).to.deep.equal([]);
  });

  it('reports two replicas in one process, but allows a role change (S10)', () => {
    const { tell, broken } = threeMembers();
    tell('A', '0:[0]');
    tell('A', '[]|0:[0]');
    tell('B', '[]|0:[0]');
    expect(broken()).to.deep.equal([]);
    tell('A2', '[]|[]|0:[0]');
    expect(broken()).to.deep.equal(['Two copies: 0_0 in p with A and A2']);
  });

  it('releases the tasks of a member that leaves, rejoins or is removed', () => {
    const { told, stage, tell, broken } = threeMembers();
    tell('A', '0:[0]');
    tell('B', '0:[0]');
    told.heard(idleHeartbeat('g', 'A', -1));
    expect(broken()).to.deep.equal([]);
    tell('A', '0:[0]');
    told.heard({
      ...idleHeartbeat('g', 'A', 0),
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    });
    expect(broken()).to.deep.equal([]);
    tell('A', '0:[0]');
    stage.leave('B');
    expect(told.violations(stage.coordinator.slot.group)).to.deep.equal([]);
  });
});
