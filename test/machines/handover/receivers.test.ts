import { expect } from 'chai';
import { decideRebalance } from '../../../machines/admin/rebalance.ts';
import {
  decideConnectionClosed,
  decideSuspectCheck,
} from '../../../machines/takeover/closed-connections.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { COORDINATOR_SETTINGS } from '../../support/machines/in-memory-coordinator.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

/** Reports both tasks at an offset of 90,000 records. Without one, the member restores nothing. */
function restoredTo(offset: bigint | undefined) {
  const partitions = offset === undefined ? [] : [0, 1];
  const at = (value = 0n) =>
    partitions.map((partition) => ({ subtopologyId: '0', partition, offset: value }));
  return { with: { taskOffsets: at(offset), taskEndOffsets: at(90_000n) } };
}

/** Gives each member a connection, which `kill` closes. */
class ConnectedGroup extends DrainFixture {
  constructor(options: ConstructorParameters<typeof DrainFixture>[0]) {
    super(options);
    const { coordinator } = this;
    const heartbeat = coordinator.heartbeat.bind(coordinator);
    coordinator.heartbeat = (request, client) =>
      heartbeat(request, { connectionId: request.memberId.charCodeAt(0), ...client });
  }

  kill(memberId: string, isClosedByClient = true): void {
    const { coordinator } = this;
    const closed = { memberId, connectionId: memberId.charCodeAt(0), isClosedByClient };
    const reachability = { silenceMs: () => 0, msSinceAnyBrokerDown: Number.POSITIVE_INFINITY };
    const decision = decideConnectionClosed(
      coordinator.entry,
      closed,
      reachability,
      coordinator.context(),
    );
    if (decision !== undefined) coordinator.execute(decision);
  }

  checkSuspect(deadId: string): void {
    const { coordinator } = this;
    const silenceMs = (memberId: string) => (memberId === deadId ? 10_000 : 0);
    const reachability = { silenceMs, msSinceAnyBrokerDown: Number.POSITIVE_INFINITY };
    const decision = decideSuspectCheck(coordinator.entry, reachability, coordinator.context());
    if (decision !== undefined) coordinator.execute(decision);
  }

  /** Fixes the active tasks that later assignor runs give to each member. */
  target(active: Record<string, string>): void {
    this.coordinator.assignor = ({ members }) => ({
      members: members.map(({ memberId }) => ({
        active: readTasks(active[memberId] ?? '[]'),
        standby: [],
      })),
      unassigned: [],
    });
  }

  rebalance(): void {
    const { coordinator } = this;
    coordinator.execute(
      decideRebalance(coordinator.entry, this.group.groupId, coordinator.context()),
    );
  }

  waitsOf(processId: string) {
    return this.progress(processId).tasks.map(({ task, status, destination }) => [
      task,
      status,
      destination,
    ]);
  }
}

const STATEFUL = {
  topology: 'T',
  settings: { numWarmupReplicas: 2, numStandbyReplicas: 1 },
} as const;

