import { expect } from 'chai';
import { MemoryBudget, RESERVATION_MS } from '../../actors/memory-budget.ts';
import { growthBytes } from '../../machines/model/group-size.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import { type HarnessOptions, joinHeartbeat } from '../support/actors/harness.ts';
import { acknowledge, harnessOnFaultyLog } from '../support/actors/harness-on-faulty-log.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { SeededRandom } from '../support/seeded-random.ts';

const LIMIT_BYTES = 100_000;
const REFUSAL = /about \d+ bytes, but the limit is 100000 \(group\.state\.max\.bytes\)$/;

async function start({
  limitBytes = LIMIT_BYTES,
  ...options
}: Partial<HarnessOptions> & { limitBytes?: number } = {}) {
  const clock = new ManualClock();
  const warnings = new RecordingLogger();
  const memory = new MemoryBudget(limitBytes, clock, warnings);
  const groupLimits = { groupsMax: 1_000, tasksMax: 100_000, memberBytesMax: 1_000_000, memory };
  const { harness, log } = await harnessOnFaultyLog({
    settings: { sessionTimeoutMs: 1_000 * RESERVATION_MS },
    ...options,
    clock,
    overrides: { groupLimits, ...options.overrides },
  });
  const join = (groupId: string, memberId: string) =>
    harness.heartbeat(joinHeartbeat(groupId, memberId));
  const beat = (groupId: string, memberId: string, fields: Partial<HeartbeatRequest> = {}) => {
    const epoch = harness.router.view(groupId)?.group.members.get(memberId)?.memberEpoch ?? 1;
    return harness.heartbeat({ ...idleHeartbeat(groupId, memberId, epoch), ...fields });
  };
  /** Joins members to the group `filler` until one is refused, and returns that response. */
  const fill = async () => {
    for (let count = 0; count < 100; count++) {
      const response = await join('filler', `m${count}`);
      if (response.error !== 'NONE') return response;
    }
    throw new Error('No join was refused');
  };
  const recount = () =>
    harness.shards.all
      .flatMap((shard) => [...shard.committed.values()])
      .reduce((sum, entry) => sum + growthBytes(undefined, entry), 0);
  return { harness, log, clock, memory, warnings, join, beat, fill, recount };
}

const report = (length: number) =>
  Array.from({ length }, (_, partition) => ({ subtopologyId: '0', partition, offset: 1n }));

