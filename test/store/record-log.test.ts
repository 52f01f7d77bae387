import { expect } from 'chai';
import { LogError, type RecordBatch, type RecordLog } from '../../actors/ports.ts';
import { LevelKeyValues } from '../../src/store/level/level-key-values.ts';
import { LevelLog } from '../../src/store/level/level-log.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { fc } from '../support/fast-check.ts';
import { immediateClock } from '../support/immediate-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { anyRecord, batchOf, compacted, epochRecord } from '../support/store/group-records.ts';
import { KafkaInstance, loadRecords } from '../support/store/kafka-instance.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const logs: Record<string, (use: (log: RecordLog) => Promise<void>) => Promise<void>> = {
  MemoryLog: (use) => use(new MemoryLog()),
  'FaultyLog without a fault': (use) => use(new FaultyLog(new MemoryLog())),
  'LevelLog in memory': (use) => use(new LevelLog(new MemoryKeyValues(), immediateClock)),
  'LevelLog in a folder': (use) =>
    inTemporaryFolder(async (folder) => {
      const keyValues = await LevelKeyValues.open({ folder, shardCount: 50 });
      await use(new LevelLog(keyValues, immediateClock));
      await keyValues.close();
    }),
  KafkaLog: async (use) => {
    const store = await new KafkaInstance(new FakeKafka(), 257).open([0, 1, 3, 255, 256]);
    await use(store.recordLog);
  },
};

for (const [name, withLog] of Object.entries(logs)) {
  describe(`RecordLog: ${name}`, () => {
    it('load() returns the latest value of each key and honours tombstones', () =>
      withLog(async (log) => {
        await log.append([batchOf(3, epochRecord('g', 1), epochRecord('h', 1))]);
        await log.append([
          batchOf(3, epochRecord('g', 2)),
          batchOf(3, { ...epochRecord('h', 0), value: null }),
        ]);
        expect(compacted(await loadRecords(log, 3))).to.deep.equal([epochRecord('g', 2)]);
      }));

    it('load() returns only the records of the requested shard', () =>
      withLog(async (log) => {
        await Promise.all([
          log.append([batchOf(0, epochRecord('zero', 1))]),
          log.append([batchOf(255, epochRecord('shard-255', 1))]),
          log.append([batchOf(256, epochRecord('shard-256', 1))]),
        ]);
        expect(await loadRecords(log, 0)).to.deep.equal([epochRecord('zero', 1)]);
        expect(await loadRecords(log, 1)).to.deep.equal([]);
        expect(await loadRecords(log, 255)).to.deep.equal([epochRecord('shard-255', 1)]);
        expect(await loadRecords(log, 256)).to.deep.equal([epochRecord('shard-256', 1)]);
      }));

    it('append() resolves concurrent calls in order', () =>
      withLog(async (log) => {
        const order: number[] = [];
        await Promise.all(
          [1, 2, 3, 4].map(async (epoch) => {
            await log.append([batchOf(1, epochRecord('g', epoch))]);
            order.push(epoch);
          }),
        );
        expect(order).to.deep.equal([1, 2, 3, 4]);
        expect((await loadRecords(log, 1)).at(-1)).to.deep.equal(epochRecord('g', 4));
      }));

    it('append() accepts an empty list', () => withLog((log) => log.append([])));

    it('append() rejects with KAFKA_STORAGE_ERROR after close()', () =>
      withLog(async (log) => {
        await log.close();
        const error = await rejectionOf(log.append([batchOf(1, epochRecord('g', 1))]));
        expect(error).to.be.instanceOf(LogError);
        expect((error as LogError).error).to.equal('KAFKA_STORAGE_ERROR');
      }));
  });
}

