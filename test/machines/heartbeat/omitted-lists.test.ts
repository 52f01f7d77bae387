import { expect } from 'chai';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import type { Profile } from '../../../machines/model/profile.ts';
import { sameTasksByRole } from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../../../machines/model/tasks.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

const ASKED = 'COORDINATOR_LOAD_IN_PROGRESS';

/** A runs both tasks, and B has acknowledged that it has none. B's thread is blocked unless it `polls`. */
function startGroup({ isJava = true, profile = 'kip' as Profile } = {}) {
  const group = new DrainFixture({ profile, topology: 'T', settings: { numStandbyReplicas: 1 } });
  const { coordinator } = group;
  const heartbeat = coordinator.heartbeat.bind(coordinator);
  coordinator.heartbeat = (request, client) =>
    heartbeat(request, {
      ...client,
      connectionId: isJava ? request.memberId.charCodeAt(0) : undefined,
    });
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

  const memberB = group.member('B');
  let reconciled = NO_TASKS_BY_ROLE;
  let lastSent: TasksByRole | undefined = reconciled;
  const errors: string[] = [];
  /** Like the Java client, B sends its lists only after a change or an error. */
  const send = () => {
    const isSame = lastSent !== undefined && sameTasksByRole(lastSent, reconciled);
    const { active, standby, warmup } = reconciled;
    const lists = isSame ? {} : { activeTasks: active, standbyTasks: standby, warmupTasks: warmup };
    const response =
      group.heartbeat('B', 'silent', { with: lists, lost: true }) ?? expect.fail('No response');
    errors.push(response.error);
    lastSent = response.error === 'NONE' ? reconciled : undefined;
    if (response.error === 'NONE') memberB.receive(response);
    return response.error;
  };
  const run = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      coordinator.advance(1_000);
      group.heartbeat('A', 'told');
      if (send() === ASKED) send();
    }
  };
  const polls = (tasks = memberB.assigned) => {
    reconciled = tasks;
    run(1);
  };
  const assign = (tasks: Partial<typeof tasksOfB>) => {
    tasksOfB = { active: '[]', standby: '[]', ...tasks };
    coordinator.execute(decideRebalance(coordinator.entry, 'g', coordinator.context()));
    run(2);
    return memberB.assigned;
  };
  const stateOfB = () => {
    const { state, assigned } = group.group.members.get('B') ?? expect.fail('B was removed');
    return `${state} ${writeTasks(assigned.active)}|${writeTasks(assigned.standby)}`;
  };
  const isAcknowledged = () => coordinator.entry.transient.members.get('B')?.acknowledged;
  return { group, errors, send, run, polls, assign, stateOfB, isAcknowledged };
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
    run(120);
    expect(stateOfB()).to.equal('stable []|[]');
  });

  it('has acknowledged an assignment that returns to an outdated report', () => {
    const { run, polls, assign, stateOfB, isAcknowledged } = startGroup();
    const outdated = assign({ standby: '0:[0]' });
    assign({ standby: '0:[0-1]' });
    polls(outdated);
    assign({ standby: '0:[0]' });
    run(10);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable []|0:[0]', true]);
  });

  it('has acknowledged a standby that it reported after its withdrawal, and is given again', () => {
    const { run, polls, assign, stateOfB, isAcknowledged } = startGroup();
    const withdrawn = assign({ standby: '0:[0]' });
    assign({});
    run(10);
    polls(withdrawn);
    assign({ standby: '0:[0]' });
    run(10);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable []|0:[0]', true]);
  });

  it('has acknowledged the tasks that it keeps across a second join, so that they can move', () => {
    const { group, errors, run, polls, assign, stateOfB, isAcknowledged } = startGroup();
    assign({ active: '0:[1]' });
    run(5);
    polls();
    group.join('B');
    errors.length = 0;
    run(30);
    expect([stateOfB(), isAcknowledged()]).to.deep.equal(['stable 0:[1]|[]', true]);
    expect(errors.filter((error) => error !== 'NONE')).to.deep.equal([ASKED]);
    assign({});
    polls();
    expect([group.activeOf('A'), stateOfB()]).to.deep.equal(['0:[0]', 'stable []|[]']);
    run(1);
    expect(group.activeOf('A')).to.equal('0:[0-1]');
  });

  it('must repeat its heartbeat if the group is loaded during its revocation', () => {
    const { group, assign } = startGroup();
    assign({ standby: '0:[0]' });
    assign({});
    group.coordinator.failOver();
    const options = { with: { taskOffsets: [], taskEndOffsets: [] } };
    expect(group.heartbeat('B', 'silent', options)?.error).to.equal(ASKED);
  });

  it('does not release a standby that it has reported', () => {
    const { run, polls, assign, stateOfB } = startGroup();
    assign({ standby: '0:[0]' });
    polls();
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

  it('gets a response to every repetition while its thread is blocked, and new tasks with it', () => {
    const { group, errors, run, assign } = startGroup();
    assign({ standby: '0:[0]' });
    run(10);
    errors.length = 0;
    expect(writeTasks(assign({ standby: '0:[0-1]' }).standby)).to.equal('0:[0-1]');
    expect(errors).to.deep.equal([ASKED, 'NONE', ASKED, 'NONE']);
    expect(group.group.state).to.equal('Stable');
  });

  it('has its session extended by the request for its lists', () => {
    const { group, send, run, assign, stateOfB } = startGroup();
    assign({ standby: '0:[0]' });
    run(10);
    const almostSessionMs = group.coordinator.settings.sessionTimeoutMs - 1_000;
    group.advance(almostSessionMs, 'told', 'A');
    expect(send()).to.equal(ASKED);
    group.advance(almostSessionMs, 'told', 'A');
    expect(stateOfB()).to.equal('stable []|0:[0]');
  });

  for (const [condition, options] of [
    ['with another client', { isJava: false }],
    ['under profile kafka', { profile: 'kafka' }],
  ] as const) {
    it(`is not asked for them ${condition}`, () => {
      const { errors, run, assign, stateOfB } = startGroup(options);
      assign({ standby: '0:[0]' });
      run(30);
      expect([stateOfB(), ...new Set(errors)]).to.deep.equal(['stable []|0:[0]', 'NONE']);
    });
  }
});
