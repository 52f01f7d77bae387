import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import {
  MEMBER_SESSION_MS,
  REBALANCE_TIMEOUT_MS,
  REQUEST_TIMEOUT_MS,
  SHARD_COUNT,
} from '../../support/ha-simulation/parameters.ts';
import { SimulatedClient } from '../../support/ha-simulation/simulated-client.ts';
import type { SimulatedInstance } from '../../support/ha-simulation/simulated-instance.ts';
import type { StreamThread } from '../../support/ha-simulation/stream-thread.ts';
import { World } from '../../support/ha-simulation/world.ts';
import { classicJoin } from '../../support/migration/scripted-members.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const GROUP = 'a';
const WAIT_MS_MAX = 30_000;

describe('members whose group changes its coordinator while they are away', () => {
  let world: World;
  let instance: SimulatedInstance;

  const group = () => instance.harness.router.view(GROUP)?.group;
  const upstreamMembers = () => world.kafka.coordinator.groups.get(GROUP)?.members ?? [];

  /** Stops at the first violation, which fails the test. */
  async function advanceUntil(description: string, condition: () => boolean): Promise<void> {
    const deadlineMs = world.time.nowMs + WAIT_MS_MAX;
    const { violations } = world.invariants;
    const isOver = () => condition() || violations.size > 0 || world.time.nowMs >= deadlineMs;
    await waitFor(description, isOver, advancing(world.time, 100));
    expect([[...violations], condition()], description).to.deep.equal([[], true]);
  }

  function commitsAgain(...threads: StreamThread[]): Promise<void> {
    const sinceMs = world.time.nowMs;
    return advanceUntil('new commits', () =>
      threads.every(({ tasks }) =>
        [...tasks.values()].some(({ committedAtMs = 0 }) => committedAtMs > sinceMs),
      ),
    );
  }

  /** Returns two members with one task each, whose group is about to be handed back. */
  async function startClassicMembers(
    options = { isStatic: true },
  ): Promise<readonly [StreamThread, StreamThread]> {
    const streams = world.addThread(GROUP);
    await commitsAgain(streams);
    const first = world.addThread(GROUP, 'classic', options);
    await commitsAgain(first);
    const second = world.addThread(GROUP, 'classic', options);
    streams.leave();
    await commitsAgain(first, second);
    return [first, second];
  }

  beforeEach(async () => {
    world = new World(1);
    instance = world.addInstance();
    await advanceUntil('all shards', () => instance.servedShards().length === SHARD_COUNT);
  });

  it('makes the members of both protocols drop their tasks once another store has the group', async () => {
    const streams = world.addThread(GROUP);
    await commitsAgain(streams);
    const classic = world.addThread(GROUP, 'classic');
    await commitsAgain(classic);
    const { placeholders } = instance;
    void placeholders.joiner.joinInterim(GROUP, 'other', WAIT_MS_MAX);
    await advanceUntil('the fence', () => placeholders.isFenced(GROUP));
    await world.time.advance(MEMBER_SESSION_MS / 2);
    expect([streams.tasks.size, classic.tasks.size]).to.deep.equal([0, 0]);
  });

  it('keeps the session of a hosted member running while its group is held but not frozen', async () => {
    await commitsAgain(world.addThread(GROUP));
    const classic = world.addThread(GROUP, 'classic');
    await commitsAgain(classic);
    const { memberId } = classic;
    void instance.migrations.gate.hold(GROUP, () => new Promise(() => {}));
    await world.time.advance(2 * MEMBER_SESSION_MS);
    expect(group()?.members.has(memberId)).to.equal(true);
  });

  it('ends the hold of a group when its shard is unloaded', async () => {
    const { migrations } = instance;
    void migrations.gate.hold(GROUP, () => new Promise(() => {}));
    const released = migrations.gate.released(GROUP);
    migrations.shardUnloaded(shardOf(GROUP, SHARD_COUNT));
    expect(migrations.gate.released(GROUP)).to.equal(undefined);
    await released;
  });

  it('admits classic members after a streams member has left only its placeholder behind', async () => {
    void instance.placeholders.ensureJoined(GROUP);
    await advanceUntil(
      'the placeholder',
      () => instance.placeholders.identity(GROUP) !== undefined,
    );
    await commitsAgain(world.addThread(GROUP, 'classic'), world.addThread(GROUP, 'classic'));
  });

  it('admits a classic member after an instance has crashed between the join of a placeholder and the first write', async () => {
    void instance.placeholders.ensureJoined(GROUP);
    await advanceUntil(
      'the placeholder',
      () => instance.placeholders.identity(GROUP) !== undefined,
    );
    instance.kill();
    instance = world.addInstance();
    await advanceUntil('the shard', () =>
      instance.servedShards().includes(shardOf(GROUP, SHARD_COUNT)),
    );
    await commitsAgain(world.addThread(GROUP, 'classic'));
  });

  it('admits a classic member that received its id just before the group became empty', async () => {
    const streams = world.addThread(GROUP);
    await commitsAgain(streams);
    streams.leave();
    await advanceUntil('an empty group', () => group()?.state === 'Empty');
    const classic = world.addThread(GROUP, 'classic');
    classic.memberId = 'issued-id';
    await commitsAgain(classic);
  });

  it('lets a streams member take the group over again after it has missed a hand-back', async () => {
    const streams = world.addThread(GROUP);
    await commitsAgain(streams);
    const classic = world.addThread(GROUP, 'classic');
    await commitsAgain(streams, classic);
    streams.process.pause(3 * MEMBER_SESSION_MS);
    await advanceUntil('the streams group to be removed', () => group() === undefined);
    await advanceUntil('both members', () => group()?.members.size === 2);
    await commitsAgain(streams, classic);
  });

  it("removes a placeholder whose join reaches a classic group late, and hides it from the group's leader", async () => {
    const classic = world.addThread(GROUP, 'classic');
    await commitsAgain(classic);
    void instance.placeholders.joiner.joinOpen(GROUP);
    await advanceUntil('two upstream members', () => upstreamMembers().length === 2);
    await advanceUntil('one upstream member', () => upstreamMembers().length === 1);
    await commitsAgain(classic);
  });

  it('removes a late placeholder for which the rebalance of a classic group is waiting', async () => {
    void instance.placeholders.joiner.joinOpen(GROUP);
    await advanceUntil('one upstream member', () => upstreamMembers().length === 1);
    await commitsAgain(world.addThread(GROUP, 'classic'));
  });

  it('removes such a placeholder for a streams member, if the classic member has died', async () => {
    void instance.placeholders.joiner.joinOpen(GROUP);
    await advanceUntil('one upstream member', () => upstreamMembers().length === 1);
    const dead = { ...classicJoin(), groupId: GROUP, groupInstanceId: 'dead' };
    void world.kafka.execute('JoinGroup', { ...dead, sessionTimeoutMs: MEMBER_SESSION_MS });
    await advanceUntil('two upstream members', () => upstreamMembers().length === 2);
    await commitsAgain(world.addThread(GROUP));
  });

  it('keeps waiting in a hand-back after a previous owner has replaced the placeholder', async () => {
    const members = await startClassicMembers();
    const tasksOf = () => members.flatMap(({ tasks }) => [...tasks.values()]);
    const tasksBefore = tasksOf();
    await world.time.advance(MEMBER_SESSION_MS / 2);
    for (const { process } of members) process.pause(MEMBER_SESSION_MS * 0.6);
    await advanceUntil('the open placeholder', () => Boolean(group()?.migration?.placeholder));
    const options = { mayTakeOver: false, isCancelled: () => false };
    void instance.placeholders.joiner.join(GROUP, options);
    await advanceUntil(
      'the hand-back',
      () => group() === undefined && upstreamMembers().length === 2,
    );
    await commitsAgain(...members);
    expect(tasksOf()).to.have.members(tasksBefore);
  });

  it('lets a member retry whose join arrives while such a placeholder keeps the group closed', async () => {
    const members = await startClassicMembers();
    const { clientLink } = instance.link;
    const forward = clientLink.forward.bind(clientLink);
    clientLink.forward = async (request) => {
      if (request.apiKey === apis.JoinGroup.key) {
        clientLink.forward = forward;
        const options = { mayTakeOver: false, isCancelled: () => false };
        await instance.placeholders.joiner.join(GROUP, options);
      }
      return forward(request);
    };
    await advanceUntil('the end', () => group() === undefined && upstreamMembers().length === 2);
    await commitsAgain(...members);
  });

  it('counts a member that keeps running while its joins are lost until a hand-back has ended', async () => {
    const [late, other] = await startClassicMembers();
    await advanceUntil('the hand-back', () => group()?.migration?.phase === 'HandingBack');
    // The member hears of the rebalance so late that its session outlasts the rebalance timeout.
    const hearsAtMs = world.time.nowMs + REBALANCE_TIMEOUT_MS - MEMBER_SESSION_MS / 4;
    const call = late.client.call.bind(late.client);
    late.client.call = async (api, body) => {
      const response = api === 'JoinGroup' ? undefined : await call(api, body);
      return world.time.nowMs < hearsAtMs ? undefined : response;
    };
    await advanceUntil('the move of its task', () => other.tasks.size === 2);
    expect(world.invariants.excuses).to.have.property('missedHandBack');
  });

  it('also keeps waiting if such a join ends the rebalance after the first member has arrived', async () => {
    const [late, other] = await startClassicMembers();
    const tasksBefore = [...late.tasks.values()];
    await advanceUntil('the hand-back', () => group()?.migration?.phase === 'HandingBack');
    late.process.pause(MEMBER_SESSION_MS * 0.6);
    await advanceUntil('two upstream members', () => upstreamMembers().length === 2);
    void instance.placeholders.joiner.joinOpen(GROUP);
    await advanceUntil('the end', () => group() === undefined && upstreamMembers().length === 2);
    await commitsAgain(late, other);
    expect([...late.tasks.values()]).to.have.members(tasksBefore);
  });

  it('does not extend the session of a member that a hand-back is fencing', async () => {
    const [late] = await startClassicMembers();
    await world.time.advance(MEMBER_SESSION_MS / 2);
    late.process.isAlive = false;
    await advanceUntil('two upstream members', () => upstreamMembers().length === 2);
    instance.link.interceptors.add(({ api }) => (api === 'LeaveGroup' ? 300 : 0));
    await advanceUntil('the release', () => instance.migrations.gate.released(GROUP) !== undefined);
    const { memberId, memberEpoch: generationId } = late;
    const client = new SimulatedClient(world, instance.process, 'late', GROUP);
    const response = client.call('Heartbeat', { groupId: GROUP, memberId, generationId });
    await world.time.advance(REQUEST_TIMEOUT_MS);
    expect((await response)?.errorCode).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
  });

  it('fences a static member whose join reaches the cluster after the hand-back has ended', async () => {
    const [late, other] = await startClassicMembers();
    world.clientTimeoutMs = WAIT_MS_MAX;
    const tasksBefore = [...late.tasks.values()];
    const { clientLink } = instance.link;
    const forward = clientLink.forward.bind(clientLink);
    clientLink.forward = async (request) => {
      if (request.frame.includes(late.clientId) && request.apiKey === apis.JoinGroup.key) {
        clientLink.forward = forward;
        await instance.process.sleep((3 * REBALANCE_TIMEOUT_MS) / 2);
      }
      return forward(request);
    };
    await advanceUntil(
      'the hand-back',
      () => group() === undefined && upstreamMembers().length === 2,
    );
    await commitsAgain(late, other);
    expect(tasksBefore).not.to.include([...late.tasks.values()][0]);
  });

  it('lets a static member join again if such a late join also loses its response', async () => {
    const [late, other] = await startClassicMembers();
    world.clientTimeoutMs = WAIT_MS_MAX;
    const { clientLink } = instance.link;
    const forward = clientLink.forward.bind(clientLink);
    clientLink.forward = async (request) => {
      if (!request.frame.includes(late.clientId) || request.apiKey !== apis.JoinGroup.key)
        return forward(request);
      clientLink.forward = forward;
      await instance.process.sleep((3 * REBALANCE_TIMEOUT_MS) / 2);
      await forward(request);
      throw new UpstreamError('lost', 'The connection was reset');
    };
    await advanceUntil(
      'the hand-back',
      () => group() === undefined && upstreamMembers().length === 2,
    );
    await commitsAgain(late, other);
  });

  for (const [title, pauseMs, keepsTask] of [
    ['waits in a hand-back for a member that has its new id but joins late', 2_000, true],
    ['fences a member whose new id expires in a hand-back', 2 * MEMBER_SESSION_MS, false],
  ] as const) {
    it(title, async () => {
      const [late, other] = await startClassicMembers({ isStatic: false });
      const tasksBefore = [...late.tasks.values()];
      const call = late.client.call.bind(late.client);
      late.client.call = async (api, body) => {
        const response = await call(api, body);
        const { errorCode } = (response ?? {}) as { errorCode?: number };
        if (errorCode !== ERROR_CODES.MEMBER_ID_REQUIRED) return response;
        late.client.call = call;
        await late.process.sleep(pauseMs);
        return response;
      };
      await advanceUntil(
        'the hand-back',
        () => group() === undefined && upstreamMembers().length === 2,
      );
      await commitsAgain(late, other);
      expect(
        tasksBefore.includes(
          [...late.tasks.values()][0] ?? { opened: { atMs: 0, memberEpoch: 0 } },
        ),
      ).to.equal(keepsTask);
    });
  }

  it('still rejects a classic member that the members of an upstream group reject', async () => {
    const other = { ...classicJoin(), protocolType: 'connect', groupInstanceId: 'worker' };
    await world.kafka.execute('JoinGroup', { ...other, groupId: GROUP });
    world.addThread(GROUP, 'classic');
    await world.time.advance(1_000);
    expect(world.invariants.violations.get('fatal error')).to.include(
      `error ${ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL} from JoinGroup`,
    );
  });

  it('still reports a group that the cluster does not have either as not found', async () => {
    world.addThread(GROUP).memberEpoch = 1;
    await world.time.advance(1_000);
    expect(world.invariants.violations.get('fatal error')).to.include(
      `error ${ERROR_CODES.GROUP_ID_NOT_FOUND} from StreamsGroupHeartbeat`,
    );
  });

  for (const [title, pauseMs, keepsTask] of [
    ['keeps the tasks of a static member that repeats its join in a hand-back', 0, true],
    [
      'fences a static member that repeats its join in a hand-back after it has expired',
      4_000,
      false,
    ],
  ] as const) {
    it(title, async () => {
      const [late, other] = await startClassicMembers();
      const tasksBefore = [...late.tasks.values()];
      // The member misses the cluster's response, but its commits show that it is alive.
      const call = late.client.call.bind(late.client);
      late.client.call = async (api, body) => {
        const response = await call(api, body);
        if (api !== 'JoinGroup' || instance.frozenPhase(GROUP) === undefined) return response;
        late.client.call = call;
        await late.process.sleep(pauseMs);
        return undefined;
      };
      await advanceUntil(
        'the hand-back to start',
        () => instance.frozenPhase(GROUP) === 'HandingBack',
      );
      await advanceUntil(
        'the hand-back',
        () => group() === undefined && upstreamMembers().length === 2,
      );
      await commitsAgain(late, other);
      expect(
        tasksBefore.includes(
          [...late.tasks.values()][0] ?? { opened: { atMs: 0, memberEpoch: 0 } },
        ),
      ).to.equal(keepsTask);
    });
  }
});
