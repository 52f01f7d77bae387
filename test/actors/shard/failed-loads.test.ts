import { expect } from 'chai';
import { LogError } from '../../../actors/ports.ts';
import { Harness, type HarnessOptions, joinHeartbeat } from '../../support/actors/harness.ts';
import { harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { MemoryLog } from '../../support/store/memory-log.ts';

/** A clock that exposes the timers that would keep a real process alive. */
class TrackingClock extends ManualClock {
  readonly pending = new Set<() => void>();

  override after(delayMs: number, callback: () => void): () => void {
    const cancel = super.after(delayMs, () => {
      this.pending.delete(cancel);
      callback();
    });
    this.pending.add(cancel);
    return () => {
      this.pending.delete(cancel);
      cancel();
    };
  }
}

/** Restarts a shard that holds groups `g` and `h`. Loads deliver their records and then fail. */
async function restartWithFailingLoads(options: Partial<HarnessOptions> = {}) {
  const { harness: original, memory } = await harnessOnFaultyLog({ shardCount: 1 });
  for (const groupId of ['g', 'h']) await original.heartbeat(joinHeartbeat(groupId, 'A'));

  const clock = new TrackingClock(0);
  const disk = { contents: memory, isBroken: true, latency: Promise.resolve() };
  const attemptsMs: number[] = [];
  const recordLog = new MemoryLog();
  recordLog.load = async (shard, onRecord) => {
    attemptsMs.push(clock.monotonicMs());
    await disk.contents.load(shard, onRecord);
    await disk.latency;
    if (disk.isBroken) throw new LogError('KAFKA_STORAGE_ERROR', 'Injected read failure');
  };
  const harness = new Harness({
    recordLog,
    clock,
    compute: assignDirectly,
    shardCount: 1,
    ...options,
  });
  harness.topics.set('in', 4);
  await harness.start();

  /** Returns the shard's state and the error that a heartbeat gets. */
  const probe = async () => [
    harness.router.shards()[0]?.state,
    (await harness.heartbeat(idleHeartbeat('g', 'A', 2))).error,
  ];
  return { harness, clock, disk, attemptsMs, probe };
}

describe('ShardActor with failed loads', () => {
  it('retries a failed load and then serves its groups', async () => {
    const { clock, disk, attemptsMs, probe } = await restartWithFailingLoads();
    expect(await probe()).to.deep.equal(['failed', 'NOT_COORDINATOR']);
    disk.isBroken = false;
    disk.latency = new Promise((resolve) => clock.after(1_500, resolve));
    await clock.advance(1_000);
    expect(await probe()).to.deep.equal(['loading', 'COORDINATOR_LOAD_IN_PROGRESS']);
    await clock.advance(500);
    expect(await probe()).to.deep.equal(['active', 'NONE']);
    await clock.advance(120_000);
    expect(attemptsMs).to.deep.equal([0, 1_000]);
  });

  it('doubles the delay between attempts from 1 s up to 30 s', async () => {
    const { clock, attemptsMs } = await restartWithFailingLoads();
    await clock.advance(125_000);
    expect(attemptsMs.map((ms) => ms / 1_000)).to.deep.equal([0, 1, 3, 7, 15, 31, 61, 91, 121]);
  });

  it('keeps no records from a load that failed partway', async () => {
    const { harness, clock, disk, probe } = await restartWithFailingLoads();
    expect([harness.router.groupIds(), harness.states]).to.deep.equal([[], []]);
    disk.contents = new MemoryLog(
      disk.contents.batches.filter(({ records }) => records[0]?.groupId === 'g'),
    );
    disk.isBroken = false;
    await clock.advance(1_000);
    expect([harness.router.groupIds(), harness.states]).to.deep.equal([['g'], [['g', 'Stable']]]);
    expect(await probe()).to.deep.equal(['active', 'NONE']);
  });

  it('keeps no groups or timers when starting the timers fails partway', async () => {
    const { harness, clock, disk, probe } = await restartWithFailingLoads();
    const view = harness.topics.view();
    let calls = 0;
    harness.topics.view = () => {
      if (++calls === 2) throw new Error('Injected failure for the second group');
      return view;
    };
    disk.isBroken = false;
    await clock.advance(1_000);
    expect(await probe()).to.deep.equal(['failed', 'NOT_COORDINATOR']);
    expect([harness.router.groupIds(), harness.states]).to.deep.equal([[], []]);
    expect(clock.pending.size, 'only the retry is pending').to.equal(1);
    await clock.advance(2_000);
    expect(await probe()).to.deep.equal(['active', 'NONE']);
  });

  it('gives members a full session timeout from the successful load', async () => {
    const { harness, clock, disk } = await restartWithFailingLoads();
    await clock.advance(60_000);
    disk.isBroken = false;
    await clock.advance(1_000 + harness.settings.sessionTimeoutMs - 1);
    expect(harness.router.view('g')?.group.state).to.equal('Stable');
    await clock.advance(1);
    expect(harness.router.view('g')?.group.state).to.equal('Empty');
  });

  it('stays active and logs the error when the group watcher throws', async () => {
    const { harness, clock, disk, probe } = await restartWithFailingLoads({
      onCommit: (groupId) => {
        if (groupId === 'h') throw new Error('Injected watcher failure');
      },
    });
    disk.isBroken = false;
    await clock.advance(1_000);
    expect(await probe()).to.deep.equal(['active', 'NONE']);
    expect(harness.log.texts('error').at(-1)).to.equal('Group watcher failed');
  });

  it('cancels the pending retry on close', async () => {
    const { harness, clock } = await restartWithFailingLoads();
    expect(clock.pending.size).to.equal(1);
    await harness.shards.close(0);
    expect(clock.pending.size).to.equal(0);
  });

  for (const outcome of ['succeeds', 'fails']) {
    it(`ignores a retry that ${outcome} after the shard is closed`, async () => {
      const { harness, clock, disk, attemptsMs, probe } = await restartWithFailingLoads();
      disk.isBroken = outcome === 'fails';
      disk.latency = new Promise((resolve) => clock.after(1_500, resolve));
      await clock.advance(1_000);
      await harness.shards.close(0);
      await clock.advance(500);
      expect(await probe()).to.deep.equal(['closed', 'NOT_COORDINATOR']);
      expect(attemptsMs).to.deep.equal([0, 1_000]);
      expect([clock.pending.size, harness.router.groupIds()]).to.deep.equal([0, []]);
    });
  }

  it('logs at most one failure per minute, and logs the recovery', async () => {
    const { harness, clock, disk } = await restartWithFailingLoads();
    await clock.advance(125_000);
    disk.isBroken = false;
    await clock.advance(30_000);
    const lines = harness.log.lines.map(({ level, text, fields }) => [
      level,
      text,
      'failures' in fields && fields.failures,
    ]);
    expect(lines).to.deep.equal([
      ['error', 'Failed to load shard; retrying', 1],
      ['error', 'Failed to load shard; retrying', 7],
      ['error', 'Failed to load shard; retrying', 9],
      ['info', 'Shard loaded after retrying', 9],
    ]);
  });

  it('drops the offsets of topics that were deleted while it was failed or loading', async () => {
    const { harness, clock, disk } = await restartWithFailingLoads();
    const topicId = 'AAAAAAAAAAAAAAAAAAAABw';
    const value = {
      offset: 1n,
      leaderEpoch: -1,
      metadata: '',
      commitTimestampMs: 0,
      expireTimestampMs: -1,
      topicId,
    };
    const records = ['a', 'b', 'kept'].map(
      (topic) => ({ type: 'offsetCommit', groupId: 'g', topic, partition: 0, value }) as const,
    );
    await disk.contents.append([{ shard: 0, timestampMs: 0, records }]);
    harness.router.topicsDeleted([{ name: 'a', topicId }]);
    disk.isBroken = false;
    disk.latency = new Promise((resolve) => clock.after(1_500, resolve));
    await clock.advance(1_000);
    harness.router.topicsDeleted([{ name: 'b', topicId }]);
    await clock.advance(1_000);
    expect(harness.journal.flatMap(({ because }) => because)).to.deep.equal([
      'Offsets dropped with their topics: 2',
    ]);
  });
});
