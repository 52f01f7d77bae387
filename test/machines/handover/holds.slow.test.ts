import { expect } from 'chai';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import { handoversOf } from '../../../machines/handover/handovers.ts';
import { holdsOf } from '../../../machines/handover/holds.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';

type Targets = Readonly<Record<string, string>>;

/** Two Java clients. Tasks are written as `ACTIVE|STANDBY`. */
class JavaGroup extends DrainFixture {
  #targets: Targets = { A: '0:[0-1]|0:[2]', B: '0:[2]|0:[1]' };

  constructor() {
    super({ in: 3, topology: 'T', settings: { numWarmupReplicas: 2 } });
    const { coordinator } = this;
    const heartbeat = coordinator.heartbeat.bind(coordinator);
    coordinator.heartbeat = (request, client) =>
      heartbeat(request, { ...client, connectionId: request.memberId.charCodeAt(0) });
    coordinator.assignor = ({ members }) => ({
      members: members.map(({ memberId }) => {
        const [active = '', standby = ''] = this.#targets[memberId]?.split('|') ?? [];
        return { active: readTasks(active), standby: readTasks(standby) };
      }),
      unassigned: [],
    });
    this.join('A');
    this.join('B');
    for (let second = 0; second < 5; second++) this.run('A', 'B').coordinator.advance(1_000);
  }

  retarget(targets: Targets): void {
    const { coordinator } = this;
    this.#targets = targets;
    coordinator.execute(
      decideRebalance(coordinator.entry, this.group.groupId, coordinator.context()),
    );
  }

  tasksOf(name: string): string {
    const { active, standby } = this.member(name).assigned;
    return [active, standby].map(writeTasks).join('|');
  }

  get view() {
    const { coordinator, group } = this;
    return { group, transient: coordinator.entry.transient, context: coordinator.context() };
  }

  /** Returns the member's holds as `REASON TASKS CAUSE`. */
  holdsOf(name: string): readonly string[] {
    const member = this.group.members.get(name) ?? expect.fail(`${name} is no member`);
    return holdsOf(this.view, member).map(
      ({ reason, tasks, memberId = '-' }) => `${reason} ${writeTasks(tasks)} ${memberId}`,
    );
  }

  stateOf(task: string): string {
    const { state = 'running', hold } =
      handoversOf(this.view).find((entry) => entry.task === task) ?? {};
    return hold === undefined ? state : `${state} (${hold.reason})`;
  }

  /** Returns the distinct assignments that a member gets, while no time passes. */
  stepsOf(name: string): readonly string[] {
    const steps = new Set([this.tasksOf(name)]);
    for (let round = 0; round < 10; round++) {
      for (const sender of ['B', 'A']) {
        this.heartbeat(sender, 'told', { with: this.member(sender).offsetReport(0) });
        steps.add(this.tasksOf(name));
      }
    }
    return [...steps];
  }
}

