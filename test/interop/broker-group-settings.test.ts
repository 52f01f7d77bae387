import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { errorName } from '../../src/wire/errors.ts';
import { extended } from '../support/extended.ts';
import { type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

const CHECK_INTERVAL_MS = 300;
const RETENTION_MS = 60_000;
const FREQUENT_CHECKS = { 'offsets.retention.check.interval.ms': String(CHECK_INTERVAL_MS) };
/** Restores the defaults that `openCoordinator` overrides. */
const DEFAULT_DELAYS = {
  'group.streams.initial.rebalance.delay.ms': '3000',
  'group.streams.assignment.interval.ms': '1000',
};

describe('a gateway in front of a broker with narrow session timeout bounds and short retention', function () {
  this.timeout(180_000);
  let broker: RealBroker;
  let folder: string;
  let gateway: OpenCoordinator;

  before(async function () {
    requireKafka(this);
    folder = await mkdtemp(join(tmpdir(), 'headgate-'));
    broker = await startKafka('4.4.0', {
      'group.min.session.timeout.ms': 60_000,
      'group.max.session.timeout.ms': 120_000,
      'group.initial.rebalance.delay.ms': 3_000,
      'offsets.retention.minutes': RETENTION_MS / 60_000,
      ...FREQUENT_CHECKS,
    });
    await restart();
    await createTopics(gateway.connection, { in: 2, other: 1, temporary: 1 });
  });

  after(async () => {
    await closeCoordinators();
    await broker?.stop();
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  });

  async function restart(settings: Record<string, string> = {}): Promise<void> {
    await closeCoordinators();
    const upstream = { 'upstream.bootstrap.servers': broker.address };
    gateway = await openCoordinator(folder, { ...upstream, ...DEFAULT_DELAYS, ...settings });
  }

  /** Retries a request until it succeeds. */
  function accepted<T extends { readonly errorCode: number }>(
    description: string,
    send: () => Promise<T | undefined>,
  ): Promise<T> {
    return waitFor(description, async () => {
      const response = await send();
      return response?.errorCode === 0 ? response : undefined;
    });
  }

  /** Joins on a separate connection, so that joins can overlap. */
  async function joinReading(groupId: string, topics: readonly string[]) {
    const options = { ...gateway.running.address, groupId, memberId: 'm', topics };
    const member = await ScriptedMember.connect(options);
    return accepted(`a join to ${groupId}`, () => member.join()).finally(() => member.close());
  }

  const joinGroup = (groupId: string) => joinReading(groupId, ['in']);

  function heartbeat(groupId: string, memberEpoch: number) {
    return gateway.connection.request('StreamsGroupHeartbeat', {
      groupId,
      memberId: 'm',
      memberEpoch,
    });
  }

  const leave = (groupId: string) => heartbeat(groupId, -1);

  /** The fields of a commit by a member that has just joined. */
  function commitOf(groupId: string, name: string) {
    const partitions = [{ partitionIndex: 0, committedOffset: 7n, committedMetadata: '' }];
    return { groupId, memberId: 'm', generationIdOrMemberEpoch: 1, topics: [{ name, partitions }] };
  }

  function commit(groupId: string, topic = 'in') {
    return accepted(`a commit to ${groupId}`, async () => {
      const { topics } = await gateway.connection.request('OffsetCommit', commitOf(groupId, topic));
      return topics[0]?.partitions[0];
    });
  }

  /** Commits an offset in a transaction, and returns a function that aborts it. */
  async function commitInTransaction(groupId: string) {
    const { connection } = gateway;
    const v3 = { version: 3 };
    const transactionalId = groupId;
    await accepted('a transaction coordinator', () =>
      connection.request('FindCoordinator', { key: transactionalId, keyType: 1 }, v3),
    );
    const { producerId, producerEpoch } = await accepted('a producer id', () =>
      connection.request('InitProducerId', { transactionalId, transactionTimeoutMs: 60_000 }, v3),
    );
    const producer = { transactionalId, producerId, producerEpoch };
    await accepted('a transaction', () =>
      connection.request('AddOffsetsToTxn', { ...producer, groupId }, v3),
    );
    await accepted('a transactional commit', async () => {
      const body = { ...producer, ...commitOf(groupId, 'in') };
      return (await connection.request('TxnOffsetCommit', body, v3)).topics[0]?.partitions[0];
    });
    return () => connection.request('EndTxn', { ...producer, committed: false }, v3);
  }

  async function topicsWithOffsets(groupId: string) {
    const { groups } = await gateway.connection.request('OffsetFetch', {
      groups: [{ groupId, topics: null }],
    });
    return groups[0]?.topics.map(({ name }) => name).sort();
  }

  async function streamsGroups(): Promise<string[]> {
    const { groups } = await gateway.connection.request('ListGroups', { typesFilter: ['streams'] });
    return groups.map(({ groupId }) => groupId);
  }

  function expiryOf(groupId: string) {
    return waitFor(`${groupId} to expire`, async () =>
      (await streamsGroups()).includes(groupId) ? undefined : true,
    );
  }

  const sessionTimeouts = () =>
    gateway.log.lines
      .filter(({ text }) => text === 'Placeholder has joined upstream')
      .map(({ fields }) => Reflect.get(fields, 'sessionTimeoutMs'));

  const GROUPS = ['a', 'b', 'c', 'd'];

  it("admits new groups and deducts the broker's initial delay from their first wait", async () => {
    for (const { heartbeatIntervalMs } of await Promise.all(GROUPS.map(joinGroup))) {
      expect(heartbeatIntervalMs).to.be.within(1_000, 2_100);
    }
  });

  it('accepts commits for all groups after a restart', async () => {
    await restart();
    for (const groupId of GROUPS) await commit(groupId);
    expect(sessionTimeouts()).to.deep.equal(GROUPS.map(() => 120_000));
  });

  it('uses a configured session timeout', async () => {
    await restart({ 'gateway.placeholder.session.timeout.ms': '77000', ...FREQUENT_CHECKS });
    for (const groupId of GROUPS) await commit(groupId);
    expect(sessionTimeouts()).to.deep.equal(GROUPS.map(() => 77_000));
  });

  it('deletes only an empty group, with its offsets', async () => {
    await leave('a');
    const { results } = await gateway.connection.request('DeleteGroups', {
      groupsNames: ['a', 'b'],
    });
    expect(results.map(({ errorCode }) => errorName(errorCode))).to.deep.equal([
      'NONE',
      'NON_EMPTY_GROUP',
    ]);
    expect([await topicsWithOffsets('a'), await topicsWithOffsets('b')]).to.deep.equal([
      [],
      ['in'],
    ]);
  });

  it('expires an empty group once it has no offsets and no open transaction', async () => {
    const groups = ['committed', 'pending', 'unused'];
    await Promise.all(groups.map(joinGroup));
    await commit('committed', 'temporary');
    const abort = await commitInTransaction('pending');
    for (const groupId of groups) await leave(groupId);
    await expiryOf('unused');
    await setTimeout(3 * CHECK_INTERVAL_MS);
    expect(await streamsGroups()).to.include.members(['committed', 'pending']);

    await abort();
    await expiryOf('pending');
    await gateway.connection.request(
      'DeleteTopics',
      { topicNames: ['temporary'], timeoutMs: 5_000 },
      { version: 5 },
    );
    await expiryOf('committed');
  });

  extended(() => {
    it('expires the offsets of an empty group, but none of a running group', async () => {
      await joinReading('changed', ['in', 'other']);
      for (const topic of ['in', 'other']) await commit('changed', topic);
      await leave('changed');
      let { memberEpoch } = await joinReading('changed', ['in']);
      await leave('b');
      const leftAtMs = performance.now();
      const pause = async () => {
        ({ memberEpoch } = await heartbeat('changed', memberEpoch));
        await setTimeout(1_000);
      };
      const hasExpired = async () => !(await streamsGroups()).includes('b');
      await waitFor('the expiry', hasExpired, { timeoutMs: 3 * RETENTION_MS, pause });
      expect(performance.now() - leftAtMs).to.be.above(RETENTION_MS - 1_000);
      expect(await topicsWithOffsets('b')).to.deep.equal([]);
      expect(await topicsWithOffsets('changed')).to.deep.equal(['in', 'other']);
    });
  });
});