describe('a drain whose receiver has closed its connection without leaving', () => {
  function draining(...names: readonly string[]): ConnectedGroup {
    const group = new ConnectedGroup({}).start('A', 'B', ...names);
    group.drain('pA');
    return group;
  }

  /** The state that a waiting command sees, and the result of a repeated request. */
  function statesOf(group: DrainFixture): readonly string[] {
    const { outcome } = group.drain('pA');
    return [group.progress('pA').state, outcome.kind === 'refused' ? outcome.reason : 'accepted'];
  }

  for (const when of ['before', 'after']) {
    it(`is suspended after two heartbeat intervals, if that was ${when} the revocation`, () => {
      const group = draining();
      if (when === 'after') for (const name of ['B', 'A', 'A']) group.heartbeat(name, 'told');
      group.kill('B');
      group.advance(9_999, 'told', 'A');
      expect(group.activeOf('A')).to.equal(when === 'after' ? '[]' : '0:[0]');
      expect(statesOf(group)).to.deep.equal(['draining', 'accepted']);
      group.advance(1, 'told', 'A');
      expect(statesOf(group)).to.deep.equal(['suspended', 'lastProcess']);
    });
  }

  it('gives a proxy as long to restart if the heartbeat interval is short', () => {
    const group = draining();
    group.coordinator.settings = { ...group.coordinator.settings, heartbeatIntervalMs: 1_000 };
    group.kill('B');
    group.advance(9_999, 'told', 'A');
    expect(statesOf(group)).to.deep.equal(['draining', 'accepted']);
    group.advance(1, 'told', 'A');
    expect(statesOf(group)).to.deep.equal(['suspended', 'lastProcess']);
  });

  it('continues from the first heartbeat on a new connection, which must be repeated', () => {
    const group = draining();
    group.kill('B');
    group.advance(20_000, 'told', 'A');
    const client = { clientId: 'client-B', clientHost: '/127.0.0.1', apiVersion: 1 };
    const request = group.member('B').request('all');
    group.coordinator.heartbeat(request, { ...client, connectionId: 1 });
    expect(statesOf(group)).to.deep.equal(['draining', 'accepted']);
    group.coordinator.heartbeat(request, { ...client, connectionId: 1 });
    expect(group.run('A', 'B').progress('pA').state).to.equal('safe');
  });

  it('does not count the time for which the coordinator has stalled', () => {
    const group = draining();
    const { coordinator } = group;
    const context = coordinator.context.bind(coordinator);
    coordinator.context = () => ({ ...context(), ownDelayMs: () => 4_000 });
    group.kill('B');
    group.advance(13_999, 'told', 'A');
    expect(statesOf(group)).to.deep.equal(['draining', 'accepted']);
  });

  for (const [condition, prepare] of [
    [
      'another receiver is connected',
      () => {
        const group = draining('C');
        group.kill('B');
        group.kill('C');
        group.join('D');
        return group;
      },
    ],
    [
      'the close may not have come from the client',
      () => {
        const group = draining();
        group.kill('B', false);
        return group;
      },
    ],
    [
      'the member has not been heard since a load',
      () => {
        const group = draining();
        group.kill('B');
        group.coordinator.failOver();
        return group;
      },
    ],
    ['its connections are not recorded', () => new DrainFixture().start('A', 'B')],
  ] as const) {
    it(`keeps waiting if ${condition}`, () => {
      const group = prepare();
      group.drain('pA');
      group.advance(30_000, 'told', 'A');
      expect(statesOf(group)).to.deep.equal(['draining', 'accepted']);
    });
  }
});

