import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

type Committer = { readonly memberId: string; readonly epoch: number };

const ADMIN: Committer = { memberId: '', epoch: -1 };
const MEMBER_EPOCH_COMMIT_VERSION = 9;

/** Sends offset requests for group `g` over a socket. */
class OffsetsClient {
  readonly #connection: ClientConnection;

  constructor(connection: ClientConnection) {
    this.#connection = connection;
  }

  /** Commits to one partition of `in` and returns the error code. */
  async commit(
    { memberId, epoch }: Committer,
    partitionIndex: number,
    committedOffset: bigint,
    version = MEMBER_EPOCH_COMMIT_VERSION,
  ): Promise<number | undefined> {
    const partitions = [{ partitionIndex, committedOffset, committedMetadata: '' }];
    const { topics } = await this.#connection.request(
      'OffsetCommit',
      {
        groupId: 'g',
        memberId,
        generationIdOrMemberEpoch: epoch,
        topics: [{ name: 'in', partitions }],
      },
      { version },
    );
    return topics[0]?.partitions[0]?.errorCode;
  }

  /** Returns the error code, followed on success by the offsets of both partitions. */
  async fetch(memberId: string | null, memberEpoch: number) {
    const topics = [{ name: 'in', partitionIndexes: [0, 1] }];
    const { groups } = await this.#connection.request(
      'OffsetFetch',
      { groups: [{ groupId: 'g', memberId, memberEpoch, topics }], requireStable: true },
      { version: 9 },
    );
    const fetched = groups[0]?.topics.flatMap(({ partitions }) => partitions) ?? [];
    return [groups[0]?.errorCode, ...fetched.map(({ committedOffset }) => committedOffset)];
  }

  /** Deletes one partition's offset and returns the error code. */
  async deleteOne(partitionIndex: number): Promise<number | undefined> {
    const response = await this.#connection.request('OffsetDelete', {
      groupId: 'g',
      topics: [{ name: 'in', partitions: [{ partitionIndex }] }],
    });
    return response.errorCode === 0
      ? response.topics[0]?.partitions[0]?.errorCode
      : response.errorCode;
  }

  async deleteGroup(): Promise<number | undefined> {
    const { results } = await this.#connection.request('DeleteGroups', { groupsNames: ['g'] });
    return results[0]?.errorCode;
  }
}

