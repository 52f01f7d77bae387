import { expect } from 'chai';
import { crc32c } from '../../src/wire/crc32c.ts';
import {
  decodeRecordBatches,
  encodeRecordBatches,
  type RecordBatch,
  splitBatches,
} from '../../src/wire/record-batch.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { fc } from '../support/fast-check.ts';

const bytes = fc.option(fc.uint8Array({ maxLength: 30 }).map((array) => Buffer.from(array)));
const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
const int64 = fc.bigInt({ min: -(2n ** 60n), max: 2n ** 60n });

const batches = fc.array(
  fc.record(
    {
      baseOffset: int64,
      partitionLeaderEpoch: int32,
      compression: fc.constantFrom('none' as const, 'gzip' as const),
      timestampType: fc.constant('create' as const),
      transactional: fc.boolean(),
      control: fc.boolean(),
      deleteHorizon: fc.boolean(),
      lastOffsetDelta: int32,
      baseTimestamp: int64,
      maxTimestamp: int64,
      producerId: int64,
      producerEpoch: fc.integer({ min: -1, max: 32_767 }),
      baseSequence: int32,
      records: fc.array(
        fc.record(
          {
            offset: fc.nat(1000),
            timestamp: int64,
            key: bytes,
            value: bytes,
            headers: fc.array(
              fc.record({ key: fc.string(), value: bytes }, { noNullPrototype: true }),
              { maxLength: 2 },
            ),
          },
          { noNullPrototype: true },
        ),
        { maxLength: 4 },
      ),
    },
    { noNullPrototype: true },
  ),
  { maxLength: 3 },
);

describe('record batches', () => {
  it('round-trips any list of batches', async () => {
    await fc.assert(
      fc.property(batches, (generated) => {
        const given: RecordBatch[] = generated.map((batch) => ({
          ...batch,
          records: batch.records.map((record) => ({
            ...record,
            offset: batch.baseOffset + BigInt(record.offset),
          })),
        }));
        expect(decodeRecordBatches(encodeRecordBatches(given))).to.deep.equal(given);
      }),
    );
  });

  it('encodeRecordBatches() uses the defaults of a non-transactional producer', () => {
    const key = Buffer.from('k');
    const records = [
      { offset: 5n, timestamp: 2000n, key, value: null, headers: [] },
      { offset: 7n, timestamp: 1000n, key, value: key, headers: [] },
    ];
    const [batch] = decodeRecordBatches(encodeRecordBatches([{ records }]));
    expect(batch).to.deep.equal({
      baseOffset: 5n,
      partitionLeaderEpoch: -1,
      compression: 'none',
      timestampType: 'create',
      transactional: false,
      control: false,
      deleteHorizon: false,
      lastOffsetDelta: 2,
      baseTimestamp: 2000n,
      maxTimestamp: 2000n,
      producerId: -1n,
      producerEpoch: -1,
      baseSequence: -1,
      records,
    });
  });

  it('decodeRecordBatches() rejects a truncated final batch, and splitBatches() leaves it out', () => {
    const record = { offset: 0n, timestamp: 1n, key: null, value: null, headers: [] };
    const whole = encodeRecordBatches([{ records: [record] }]);
    for (let cut = 1; cut < whole.length; cut++) {
      const stream = Buffer.concat([whole, whole.subarray(0, cut)]);
      expect(() => decodeRecordBatches(stream), `${cut} bytes`).to.throw(WireError, '[1]');
      expect([...splitBatches(stream)], `${cut} bytes`).to.deep.equal([whole]);
    }
  });

  it('decodeRecordBatches() detects a flipped bit in any byte from the magic onwards', () => {
    const record = { offset: 0n, timestamp: 1n, key: Buffer.from('k'), value: null, headers: [] };
    const whole = encodeRecordBatches([{ records: [record] }]);
    for (let offset = 16; offset < whole.length; offset++) {
      const flipped = Buffer.from(whole);
      flipped.writeUInt8((flipped[offset] ?? 0) ^ 0x10, offset);
      expect(() => decodeRecordBatches(flipped), `byte ${offset}`).to.throw(WireError);
    }
  });

  it('decodeRecordBatches() rejects a decompression bomb', () => {
    const value = Buffer.alloc(70 * 1024 * 1024);
    const record = { offset: 0n, timestamp: 1n, key: null, value, headers: [] };
    const compressed = encodeRecordBatches([{ compression: 'gzip', records: [record] }]);
    expect(compressed.length).to.be.lessThan(100_000);
    expect(() => decodeRecordBatches(compressed)).to.throw(WireError, 'Cannot decompress');
  });

  it('encodeRecordBatches() rejects unsupported compression types by name', () => {
    for (const compression of ['snappy', 'lz4', 'zstd'] as const) {
      const encode = () => encodeRecordBatches([{ compression, records: [] }]);
      expect(encode).to.throw(WireError, `Compression ${compression} is not supported`);
    }
  });

  it('crc32c() matches the standard check value', () => {
    expect(crc32c(Buffer.from('123456789'))).to.equal(0xe306_9283);
    expect(crc32c(Buffer.from('x123456789y'), 1, 10)).to.equal(0xe306_9283);
  });
});