describe('the receiver of a running task', () => {
  it('does not get it revoked after its own removal, while the next target is delayed', () => {
    const group = new GroupFixture();
    group.join('A');
    group.settle('A');
    group.join('B');
    group.coordinator.holdRuns = true;
    group.coordinator.coordinatorSettings = { ...COORDINATOR_SETTINGS, assignorResponseWaitMs: 0 };
    group.leave('B');
    group.heartbeat('A', 'told');
    expect(group.describe()).to.deep.equal(['Assigning 4/3', 'A 2 0:[0-1]|[]']);
  });

  it('does not get it revoked under a target that a later join is about to replace', () => {
    const group = new GroupFixture();
    group.join('A');
    group.settle('A');
    group.join('B');
    group.heartbeat('B', 'told');
    group.coordinator.holdRuns = true;
    group.coordinator.coordinatorSettings = { ...COORDINATOR_SETTINGS, assignorResponseWaitMs: 0 };
    group.join('C');
    group.heartbeat('A', 'told');
    expect(group.describe().slice(0, 2)).to.deep.equal(['Assigning 4/3', 'A 2 0:[0-1]|[]']);
  });

  for (const [kind, options] of [
    ['stateless', {}],
    ['stateful', STATEFUL],
  ] as const) {
    for (const failure of ['was killed', 'is on a failed host']) {
      it(`gets no ${kind} task in a drain if it ${failure}`, () => {
        const group = new ConnectedGroup(options).start('A', 'B');
        if (failure === 'was killed') group.kill('B');
        group.drain('pA');
        group.advance(9_000, 'told', 'A');
        expect(group.waitsOf('pA')[0]).to.deep.equal(['0_0', 'unheard', 'B']);
        group.advance(31_000, 'told', 'A');
        expect([group.activeOf('A'), group.progress('pA').state]).to.deep.equal([
          '0:[0]',
          failure === 'was killed' ? 'suspended' : 'draining',
        ]);
        group.advance(10_000, 'told', 'A');
        expect([group.activeOf('A'), group.progress('pA').state]).to.deep.equal([
          '0:[0-1]',
          'suspended',
        ]);
      });
    }
  }

  it('gets none if it dies after hearing of the move, and gets it when it returns', () => {
    for (const fail of [
      (group: ConnectedGroup) => group.kill('B'),
      (group: ConnectedGroup) => group.coordinator.advance(8_000),
    ]) {
      const group = new ConnectedGroup({}).start('A', 'B');
      group.drain('pA');
      group.heartbeat('B', 'told');
      fail(group);
      group.settle('A');
      expect(group.activeOf('A')).to.equal('0:[0]');
    }
    const group = new ConnectedGroup({}).start('A', 'B');
    group.drain('pA');
    group.advance(20_000, 'told', 'A');
    expect(group.run('A', 'B').activeOf('B')).to.equal('0:[0-1]');
  });

  it('gets none while it has only begun to use a new connection', () => {
    const group = new ConnectedGroup({}).start('A', 'B');
    group.drain('pA');
    group.heartbeat('B', 'told');
    const client = { clientId: 'B', clientHost: '/127.0.0.1', apiVersion: 1, connectionId: 1 };
    group.coordinator.heartbeat(group.member('B').request('told'), client);
    group.settle('A');
    expect(group.activeOf('A')).to.equal('0:[0]');
    expect(group.run('A', 'B').activeOf('B')).to.equal('0:[0-1]');
  });

  it('gets none after a leave that was ignored as late, until it sends another heartbeat', () => {
    const group = new ConnectedGroup({}).start('A', 'B');
    group.drain('pA');
    group.heartbeat('B', 'told');
    const client = { clientId: 'B', clientHost: '/127.0.0.1', apiVersion: 1, connectionId: 1 };
    group.coordinator.heartbeat({ ...group.member('B').request('told'), memberEpoch: -1 }, client);
    group.settle('A');
    expect(group.activeOf('A')).to.equal('0:[0]');
    expect(group.run('A', 'B').activeOf('B')).to.equal('0:[0-1]');
  });

  for (const [holder, isRunning, kept] of [
    ['is still restoring it', false, '0:[0]'],
    ['has finished restoring it since the move was planned', true, '0:[0-1]'],
  ] as const) {
    it(`gets it without a warm-up only if nothing runs it: the holder ${holder}`, () => {
      const group = new ConnectedGroup({ topology: 'T', settings: { numWarmupReplicas: 2 } });
      group.start('A').heartbeat('A', 'told', restoredTo(0n));
      group.target({ A: '0:[0]', B: '0:[1]' });
      group.join('B');
      group.heartbeat('B', 'told', { with: group.member('B').offsetReport(0) });
      group.heartbeat('A', 'told', restoredTo(isRunning ? undefined : 0n));
      expect(group.activeOf('A')).to.equal(kept);
    });
  }

  for (const [holder, offset, kept] of [
    ['has barely begun to restore it', 1_000n, '0:[0]'],
    ['has restored much of it since the move was planned', 50_000n, '0:[0-1]'],
    ['has finished restoring it since the move was planned', undefined, '0:[0-1]'],
  ] as const) {
    it(`gets it from another thread only if no in-memory state is lost: the holder ${holder}`, () => {
      const group = new ConnectedGroup({ topology: 'T', settings: { numWarmupReplicas: 2 } });
      group.start('A').heartbeat('A', 'told', restoredTo(0n));
      group.target({ A: '0:[0]', B: '0:[1]' });
      group.join('B', { processId: 'pA' });
      group.heartbeat('B', 'told', restoredTo(undefined));
      expect(group.group.members.get('B')?.state).to.equal('unreleasedTasks');
      group.heartbeat('A', 'told', restoredTo(offset));
      expect(group.activeOf('A')).to.equal(kept);
    });
  }

  for (const [holder, offset, kept] of [
    ['is still restoring it', 1_000n, '[]'],
    ['has finished restoring it since the move was planned', undefined, '0:[0-1]'],
  ] as const) {
    it(`gets it for its partial copy only if nothing runs it: the holder ${holder}`, () => {
      const group = new ConnectedGroup({ topology: 'T', settings: { numWarmupReplicas: 2 } });
      group.target({ A: '0:[0-1]' });
      group.start('A', 'B').heartbeat('A', 'told', restoredTo(0n));
      group.heartbeat('B', 'told', { with: { ...restoredTo(60_000n).with, taskEndOffsets: [] } });
      expect(group.group.members.get('B')?.state).to.equal('unreleasedTasks');
      group.heartbeat('A', 'told', restoredTo(offset));
      expect(group.activeOf('A')).to.equal(kept);
    });
  }

  it('is named as the cause if a handover waits for it', () => {
    const group = new ConnectedGroup(STATEFUL).start('A', 'B');
    const { coordinator } = group;
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      handoverHeartbeatIntervalMs: 300,
    };
    const firstWait = () => group.progress('pA').tasks[0];
    group.drain('pA');
    group.advance(5_000, 'told', 'A');
    expect(firstWait())
      .to.include({ status: 'handover', destination: 'B' })
      .and.not.have.property('obstacle');
    group.advance(5_000, 'told', 'A');
    expect(firstWait()).to.include({ status: 'handover', destination: 'B', obstacle: 'silent' });
  });

  it('must be live in a rebalance without a drain too', () => {
    const group = new ConnectedGroup({}).start('A', 'B');
    group.target({ A: '0:[1]', B: '0:[0]' });
    group.rebalance();
    group.advance(20_000, 'told', 'A');
    expect(group.activeOf('A')).to.equal('0:[0]');
    expect(group.run('A', 'B').activeOf('A')).to.equal('0:[1]');
  });

  for (const hasFailover of [false, true]) {
    it(`does not keep the holder from a task without an owner${hasFailover ? ', across a failover' : ''}`, () => {
      const group = new ConnectedGroup({ in: 3 }).start('A', 'B', 'C');
      const [a = '', b = '', c = ''] = ['A', 'B', 'C'].map((name) =>
        group.activeOf(name).slice(3, 4),
      );
      const both = (x: string, y: string) => readTasks(`0:[${[x, y].sort()}]`);
      group.target({ A: `0:[${c}]`, B: `0:[${[a, b].sort()}]` });
      group.leave('C');
      group.settle('A');
      const { groupEpoch } = group.group;
      group.advance(10_000, 'told', 'A');
      expect(readTasks(group.activeOf('A'))).to.deep.equal(both(a, c));
      expect(group.group.groupEpoch).to.equal(groupEpoch);
      if (hasFailover) group.coordinator.failOver();
      group.run('A', 'B');
      expect([readTasks(group.activeOf('B')), group.group.state]).to.deep.equal([
        both(a, b),
        'Stable',
      ]);
    });
  }

  it('must stay live for the drained process to be safe to stop', () => {
    const group = new ConnectedGroup({}).start('A', 'B');
    group.drain('pA');
    expect(group.run('A', 'B').progress('pA').state).to.equal('safe');
    group.advance(8_000, 'told', 'A');
    expect(group.waitsOf('pA')).to.deep.equal([
      ['0_0', 'unheard', 'B'],
      ['0_1', 'unheard', 'B'],
    ]);
    expect(group.run('A', 'B').progress('pA').state).to.equal('safe');
    group.kill('B');
    expect(group.progress('pA').state).to.equal('draining');
  });

  it('can be a standby on a draining process after a crash, if there is no other', () => {
    const group = new ConnectedGroup(STATEFUL).start('A', 'B');
    group.join('C');
    group.settle('A', 'B', 'C');
    group.coordinator.settings = { ...group.coordinator.settings, isDisconnectTimeoutSet: true };
    group.kill('B');
    group.drain('pA');
    for (let elapsedMs = 0; elapsedMs < 11_000; elapsedMs += 500) {
      group.coordinator.advance(500);
      group.checkSuspect('B');
      group.settle('A', 'C');
    }
    expect([group.group.members.has('B'), group.activeOf('A')]).to.deep.equal([false, '0:[0-1]']);
  });
});

