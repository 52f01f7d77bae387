import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { type Interceptor, LOST } from '../../support/ha-simulation/kafka-link.ts';
import {
  GROUP_IDS,
  INSTANCE_GROUP,
  INSTANCE_HEARTBEAT_MS,
  INSTANCE_SESSION_MS,
  MEMBER_SESSION_MS,
  SHARD_COUNT,
} from '../../support/ha-simulation/parameters.ts';
import { SimulatedInstance } from '../../support/ha-simulation/simulated-instance.ts';
import { World } from '../../support/ha-simulation/world.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const SHARD = shardOf('a', SHARD_COUNT);
const TAKEOVER_MS = INSTANCE_HEARTBEAT_MS + 150;

describe('ShardOwnership', () => {
  let world: World;
  /** The instance that owns group `a` when a test starts. */
  let owner: SimulatedInstance;
  let membersBefore: unknown;

  const members = () => world.threads.map(({ memberId, memberEpoch }) => [memberId, memberEpoch]);
  const shardCounts = () =>
    world.instances.map((instance) => instance.servedShards().length).sort();
  const placeholderIds = () =>
    world.kafka.coordinator.groups.get('a')?.members.map(({ memberId }) => memberId);
  const loseGroupMessages: Interceptor = ({ groupId }) => (groupId === INSTANCE_GROUP ? LOST : 0);

  async function expectCommitsWithoutRebalance(): Promise<void> {
    const sinceMs = world.time.nowMs;
    for (let second = 0; second < 10 && !world.hasCommittedSince(sinceMs); second++)
      await world.time.advance(1_000);
    expect(world.hasCommittedSince(sinceMs)).to.equal(true);
    expect(members()).to.deep.equal(membersBefore);
  }

  beforeEach(async () => {
    world = new World(1);
    for (let count = 0; count < 2; count++) world.addInstance();
    for (const groupId of GROUP_IDS) world.addThread(groupId);
    await world.time.advance(2_500);
    owner = world.findOwner(SHARD) ?? expect.fail('The shard has no owner');
    membersBefore = members();
  });

  afterEach(() => expect([...world.invariants.violations]).to.deep.equal([]));

  it('hands its shards over at the next heartbeat when it stops', async () => {
    owner.stop();
    await world.time.advance(TAKEOVER_MS);
    expect([owner.ownership.isRunning, shardCounts()]).to.deep.equal([false, [3]]);
    await expectCommitsWithoutRebalance();
  });

  it('takes over from a killed instance after one session timeout', async () => {
    owner.kill();
    await world.time.advance(INSTANCE_SESSION_MS + TAKEOVER_MS);
    expect(shardCounts()).to.deep.equal([3]);
    await expectCommitsWithoutRebalance();
  });

  it('keeps its lease while a rebalance waits for a dead instance', async () => {
    owner.kill();
    world.addInstance();
    await world.time.advance(2 * INSTANCE_SESSION_MS);
    expect(shardCounts()).to.deep.equal([1, 2]);
    expect(world.instances.flatMap(({ log }) => log.texts('warn'))).to.deep.equal([]);
  });

  it('stops serving before it is removed for missing a rebalance, although its heartbeats succeed', async () => {
    const generation = () => world.kafka.coordinator.groups.get(INSTANCE_GROUP)?.generationId;
    const generationBefore = generation();
    owner.link.interceptors.add(({ api }) => (api === 'JoinGroup' ? LOST : 0));
    world.addInstance();
    await world.time.advance(1.5 * INSTANCE_SESSION_MS);
    expect(owner.servedShards()).to.include(SHARD);
    await waitFor(
      'the rebalance',
      () => generation() !== generationBefore,
      advancing(world.time, 1),
    );
    expect(owner.servedShards()).to.deep.equal([]);
  });

  it('receives no shard from an instance that has missed the assignment', async () => {
    for (const { link } of world.instances) {
      link.interceptors.add(({ api, direction }) =>
        api === 'SyncGroup' && direction === 'response' ? LOST : 0,
      );
    }
    const { ownership } = world.addInstance();
    await world.time.advance(INSTANCE_SESSION_MS);
    expect([ownership.instances().length, shardCounts()]).to.deep.equal([3, [0, 1, 2]]);
  });

  it('rejects a request that is handled after a pause, before any timer has fired', async () => {
    const response = owner.harness.router.streamsGroup('a');
    owner.process.pause(2 * INSTANCE_SESSION_MS);
    await world.time.advance(3 * INSTANCE_SESSION_MS);
    expect(await response).to.deep.equal({ error: 'NOT_COORDINATOR', state: undefined });
  });

  it('expires no member while the coordinator of the instance group is unreachable', async () => {
    const placeholders = placeholderIds();
    for (const { link } of world.instances) link.interceptors.add(loseGroupMessages);
    await world.time.advance(INSTANCE_SESSION_MS + 2 * MEMBER_SESSION_MS);
    expect([shardCounts(), placeholderIds()]).to.deep.equal([[0, 0], placeholders]);
    for (const { link } of world.instances) link.interceptors.clear();
    await expectCommitsWithoutRebalance();
  });

  it('does not reject a member that joined while a stale instance had its producer epoch', async () => {
    const stale = world.instances.find((instance) => instance !== owner) ?? owner;
    stale.process.pause(1, { stopsClock: true });
    world.route = () => stale;
    // Without commits, the owner has no other reason to write.
    for (const thread of world.threads) thread.process.pause(2 * MEMBER_SESSION_MS);
    void stale.harness.shards.all[SHARD]?.load();
    const member = world.addThread('a');
    await waitFor('the join', () => member.memberEpoch > 0, advancing(world.time, 1));
    stale.kill();
    world.route = () => owner;
    member.client.disconnect();
    await waitFor('a task', () => member.tasks.size > 0, advancing(world.time, 10));
  });

  it('loads a shard again after a stale instance has taken its producer epoch', async () => {
    await world.kafka.execute('InitProducerId', {
      transactionalId: owner.storeClient.names.shardTransaction(SHARD),
    });
    const confirmed = owner.groups.confirm('a').then(
      () => true,
      () => false,
    );
    await world.time.advance(TAKEOVER_MS);
    const states = owner.harness.shards.all[SHARD]?.transitions.slice(-4).map(({ to }) => to);
    expect([await confirmed, states]).to.deep.equal([
      false,
      ['active', 'unloaded', 'loading', 'active'],
    ]);
    await expectCommitsWithoutRebalance();
  });

  it('rejoins at once after a previous owner has replaced its placeholder', async () => {
    const group = world.kafka.coordinator.groups.get('a');
    await group?.join(group.members[0]?.request ?? expect.fail('The group has no placeholder'));
    await expectCommitsWithoutRebalance();
  });

  it('removes a placeholder that the previous owner left in an empty group', async () => {
    owner.link.interceptors.add(({ groupId }) => (groupId === 'a' ? LOST : 0));
    for (const thread of world.threads) thread.leave();
    await world.time.advance(100);
    expect(placeholderIds()).to.have.length(1);
    owner.stop();
    await world.time.advance(2 * TAKEOVER_MS);
    expect(placeholderIds()).to.deep.equal([]);
  });

  it('logs an error if another instance has different port settings', async () => {
    void new SimulatedInstance(world, 'other').start('another digest');
    await world.time.advance(TAKEOVER_MS);
    expect(owner.log.texts('error').join()).to.include('different ports');
  });

  for (const [error, advice] of [
    ['GROUP_AUTHORIZATION_FAILED', 'Grant Headgate READ on group "headgate-instances"'],
    ['INVALID_SESSION_TIMEOUT', 'Set ha.session.timeout.ms (2000)'],
    ['INCONSISTENT_GROUP_PROTOCOL', 'offsets.topic.num.partitions'],
  ] as const) {
    it(`fails to start with advice after ${error}`, async () => {
      world.kafka.handlers.JoinGroup = () => ({ errorCode: ERROR_CODES[error] });
      const outcome = new SimulatedInstance(world, 'other').start().catch(String);
      await world.time.advance(100);
      expect(await outcome)
        .to.include(error)
        .and.include(advice);
    });
  }
});
