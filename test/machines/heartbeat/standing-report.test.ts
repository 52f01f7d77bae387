import { expect } from 'chai';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

/** A runs both tasks, and B has acknowledged that it has none. Both are Java clients. */
function startGroup() {
  const group = new DrainFixture({ topology: 'T', settings: { numStandbyReplicas: 1 } });
  const { coordinator } = group;
  const heartbeat = coordinator.heartbeat.bind(coordinator);
  coordinator.heartbeat = (request, client) =>
    heartbeat(request, { connectionId: request.memberId.charCodeAt(0), ...client });
  let tasksOfB = { active: '[]', standby: '[]' };
  coordinator.assignor = ({ members }) => ({
    members: members.map(({ memberId }) => {
      const ofA = { active: tasksOfB.active === '[]' ? '0:[0-1]' : '0:[0]', standby: '[]' };
      const { active, standby } = memberId === 'A' ? ofA : tasksOfB;
      return { active: readTasks(active), standby: readTasks(standby) };
    }),
    unassigned: [],
  });
  group.start('A', 'B');

  /** B keeps sending heartbeats, but without task lists. */
  const run = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      coordinator.advance(1_000);
      group.heartbeat('A', 'told');
      group.heartbeat('B', 'silent');
    }
  };
  const assign = (tasks: Partial<typeof tasksOfB>) => {
    tasksOfB = { active: '[]', standby: '[]', ...tasks };
    coordinator.execute(decideRebalance(coordinator.entry, 'g', coordinator.context()));
    run(2);
  };
  const stateOfB = () => {
    const { state, assigned } = group.group.members.get('B') ?? expect.fail('B was removed');
    return `${state} ${writeTasks(assigned.active)}|${writeTasks(assigned.standby)}`;
  };
  const isAcknowledged = () => coordinator.entry.transient.members.get('B')?.acknowledged;
  return { group, run, assign, stateOfB, isAcknowledged };
}

describe('a Java member that omits its task lists', () => {
  it('stays in the group if a standby is withdrawn before it has reported it', () => {
    const { group, run, assign, stateOfB } = startGroup();
    assign({ standby: '0:[0]' });
    expect(stateOfB()).to.equal('stable []|0:[0]');
    assign({});
    expect(stateOfB()).to.equal('unrevokedTasks []|[]');
    run(10);
    expect([group.group.state, stateOfB()]).to.deep.equal(['Stable', 'stable []|[]']);
  });

  it('has acknowledged an assignment that returns to an outdated report', () => {
    const { group, run, assign, stateOfB, isAcknowledged } = startGroup();
    assign({ standby: '0:[0]' });
    const outdated = group.member('B').request('told');
    assign({ standby: '0:[0-1]' });
    group.heartbeat('B', 'told', { with: { standbyTasks: outdated.standbyTasks } });
    assign({ standby: '0:[0]' });
    run(10);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable []|0:[0]', true]);
  });

  it('has acknowledged a standby that it reported after its withdrawal, and is given again', () => {
    const { group, run, assign, stateOfB, isAcknowledged } = startGroup();
    assign({ standby: '0:[0]' });
    const { standbyTasks } = group.member('B').request('told');
    assign({});
    run(10);
    group.heartbeat('B', 'told', { with: { standbyTasks } });
    assign({ standby: '0:[0]' });
    run(10);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable []|0:[0]', true]);
  });

  it('must repeat its heartbeat if the group is loaded during its revocation', () => {
    const { group, assign } = startGroup();
    assign({ standby: '0:[0]' });
    assign({});
    group.coordinator.failOver();
    const options = { with: { taskOffsets: [], taskEndOffsets: [] } };
    expect(group.heartbeat('B', 'silent', options)?.error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
  });

  it('does not release a standby that it has reported', () => {
    const { group, run, assign, stateOfB } = startGroup();
    assign({ standby: '0:[0]' });
    group.heartbeat('B', 'told');
    assign({});
    run(30);
    expect(stateOfB()).to.equal('unrevokedTasks []|[]');
  });

  it('keeps an active task that it may be about to open', () => {
    const { run, assign, stateOfB, isAcknowledged } = startGroup();
    assign({ active: '0:[1]' });
    run(10);
    expect(stateOfB()).to.equal('stable 0:[1]|[]');
    assign({});
    run(30);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable 0:[1]|[]', false]);
  });
});