for (const mode of ['standalone', 'gateway'] as const) {
  describe(`offsets of a streams group, over a socket (${mode})`, () => {
    let cluster: FakeCluster | undefined;

    afterEach(async () => {
      await closeCoordinators();
      await cluster?.stop();
      cluster = undefined;
    });

    async function open(folder: string): Promise<OpenCoordinator> {
      if (mode === 'standalone') return openCoordinator(folder);
      if (cluster === undefined) {
        cluster = await FakeCluster.open(systemClock);
        cluster.setTopic('in', 2);
      }
      const bootstrap = `127.0.0.1:${cluster.broker(1).port}`;
      return openCoordinator(folder, { 'upstream.bootstrap.servers': bootstrap });
    }

    /** Returns the commits forwarded upstream as `partition=offset` strings. */
    const storedUpstream = () =>
      (cluster?.broker(1).requests('OffsetCommit') ?? []).flatMap(({ topics }) =>
        topics.flatMap(({ partitions }) =>
          partitions.map((partition) => `${partition.partitionIndex}=${partition.committedOffset}`),
        ),
      );

    it('S44 accepts a commit with an old epoch until the task has been revoked', () =>
      inTemporaryFolder(async (folder) => {
        const { connection } = await open(folder);
        if (mode === 'standalone') await createTopics(connection, { in: 2 });
        const offsets = new OffsetsClient(connection);
        const [a, b] = ['A', 'B'].map(
          (memberId) => new ScriptedMember(connection, { groupId: 'g', memberId, topics: ['in'] }),
        ) as [ScriptedMember, ScriptedMember];
        expect((await a.join()).errorCode).to.equal(0);
        await a.acknowledge();
        const before = { memberId: 'A', epoch: a.memberEpoch };
        expect((await b.join()).errorCode).to.equal(0);
        await a.heartbeat();
        expect(a.assigned.activeTasks).to.deep.equal([{ subtopologyId: '0', partitions: [0] }]);

        expect(await offsets.commit(before, 1, 11n), 'pending revocation').to.equal(0);
        await a.acknowledge();
        const now = { memberId: 'A', epoch: a.memberEpoch };
        expect(now.epoch).to.be.greaterThan(before.epoch);
        expect({
          stillOwned: await offsets.commit(before, 0, 10n),
          current: await offsets.commit(now, 0, 12n),
          revoked: await offsets.commit(before, 1, 99n),
          ahead: await offsets.commit({ ...now, epoch: now.epoch + 5 }, 0, 99n),
          oldVersion: await offsets.commit(now, 0, 99n, 8),
          unknownMember: await offsets.commit({ ...now, memberId: 'Z' }, 0, 99n),
          admin: await offsets.commit(ADMIN, 0, 99n),
        }).to.deep.equal({
          stillOwned: 0,
          current: 0,
          revoked: 113,
          ahead: 113,
          oldVersion: 35,
          unknownMember: 25,
          admin: 25,
        });
        expect(await offsets.fetch(null, -1)).to.deep.equal([0, 12n, 11n]);
        if (mode === 'gateway') {
          expect(storedUpstream(), 'rejected commits are not forwarded').to.deep.equal([
            ...['1=11', '0=10', '0=12'],
          ]);
        }
      }));

    it('S41, S45, S47 lets an admin read offsets at any time, but change them only in an empty group', () =>
      inTemporaryFolder(async (folder) => {
        let coordinator = await open(folder);
        const { connection } = coordinator;
        if (mode === 'standalone') await createTopics(connection, { in: 2 });
        const offsets = new OffsetsClient(connection);
        const member = new ScriptedMember(connection, {
          groupId: 'g',
          memberId: 'A',
          topics: ['in'],
        });
        expect((await member.join()).errorCode).to.equal(0);
        const { memberEpoch: epoch } = member;
        for (const partition of [0, 1]) {
          const offset = BigInt(10 + partition);
          expect(await offsets.commit({ memberId: 'A', epoch }, partition, offset)).to.equal(0);
        }
        expect({
          withoutMember: await offsets.fetch(null, -1),
          asMember: await offsets.fetch('A', epoch),
          oldEpoch: await offsets.fetch('A', epoch - 1),
          unknownMember: await offsets.fetch('Z', epoch),
          write: await offsets.commit(ADMIN, 0, 1n),
          deleteOffset: await offsets.deleteOne(0),
          deleteGroup: await offsets.deleteGroup(),
        }).to.deep.equal({
          withoutMember: [0, 10n, 11n],
          asMember: [0, 10n, 11n],
          oldEpoch: [113],
          unknownMember: [25],
          write: 25,
          deleteOffset: 86,
          deleteGroup: 68,
        });
        expect(await offsets.fetch(null, -1), 'offsets are unchanged').to.deep.equal([0, 10n, 11n]);
        expect((await member.heartbeat()).errorCode).to.equal(0);

        await member.leave();
        await waitFor(
          'the placeholder to leave',
          () => (cluster?.group('g').members.length ?? 0) === 0,
        );
        expect(await offsets.commit(ADMIN, 0, 5n)).to.equal(0);
        expect(await offsets.deleteOne(1)).to.equal(0);
        expect(await offsets.fetch(null, -1)).to.deep.equal([0, 5n, -1n]);
        await coordinator.close();
        coordinator = await open(folder);
        const restarted = new OffsetsClient(coordinator.connection);
        expect(await restarted.fetch(null, -1)).to.deep.equal([0, 5n, -1n]);
        expect(await restarted.deleteGroup()).to.equal(0);
        expect(await restarted.deleteGroup()).to.equal(69);
        expect(await restarted.fetch(null, -1)).to.deep.equal([0, -1n, -1n]);
        await coordinator.close();
        coordinator = await open(folder);
        expect(await new OffsetsClient(coordinator.connection).deleteGroup()).to.equal(69);
        await coordinator.close();
      }));
  });
}
