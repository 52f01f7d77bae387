import { expect } from 'chai';
import type { ChangelogsPort } from '../../../actors/ports.ts';
import { Stalls } from '../../../actors/runtime/stalls.ts';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { fakeReachability } from '../../support/actors/fake-reachability.ts';
import {
  findingOf,
  freeze,
  type Group,
  start,
  TAKEOVER,
} from '../../support/actors/takeover-group.ts';
import { SETTINGS, StallingClock, startGroup, TASKS } from '../../support/actors/threaded-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { SimulatedMember } from '../../support/machines/simulated-member.ts';
import { STATEFUL, STATELESS } from '../../support/machines/topology-samples.ts';

const FIVE = ['a1', 'b1', 'c1', 'd1', 'e1'];

async function nextResponse(group: Group, memberId: string) {
  await group.heartbeat(memberId);
  return group.threadOf(memberId).response ?? expect.fail();
}

async function expectStay(group: Group, reason: string) {
  await group.run(22_000);
  expect(group.removals()).to.deep.equal([]);
  expect(group.refusals()).to.deep.equal([`Process a is overdue but stays, because ${reason}`]);
  expectDiagnosis(group, reason);
}

function expectDiagnosis(group: Group, reason: string) {
  expect(findingOf(group, 'silentMember')?.text).to.contain(
    `stays beyond the takeover timeout because ${reason}`,
  );
}

