import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import type { ResponseOf } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { JOIN, openGateway, type RunningGateway } from '../support/gateway/open-gateway.ts';
import { ManualClock } from '../support/manual-clock.ts';
import type { RealBroker } from '../support/oracle.ts';
import { startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import {
  closeCoordinators,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const TICK_MS = 20;
const BROKER_WAIT = { timeoutMs: 110_000, pause: () => sleep(100) };
const MEMBER = { groupId: 'g', memberId: 'm', generationIdOrMemberEpoch: 3 };
/**
 * Errors from a new cluster that is still creating its topics: UNKNOWN_TOPIC_OR_PARTITION,
 * COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR and
 * CONCURRENT_TRANSACTIONS.
 */
const RETRIABLE_ERRORS: readonly number[] = [3, 14, 15, 16, 51];

function withRetries<T>(send: () => Promise<T>, codeOf: (response: T) => number): Promise<T> {
  const poll = async () => {
    const response = await send();
    return !RETRIABLE_ERRORS.includes(codeOf(response)) && response;
  };
  return waitFor('a response without a retriable error', poll, BROKER_WAIT);
}

for (const version of ['4.4.0', '3.9.2']) {
  describe(`the placeholder of a group in Kafka ${version}`, function () {
    this.timeout(120_000);
    const clock = new ManualClock();
    let broker: RealBroker;
    let port: number;
    let running: RunningGateway;
    let client: WireClient;
    /** A connection to the broker that bypasses the gateway. */
    let upstream: WireClient;
    let ticking: NodeJS.Timeout | undefined;

    before(async function () {
      requireKafka(this);
      broker = await startKafka(version, {
        'offsets.retention.check.interval.ms': 500,
        'group.initial.rebalance.delay.ms': 0,
      });
      port = Number(broker.address.split(':')[1]);
      // The manual clock follows real time, and tests can also advance it.
      ticking = setInterval(() => void clock.advance(TICK_MS), TICK_MS);
      running = await openGateway({ brokers: [{ port }] }, clock);
      client = await running.client(1);
      upstream = await WireClient.connect(port);
      await client.call('CreateTopics', 5, {
        topics: [{ name: 'in', numPartitions: 1, replicationFactor: 1 }],
      });
      const subtopologies = [{ subtopologyId: '0', sourceTopics: ['in'] }];
      const joined = await withRetries(
        () => client.call('StreamsGroupHeartbeat', 1, { ...JOIN, topology: { subtopologies } }),
        ({ errorCode }) => errorCode,
      );
      expect(joined.errorCode).to.equal(0);
      running.groups.states.set('g', 'Stable');
    });

    after(async () => {
      clearInterval(ticking);
      await closeCoordinators();
      upstream?.destroy();
      await running?.stop();
      await broker?.stop();
    });

    async function describeUpstream(): Promise<string> {
      const { groups } = await upstream.call('DescribeGroups', 5, { groups: ['g'] });
      return `${groups[0]?.groupState} ${groups[0]?.protocolType} ${groups[0]?.members.length}`;
    }

    async function commit(offset: bigint): Promise<number> {
      const topics = [
        {
          name: 'in',
          partitions: [{ partitionIndex: 0, committedOffset: offset, committedMetadata: '' }],
        },
      ];
      const codeOf = (response: ResponseOf<'OffsetCommit'>) =>
        response.topics[0]?.partitions[0]?.errorCode ?? -1;
      const send = () => client.call('OffsetCommit', 9, { ...MEMBER, topics });
      return codeOf(await withRetries(send, codeOf));
    }

    async function fetchOffset(): Promise<string> {
      const send = () =>
        client.call('OffsetFetch', 9, {
          requireStable: true,
          groups: [
            {
              groupId: 'g',
              memberId: 'm',
              memberEpoch: 3,
              topics: [{ name: 'in', partitionIndexes: [0] }],
            },
          ],
        });
      // Like commits, fetches get a retriable error while the placeholder is rejoining.
      const { groups } = await withRetries(send, (response) => response.groups[0]?.errorCode ?? -1);
      const partition = groups[0]?.topics[0]?.partitions[0];
      return `${partition?.errorCode} ${partition?.committedOffset}`;
    }

    it('joins the upstream group and commits offsets under its own identity', async () => {
      expect(await describeUpstream()).to.equal('Stable consumer 1');
      expect(await commit(5n)).to.equal(0);
      expect(await fetchOffset()).to.equal('0 5');
    });

    it('blocks simple commits, consumer joins and group deletion upstream', async () => {
      const simple = await upstream.call('OffsetCommit', 8, {
        groupId: 'g',
        topics: [
          {
            name: 'in',
            partitions: [{ partitionIndex: 0, committedOffset: 9n, committedMetadata: '' }],
          },
        ],
      });
      expect(simple.topics[0]?.partitions[0]?.errorCode).to.equal(25);
      const consumerJoin = await upstream.call('JoinGroup', 5, {
        groupId: 'g',
        sessionTimeoutMs: 30_000,
        rebalanceTimeoutMs: 30_000,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: Buffer.alloc(2) }],
      });
      expect(consumerJoin.errorCode).to.equal(23);
      const deleted = await upstream.call('DeleteGroups', 1, { groupsNames: ['g'] });
      expect(deleted.results[0]?.errorCode).to.equal(68);
    });

    // A hand-back relies on both rules, and the fake broker follows them.
    it('can rely on a pending member id to hold a rebalance open until the id expires', async () => {
      const timeouts = { sessionTimeoutMs: 6_000, rebalanceTimeoutMs: 60_000 };
      const request = { groupId: 'pending', protocolType: 'test', ...timeouts };
      const join = (memberId: string, metadata = Buffer.alloc(2)) => {
        const protocols = [{ name: 'range', metadata }];
        return upstream.call('JoinGroup', 5, { ...request, protocols, memberId });
      };
      // As in a hand-back, the group has a member. The broker may delete an empty group and its ids.
      const { memberId } = await waitFor('a member', async () => {
        const response = await join((await join('')).memberId);
        return response.errorCode === ERROR_CODES.NONE && response;
      });
      const pending = await join('');
      expect(pending.errorCode).to.equal(ERROR_CODES.MEMBER_ID_REQUIRED);
      const { errorCode, generationId } = await join(memberId, Buffer.alloc(3));
      expect([errorCode, generationId]).to.deep.equal([ERROR_CODES.NONE, 2]);
      // The id would still be valid if the rebalance had not waited for it.
      expect((await join(pending.memberId)).errorCode).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
    });

    it('stays in the group by sending heartbeats', async () => {
      // A round trip follows each step. In a jump of the clock, a pending response would look late.
      for (let elapsedMs = 0; elapsedMs < 90_000; elapsedMs += 250) {
        await clock.advance(250);
        expect(await describeUpstream()).to.equal('Stable consumer 1');
      }
      expect(running.log.nonDebugLines.filter(({ level }) => level !== 'info')).to.deep.equal([]);
    });

    it('prevents offsets from expiring as those of an empty group do (S46)', async () => {
      const joined = running.log.lines.find(
        ({ text }) => text === 'Placeholder has joined upstream',
      );
      const identity = joined?.fields as
        | { readonly generationId: number; readonly memberId: string }
        | undefined;
      // Version 4 is the last OffsetCommit version with a retention time.
      const commitWithShortRetention = async (groupId: string, member: object) => {
        const { topics } = await upstream.call('OffsetCommit', 4, {
          groupId,
          ...member,
          retentionTimeMs: 1_000n,
          topics: [
            {
              name: 'in',
              partitions: [{ partitionIndex: 0, committedOffset: 6n, committedMetadata: '' }],
            },
          ],
        });
        return topics[0]?.partitions[0]?.errorCode;
      };
      const offsetOf = async (groupId: string) => {
        const topics = [{ name: 'in', partitionIndexes: [0] }];
        const { groups } = await upstream.call('OffsetFetch', 8, { groups: [{ groupId, topics }] });
        return groups[0]?.topics[0]?.partitions[0]?.committedOffset;
      };
      const placeholder = {
        generationIdOrMemberEpoch: identity?.generationId ?? -1,
        memberId: identity?.memberId ?? '',
      };
      expect(await commitWithShortRetention('g', placeholder)).to.equal(0);
      expect(await commitWithShortRetention('unprotected', {})).to.equal(0);
      await waitFor('the expiry', async () => (await offsetOf('unprotected')) === -1n, BROKER_WAIT);
      expect(await offsetOf('g')).to.equal(6n);
    });

    it('forwards transactional commits, which are unstable until the transaction ends', async () => {
      // This makes the broker create `__transaction_state`.
      await withRetries(
        () => client.call('FindCoordinator', 3, { key: 't', keyType: 1 }),
        ({ errorCode }) => errorCode,
      );
      const producer = await withRetries(
        () =>
          client.call('InitProducerId', 4, { transactionalId: 't', transactionTimeoutMs: 60_000 }),
        ({ errorCode }) => errorCode,
      );
      const { producerId, producerEpoch } = producer;
      const transaction = { transactionalId: 't', producerId, producerEpoch };
      const added = await withRetries(
        () => client.call('AddOffsetsToTxn', 3, { ...transaction, groupId: 'g' }),
        ({ errorCode }) => errorCode,
      );
      expect(added.errorCode).to.equal(0);
      const stored = await client.call('TxnOffsetCommit', 3, {
        ...transaction,
        ...MEMBER,
        topics: [
          {
            name: 'in',
            partitions: [{ partitionIndex: 0, committedOffset: 20n, committedMetadata: '' }],
          },
        ],
      });
      expect(stored.topics[0]?.partitions[0]?.errorCode).to.equal(0);
      expect(await fetchOffset()).to.equal('88 -1');
      expect(
        (await client.call('EndTxn', 3, { ...transaction, committed: true })).errorCode,
      ).to.equal(0);
      await waitFor(
        'a stable offset',
        async () => !(await fetchOffset()).startsWith('88'),
        BROKER_WAIT,
      );
      expect(await fetchOffset()).to.equal('0 20');
    });

    it('replaces its predecessor immediately after a gateway restart', async () => {
      const { groups } = running;
      await running.stop();
      running = await openGateway({ brokers: [{ port }] }, clock, { groups });
      client = await running.client(1);
      expect(await commit(21n)).to.equal(0);
      expect(await describeUpstream()).to.equal('Stable consumer 1');
      expect(await fetchOffset()).to.equal('0 21');
    });

    it('leaves for an OffsetDelete and then rejoins', async () => {
      const deleted = await client.call('OffsetDelete', 0, {
        groupId: 'g',
        topics: [{ name: 'in', partitions: [{ partitionIndex: 0 }] }],
      });
      expect(deleted.topics[0]?.partitions[0]?.errorCode).to.equal(0);
      expect(await fetchOffset()).to.equal('0 -1');
      expect(await commit(22n)).to.equal(0);
    });

    it('leaves with the last member; the group can then be deleted', async () => {
      running.groups.states.set('g', 'Empty');
      running.gateway.groupWatcher.groupChanged('g', 'Empty');
      await waitFor(
        'the placeholder to leave',
        async () => (await describeUpstream()) === 'Empty consumer 0',
        BROKER_WAIT,
      );
      const deleted = await client.call('DeleteGroups', 2, { groupsNames: ['g'] });
      expect(deleted.results[0]?.errorCode).to.equal(0);
      expect(await describeUpstream()).to.match(/^Dead/);
    });

    it('keeps offsets when a group migrates to classic and back, across restarts (O-1 to O-3)', () =>
      inTemporaryFolder(async (folder) => {
        const settings = { 'upstream.bootstrap.servers': broker.address };
        const options = { groupId: 'h', memberId: 'A', topics: ['in'] };
        const classic = { groupId: 'h', groupInstanceId: 'c1', protocolType: 'consumer' };
        const listGroup = async ({ connection }: OpenCoordinator) => {
          const { groups } = await connection.request('ListGroups', {});
          return groups
            .filter(({ groupId }) => groupId === 'h')
            .map(({ groupType, groupState }) => `${groupType} ${groupState}`);
        };
        let coordinator = await openCoordinator(folder, settings);
        for (let round = 1n; round <= 2n; round++) {
          const member = new ScriptedMember(coordinator.connection, options);
          const joined = await withRetries(
            () => member.join(),
            ({ errorCode }) => errorCode,
          );
          expect([joined.errorCode, joined.memberEpoch]).to.deep.equal([0, 2]);
          const topics = [
            {
              name: 'in',
              partitions: [{ partitionIndex: 0, committedOffset: round, committedMetadata: '' }],
            },
          ];
          const committed = await coordinator.connection.request(
            'OffsetCommit',
            { groupId: 'h', memberId: 'A', generationIdOrMemberEpoch: 2, topics },
            { version: 9 },
          );
          expect(committed.topics[0]?.partitions[0]?.errorCode).to.equal(0);
          await coordinator.close();
          coordinator = await openCoordinator(folder, settings);
          expect(await listGroup(coordinator)).to.deep.equal(['streams Stable']);
          const left = { groupId: 'h', memberId: 'A', memberEpoch: -1 };
          await coordinator.connection.request('StreamsGroupHeartbeat', left);

          // The first attempt makes the placeholder leave, and may get a retriable error.
          const classicJoin = await withRetries(
            () =>
              coordinator.connection.request(
                'JoinGroup',
                {
                  ...classic,
                  sessionTimeoutMs: 30_000,
                  rebalanceTimeoutMs: 30_000,
                  protocols: [{ name: 'range', metadata: Buffer.alloc(2) }],
                },
                { version: 5 },
              ),
            ({ errorCode }) => errorCode,
          );
          expect(classicJoin.errorCode).to.equal(0);
          expect(await listGroup(coordinator)).to.deep.equal(['classic CompletingRebalance']);
          const streams = await new ScriptedMember(coordinator.connection, options).join();
          expect(streams.errorCode, 'a streams join to a non-empty classic group').to.equal(69);
          await coordinator.close();
          coordinator = await openCoordinator(folder, settings);
          await coordinator.connection.request('LeaveGroup', {
            groupId: 'h',
            members: [{ memberId: '', groupInstanceId: 'c1' }],
          });
          expect(await listGroup(coordinator)).to.deep.equal(['classic Empty']);
          const { groups } = await coordinator.connection.request(
            'OffsetFetch',
            { groups: [{ groupId: 'h', topics: [{ name: 'in', partitionIndexes: [0] }] }] },
            { version: 9 },
          );
          expect(groups[0]?.topics[0]?.partitions[0]?.committedOffset).to.equal(round);
        }
        await coordinator.close();
      }));
  });
}
