import { expect } from 'chai';
import { type Clock, LogError } from '../../../actors/ports.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import type { GroupRecord, TargetMemberRecord } from '../../../machines/state/records.ts';
import { keyOf, prefixes, uint16Key } from '../../../src/store/layout.ts';
import {
  defaultLevelLogBounds,
  LevelLog,
  type LevelLogBounds,
} from '../../../src/store/level/level-log.ts';
import { immediateClock } from '../../support/immediate-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { batchOf, epochRecord } from '../../support/store/group-records.ts';
import { ScriptedKeyValues } from '../../support/store/scripted-key-values.ts';
import { waitFor } from '../../support/wait-for.ts';

/** Builds target records for `count` members in key order, each with `tasks` tasks. */
function targetRecords(count: number, tasks = 1): TargetMemberRecord[] {
  return Array.from({ length: count }, (_, nth) => ({
    type: 'targetMember',
    groupId: 'g',
    memberId: `member-${String(nth).padStart(4, '0')}`,
    value: targetOf(Array.from({ length: tasks }, (_, task) => nth + task * count)),
  }));
}

function targetOf(partitions: readonly number[]): TasksByRole {
  return { active: [{ subtopologyId: '0', partitions }], standby: [], warmup: [] };
}

function setUp(bounds: Partial<LevelLogBounds> = {}, clock: Pick<Clock, 'soon'> = immediateClock) {
  const keyValues = new ScriptedKeyValues();
  const log = new LevelLog(keyValues, clock, { ...defaultLevelLogBounds, ...bounds });
  /** Appends one record and returns `stored` or the error name. */
  const append = (shard: number, epoch: number) =>
    log.append([batchOf(shard, epochRecord(`g${shard}`, epoch))]).then(
      () => 'stored',
      (error: LogError) => error.error,
    );
  /** Loads the epochs stored for a shard. */
  const epochOf = async (shard: number) => {
    const epochs: number[] = [];
    const onRecord = (record: GroupRecord) => {
      if (record.type === 'targetMetadata') epochs.push(record.value?.assignmentEpoch ?? -1);
    };
    await log.load(shard, onRecord, () => undefined);
    return epochs;
  };
  return { keyValues, log, append, epochOf };
}

/** Waits one event loop iteration, after which a queued append has started its write. */
const nextIteration = () => new Promise((resolve) => setImmediate(resolve));