describe('a handover between Java clients', () => {
  it('revokes the active task before the standbys that its holder loses in the same epoch', () => {
    const group = new JavaGroup();
    group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
    group.retarget({ A: '0:[0]|[]', B: '0:[1-2]|[]' });
    expect(group.stepsOf('A')).to.deep.equal(['0:[0-1]|0:[2]', '0:[0]|0:[2]', '0:[0]|[]']);
  });

  it('gives the receiver no new replica for a second, while it promotes the task', () => {
    const group = new JavaGroup();
    group.retarget({ A: '0:[0]|0:[2]', B: '0:[1-2]|[]' });
    expect(group.stepsOf('B').at(-1)).to.equal('0:[1-2]|[]');
    group.retarget({ A: '0:[0]|0:[2]', B: '0:[1-2]|0:[0]' });
    group.coordinator.advance(999);
    expect(group.stepsOf('B')).to.deep.equal(['0:[1-2]|[]']);
    expect(group.holdsOf('B')).to.deep.equal(['promotionPending 0:[0] B']);
    group.coordinator.advance(1);
    expect(group.stepsOf('B').at(-1)).to.equal('0:[1-2]|0:[0]');
  });

  for (const [change, targets, tasks] of [
    ['receives', { A: '[]|[]', B: '0:[0-2]|[]' }, '0:[0-2]|[]'],
    ['loses', { A: '0:[0,2]|[]', B: '0:[1]|[]' }, '0:[1]|[]'],
  ] as const) {
    it(`lets the receiver open a promoted task for 500 ms before it ${change} another one`, () => {
      const group = new JavaGroup();
      group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
      group.retarget({ A: '0:[0]|[]', B: '0:[1-2]|[]' });
      group.stepsOf('B');
      group.retarget(targets);
      group.coordinator.advance(499);
      expect(group.stepsOf('B')).to.deep.equal(['0:[1-2]|[]']);
      group.coordinator.advance(1);
      expect(group.stepsOf('B').at(-1)).to.equal(tasks);
    });
  }

  describe('with a busy receiver', () => {
    /** B has been sent a promotion that it has yet to apply, and another task is free for it. */
    function withUnappliedPromotion(): JavaGroup {
      const group = new JavaGroup();
      group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
      // No holder would revoke a task for a busy B, so A first gives up both.
      for (const targets of [
        { A: '[]|[]', B: '0:[1-2]|[]' },
        { A: '[]|[]', B: '0:[0-2]|[]' },
      ]) {
        group.retarget(targets);
        for (let round = 0; round < 5; round++) {
          group.heartbeat('A', 'told');
          group.heartbeat('B', 'silent');
        }
      }
      expect([group.tasksOf('A'), group.tasksOf('B')]).to.deep.equal(['[]|[]', '0:[1-2]|[]']);
      return group;
    }

    it('counts the 500 ms from the acknowledgement of the promotion', () => {
      const group = withUnappliedPromotion();
      group.advance(3_000, 'silent', 'A', 'B');
      expect(group.stepsOf('B')).to.deep.equal(['0:[1-2]|[]']);
      group.coordinator.advance(499);
      expect(group.stepsOf('B')).to.deep.equal(['0:[1-2]|[]']);
      group.coordinator.advance(1);
      expect(group.stepsOf('B').at(-1)).to.equal('0:[0-2]|[]');
    });

    it('learns of the promotion from the task lists after a failover', () => {
      const group = withUnappliedPromotion();
      group.coordinator.failOver();
      const lists = { activeTasks: readTasks('0:[2]'), standbyTasks: readTasks('0:[1]') };
      const request = {
        ...group.member('B').request('all'),
        ...lists,
        taskOffsets: [],
        taskEndOffsets: [],
      };
      // The first heartbeat on an unknown connection must be repeated.
      for (let attempt = 0; attempt < 2; attempt++)
        group.coordinator.heartbeat(request, {
          clientId: 'client-B',
          clientHost: '/127.0.0.1',
          apiVersion: 1,
        });
      expect(group.stepsOf('B')).to.deep.equal(['0:[1-2]|[]']);
      group.coordinator.advance(500);
      expect(group.stepsOf('B').at(-1)).to.equal('0:[0-2]|[]');
    });

    it('waits for that acknowledgement for at most the session timeout', () => {
      const group = withUnappliedPromotion();
      // B is asked for its lists, which are still those from before the promotion.
      const lists = { activeTasks: readTasks('0:[2]'), standbyTasks: readTasks('0:[1]') };
      group.advance(group.coordinator.settings.sessionTimeoutMs - 1, 'silent', 'A');
      group.heartbeat('B', 'all', { with: lists });
      expect(group.tasksOf('B')).to.equal('0:[1-2]|[]');
      group.advance(1, 'silent', 'A');
      group.heartbeat('B', 'all', { with: lists });
      expect(group.tasksOf('B')).to.equal('0:[0-2]|[]');
    });
  });

  for (const [change, targets] of [
    ['loses a standby', { A: '0:[0]|0:[1]', B: '0:[1-2]|[]' }],
    ['receives a task', { A: '0:[0,2]|0:[1]', B: '0:[1]|[]' }],
  ] as const) {
    it(`releases a demoted task at once, and lets its holder open it before it ${change}`, () => {
      const group = new JavaGroup();
      group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
      const { epoch } = group.member('A');
      group.retarget(targets);
      expect(group.stepsOf('A')).to.deep.equal(['0:[0-1]|0:[2]', '0:[0]|0:[1-2]']);
      expect(group.tasksOf('B')).to.equal(targets.B);
      expect(group.member('A').epoch, 'the epoch that fences a late commit').to.be.above(epoch);
      group.coordinator.advance(499);
      expect(group.stepsOf('A')).to.deep.equal(['0:[0]|0:[1-2]']);
      group.coordinator.advance(1);
      expect(group.stepsOf('A').at(-1)).to.equal(targets.A);
      expect(group.group.state).to.equal('Stable');
    });
  }

  it('gives a member a task without an owner before it demotes a running one', () => {
    const group = new JavaGroup();
    group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
    group.retarget({ A: '0:[0,2]|0:[1]', B: '0:[1]|[]' });
    for (const name of ['A', 'B', 'B']) group.heartbeat(name, 'told');
    expect(group.stepsOf('A')).to.deep.equal(['0:[0-1]|0:[2]', '0:[0-2]|[]']);
    group.coordinator.advance(500);
    expect(group.stepsOf('A').at(-1)).to.equal('0:[0,2]|0:[1]');
  });

  it('does not make a receiver that had no replica wait for another active task', () => {
    const group = new JavaGroup();
    group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
    group.retarget({ A: '0:[1]|[]', B: '0:[0,2]|[]' });
    group.stepsOf('B');
    group.retarget({ A: '[]|[]', B: '0:[0-2]|[]' });
    expect(group.stepsOf('B').at(-1)).to.equal('0:[0-2]|[]');
  });
});

