import { expect } from 'chai';
import {
  ASSIGNOR_ERRORS,
  type ClassicTask,
  REBALANCE_NEVER,
  REBALANCE_NOW,
} from '../../../machines/model/classic-metadata.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { decodeAssignment } from '../../../src/wire/classic-streams/assignment.ts';
import { errorName } from '../../../src/wire/errors.ts';
import {
  fromClassicTasks,
  importedMember,
  joiningMember,
} from '../../support/machines/classic-requests.ts';
import { readTasks, writeTasks } from '../../support/machines/task-notation.ts';
import { subtopology, topology } from '../../support/machines/topology-samples.ts';
import {
  ALL_TASKS,
  ClassicMembersFixture,
  END_OFFSET,
  GENERATION,
  MEMBER_A,
  TOPOLOGY,
} from '../../support/server/classic-members-fixture.ts';

const REJOIN = 'REBALANCE_IN_PROGRESS';
const RETRY = 'COORDINATOR_LOAD_IN_PROGRESS';
const REFUSED = 'INCONSISTENT_GROUP_PROTOCOL';
const show = (tasks: readonly ClassicTask[]) => writeTasks(fromClassicTasks(tasks));

describe('classic members of a streams group', () => {
  let fixture: ClassicMembersFixture;
  const activeOf = (memberId: string) =>
    writeTasks(fixture.group?.members.get(memberId)?.assigned.active ?? []);

  async function exchangeHeartbeats() {
    for (let round = 0; round < 4; round++) {
      await fixture.heartbeat();
      await fixture.streams();
    }
  }

  beforeEach(async () => {
    fixture = await new ClassicMembersFixture().load();
  });

  it('hands a task over only after JoinGroup stops listing its partitions', async () => {
    await fixture.host(MEMBER_A);
    await fixture.streams();
    expect(await fixture.heartbeat()).to.equal(REJOIN);
    const kept = show((await fixture.rejoin(ALL_TASKS)).activeTasks);
    await fixture.streams();
    expect([activeOf('S'), await fixture.commit(GENERATION, ALL_TASKS)]).to.deep.equal([
      '[]',
      'NONE',
    ]);
    await fixture.rejoin(kept);
    await fixture.streams();
    expect([
      fixture.group?.state,
      await fixture.heartbeat(),
      await fixture.commit(GENERATION, kept),
    ]).to.deep.equal(['Stable', 'NONE', 'NONE']);
    for (const api of [{ apiVersion: 9 }, { transactional: true, apiVersion: 6 }]) {
      expect(await fixture.commit(GENERATION, activeOf('S'), api)).to.equal('ILLEGAL_GENERATION');
    }
    const [described] = await fixture.harness.settle(fixture.harness.router.describe(['g']));
    expect(described?.members.map(({ isClassic }) => isClassic)).to.deep.equal([true, false]);
  });

  it('validates the member of a SyncGroup request before its protocol', async () => {
    await fixture.host(MEMBER_A);
    const sync = async (memberId: string) => {
      const request = { groupId: 'g', memberId, protocolType: 'consumer', protocolName: 'range' };
      return errorName((await fixture.send('SyncGroup', request)).errorCode);
    };
    expect(await sync('stranger')).to.equal('UNKNOWN_MEMBER_ID');
    expect(await sync('A')).to.equal('INCONSISTENT_GROUP_PROTOCOL');
  });

  it('fixes the assignment at JoinGroup, and asks for a rejoin after a reload', async () => {
    await fixture.host(MEMBER_A);
    expect(await fixture.join(ALL_TASKS)).to.deep.include({
      generationId: GENERATION,
      leader: '',
      members: [],
      protocolName: 'stream',
    });
    await exchangeHeartbeats();
    expect(show(decodeAssignment((await fixture.sync()).assignment).activeTasks)).to.equal(
      ALL_TASKS,
    );
    await fixture.load();
    expect(errorName((await fixture.sync()).errorCode)).to.equal(REJOIN);
  });

  it('does not disturb a member whose tasks stay the same', async () => {
    await fixture.host(MEMBER_A);
    await fixture.rejoin(ALL_TASKS);
    fixture.harness.settings = { ...fixture.harness.settings, numStandbyReplicas: 1 };
    expect([
      await fixture.heartbeat(),
      await fixture.heartbeat(),
      await fixture.commit(GENERATION, ALL_TASKS),
    ]).to.deep.equal(['NONE', 'NONE', 'NONE']);
    expect(fixture.group).to.include({ state: 'Stable', groupEpoch: GENERATION + 1 });
    expect(await fixture.heartbeat({ generationId: GENERATION + 2 })).to.equal(
      'ILLEGAL_GENERATION',
    );
  });

  it('releases a standby at the JoinGroup after the SyncGroup that removed it', async () => {
    await fixture.host(
      importedMember(joiningMember('A'), [], readTasks('1:[0-1]')),
      importedMember(joiningMember('B', { processId: 'pB' }), readTasks(ALL_TASKS)),
    );
    await fixture.streams();
    await fixture.join();
    expect((await fixture.rejoin('')).nextRebalanceMs).to.equal(REBALANCE_NOW);
    expect((await fixture.rejoin('')).nextRebalanceMs).to.equal(REBALANCE_NEVER);
  });

  it('probes a warm-up until it reaches the summed end offsets of its changelogs', async () => {
    fixture.harness.settings = { ...fixture.harness.settings, numWarmupReplicas: 2 };
    await fixture.streams();
    await fixture.rejoin('');
    await exchangeHeartbeats();
    const { activeTasks, standbyTasks } = await fixture.rejoin('');
    expect(standbyTasks).to.have.length(1);
    const report = async (offset: bigint) => {
      expect(await fixture.heartbeat()).to.equal('NONE');
      await fixture.harness.clock.advance(3_000);
      expect(await fixture.heartbeat()).to.equal(REJOIN);
      await fixture.rejoin(show(activeTasks), {
        taskOffsetSums: standbyTasks.map((task) => ({ ...task, offset })),
      });
      await exchangeHeartbeats();
      return activeOf('A');
    };
    expect(await report(END_OFFSET)).to.equal(show(activeTasks));
    expect(await report(2n * END_OFFSET)).to.equal(show([...activeTasks, ...standbyTasks]));
    expect(
      fixture.harness.router.view('g')?.transient.members.get('A')?.taskEndOffsets,
    ).to.deep.equal([]);
  });

  it('pairs each sorted partition with its task, in the versions of the subscription', async () => {
    fixture.topics.set('z', 1);
    await fixture.streams({
      topology: topology(
        subtopology('0', { sourceTopics: ['z', 'in'] }),
        subtopology('1', { sourceTopics: ['in2'] }),
      ),
    });
    const subscription = { topics: ['in', 'in2', 'z'], version: 7, consumerVersion: 1 };
    await fixture.join('', subscription);
    await fixture.streams({ memberEpoch: -1 });
    await fixture.heartbeat();
    const assignment = await fixture.rejoin('', subscription);
    expect(assignment).to.include({ version: 7, commonlySupportedVersion: 7, consumerVersion: 1 });
    expect(
      assignment.assignedPartitions.map(({ topic, partitions }) => `${topic}:${partitions}`),
    ).to.deep.equal(['in:0,1', 'in2:0,1', 'z:0']);
    expect(assignment.activeTasks.map((task) => show([task])).join(' ')).to.equal(
      '0:[0] 0:[1] 1:[0] 1:[1] 0:[0]',
    );
  });

  it('shares interactive query hosts in both directions', async () => {
    const own = { userEndpoint: { host: 'a', port: 1 } };
    await fixture.host(importedMember(joiningMember('A', own), readTasks(ALL_TASKS)));
    const { partitionsByUserEndpoint } = await fixture.streams({
      userEndpoint: { host: 's', port: 2 },
    });
    expect(
      partitionsByUserEndpoint?.map(
        ({ userEndpoint, activePartitions }) => `${userEndpoint.host}:${activePartitions.length}`,
      ),
    ).to.deep.equal(['a:2', 's:0']);
    const kept = show((await fixture.rejoin('', own)).activeTasks);
    expect(await fixture.heartbeat()).to.equal('NONE');
    await fixture.streams();
    expect(await fixture.heartbeat()).to.equal(REJOIN);
    const { activeByHost } = await fixture.rejoin(kept, own);
    expect(
      activeByHost.map(({ host, partitions }) => `${host}:${partitions.length}`),
    ).to.deep.equal(['a:2', 's:2']);
  });

  it('sends the hosts of imported members to a streams member without an endpoint', async () => {
    await fixture.host(
      importedMember(
        joiningMember('A', { userEndpoint: { host: 'a', port: 1 } }),
        readTasks(ALL_TASKS),
      ),
    );
    expect((await fixture.streams()).partitionsByUserEndpoint).to.have.length(1);
  });

  it('passes a shutdown request to classic members, and keeps new ones waiting', async () => {
    await fixture.streams();
    await fixture.rejoin('');
    await fixture.streams({ shutdownApplication: true });
    expect(await fixture.heartbeat()).to.equal(REJOIN);
    expect((await fixture.rejoin('')).errorCode).to.equal(ASSIGNOR_ERRORS.shutdownRequested);
    expect((await fixture.join('', {}, { memberId: 'B' })).error).to.equal(RETRY);
  });

  it('passes a shutdown request to streams members', async () => {
    await fixture.host(MEMBER_A);
    await fixture.join(ALL_TASKS, { errorCode: ASSIGNOR_ERRORS.shutdownRequested });
    expect((await fixture.streams()).statuses.map(({ status }) => status)).to.deep.equal([
      'SHUTDOWN_APPLICATION',
    ]);
  });

  it('lets a static member change its protocol in both directions without a rebalance', async () => {
    const instance = { memberId: '', groupInstanceId: 'i' };
    await fixture.host({ ...MEMBER_A, instanceId: 'i' });
    await fixture.streams({ instanceId: 'i', processId: MEMBER_A.subscription.processId });
    expect([activeOf('S'), await fixture.heartbeat({ groupInstanceId: 'i' })]).to.deep.equal([
      ALL_TASKS,
      'FENCED_INSTANCE_ID',
    ]);
    expect((await fixture.join('', {}, instance)).error).to.equal(RETRY);
    await fixture.streams({ instanceId: 'i', memberEpoch: -2 });
    const { memberId } = await fixture.join('', {}, instance);
    await fixture.load();
    expect([
      activeOf(memberId),
      fixture.group?.members.size,
      fixture.group?.groupEpoch,
    ]).to.deep.equal([ALL_TASKS, 1, GENERATION]);
    const { members } = await fixture.send('LeaveGroup', {
      groupId: 'g',
      members: [instance, instance],
    });
    expect(members.map(({ errorCode }) => errorName(errorCode))).to.deep.equal([
      'NONE',
      'UNKNOWN_MEMBER_ID',
    ]);
  });

  it('adds a dynamic member only when it returns with its id', async () => {
    await fixture.streams();
    const { error, memberId } = await fixture.join('', {}, { memberId: '' });
    expect([error, fixture.group?.migration]).to.deep.equal(['MEMBER_ID_REQUIRED', undefined]);
    await fixture.join('', {}, { memberId });
    expect([fixture.group?.members.size, fixture.group?.migration?.phase]).to.deep.equal([
      2,
      'Hosted',
    ]);
    await fixture.send('LeaveGroup', { groupId: 'g', memberId }, 2);
    expect(fixture.group?.members.size).to.equal(1);
  });

  for (const [sessionTimeoutMs, expected] of [
    [0, 'INVALID_SESSION_TIMEOUT'],
    [5_999, 'INVALID_SESSION_TIMEOUT'],
    [6_000, 'NONE'],
    [1_800_000, 'NONE'],
    [1_800_001, 'INVALID_SESSION_TIMEOUT'],
  ] as const) {
    it(`answers a join or rejoin with a session timeout of ${sessionTimeoutMs} ms with ${expected}`, async () => {
      await fixture.streams();
      expect((await fixture.join('', {}, { sessionTimeoutMs })).error).to.equal(expected);
      await fixture.rejoin('');
      expect((await fixture.join('', {}, { sessionTimeoutMs })).error).to.equal(expected);
    });
  }

  it('lets an imported member keep a session timeout that only the cluster allows', async () => {
    await fixture.host(MEMBER_A);
    const join = async (sessionTimeoutMs: number) =>
      (await fixture.join(ALL_TASKS, {}, { sessionTimeoutMs })).error;
    expect([await join(0), await join(3_000), await join(3_000)]).to.deep.equal([
      'INVALID_SESSION_TIMEOUT',
      'NONE',
      'NONE',
    ]);
  });

  it('expires a member after its own session timeout, and makes it drop its tasks', async () => {
    await fixture.host(MEMBER_A);
    await fixture.heartbeat();
    await fixture.harness.clock.advance(MEMBER_A.sessionTimeoutMs - 1_000);
    await fixture.streams();
    expect(activeOf('A')).to.equal(ALL_TASKS);
    await fixture.harness.clock.advance(2_000);
    const errors = [
      await fixture.heartbeat(),
      (await fixture.join(ALL_TASKS)).error,
      await fixture.commit(GENERATION, ALL_TASKS),
    ];
    expect(errors).to.deep.equal(Array(3).fill('UNKNOWN_MEMBER_ID'));
  });

  it('keeps the tasks while topic metadata is unavailable after a reload', async () => {
    await fixture.host(MEMBER_A);
    await fixture.load({
      topics: Object.assign(new ClassicMembersFixture().topics, {
        view: () => ({ topic: () => undefined }),
        ensureKnown: async () => false,
      }),
    });
    expect([
      await fixture.heartbeat(),
      (await fixture.join(ALL_TASKS)).error,
      activeOf('A'),
    ]).to.deep.equal(['NONE', RETRY, ALL_TASKS]);
  });

  it('reports a deleted source topic as a classic leader does', async () => {
    await fixture.host(MEMBER_A);
    fixture.topics.set('in', 0);
    expect(await fixture.rejoin(ALL_TASKS)).to.deep.include({
      errorCode: ASSIGNOR_ERRORS.missingSourceTopics,
      activeTasks: [],
    });
  });

  it('rejects unsuitable members, says why and changes nothing', async () => {
    await fixture.streams();
    const before = fixture.group;
    const responses = [
      await fixture.join('', { topics: ['in'] }),
      await fixture.join('', {}, { protocols: [{ name: 'range' }] }),
      await fixture.join('', {}, { protocols: [{ name: 'stream', metadata: Buffer.of(0) }] }),
    ];
    expect(responses.map(({ error }) => error)).to.deep.equal(Array(3).fill(REFUSED));
    expect(fixture.refusalReasons.join()).to.match(
      /does not subscribe to in2.*not a Kafka Streams application.*Cannot decode/,
    );
    expect(fixture.group).to.equal(before);
  });

  it('rejects requests in the wrong protocol and topology updates', async () => {
    await fixture.host(MEMBER_A);
    expect((await fixture.streams({ topology: { ...TOPOLOGY, epoch: 1 } })).error).to.equal(
      'STREAMS_INVALID_TOPOLOGY_EPOCH',
    );
    expect((await fixture.streams({ memberId: 'A' })).error).to.equal('UNKNOWN_MEMBER_ID');
    await fixture.streams();
    expect((await fixture.join('', {}, { memberId: 'S' })).error).to.equal('UNKNOWN_MEMBER_ID');
  });

  it('requires READ on the group', async () => {
    fixture.authorizer = { allows: (_, operation) => operation !== 'READ' };
    for (const name of ['JoinGroup', 'SyncGroup', 'Heartbeat', 'LeaveGroup'] as const) {
      expect(errorName((await fixture.send(name, { groupId: 'g' })).errorCode)).to.equal(
        'GROUP_AUTHORIZATION_FAILED',
      );
    }
  });

  for (const [migrationPolicy, first, further] of [
    ['disabled', REFUSED, REFUSED],
    ['upgrade', REFUSED, 'NONE'],
    ['downgrade', 'NONE', 'NONE'],
  ] as const) {
    it(`with policy ${migrationPolicy}, gives a first classic member ${first} and a further one ${further}`, async () => {
      const behaviour = resolveBehaviour('kip', { migrationPolicy });
      const native = await new ClassicMembersFixture().load({ behaviour });
      await native.streams();
      await fixture.host(MEMBER_A);
      await fixture.load({ behaviour });
      const responses = [
        await native.join(),
        await fixture.join('', {}, { memberId: 'B' }),
        await fixture.join(ALL_TASKS),
      ];
      expect(responses.map(({ error }) => error)).to.deep.equal([first, further, 'NONE']);
    });
  }
});
