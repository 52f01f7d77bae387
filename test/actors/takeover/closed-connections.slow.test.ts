import { expect } from 'chai';
import type { ChangelogsPort } from '../../../actors/ports.ts';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { fakeReachability } from '../../support/actors/fake-reachability.ts';
import {
  type Options,
  SETTINGS,
  STEP_MS,
  StallingClock,
  startGroup,
  TASKS,
  uuidOf,
} from '../../support/actors/threaded-group.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { STATEFUL, STATELESS } from '../../support/machines/topology-samples.ts';

describe('a process that closes its connections', () => {
  it('is removed after 10 s in one decision, and its tasks run on standbys a second later', async () => {
    const survivors = ['b1', 'b2', 'c1', 'c2'];
    const group = await startGroup(['a1', 'a2', ...survivors]);
    const heartbeatsBefore = group.threadOf('b1').heartbeats;
    const appendsBefore = group.log.appendCount;
    await group.close('a1');
    await group.close('a2');
    await group.run(9_900);
    expect(group.removals()).to.deep.equal([]);
    expect(group.threadOf('b1').heartbeats - heartbeatsBefore).to.equal(2);
    expect(group.log.appendCount).to.equal(appendsBefore);
    await group.run(1_100);
    expect(group.removals()).to.deep.equal([['a1 disconnected', 'a2 disconnected']]);
    expect(group.activeTasks(...survivors)).to.have.length(TASKS);
    const causes = group
      .events()
      .filter((event) => event.type === 'tasksMoved')
      .filter(({ from, cause }) => cause?.includes('reconnect') && cause.startsWith(from.name))
      .flatMap(({ tasks }) => tasks);
    expect(causes).to.have.members(group.activeTasks('a1', 'a2'));
  });

  it('keeps its static members until their session ends, when its standbys take over at once', async () => {
    const group = await startGroup(undefined, { isStatic: true });
    await group.heartbeat('a1');
    await group.close('a1');
    await group.run(group.harness.settings.sessionTimeoutMs - 100);
    expect(group.removals()).to.deep.equal([]);
    await group.run(1_100);
    expect(group.removals()).to.deep.equal([['a1 sessionTimeout']]);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
  });

  it('does not wait for the assignment interval if a process joins just before the deadline', async () => {
    const group = await startGroup(['a1', 'b1']);
    await group.close('a1');
    await group.run(9_700);
    group.add('c1');
    await group.run(200);
    const { runs } = group.harness.assignor;
    await group.run(100);
    expect(group.harness.assignor.runs).to.equal(runs + 1);
    await group.run(1_000);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
  });

  it('costs extra heartbeats only around the deadline, and only of processes with its replicas', async () => {
    const others = [...'bcdefghijkl'].map((processId) => `${processId}1`);
    const group = await startGroup(['a1', ...others], {
      overrides: { reachability: fakeReachability({ msSinceAnyBrokerDown: () => 0 }) },
    });
    const shortIntervals = async () => {
      for (const memberId of others) await group.heartbeat(memberId);
      const nowMs = group.clock.monotonicMs();
      return others.map((id) => group.threadOf(id).dueMs - nowMs).filter((ms) => ms !== 5_000);
    };
    await group.close('a1');
    await group.run(6_000);
    expect(await shortIntervals()).to.deep.equal([4_100]);
    await group.run(5_000);
    expect(await shortIntervals()).to.deep.equal([]);
  });

  it('is removed although a static member has shut down at the same time', async () => {
    const group = await startGroup();
    group.add('d1', 'd1', { instanceId: 'd1' });
    await group.heartbeat('d1');
    await group.harness.heartbeat({ ...idleHeartbeat(GROUP_ID, 'd1', -2), instanceId: 'd1' });
    await group.close('d1');
    await group.close('a1');
    await group.run(10_000);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  for (const [end, removals] of [
    [20_000n, [['a1 disconnected']]],
    [40_000n, []],
  ] as const) {
    it(`uses a measured end offset of ${end} for standbys at 20000 that report none`, async () => {
      let sizes = NOT_MEASURED;
      let currentEnd = 20_000n;
      const changelogs: ChangelogsPort = {
        sizesOf: () => sizes,
        measure(_groupId, { partitions }) {
          const ends = new Map(partitions.map(({ partition }) => [partition, currentEnd]));
          const byTopic = new Map(partitions.map(({ topic }) => [topic, ends]));
          sizes = { measuredAtMs: clock.nowMs(), byTopic, endOffsets: byTopic };
        },
        endOffsets: () => expect.fail(),
      };
      const clock = new StallingClock();
      const group = await startGroup(undefined, { clock, overrides: { changelogs } });
      group.reportsEnds = false;
      currentEnd = end;
      await group.run(5_000);
      await group.close('a1');
      await group.run(10_000);
      expect(group.removals()).to.deep.equal(removals);
    });
  }

  it('is removed on time if its standbys are on a process that drains', async () => {
    const group = await startGroup();
    await group.close('a1');
    await group.run(9_900);
    await group.write({
      type: 'drainMark',
      groupId: GROUP_ID,
      memberId: 'b1',
      value: { expiresAtMs: Number.MAX_SAFE_INTEGER },
    });
    await group.clock.advance(100);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  for (const [silenceMs, removals] of [
    [3_000, [['a1 disconnected']]],
    [3_600, []],
  ] as const) {
    it(`is ${removals.length > 0 ? '' : 'not '}removed with an interval of 1 s and a close after ${silenceMs} ms`, async () => {
      const group = await startGroup(['a1', 'b1']);
      await group.changeSettings({ heartbeatIntervalMs: 1_000 });
      await group.heartbeat('a1');
      const connectionId = group.silence('a1');
      await group.run(silenceMs);
      await group.close('a1', true, connectionId);
      await group.run(7_000);
      // The only witness is late too.
      await group.heartbeat('b1');
      group.silence('b1');
      await group.run(3_000);
      expect(group.removals()).to.deep.equal(removals);
    });
  }

  it('has at least two heartbeat intervals', async () => {
    const group = await startGroup(undefined, { settings: { disconnectTimeoutMs: 0 } });
    await group.close('a1');
    await group.run(9_900);
    expect(group.removals()).to.deep.equal([]);
    await group.run(100);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  it('is removed although it has restarted under another client id', async () => {
    const group = await startGroup();
    await group.close('a1');
    group.add('a2');
    await group.run(10_000);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  it('is removed as soon as its last standby has caught up', async () => {
    const group = await startGroup();
    const [task = ''] = group.activeTasks('a1');
    group.lagOf = (partition) => (task === `0_${partition}` ? 15_000 : 0);
    await group.close('a1');
    await group.expectNoRemoval(`task ${task} has no caught-up standby`);
    group.lagOf = () => 0;
    await group.run(5_500);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  it('is removed after a failure of another process that has been dealt with', async () => {
    const group = await startGroup(['a1', 'b1', 'c1', 'd1']);
    await group.close('b1');
    await group.run(20_000);
    await group.close('a1');
    await group.run(10_000);
    expect(group.removals()).to.deep.equal([['b1 disconnected'], ['a1 disconnected']]);
  });

  it('is removed without any standby if it has no active task', async () => {
    const group = await startGroup(['b1', 'c1'], { settings: { numStandbyReplicas: 0 } });
    group.lagOf = () => 1_000_000;
    group.add('a1');
    await group.run(10_000);
    expect(group.threadOf('a1').member.assigned.warmup).to.not.deep.equal([]);
    await group.close('a1');
    await group.run(10_000);
    expect(group.removals()).to.deep.equal([['a1 disconnected']]);
  });

  for (const others of [[], ['d1']]) {
    it(`hands its tasks to the standbys of an earlier topology, with ${others.length} other new instances`, async () => {
      const group = await startGroup(['b1', 'c1']);
      group.topology = { ...STATEFUL, epoch: STATEFUL.epoch + 1 };
      group.add('a1');
      await group.run(90_000);
      const tasks = group.activeTasks('a1');
      const standbys = ['b1', 'c1'].flatMap((id) =>
        taskKeys(group.threadOf(id).member.assigned.standby, TASKS),
      );
      expect(standbys).to.include.members(tasks);
      expect(tasks).to.not.deep.equal([]);
      await group.close('a1');
      await group.run(9_900);
      for (const memberId of others) group.add(memberId);
      await group.run(1_100);
      expect(group.removals()).to.deep.equal([['a1 disconnected']]);
      expect(group.activeTasks('b1', 'c1')).to.include.members(tasks);
    });
  }

  describe('keeps its session', () => {
    it('if it reconnects', async () => {
      const group = await startGroup();
      await group.close('a1');
      await group.run(9_000);
      await group.reconnect('a1');
      await group.expectNoRemoval();
    });

    it('if it has sent one heartbeat on a new connection, and its repetition is lost', async () => {
      const group = await startGroup();
      await group.close('a1');
      group.threadOf('a1').connectionId = 1_000;
      await group.heartbeat('a1');
      group.silence('a1');
      await group.expectNoRemoval();
    });

    it('if it has reconnected and its heartbeats are only extending the session', async () => {
      const group = await startGroup();
      await group.close('a1');
      await group.run(9_000);
      group.harness.router.extendSession(GROUP_ID, 'a1');
      await group.run(5_000);
      await group.reconnect('a1');
      await group.expectNoRemoval('it may still be sending heartbeats');
    });

    it('if the connection was not that of its last heartbeat', async () => {
      const group = await startGroup();
      const oldId = group.silence('a1');
      await group.reconnect('a1');
      await group.heartbeat('a1');
      group.silence('a1');
      await group.close('a1', true, oldId);
      await group.expectNoRemoval();
    });

    it('if Headgate closed the connection, or lost the instance that held it', async () => {
      const group = await startGroup();
      await group.close('a1', false);
      await group.expectNoRemoval();
    });

    it('if the close follows a silence, as a request timeout or an idle timeout does', async () => {
      const group = await startGroup();
      const connectionId = group.silence('a1');
      await group.run(7_000);
      await group.close('a1', true, connectionId);
      await group.expectNoRemoval();
    });

    it('if another of its threads has an open connection', async () => {
      const group = await startGroup(['a1', 'a2', 'b1', 'c1']);
      group.silence('a2');
      await group.close('a1');
      await group.expectNoRemoval();
    });

    for (const order of [
      ['a1', 'b1'],
      ['b1', 'a1'],
    ] as const) {
      it(`if another process lost its connection and returned sooner (${order})`, async () => {
        const group = await startGroup();
        await group.close(order[0]);
        await group.run(1_000);
        await group.close(order[1]);
        await group.reconnect('b1');
        await group.expectNoRemoval();
      });
    }

    it('if its threads lose their connections one by one, after another process', async () => {
      const group = await startGroup(['a1', 'a2', 'b1', 'c1']);
      await group.close('b1', false);
      await group.reconnect('b1');
      await group.close('a1');
      await group.close('a2');
      await group.expectNoRemoval();
    });

    it('if another process is still without a connection', async () => {
      const group = await startGroup();
      await group.close('b1', false);
      await group.run(11_000);
      await group.close('a1');
      await group.expectNoRemoval('b1 has lost its connection too');
    });

    it('if the other processes have fallen silent', async () => {
      const group = await startGroup(['a1', 'b1']);
      await group.close('a1');
      group.silence('b1');
      await group.expectNoRemoval('no other process has stayed connected');
    });

    it('if no other process has been heard since the close, however short the timeout', async () => {
      const group = await startGroup(['a1', 'b1']);
      await group.changeSettings({ heartbeatIntervalMs: 1_000, disconnectTimeoutMs: 0 });
      await group.heartbeat('b1');
      group.silence('b1');
      await group.close('a1');
      await group.expectNoRemoval('no other process has stayed connected');
    });

    it('if the other processes are heard only on newer connections', async () => {
      const group = await startGroup(['a1', 'b1']);
      await group.close('a1');
      await group.reconnect('b1');
      await group.expectNoRemoval('no other process has stayed connected');
    });

    it('for as long as the coordinator has stalled', async () => {
      const group = await startGroup();
      await group.close('a1');
      await group.run(3_000);
      group.clock.stalledMs = 7_000;
      await group.run(6_000);
      expect(group.removals()).to.deep.equal([]);
      await group.run(1_500);
      expect(group.removals()).to.deep.equal([['a1 disconnected']]);
    });

    for (const wallStepMs of [-3_600_000, 3_600_000]) {
      it(`for the same time if the wall clock steps by ${wallStepMs} ms`, async () => {
        const group = await startGroup();
        await group.close('a1');
        await group.run(3_000);
        group.clock.wallStepMs = wallStepMs;
        await group.run(6_900);
        expect(group.removals()).to.deep.equal([]);
        await group.run(100);
        expect(group.removals()).to.deep.equal([['a1 disconnected']]);
      });
    }

    it('until the cluster has been reachable for the timeout', async () => {
      let msSinceAnyBrokerDown = 9_999;
      const overrides = {
        reachability: fakeReachability({ msSinceAnyBrokerDown: () => msSinceAnyBrokerDown }),
      };
      const group = await startGroup(undefined, { overrides });
      await group.close('a1');
      await group.expectNoRemoval('the cluster was not fully reachable');
      msSinceAnyBrokerDown = 10_000;
      await group.run(500);
      expect(group.removals()).to.deep.equal([['a1 disconnected']]);
    });

    it('if its shard is loaded again', async () => {
      const group = await startGroup();
      await group.close('a1');
      for (const shard of group.harness.shards.all) shard.unload();
      await group.harness.shards.load();
      await group.expectNoRemoval();
    });

    it('if a write of the group fails, which may have discarded a sign of life', async () => {
      const group = await startGroup();
      await group.close('a1');
      group.log.failAppend(group.log.appendCount + 1);
      group.add('d1');
      await group.expectNoRemoval();
    });

    it('if a migration freezes the group', async () => {
      const group = await startGroup();
      await group.close('a1');
      const value = { phase: 'HandingBack', sinceMs: 0, placeholder: null } as const;
      await group.write({ type: 'migration', groupId: GROUP_ID, value });
      await group.clock.advance(20_000);
      expect([group.removals(), group.refusals()]).to.deep.equal([[], []]);
    });

    it('if its standbys are on a static member that has shut down', async () => {
      const group = await startGroup(['a1', 'b1', 'c1'], { staticId: 'b1' });
      const standbys = taskKeys(group.threadOf('b1').member.assigned.standby, TASKS);
      const task = group.activeTasks('a1').find((id) => standbys.includes(id));
      group.silence('b1');
      await group.harness.heartbeat({ ...idleHeartbeat(GROUP_ID, 'b1', -2), instanceId: 'b1' });
      await group.close('a1');
      await group.expectNoRemoval(`task ${task} has no caught-up standby`);
    });

    it('if the rule is switched off during the countdown', async () => {
      const group = await startGroup();
      await group.close('a1');
      group.harness.settings = { ...SETTINGS, disconnectTimeoutMs: -1 };
      await group.expectNoRemoval();
    });

    const cases: readonly [string, Options, ...refusals: string[]][] = [
      ['the rule is off', { settings: { disconnectTimeoutMs: -1 } }],
      ['its members are static', { isStatic: true }],
      ['it is not a Java client', { isJava: false }],
      ['its tasks are stateless', { topology: STATELESS }, 'its active tasks are all stateless'],
    ];
    for (const [condition, options, ...refusals] of cases) {
      it(`if ${condition}`, async () => {
        const group = await startGroup(undefined, options);
        await group.close('a1');
        await group.expectNoRemoval(...refusals);
      });
    }
  });
});

describe('a join with the process id and client id of another member', () => {
  const withoutStandbys = { settings: { numStandbyReplicas: 0 } };

  it('removes that member at once if it has closed its connection', async () => {
    const group = await startGroup(['a1', 'a2', 'b1'], withoutStandbys);
    await group.close('a1');
    await group.close('a2');
    group.add('a3', 'a1');
    await group.heartbeat('a3');
    await group.heartbeat('a3');
    expect(group.removals()).to.deep.equal([['a1 restarted']]);
    group.add('a4', 'a2');
    await group.run(7_000);
    expect(group.removals()).to.deep.equal([['a1 restarted'], ['a2 restarted']]);
    expect(group.activeTasks('a3', 'a4', 'b1')).to.have.length(TASKS);
  });

  it('spares that member if the join is not repeated, because it is from an earlier run', async () => {
    const group = await startGroup(undefined, withoutStandbys);
    await group.close('a1');
    group.add('a0', 'a1');
    await group.heartbeat('a0');
    group.silence('a0');
    await group.reconnect('a1');
    await group.expectNoRemoval();
  });

  it('otherwise removes it two heartbeat intervals after its last heartbeat', async () => {
    const group = await startGroup(undefined, withoutStandbys);
    await group.heartbeat('a1');
    group.silence('a1');
    await group.run(4_000);
    group.add('a2', 'a1');
    await group.run(5_900);
    expect(group.removals()).to.deep.equal([]);
    await group.run(100);
    expect(group.removals()).to.deep.equal([['a1 restarted']]);
  });

  describe('whose last run had other thread numbers', () => {
    const thread = (number: number) => `a-StreamThread-${number}-consumer`;
    const restartAfter = async (downMs: number) => {
      const group = await startGroup(['b1'], withoutStandbys);
      group.add('a2', thread(2));
      await group.run(15_000);
      await group.close('a2');
      await group.run(downMs);
      group.add('a1', thread(1));
      await group.heartbeat('a1');
      return group;
    };

    it('removes those threads once the other new ones have had time to join', async () => {
      const group = await restartAfter(12_000);
      await group.run(4_900);
      expect(group.removals()).to.deep.equal([]);
      await group.run(200);
      expect(group.removals()).to.deep.equal([['a2 restarted']]);
    });

    it('spares a thread that reconnects', async () => {
      const group = await restartAfter(0);
      await group.run(4_000);
      await group.reconnect('a2');
      await group.expectNoRemoval();
    });
  });

  it('spares a live process with a copy of the state directory', async () => {
    const group = await startGroup(undefined, withoutStandbys);
    group.add('a2', 'a1');
    await group.expectNoRemoval();
  });

  const cases: readonly [string, Options, memberId: string, clientId: string][] = [
    ['of another thread', {}, 'a2', 'a2'],
    ['of another process', {}, 'd1', 'a1'],
    ['that is static', { isStatic: true }, 'a2', 'a1'],
    ['that is not a Java client', { isJava: false }, 'a2', 'a1'],
    ['in the kafka profile', { profile: 'kafka' }, 'a2', 'a1'],
  ];
  for (const [kind, options, memberId, clientId] of cases) {
    it(`spares a member ${kind}`, async () => {
      const settings = { numStandbyReplicas: 0, disconnectTimeoutMs: -1 };
      const group = await startGroup(undefined, { ...options, settings });
      await group.close('a1');
      group.add(memberId, clientId);
      await group.expectNoRemoval();
    });
  }
});

describe('a join with the instance id of a static member that has crashed', () => {
  const options = { isStatic: true, hasThreadIds: true, settings: { numStandbyReplicas: 0 } };
  const RETRY = 'COORDINATOR_LOAD_IN_PROGRESS';

  it('replaces that member once it is repeated, without a rebalance', async () => {
    const group = await startGroup(['a1', 'b1'], options);
    const epochOf = () => group.harness.router.view(GROUP_ID)?.group.groupEpoch;
    const [tasks, epoch] = [group.activeTasks('a1'), epochOf()];
    await group.close('a1');
    group.add('a2', 'a1', { instanceId: 'a1' });
    expect([await group.heartbeat('a2'), group.removals()]).to.deep.equal([RETRY, []]);
    expect(await group.heartbeat('a2')).to.equal('NONE');
    expect(group.removals()).to.deep.equal([['a1 replaced']]);
    expect([group.activeTasks('a2'), epochOf()]).to.deep.equal([tasks, epoch]);
    expect(group.aborts).to.deep.equal([`${GROUP_ID}-${uuidOf('a')}-1`]);
  });

  it('replaces nobody if it is a late one of an earlier run, however many arrive', async () => {
    const group = await startGroup(['a1', 'b1'], options);
    await group.close('a1');
    for (let run = 0; run < 20; run++) {
      group.add('a0', 'a1', { instanceId: 'a1' });
      expect(await group.heartbeat('a0')).to.equal(RETRY);
      group.silence('a0');
    }
    await group.reconnect('a1');
    await group.expectNoRemoval();
    expect(group.aborts).to.deep.equal([]);
  });

  it('waits for the disconnect timeout if it has another process id', async () => {
    const group = await startGroup(['a1', 'b1'], options);
    await group.close('a1');
    group.add('d1', 'd1', { instanceId: 'a1' });
    await group.run(9_900);
    expect(group.removals()).to.deep.equal([]);
    await group.run(100);
    expect(group.removals()).to.deep.equal([['a1 replaced']]);
  });

  it('is refused if that member reconnects meanwhile', async () => {
    const group = await startGroup(['a1', 'b1'], options);
    await group.close('a1');
    group.add('a2', 'a1', { instanceId: 'a1' });
    await group.heartbeat('a2');
    await group.reconnect('a1');
    expect(await group.heartbeat('a2')).to.equal('UNRELEASED_INSTANCE_ID');
  });

  it('ends the drain of its process', async () => {
    const group = await startGroup(['a1', 'a2', 'b1'], options);
    const value = { expiresAtMs: Number.MAX_SAFE_INTEGER };
    for (const memberId of ['a1', 'a2']) {
      await group.write({ type: 'drainMark', groupId: GROUP_ID, memberId, value });
      await group.close(memberId);
    }
    group.add('a3', 'a1', { instanceId: 'a1' });
    group.add('a4', 'a2', { instanceId: 'a2' });
    await group.run(500);
    expect(group.removals()).to.deep.equal([['a1 replaced'], ['a2 replaced']]);
    expect(group.harness.router.view(GROUP_ID)?.group.drainMarks.size).to.equal(0);
  });

  const withoutRestarts = { ...resolveBehaviour('kip'), restartRemovesMember: false };
  const cases: readonly [string, Options, successor: string, isClosedByClient: boolean][] = [
    ['Headgate closed the connection', {}, 'a2', false],
    ['restarts remove no member', { overrides: { behaviour: withoutRestarts } }, 'a2', true],
    [
      'it has another process id, and the disconnect timeout is off',
      { settings: { disconnectTimeoutMs: -1 } },
      'd1',
      true,
    ],
  ];
  for (const [condition, changes, successor, isClosedByClient] of cases) {
    it(`waits for the session if ${condition}`, async () => {
      const group = await startGroup(['a1', 'b1'], { ...options, ...changes });
      await group.close('a1', isClosedByClient);
      group.add(successor, 'a1', { instanceId: 'a1' });
      await group.expectNoRemoval();
    });
  }
});

describe('the transaction of a removed member', () => {
  const hasThreadIds = true;
  const idOf = (thread: number) => `${GROUP_ID}-${uuidOf('a')}-${thread}`;

  it('is aborted for each thread of a disconnected process, once the removal is durable', async () => {
    const group = await startGroup(['a1', 'a2', 'b1', 'b2'], { hasThreadIds });
    await group.close('a1');
    await group.close('a2');
    await group.run(9_900);
    group.log.hold();
    await group.clock.advance(200);
    expect(group.aborts).to.deep.equal([]);
    group.log.release();
    await group.clock.settle();
    expect(group.aborts).to.have.members([idOf(1), idOf(2)]);
  });

  it('is aborted when its session expires', async () => {
    const group = await startGroup(undefined, { hasThreadIds, isStatic: true });
    group.silence('a1');
    await group.run(group.harness.settings.sessionTimeoutMs);
    expect(group.aborts).to.deep.equal([idOf(1)]);
  });

  it('is aborted when its process restarts', async () => {
    const group = await startGroup(undefined, { hasThreadIds });
    await group.close('a1');
    group.add('a3', 'a1');
    await group.heartbeat('a3');
    await group.heartbeat('a3');
    expect(group.aborts).to.deep.equal([idOf(1)]);
  });

  for (const [condition, options, fields, reason] of [
    ['has left', {}, { memberEpoch: -1 }, 'left'],
    ['had left temporarily', { isStatic: true }, { memberEpoch: -2 }, 'sessionTimeout'],
    ['was fenced', {}, { memberEpoch: 1_000 }, 'fenced'],
    ['is no Java thread', { hasThreadIds: false }, {}, 'sessionTimeout'],
    ['is in the profile kafka', { profile: 'kafka' }, {}, 'sessionTimeout'],
  ] as const) {
    it(`is left alone if the member ${condition}`, async () => {
      const group = await startGroup(undefined, { hasThreadIds, ...options });
      Object.assign(group.threadOf('a1').fields, fields);
      await group.heartbeat('a1');
      group.silence('a1');
      await group.run(group.harness.settings.sessionTimeoutMs + STEP_MS);
      expect([group.removals(), group.aborts]).to.deep.equal([[[`a1 ${reason}`]], []]);
    });
  }

  it('is left alone if the member had no active task', async () => {
    const group = await startGroup(['b1', 'c1'], { hasThreadIds });
    group.lagOf = () => 1_000_000;
    group.add('a1');
    await group.heartbeat('a1');
    group.silence('a1');
    await group.run(group.harness.settings.sessionTimeoutMs + STEP_MS);
    expect([group.removals(), group.aborts]).to.deep.equal([[['a1 sessionTimeout']], []]);
  });
});