const holdsOf = (group: ConnectedGroup) =>
  group.progress('pA').tasks.map(({ task, hold }) => `${task} ${hold?.reason} ${hold?.memberId}`);

describe('a receiver whose stream thread is blocked', () => {
  function withTarget(active: Record<string, string>): ConnectedGroup {
    const group = new ConnectedGroup({});
    group.target({ A: '0:[0-1]' });
    group.start('A', 'B');
    group.target(active);
    return group;
  }

  /** B sends heartbeats, but acknowledges nothing. */
  function runBlocked(group: ConnectedGroup, seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      group.coordinator.advance(1_000);
      group.heartbeat('A', 'told');
      group.heartbeat('B', 'silent');
    }
  }

  it('keeps the drained process from being safe until it has acknowledged its tasks', () => {
    const group = withTarget({ B: '0:[0-1]' });
    group.drain('pA');
    runBlocked(group, 20);
    expect(group.activeOf('B')).to.equal('0:[0-1]');
    expect(holdsOf(group)).to.deep.equal(['0_0 taskUnacknowledged B', '0_1 taskUnacknowledged B']);
    group.heartbeat('B', 'told');
    expect(group.progress('pA').state).to.equal('safe');
  });

  it('gets no running task from the moment at which it has an assignment to acknowledge', () => {
    const group = withTarget({ A: '0:[0]', B: '0:[1]' });
    group.rebalance();
    while (group.activeOf('B') !== '0:[1]') runBlocked(group, 1);
    group.target({ B: '0:[0-1]' });
    group.drain('pA');
    runBlocked(group, 5);
    expect(holdsOf(group)).to.deep.equal(['0_0 receiverSilent B']);
    group.heartbeat('B', 'told');
    group.heartbeat('A', 'told');
    expect(group.activeOf('A')).to.equal('[]');
  });

  it('gets no further running task', () => {
    const group = withTarget({ A: '0:[0]', B: '0:[1]' });
    group.rebalance();
    runBlocked(group, 15);
    group.target({ B: '0:[0-1]' });
    group.drain('pA');
    runBlocked(group, 20);
    expect(holdsOf(group)).to.deep.equal(['0_0 receiverSilent B']);
    group.run('A', 'B');
    expect(group.activeOf('B')).to.equal('0:[0-1]');
  });
});