describe('the memory budget', () => {
  it('refuses a new member and a new group with both numbers, and stores nothing', async () => {
    const { harness, memory, warnings, join, fill } = await start();
    const refused = await fill();
    expect(refused.error).to.equal('GROUP_MAX_SIZE_REACHED');
    expect(refused.errorMessage).to.match(REFUSAL);
    const usedBytes = memory.usedBytes();
    expect(usedBytes).to.be.within(0.95 * LIMIT_BYTES, LIMIT_BYTES);
    expect((await join('new', 'A')).error).to.equal('GROUP_MAX_SIZE_REACHED');
    expect(harness.router.view('new')).to.equal(undefined);
    expect([memory.usedBytes(), memory.refusals]).to.deep.equal([usedBytes, 2]);
    expect(warnings.lines.map(({ fields }) => fields)).to.deep.equal([
      { groupId: 'filler', largestGroups: [{ groupId: 'filler', bytes: usedBytes }] },
    ]);
  });

  it('lets existing members rebalance, report offsets and rejoin when it is full', async () => {
    const { harness, join, beat, fill } = await start();
    await harness.heartbeat(acknowledge('app', 'A', await join('app', 'A')));
    await join('app', 'B');
    await fill();
    await harness.heartbeat(acknowledge('app', 'A', await beat('app', 'A')));
    const second = await beat('app', 'B', { taskOffsets: report(50) });
    expect(second.activeTasks?.[0]?.partitions).to.have.length(2);
    expect(harness.router.view('app')?.transient.members.get('B')?.taskOffsets).to.have.length(50);
    expect((await join('app', 'A')).error).to.equal('NONE');
  });

  it("keeps a departed member's room for its group for five minutes", async () => {
    const { clock, join, beat, fill } = await start();
    await join('app', 'A');
    await fill();
    await beat('app', 'A', { memberEpoch: -1 });
    expect((await join('filler', 'late')).error).to.equal('GROUP_MAX_SIZE_REACHED');
    expect((await join('app', 'successor')).error).to.equal('NONE');
    expect((await join('app', 'another')).error).to.equal('GROUP_MAX_SIZE_REACHED');
    await beat('app', 'successor', { memberEpoch: -1 });
    await clock.advance(RESERVATION_MS);
    expect((await join('filler', 'late')).error).to.equal('NONE');
  });

  it('frees all room of a deleted group at once', async () => {
    const { harness, memory, join, beat } = await start();
    await join('app', 'A');
    await beat('app', 'A', { memberEpoch: -1 });
    await harness.settle(harness.router.delete(['app']));
    expect(memory.usedBytes()).to.equal(0);
  });

  it('ignores an offset report that does not fit, and answers the heartbeat', async () => {
    const { harness, memory, join, beat } = await start();
    await join('app', 'A');
    await beat('app', 'A', { taskOffsets: report(2) });
    expect((await beat('app', 'A', { taskOffsets: report(2_000) })).error).to.equal('NONE');
    expect(harness.router.view('app')?.transient.members.get('A')?.taskOffsets).to.have.length(2);
    expect(memory.refusals).to.equal(1);
  });

  it('keeps a member and its tasks while new partitions do not fit', async () => {
    const { harness, clock, join, beat } = await start({ settings: { sessionTimeoutMs: 45_000 } });
    await harness.heartbeat(acknowledge('app', 'A', await join('app', 'A')));
    const before = harness.router.view('app')?.group;
    harness.topics.set('in', 1_000);
    for (let round = 0; round < 3; round++) {
      await clock.advance(30_000);
      const response = await beat('app', 'A');
      expect(response.error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
      expect(response.errorMessage).to.match(REFUSAL);
    }
    expect(harness.router.view('app')?.group).to.equal(before);
    harness.topics.set('in', 8);
    expect((await beat('app', 'A')).activeTasks?.[0]?.partitions).to.have.length(8);
  });

  it('loads and serves stored groups that exceed it', async () => {
    const first = await start();
    await first.fill();
    const { harness, memory, warnings, beat, join } = await start({
      recordLog: first.log,
      limitBytes: 1_000,
    });
    expect(memory.usedBytes()).to.equal(first.memory.usedBytes());
    expect(warnings.texts('warn').join()).to.match(
      /^The loaded groups take about \d+ bytes, but the limit is 1000 /,
    );
    expect((await beat('filler', 'm0')).error).to.equal('NONE');
    expect((await beat('filler', 'm1', { memberEpoch: -1 })).error).to.equal('NONE');
    expect((await join('filler', 'successor')).error).to.equal('NONE');
    for (const shard of harness.shards.all) shard.unload();
    expect(memory.usedBytes()).to.equal(0);
  });

  it('fails the load of a shard while the heap is nearly full, and retries it', async () => {
    const first = await start();
    await first.join('app', 'A');
    let shortage: string | undefined = 'The heap is nearly full';
    const { harness, clock } = await start({
      recordLog: first.log,
      overrides: { findHeapShortage: () => shortage },
    });
    expect(harness.shards.all.map(({ state }) => state)).to.have.members(['active', 'failed']);
    shortage = undefined;
    await clock.advance(30_000);
    expect(harness.router.view('app')?.group.members.size).to.equal(1);
  });

  it('equals a recount after random joins, leaves, reports, deletions and failed writes', async () => {
    const random = new SeededRandom(1);
    const below = (count: number) => random.below(count);
    const { harness, log, clock, memory, join, beat, recount } = await start({
      limitBytes: 60_000,
    });
    for (let step = 0; step < 300; step++) {
      const [groupId, memberId] = [`g${below(4)}`, `m${below(3)}`];
      if (below(8) === 0) log.failAppend(log.appendCount + 1, 'KAFKA_STORAGE_ERROR');
      const steps = [
        () => join(groupId, memberId),
        () => beat(groupId, memberId, { memberEpoch: -1 }),
        () => beat(groupId, memberId, { taskOffsets: report(below(40)) }),
        () =>
          beat(groupId, memberId, { clientTags: [{ key: 'k', value: 'v'.repeat(below(999)) }] }),
        () => harness.settle(harness.router.delete([groupId])),
        () => harness.topics.set('in', 1 + below(20)),
      ];
      await steps[below(steps.length)]?.();
      if (step % 10 > 0) continue;
      await clock.advance(RESERVATION_MS);
      await clock.advance(RESERVATION_MS);
      expect(recount(), `step ${step}`).to.be.at.most(1.25 * 60_000);
      expect(memory.usedBytes(), `step ${step}`).to.equal(recount());
    }
    expect(memory.refusals).to.be.above(0);
  });
});
