import { expect } from 'chai';
import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { handleListOffsets } from '../../../src/server/handlers/list-offsets.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const TOPICS = { topics: { in: 3, out: 1 } };

describe('handleListOffsets()', () => {
  const LATEST = -1n;
  const EARLIEST = -2n;
  const stubs: Partial<GroupCoordinator> = {
    maxOffsets: async (requested) =>
      requested.map(({ partitions }) =>
        partitions.map((partition) => (partition === 0 ? 2n ** 60n : -1n)),
      ),
  };

  async function list(
    partitions: readonly (readonly [partitionIndex: number, timestamp: bigint])[],
    version = 11,
    name = 'in',
  ) {
    const dependencies = await standaloneDependencies(stubs, TOPICS);
    const request = {
      replicaId: -1,
      isolationLevel: 0,
      timeoutMs: 0,
      topics: [
        {
          name,
          partitions: partitions.map(([partitionIndex, timestamp]) => ({
            partitionIndex,
            timestamp,
            currentLeaderEpoch: -1,
          })),
        },
      ],
    };
    const body = await handleListOffsets(dependencies)(request, incoming(version));
    const frame = encodeResponseFrame('ListOffsets', version, 1, body).subarray(4);
    return decodeResponseFrame('ListOffsets', version, frame).topics[0]?.partitions.map(
      ({ errorCode, offset, timestamp, leaderEpoch }) => [
        errorCode,
        offset,
        timestamp,
        leaderEpoch,
      ],
    );
  }

  it('returns 0 as the earliest offset and the highest committed offset as the latest', async () => {
    expect(
      await list([
        [0, EARLIEST],
        [0, LATEST],
        [1, LATEST],
        [0, -4n],
      ]),
    ).to.deep.equal([
      [0, 0n, -1n, 0],
      [0, 2n ** 60n, -1n, 0],
      [0, 0n, -1n, 0],
      [0, 0n, -1n, 0],
    ]);
  });

  it('omits the leader epoch before version 4', async () => {
    expect(await list([[0, LATEST]], 3)).to.deep.equal([[0, 2n ** 60n, -1n, -1]]);
  });

  it('finds no offset for timestamp, max-timestamp and latest-tiered lookups', async () => {
    expect(
      await list([
        [0, 1_700_000_000_000n],
        [0, -3n],
        [0, -5n],
      ]),
    ).to.deep.equal([
      [0, -1n, -1n, -1],
      [0, -1n, -1n, -1],
      [0, -1n, -1n, -1],
    ]);
  });

  it('returns UNKNOWN_TOPIC_OR_PARTITION for a nonexistent partition', async () => {
    expect(
      await list([
        [3, LATEST],
        [-1, EARLIEST],
      ]),
    ).to.deep.equal([
      [3, -1n, -1n, -1],
      [3, -1n, -1n, -1],
    ]);
    expect(await list([[0, LATEST]], 11, 'nowhere')).to.deep.equal([[3, -1n, -1n, -1]]);
  });
});