describe('MemoryLog', () => {
  it('keeps whole batches, and prefix() returns an independent copy', async () => {
    const log = new MemoryLog();
    const batches = [1, 2, 3].map((epoch) => batchOf(1, epochRecord('g', epoch)));
    for (const batch of batches) await log.append([batch]);
    const before = log.prefix(2);
    await log.append([batchOf(1, epochRecord('g', 4))]);
    expect(before.batches).to.deep.equal(batches.slice(0, 2));
    await before.append([batchOf(1, epochRecord('g', 9))]);
    expect(log.batches.map((batch) => batch.records[0])).to.deep.equal(
      [1, 2, 3, 4].map((epoch) => epochRecord('g', epoch)),
    );
  });
});

describe('LevelLog and MemoryLog', () => {
  const anyBatch: fc.Arbitrary<RecordBatch> = fc
    .record({ shard: fc.nat({ max: 2 }), records: fc.array(anyRecord, { maxLength: 6 }) })
    .map(({ shard, records }) => batchOf(shard, ...records));

  async function expectSameRecords(
    keyed: RecordLog,
    batches: readonly RecordBatch[],
  ): Promise<void> {
    const memory = new MemoryLog();
    for (const batch of batches) void memory.append([batch]);
    await Promise.all(batches.map((batch) => keyed.append([batch])));
    for (const shard of [0, 1, 2]) {
      const expected = compacted(await loadRecords(memory, shard));
      const records = await loadRecords(keyed, shard);
      expect(records).to.have.length(expected.length);
      expect(compacted(records)).to.deep.equal(expected);
    }
  }

  it('load the same records after compaction', () =>
    fc.assert(
      fc.property(fc.array(anyBatch, { maxLength: 12 }), (batches) =>
        expectSameRecords(new LevelLog(new MemoryKeyValues(), immediateClock), batches),
      ),
    ));

  it('load the same records after the LevelDB folder is reopened', () =>
    fc.assert(
      fc.property(fc.array(anyBatch, { minLength: 4, maxLength: 12 }), (batches) =>
        inTemporaryFolder(async (folder) => {
          const open = () => LevelKeyValues.open({ folder, shardCount: 3 });
          const first = await open();
          const before = new LevelLog(first, immediateClock);
          await Promise.all(batches.map((batch) => before.append([batch])));
          await before.close();
          await first.close();
          const second = await open();
          await expectSameRecords(new LevelLog(second, immediateClock), batches);
          await second.close();
        }),
      ),
      { numRuns: 10 },
    ));
});

describe('FaultyLog', () => {
  const outcomes = (appends: readonly Promise<void>[]) =>
    Promise.all(
      appends.map((append) =>
        append.then(
          () => 'stored',
          (error: LogError) => error.error,
        ),
      ),
    );

  it('fails the nth append and the queued appends of its shard only', async () => {
    const inner = new MemoryLog();
    const log = new FaultyLog(inner);
    log.failAppend(2, 'REQUEST_TIMED_OUT');
    const shards = [1, 1, 2, 1];
    const appends = shards.map((shard, epoch) =>
      log.append([batchOf(shard, epochRecord('g', epoch))]),
    );
    expect(await outcomes(appends)).to.deep.equal([
      'stored',
      'REQUEST_TIMED_OUT',
      'stored',
      'REQUEST_TIMED_OUT',
    ]);
    expect(await outcomes([log.append([batchOf(1, epochRecord('g', 9))])])).to.deep.equal([
      'stored',
    ]);
    expect(inner.batches.map(({ shard }) => shard)).to.deep.equal([1, 2, 1]);
  });

  it('hold() keeps appends waiting until release()', async () => {
    const inner = new MemoryLog();
    const log = new FaultyLog(inner);
    log.hold();
    const appends = [1, 2].map((epoch) => log.append([batchOf(1, epochRecord('g', epoch))]));
    await Promise.resolve();
    expect([inner.batches.length, log.waiting, log.appendCount]).to.deep.equal([0, 2, 2]);
    log.release();
    expect(await outcomes(appends)).to.deep.equal(['stored', 'stored']);
    expect(inner.batches).to.have.length(2);
  });
});