describe('a process that falls silent in a group with a takeover timeout', () => {
  for (const isStatic of [false, true]) {
    it(`is removed at the timeout, and its ${isStatic ? 'static' : 'dynamic'} members’ tasks run on standbys at once`, async () => {
      const survivors = ['b1', 'b2', 'c1', 'c2'];
      const group = await start(['a1', 'a2', ...survivors], { isStatic, hasThreadIds: true });
      await freeze(group, 'a1', 'a2');
      await group.run(3_900);
      expect(group.removals()).to.deep.equal([]);
      await group.run(600);
      expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
      expect(group.activeTasks(...survivors)).to.have.length(TASKS);
      expect([group.aborts.length, group.refusals()]).to.deep.equal([2, []]);
    });
  }

  it('is removed at the timeout if it is static and was killed', async () => {
    const group = await start(undefined, { isStatic: true });
    await group.heartbeat('a1');
    await group.close('a1');
    await group.run(4_100);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('is removed together with another that holds none of its standbys', async () => {
    const group = await start(FIVE, { settings: { numStandbyReplicas: 2 } });
    await freeze(group, 'a1', 'b1');
    await group.run(4_600);
    expect(group.removals()).to.deep.equal([['a1 silent', 'b1 silent']]);
    expect(group.activeTasks('c1', 'd1', 'e1')).to.have.length(TASKS);
  });

  it('is removed if it has no active task', async () => {
    const group = await start();
    group.lagOf = () => 1_000_000;
    group.add('d1');
    await freeze(group, 'd1');
    await group.run(4_100);
    expect(group.removals()).to.deep.equal([['d1 silent']]);
  });

  for (const [event, memberIds, taskCount] of [
    ['is still draining when it rejoins', ['a1', 'a2'], 0],
    ['is no longer draining when it restarts', ['a3', 'a4'], TASKS / 3],
  ] as const) {
    it(`while it drains ${event}`, async () => {
      const group = await start(['a1', 'a2', 'b1', 'b2', 'c1', 'c2'], { hasThreadIds: true });
      const value = { expiresAtMs: Number.MAX_SAFE_INTEGER };
      for (const memberId of ['a1', 'a2'])
        await group.write({ type: 'drainMark', groupId: GROUP_ID, memberId, value });
      await freeze(group, 'a1', 'a2');
      await group.run(5_000);
      expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
      for (const [index, memberId] of memberIds.entries()) group.add(memberId, `a${index + 1}`);
      await group.run(20_000);
      expect(group.activeTasks(...memberIds)).to.have.length(taskCount);
    });
  }

  it('has its changelogs measured and its standbys report before the deadline', async () => {
    const clock = new StallingClock();
    let sizes = NOT_MEASURED;
    const changelogs: ChangelogsPort = {
      sizesOf: () => sizes,
      measure(_groupId, { partitions }) {
        const ends = new Map(partitions.map(({ partition }) => [partition, 1_000n]));
        const byTopic = new Map(partitions.map(({ topic }) => [topic, ends]));
        sizes = { measuredAtMs: clock.nowMs(), byTopic, endOffsets: byTopic };
      },
      endOffsets: () => expect.fail(),
    };
    const group = await start(undefined, { clock, overrides: { changelogs } });
    await group.run(SETTINGS.taskOffsetIntervalMs);
    sizes = NOT_MEASURED;
    await freeze(group, 'a1');
    await group.run(1_900);
    expect([sizes, (await nextResponse(group, 'b1')).taskOffsetIntervalMs]).to.deep.equal([
      NOT_MEASURED,
      SETTINGS.taskOffsetIntervalMs,
    ]);
    await group.run(700);
    expect((await nextResponse(group, 'b1')).taskOffsetIntervalMs).to.equal(500);
    await group.run(1_500);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('is removed as soon as its standbys have caught up', async () => {
    const group = await start();
    group.lagOf = () => 1_000_000;
    await freeze(group, 'a1');
    await expectStay(group, `task ${group.activeTasks('a1')[0]} has no caught-up standby`);
    group.lagOf = () => 0;
    await group.run(1_600);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('is removed although a heartbeat of the only other process had to be repeated', async () => {
    const group = await start(['a1', 'b1']);
    await freeze(group, 'a1');
    await group.run(2_500);
    await group.heartbeat('b1');
    group.harness.router.extendSession(GROUP_ID, 'b1');
    await group.clock.advance(600);
    await group.heartbeat('b1');
    await group.run(1_000);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('causes no write while the group is idle', async () => {
    const group = await start();
    const { appendCount } = group.log;
    await group.run(20_000);
    expect([group.log.appendCount, group.refusals()]).to.deep.equal([appendCount, []]);
  });

  describe('stays', () => {
    it('if it returns just before the timeout', async () => {
      const group = await start();
      const thaw = await freeze(group, 'a1');
      await group.run(3_800);
      thaw();
      await group.expectNoRemoval();
    });

    it('if one of its two threads is still heard', async () => {
      const group = await start(['a1', 'a2', 'b1', 'b2']);
      await freeze(group, 'a1');
      await group.expectNoRemoval();
      expectDiagnosis(group, 'another thread of its process has been heard');
    });

    it('if it is not a Java client', async () => {
      const group = await start(undefined, { isJava: false });
      await freeze(group, 'a1');
      await expectStay(group, 'it has a member that is not a Java client');
    });

    it('if Headgate has closed its connection', async () => {
      const group = await start();
      await group.close('a1', false);
      await expectStay(group, 'it has lost a connection and may be reconnecting');
    });

    it('if its active tasks are stateless', async () => {
      const group = await start(undefined, { topology: STATELESS });
      await freeze(group, 'a1');
      await expectStay(group, 'its active tasks are all stateless');
    });

    it('if a standby of its tasks is on another overdue process', async () => {
      const group = await start(FIVE);
      const [task = ''] = group.activeTasks('a1');
      const heir = FIVE.find((id) =>
        taskKeys(group.threadOf(id).member.assigned.standby, TASKS).includes(task),
      );
      await freeze(group, 'a1', heir ?? expect.fail());
      await group.run(4_000);
      expect(group.removals()).to.deep.equal([[`${heir} silent`]]);
      expect(group.refusals()).to.include(
        `Process a is overdue but stays, because task ${task} has no caught-up standby`,
      );
    });

    it('while its session is extended without an accepted heartbeat', async () => {
      const group = await start();
      await freeze(group, 'a1');
      for (let second = 0; second < 10; second++) {
        await group.run(1_000);
        group.harness.router.extendSession(GROUP_ID, 'a1');
      }
      expect(group.removals()).to.deep.equal([]);
      expect(group.refusals()).to.deep.equal([
        'Process a is overdue but stays, because its session has been extended',
      ]);
      await group.run(4_200);
      expect(group.removals()).to.deep.equal([['a1 silent']]);
    });

    it('if its heir fell silent just after it, and only has its session extended', async () => {
      const group = await start(['a1', 'b1']);
      await freeze(group, 'a1');
      await group.run(1_700);
      await freeze(group, 'b1');
      await group.run(1_800);
      group.harness.router.extendSession(GROUP_ID, 'b1');
      await group.run(10_000);
      expect(group.removals()).to.deep.equal([]);
    });

    it('during a topology rollout', async () => {
      const group = await start();
      group.add('d1');
      Object.assign(group.threadOf('d1'), {
        member: new SimulatedMember('d1', 'd', { ...STATEFUL, epoch: STATEFUL.epoch + 1 }),
      });
      await group.run(3_000);
      expect(group.harness.router.view(GROUP_ID)?.group.membersByTopologyEpoch.size).to.equal(2);
      await freeze(group, 'a1');
      await group.expectNoRemoval();
      expectDiagnosis(group, 'the topology is being updated');
    });

    it('if the timeout is turned off before the deadline', async () => {
      const group = await start();
      await freeze(group, 'a1');
      await group.run(3_000);
      await group.changeSettings({ takeoverTimeoutMs: 0 });
      await group.expectNoRemoval();
    });

    it('while source topics are missing, for which a thread then still waits 10 s', async () => {
      const group = await start();
      group.harness.topics.set('in', 0);
      await group.run(1_100);
      const { statuses, heartbeatIntervalMs } = await nextResponse(group, 'a1');
      expect([statuses.map(({ status }) => status), heartbeatIntervalMs]).to.deep.equal([
        ['MISSING_SOURCE_TOPICS'],
        5_000,
      ]);
      group.harness.topics.set('in', TASKS);
      await group.heartbeat('b1');
      await group.heartbeat('c1');
      await group.expectNoRemoval();
    });

    it('if it is still on the former interval when the timeout takes effect', async () => {
      const group = await startGroup();
      await group.heartbeat('a1');
      group.harness.settings = { ...group.harness.settings, ...TAKEOVER };
      await group.heartbeat('b1');
      await group.heartbeat('c1');
      await group.expectNoRemoval();
    });
  });

  describe('and returns 7 s after the others, stays after', () => {
    type Environment = {
      outageEndMs: number;
      fullOutageEndMs: number;
      pauses: Stalls;
      throttleEndMs: number;
    };
    const disturbances: Record<string, [string, (group: Group, env: Environment) => unknown]> = {
      'a silence of most processes': [
        'most processes were overdue',
        async (group) => {
          const thaw = await freeze(group, 'b1');
          await group.run(2_600);
          thaw();
        },
      ],
      'a stall': [
        'Headgate stalled or its clock was set',
        ({ clock }) => (clock.stalledMs += 1_600),
      ],
      'a step of the clock': [
        'Headgate stalled or its clock was set',
        ({ clock }) => (clock.wallStepMs -= 1_600),
      ],
      'a pause that ended before the check was due': [
        'Headgate kept its clients waiting',
        (_group, { pauses }) => pauses.record(1_100),
      ],
      'the reconnection of another member': [
        'a member reconnected',
        (group) => group.reconnect('b1'),
      ],
      'an outage of a broker': [
        'a broker was unreachable',
        ({ clock }, env) => (env.outageEndMs = clock.monotonicMs()),
      ],
      'an outage of all brokers, which is an outage of each broker too': [
        'no broker was reachable',
        ({ clock }, env) => {
          env.outageEndMs = clock.monotonicMs();
          env.fullOutageEndMs = clock.monotonicMs();
        },
      ],
      'a disturbance that the server reports': [
        'a broker throttled the group',
        ({ clock }, env) => (env.throttleEndMs = clock.monotonicMs()),
      ],
      'a migration': [
        'the group was migrating',
        async (group) => {
          const value = { phase: 'HandingBack', sinceMs: 0, placeholder: null } as const;
          await group.write({ type: 'migration', groupId: GROUP_ID, value });
          await group.run(2_000);
          await group.write({ type: 'migration', groupId: GROUP_ID, value: null });
        },
      ],
      'a failed write': [
        'a write failed',
        async (group) => {
          group.log.failAppend(group.log.appendCount + 1);
          group.add('d1');
          await group.heartbeat('d1');
          group.silence('d1');
        },
      ],
      'a change of the timeout': [
        'the takeover timeout took effect',
        ({ harness }) => (harness.settings = { ...harness.settings, takeoverTimeoutMs: 4_100 }),
      ],
    };
    for (const [title, [since, disturb]] of Object.entries(disturbances)) {
      it(`${title}, and is removed when it falls silent again`, async () => {
        const clock = new StallingClock();
        const env: Environment = {
          outageEndMs: -1e9,
          fullOutageEndMs: -1e9,
          pauses: new Stalls(clock),
          throttleEndMs: -1e9,
        };
        const group = await start(undefined, {
          clock,
          overrides: {
            pauses: env.pauses,
            reachability: fakeReachability({
              msSinceAllBrokersDown: () => clock.monotonicMs() - env.fullOutageEndMs,
              msSinceAnyBrokerDown: () => clock.monotonicMs() - env.outageEndMs,
              findDisturbance: (_groupId, periodMs) =>
                clock.monotonicMs() - env.throttleEndMs <= periodMs ? since : undefined,
            }),
          },
        });
        const thaw = await freeze(group, 'a1');
        await group.run(500);
        await disturb(group, env);
        await group.run(7_000);
        expect(group.removals()).to.deep.equal([]);
        await group.run(4_000);
        expect(group.refusals()).to.deep.equal([
          `Process a is overdue but stays, because it has not been heard since ${since}`,
        ]);
        thaw();
        await group.run(1_000);
        await freeze(group, 'a1');
        await group.run(4_200);
        expect(group.removals()).to.deep.equal([['a1 silent']]);
      });
    }

    it('a load of the group', async () => {
      const group = await start();
      await freeze(group, 'a1');
      for (const shard of group.harness.shards.all) shard.unload();
      await group.harness.settle(group.harness.shards.load());
      await expectStay(group, 'it has not been heard since the group was loaded');
    });
  });
});