describe('the handover machine', () => {
  function withoutWarmups(targets: Targets): JavaGroup {
    const group = new JavaGroup();
    group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
    group.retarget(targets);
    return group;
  }

  it('follows a task from its holder to its receiver', () => {
    const group = new JavaGroup();
    const states = [group.stateOf('0_0')];
    const send = (name: string, lag: number) => {
      group.heartbeat(name, 'told', { with: group.member(name).offsetReport(lag) });
      if (states.at(-1) !== group.stateOf('0_0')) states.push(group.stateOf('0_0'));
    };
    group.retarget({ A: '0:[1]|0:[2]', B: '0:[0,2]|0:[1]' });
    for (let round = 0; round < 20; round++) {
      for (const name of ['A', 'B']) send(name, round < 5 ? 50_000 : 0);
      group.coordinator.advance(300);
    }
    expect(
      states.map((state) => state.split(' ')[0]).filter((state, i, all) => state !== all[i - 1]),
    ).to.deep.equal(['running', 'staged', 'granted', 'revoking', 'released', 'opening', 'running']);
  });

  it('shows the tasks of a removed holder as released', () => {
    const group = new JavaGroup();
    group.leave('A');
    expect(['0_0', '0_2'].map((task) => group.stateOf(task))).to.deep.equal([
      'released',
      'running',
    ]);
  });

  it('names a receiver that has not been heard, and then a target that is due', () => {
    const group = withoutWarmups({ A: '0:[0]|0:[2]', B: '0:[1-2]|[]' });
    for (let round = 0; round < 3; round++) group.heartbeat('A', 'told');
    expect(group.holdsOf('A')).to.deep.equal(['receiverSilent 0:[1] B']);
    expect(group.stateOf('0_1')).to.equal('granted (receiverSilent)');
    group.coordinator.holdRuns = true;
    group.retarget({ A: '0:[0]|0:[2]', B: '0:[1-2]|[]' });
    expect(group.holdsOf('A')).to.deep.equal(['targetDue 0:[1] -']);
  });

  it('names the standbys that follow a handover, and the role change that ends it', () => {
    const group = withoutWarmups({ A: '0:[0]|[]', B: '0:[1-2]|[]' });
    for (const name of ['A', 'B']) group.heartbeat(name, 'told');
    expect(group.holdsOf('A')).to.deep.equal(['standbysLater 0:[2] A']);
    expect(group.stateOf('0_1')).to.equal('granted');
    group.stepsOf('B');
    group.retarget({ A: '[]|[]', B: '0:[0-2]|[]' });
    group.stepsOf('B');
    expect(group.stateOf('0_0')).to.equal('released (roleChangePending)');
    const [hold] = holdsOf(group.view, group.group.members.get('B') ?? expect.fail());
    expect(hold?.untilMs).to.equal(group.coordinator.nowMs + 500);
  });

  it('names a demotion that follows the takeover of a task without an owner', () => {
    const group = withoutWarmups({ A: '0:[0,2]|0:[1]', B: '0:[1]|[]' });
    for (const name of ['A', 'B', 'B']) group.heartbeat(name, 'told');
    expect(group.holdsOf('A')).to.deep.equal(['demotionDeferred 0:[1] A']);
  });

  for (const obstacle of ['brokersUnreachable', 'placeholderFailed'] as const) {
    describe(`with the obstacle ${obstacle}`, () => {
      it('keeps a task and its standby in place, and moves it when the obstacle has gone', () => {
        const group = new JavaGroup();
        group.coordinator.grantObstacle = obstacle;
        group.retarget({ A: '0:[0]|0:[1-2]', B: '0:[1-2]|[]' });
        for (let second = 0; second < 90; second++) group.run('A', 'B').coordinator.advance(1_000);
        expect(['A', 'B'].map((name) => group.tasksOf(name))).to.deep.equal([
          '0:[0-1]|0:[2]',
          '0:[2]|0:[1]',
        ]);
        expect(group.holdsOf('A')).to.deep.equal([`${obstacle} 0:[1] -`]);
        expect(group.stateOf('0_1')).to.equal(`granted (${obstacle})`);
        group.coordinator.grantObstacle = undefined;
        expect(group.stepsOf('B').at(-1)).to.equal('0:[1-2]|[]');
      });

      it('lets a running revocation finish', () => {
        const group = withoutWarmups({ A: '0:[0]|0:[2]', B: '0:[1-2]|[]' });
        for (const name of ['A', 'B', 'A']) group.heartbeat(name, 'told');
        expect(group.stateOf('0_1')).to.equal('revoking');
        group.coordinator.grantObstacle = obstacle;
        expect(group.stepsOf('B').at(-1)).to.equal('0:[1-2]|[]');
      });

      it('gives the tasks of a member that has left to one whose own task is held', () => {
        const group = new JavaGroup();
        group.coordinator.settings = { ...group.coordinator.settings, numWarmupReplicas: 0 };
        group.coordinator.grantObstacle = obstacle;
        group.join('C');
        group.retarget({ A: '0:[0,2]|[]', C: '0:[1]|[]' });
        group.leave('B');
        for (let second = 0; second < 5; second++) group.run('A', 'C').coordinator.advance(1_000);
        expect([group.activeOf('A'), group.activeOf('C')]).to.deep.equal(['0:[0-2]', '[]']);
        expect(group.holdsOf('A')).to.deep.equal([`${obstacle} 0:[1] -`]);
        group.coordinator.grantObstacle = undefined;
        expect(group.run('A', 'C').activeOf('C')).to.equal('0:[1]');
      });
    });
  }
});
