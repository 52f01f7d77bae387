import { expect } from 'chai';
import type { HeartbeatResponse } from '../../machines/state/commands.ts';
import { heartbeatErrorResponse } from '../../machines/state/commands.ts';
import { GroupFixture } from '../support/machines/group-fixture.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { OwnershipChecker } from '../support/machines/ownership-checker.ts';
import { readTasks } from '../support/machines/task-notation.ts';

/** A and A2 run in process p, and B in process q. The topology is stateful. */
function threeMembers() {
  const fixture = new GroupFixture({ topology: 'T', in: 4 });
  fixture.join('A', { processId: 'p' });
  fixture.join('A2', { processId: 'p' });
  fixture.join('B', { processId: 'q' });
  const { group } = fixture.coordinator.entry;
  const checker = new OwnershipChecker();
  return {
    fixture,
    checker,
    assign: (memberId: string, lists: string) => checker.recordResponse(response(memberId, lists)),
    report: (memberId: string, lists: string) => {
      const { activeTasks, standbyTasks, warmupTasks } = response(memberId, lists);
      const owned = { activeTasks, standbyTasks, warmupTasks };
      checker.recordRequest({ ...idleHeartbeat('g', memberId, 2), ...owned });
    },
    violations: () => checker.violations(group),
  };
}

function response(memberId: string, lists: string): HeartbeatResponse {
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
    const { assign, report, violations } = threeMembers();
    assign('A', '0:[0-1]');
    assign('A', '0:[0]');
    assign('B', '0:[1-2]');
    expect(violations()).to.deep.equal(['Two owners: 0_1 with A and B']);
    report('A', '0:[0]');
    expect(violations()).to.deep.equal([]);
  });

  it('reports two replicas in one process, but allows a role change (S10)', () => {
    const { assign, violations } = threeMembers();
    assign('A', '0:[0]');
    assign('A', '[]|0:[0]');
    assign('B', '[]|0:[0]');
    expect(violations()).to.deep.equal([]);
    assign('A2', '[]|[]|0:[0]');
    expect(violations()).to.deep.equal(['Two replicas: 0_0 in p with A and A2']);
  });

  it('releases the tasks of a member that leaves, rejoins or is removed', () => {
    const { checker, fixture, assign, violations } = threeMembers();
    assign('A', '0:[0]');
    assign('B', '0:[0]');
    checker.recordRequest(idleHeartbeat('g', 'A', -1));
    expect(violations()).to.deep.equal([]);
    assign('A', '0:[0]');
    checker.recordRequest({
      ...idleHeartbeat('g', 'A', 0),
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    });
    expect(violations()).to.deep.equal([]);
    assign('A', '0:[0]');
    fixture.leave('B');
    expect(checker.violations(fixture.coordinator.entry.group)).to.deep.equal([]);
  });
});