describe('a drain in a group with a frozen member', () => {
  it('names that member for a task that is to move to another one', () => {
    const group = new ConnectedGroup({ topology: 'T', settings: { numWarmupReplicas: 2 } });
    group.target({ A: '0:[0-1]' });
    group.start('A', 'B', 'C');
    group.target({ B: '0:[0-1]' });
    group.drain('pA');
    group.runWithLag(50_000, 'A', 'B');
    expect(group.waitsOf('pA').map(([, status]) => status)).to.deep.equal(['warmup', 'warmup']);
    group.advance(8_000, 'told', 'A', 'B');
    expect(holdsOf(group)).to.deep.equal(['0_0 epochPending C', '0_1 epochPending C']);
    group.run('A', 'B', 'C');
    expect(group.progress('pA').state).to.equal('safe');
  });
});

describe('a receiver that has been silent since it joined', () => {
  /** B joins while the run is held, so that it hears nothing of the target that includes it. */
  function joined(options: ConstructorParameters<typeof DrainFixture>[0]): ConnectedGroup {
    const group = new ConnectedGroup(options).start('A');
    const { coordinator } = group;
    coordinator.holdRuns = true;
    coordinator.coordinatorSettings = { ...COORDINATOR_SETTINGS, assignorResponseWaitMs: 0 };
    group.target({ A: '0:[0]', B: '0:[1]' });
    group.join('B');
    coordinator.release();
    return group;
  }

  const keepsTask = (group: ConnectedGroup): boolean => {
    group.heartbeat('A', 'told');
    return group.activeOf('A') === '0:[0-1]';
  };

  it('has a stateless task revoked for it, but no stateful one', () => {
    const stateful = { topology: 'T', settings: { numWarmupReplicas: 0 } } as const;
    expect([keepsTask(joined({})), keepsTask(joined(stateful))]).to.deep.equal([false, true]);
  });

  it('gets none once its connection has closed, or it has missed a regular heartbeat', () => {
    const [killed, punctual, late] = [joined({}), joined({}), joined({})];
    killed.kill('B');
    punctual.coordinator.advance(7_500);
    late.coordinator.advance(7_501);
    expect([killed, punctual, late].map(keepsTask)).to.deep.equal([true, false, true]);
  });

  it('must be heard again for a later target, once it has reached its first one', () => {
    const group = joined({});
    group.coordinator.holdRuns = false;
    group.target({ A: '0:[0-1]' });
    group.rebalance();
    group.settle('A', 'B');
    group.target({ A: '0:[0]', B: '0:[1]' });
    group.rebalance();
    expect(keepsTask(group)).to.equal(true);
  });

  it('gets none during a drain', () => {
    const group = joined({});
    group.coordinator.holdRuns = false;
    group.drain('pA');
    expect(keepsTask(group)).to.equal(true);
  });
});