describe('LevelLog.append()', () => {
  it('combines the appends of all shards in one tick into one synced write', async () => {
    const { keyValues, append } = setUp();
    await Promise.all([append(1, 1), append(2, 1), append(3, 1)]);
    expect(keyValues.writes.map(({ changes, sync }) => [changes.length, sync])).to.deep.equal([
      [3, true],
    ]);
  });

  it('combines the appends made during a write into the next write', async () => {
    const { keyValues, append } = setUp();
    keyValues.hold();
    const first = append(1, 1);
    await nextIteration();
    const others = Array.from({ length: 99 }, (_, index) => append(index % 5, index));
    keyValues.release();
    await Promise.all([first, ...others]);
    expect(keyValues.writes.map(({ changes }) => changes.length)).to.deep.equal([1, 99]);
  });

  it('lingers between consecutive writes, but not before the write of an idle log', async () => {
    const keyValues = new ScriptedKeyValues();
    const lingering: (() => void)[] = [];
    const linger = () => new Promise<void>((resolve) => lingering.push(resolve));
    const log = new LevelLog(keyValues, immediateClock, defaultLevelLogBounds, linger);
    const append = (shard: number) => log.append([batchOf(shard, epochRecord('g', 1))]);
    keyValues.hold();
    const first = append(1);
    await nextIteration();
    const second = append(2);
    keyValues.release();
    await first;
    await nextIteration();
    const third = append(3);
    lingering.pop()?.();
    await Promise.all([second, third]);
    await nextIteration();
    await append(4);
    expect(keyValues.writes.map(({ changes }) => changes.length)).to.deep.equal([1, 2, 1]);
  });

  it('splits appends that exceed the write size limit, preserving their order', async () => {
    const probe = setUp();
    await probe.append(1, 1);
    const change = probe.keyValues.writes[0]?.changes[0];
    if (change?.type !== 'put') throw new Error('Expected a put');
    const writeBytesMax = 2 * (change.key.length + change.value.length);
    const { keyValues, append, epochOf } = setUp({ writeBytesMax });
    await Promise.all([1, 2, 3, 4, 5].map((epoch) => append(1, epoch)));
    expect(keyValues.writes.map(({ changes }) => changes.length)).to.deep.equal([2, 2, 1]);
    expect(await epochOf(1)).to.deep.equal([5]);
  });

  it('fails the appends of a failed write and the queued appends of those shards only', async () => {
    const { keyValues, append, epochOf } = setUp();
    keyValues.hold();
    keyValues.failNext();
    const inFailedWrite = [append(1, 1), append(2, 1)];
    await nextIteration();
    const queued = [append(1, 2), append(3, 1), append(2, 2), append(1, 3)];
    keyValues.release();
    expect(await Promise.all(inFailedWrite)).to.deep.equal([
      'KAFKA_STORAGE_ERROR',
      'KAFKA_STORAGE_ERROR',
    ]);
    expect(await Promise.all(queued)).to.deep.equal([
      'KAFKA_STORAGE_ERROR',
      'stored',
      'KAFKA_STORAGE_ERROR',
      'KAFKA_STORAGE_ERROR',
    ]);
    expect(await append(1, 4)).to.equal('stored');
    expect([await epochOf(1), await epochOf(2), await epochOf(3)]).to.deep.equal([[4], [], [1]]);
  });

  it('accepts an append made as soon as the rejection is delivered', async () => {
    const { keyValues, append, epochOf } = setUp();
    keyValues.failNext();
    const outcomes = await append(1, 1).then(async (first) => [first, await append(1, 2)]);
    expect(outcomes).to.deep.equal(['KAFKA_STORAGE_ERROR', 'stored']);
    expect(await epochOf(1)).to.deep.equal([2]);
  });

  it('rejects an oversized batch and the queued appends of its shard', async () => {
    const { log, append, epochOf } = setUp({ batchBytesMax: 100 });
    const large = rejectionOf(log.append([batchOf(1, epochRecord('g'.repeat(100), 1))]));
    const outcomes = await Promise.all([append(1, 2), append(2, 1)]);
    expect(await large)
      .to.be.instanceOf(LogError)
      .with.property('error', 'MESSAGE_TOO_LARGE');
    expect(outcomes).to.deep.equal(['MESSAGE_TOO_LARGE', 'stored']);
    expect(await epochOf(1)).to.deep.equal([]);
  });

  it('admit() rejects an oversized batch without affecting other appends', async () => {
    const { log, append } = setUp({ batchBytesMax: 100 });
    const batch = batchOf(1, epochRecord('g'.repeat(100), 1));
    expect(() => log.admit(batch))
      .to.throw(LogError)
      .with.property('error', 'MESSAGE_TOO_LARGE');
    expect(await append(1, 2)).to.equal('stored');
  });

  for (const [label, records, expectedYields] of [
    ['many targets', targetRecords(1_000), 10],
    ['large targets', targetRecords(20, 20_000), 5],
  ] as const) {
    it(`yields to the event loop while encoding ${label}`, async () => {
      const scheduled: (() => void)[] = [];
      const { keyValues, log } = setUp({}, { soon: (callback) => scheduled.push(callback) });
      const appended = log.append([batchOf(1, ...records)]);
      let yields = 0;
      const pause = async () => {
        const callbacks = scheduled.splice(0);
        yields += callbacks.length;
        for (const callback of callbacks) callback();
        await nextIteration();
      };
      await waitFor('the write', () => keyValues.writes.length > 0, { pause });
      await appended;
      expect(yields).to.equal(expectedYields);
      expect(keyValues.writes.map(({ changes }) => changes.length)).to.deep.equal([records.length]);
      const loaded: GroupRecord[] = [];
      await log.load(
        1,
        (record) => loaded.push(record),
        () => undefined,
      );
      expect(loaded).to.deep.equal(records);
    });
  }

  it('fails an unencodable target and the later appends of its shard only', async () => {
    const { log, append, epochOf } = setUp();
    const bad = targetRecords(200).map((record, nth) =>
      nth < 199 ? record : { ...record, value: targetOf([2 ** 40]) },
    );
    const before = append(1, 1);
    const failed = rejectionOf(log.append([batchOf(1, ...bad)]));
    const others = [append(1, 2), append(2, 1)];
    expect(await before).to.equal('stored');
    expect(await failed)
      .to.be.instanceOf(LogError)
      .with.property('error', 'UNKNOWN_SERVER_ERROR');
    expect(await Promise.all(others)).to.deep.equal(['UNKNOWN_SERVER_ERROR', 'stored']);
    expect([await epochOf(1), await epochOf(2)]).to.deep.equal([[1], [1]]);
  });

  it('admit() rejects targets whose estimated size exceeds the limit', () => {
    const { log } = setUp({ batchBytesMax: 10_000 });
    expect(() => log.admit(batchOf(1, ...targetRecords(1_000))))
      .to.throw(LogError)
      .with.property('error', 'MESSAGE_TOO_LARGE');
  });

  it('rejects with a retriable error while the queue is full, and recovers', async () => {
    const { keyValues, append, epochOf } = setUp({ queuedBytesMax: 100 });
    keyValues.hold();
    const outcomes = Array.from({ length: 20 }, (_, index) => append(index, 1));
    await nextIteration();
    keyValues.release();
    const results = await Promise.all(outcomes);
    expect(new Set(results)).to.deep.equal(new Set(['stored', 'NOT_ENOUGH_REPLICAS']));
    expect(results.indexOf('NOT_ENOUGH_REPLICAS')).to.be.greaterThan(results.lastIndexOf('stored'));
    expect(await append(19, 2)).to.equal('stored');
    expect(await epochOf(19)).to.deep.equal([2]);
  });

  it('rejects a record that cannot be encoded', async () => {
    const { log, append } = setUp();
    const tasks = { active: [], standby: [], warmup: [] };
    const record: GroupRecord = {
      type: 'currentAssignment',
      groupId: 'g',
      memberId: 'm',
      value: {
        memberEpoch: 1,
        previousMemberEpoch: 0,
        state: 'unknown',
        assigned: tasks,
        pendingRevocation: tasks,
      },
    };
    const error = await rejectionOf(log.append([batchOf(1, record)]));
    expect(error).to.be.instanceOf(LogError).with.property('error', 'UNKNOWN_SERVER_ERROR');
    expect(await append(1, 1)).to.equal('stored');
  });
});

