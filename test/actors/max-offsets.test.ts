import { expect } from 'chai';
import type { CommitRequest } from '../../machines/state/commands.ts';
import { Harness, joinHeartbeat } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { MemoryLog } from '../support/store/memory-log.ts';

function commitRequest(
  groupId: string,
  offsets: readonly (readonly [number, bigint])[],
): CommitRequest {
  return {
    groupId,
    memberId: '',
    memberEpoch: -1,
    instanceId: null,
    transactional: false,
    apiVersion: 9,
    topics: [
      {
        name: 'in',
        topicId: '',
        partitions: offsets.map(([partition, offset]) => ({
          partition,
          offset,
          leaderEpoch: -1,
          metadata: '',
        })),
      },
    ],
  };
}

describe('Router.maxOffsets()', () => {
  const requested = [
    { name: 'in', partitions: [2, 0, 1] },
    { name: 'none', partitions: [0] },
  ];

  async function setUp() {
    const log = new FaultyLog(new MemoryLog());
    const options = { recordLog: log, compute: assignDirectly, shardCount: 4 };
    const harness = await new Harness(options).start();
    harness.topics.set('in', 3);
    const commit = (groupId: string, ...offsets: readonly (readonly [number, bigint])[]) =>
      harness.settle(harness.router.commit(commitRequest(groupId, offsets)));
    return { harness, log, commit, maxOffsets: () => harness.router.maxOffsets(requested) };
  }

  it('covers the groups of all shards, including simple groups', async () => {
    const { harness, commit, maxOffsets } = await setUp();
    const { memberId, memberEpoch } = await harness.heartbeat(joinHeartbeat('streams', 'A'));
    const byMember = { ...commitRequest('streams', [[0, 40n]]), memberId, memberEpoch };
    await harness.settle(harness.router.commit(byMember));
    for (const [index, offset] of [3n, 2n ** 60n, 5n, 7n, 1n, 9n].entries())
      await commit(`simple-${index}`, [1, offset], [0, offset % 10n]);
    expect(await harness.settle(maxOffsets())).to.deep.equal([[-1n, 40n, 2n ** 60n], [-1n]]);
  });

  it('ignores offsets whose write failed', async () => {
    const { harness, log, commit, maxOffsets } = await setUp();
    await commit('a', [0, 5n]);
    log.failAppend(log.appendCount + 1);
    await commit('a', [0, 50n]);
    expect(await harness.settle(maxOffsets())).to.deep.equal([[-1n, 5n, -1n], [-1n]]);
  });
});
