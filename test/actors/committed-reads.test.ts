import { expect } from 'chai';
import { joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { acknowledge, harnessOnFaultyLog } from '../support/actors/harness-on-faulty-log.ts';

describe('a describe while a write is in flight', () => {
  it("shows a group's latest offset reports, but nothing of the write", async () => {
    const { harness, log } = await harnessOnFaultyLog({ shardCount: 1 });
    const joined = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat(acknowledge('g', 'A', joined));
    log.hold();
    const otherJoin = harness.router.heartbeat(joinHeartbeat('other', 'B'), someClient);
    await harness.clock.settle();
    const taskOffsets = [{ subtopologyId: '0', partition: 0, offset: 5n }];
    await harness.heartbeat({ ...acknowledge('g', 'A', joined), taskOffsets });
    const [group, other] = await harness.settle(harness.router.describe(['g', 'other']));
    expect(group?.members[0]?.taskOffsets).to.deep.equal(taskOffsets);
    expect(other?.error).to.equal('GROUP_ID_NOT_FOUND');
    log.release();
    await harness.settle(otherJoin);
  });
});