describe('LevelLog.close()', () => {
  it('waits for pending appends', async () => {
    const { log, append } = setUp();
    const order: string[] = [];
    const appended = append(1, 1).then((outcome) => order.push(outcome));
    await log.close();
    order.push('closed');
    await appended;
    expect(order).to.deep.equal(['stored', 'closed']);
  });
});

describe('LevelLog.load()', () => {
  const keyOfType = (recordType: number) =>
    keyOf(prefixes.records, uint16Key(1), uint16Key(recordType), Buffer.from([0, 1, 0x67]));

  it('reports and skips records of unknown types', async () => {
    const { keyValues, log, append } = setUp();
    await append(1, 7);
    const value = Buffer.from([0, 0]);
    await keyValues.write(
      [18, 99].map((recordType) => ({ type: 'put', key: keyOfType(recordType), value })),
      { sync: true },
    );
    const seen: unknown[] = [];
    await log.load(
      1,
      (record) => seen.push(record),
      (recordType) => seen.push(recordType),
    );
    expect(seen).to.deep.equal([18, epochRecord('g1', 7), 99]);
  });

  for (const [label, recordType, value] of [
    ['a known record that does not parse', 17, [0, 0, 1]],
    ['a known record of an unsupported version', 17, [0, 9, 0, 0, 0, 1]],
  ] as const) {
    it(`rejects ${label}`, async () => {
      const { keyValues, log } = setUp();
      await keyValues.write(
        [{ type: 'put', key: keyOfType(recordType), value: Buffer.from(value) }],
        { sync: true },
      );
      const error = await rejectionOf(
        log.load(
          1,
          () => undefined,
          () => undefined,
        ),
      );
      expect(error).to.be.instanceOf(LogError).with.property('error', 'KAFKA_STORAGE_ERROR');
      expect(String(error)).to.match(/Cannot load shard 1: /);
    });
  }
});
