import { expect } from 'chai';
import { type KeyRange, type KeyValues, keysUnder } from '../../src/store/key-values.ts';
import { keyOf, prefixes, uint16Key } from '../../src/store/layout.ts';
import { LevelKeyValues } from '../../src/store/level/level-key-values.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { KafkaInstance } from '../support/store/kafka-instance.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const engines: Record<string, (use: (engine: KeyValues) => Promise<void>) => Promise<void>> = {
  MemoryKeyValues: (use) => use(new MemoryKeyValues()),
  LevelKeyValues: (use) =>
    inTemporaryFolder(async (folder) => {
      const engine = await LevelKeyValues.open({ folder, shardCount: 50 });
      await use(engine);
      await engine.close();
    }),
  // Only certain keys are stored in Kafka, so the test's keys go below a group's description prefix.
  ShardedKeyValues: async (use) => {
    const { keyValues, close } = await new KafkaInstance(new FakeKafka(), 1).open([0]);
    const prefix = keyOf(prefixes.descriptions, uint16Key(1), Buffer.from('g'));
    const nested = (key: Buffer) => Buffer.concat([prefix, key]);
    await use({
      get: (key) => keyValues.get(nested(key)),
      write: (changes) =>
        keyValues.write(changes.map((change) => ({ ...change, key: nested(change.key) }))),
      async *scan({ from, to }, options) {
        for await (const entries of keyValues.scan(
          { from: nested(from), to: nested(to) },
          options,
        )) {
          yield entries.map(([key, value]) => [key.subarray(prefix.length), value] as const);
        }
      },
      close,
    });
  },
};

const bytes = (...values: number[]) => Buffer.from(values);
const put = (key: Buffer, value: string) =>
  ({ type: 'put', key, value: Buffer.from(value) }) as const;

async function scanAll(
  engine: KeyValues,
  range: KeyRange,
  options?: { readonly backwards?: boolean; readonly limit?: number },
): Promise<string[]> {
  const pairs: string[] = [];
  for await (const entries of engine.scan(range, options)) {
    for (const [key, value] of entries) pairs.push(`${key.toString('hex')}=${value}`);
  }
  return pairs;
}

for (const [name, withEngine] of Object.entries(engines)) {
  describe(`KeyValues: ${name}`, () => {
    it('get() returns the written value, or undefined for a missing or deleted key', () =>
      withEngine(async (engine) => {
        await engine.write([put(bytes(9, 1), 'one'), put(bytes(9, 2), 'two')], { sync: true });
        await engine.write([{ type: 'del', key: bytes(9, 2) }], { sync: false });
        expect((await engine.get(bytes(9, 1)))?.toString()).to.equal('one');
        expect(await engine.get(bytes(9, 2))).to.equal(undefined);
        expect(await engine.get(bytes(9, 3))).to.equal(undefined);
      }));

    it('write() applies changes to the same key in order', () =>
      withEngine(async (engine) => {
        const key = bytes(9, 1);
        await engine.write([{ type: 'del', key }, put(key, 'a'), put(key, 'b')], { sync: false });
        expect((await engine.get(key))?.toString()).to.equal('b');
      }));

    it('write() applies concurrent writes in call order', () =>
      withEngine(async (engine) => {
        const key = bytes(9, 1);
        const writes = Array.from({ length: 50 }, (_, index) =>
          engine.write([put(key, String(index))], { sync: index % 2 === 0 }),
        );
        await Promise.all(writes);
        expect((await engine.get(key))?.toString()).to.equal('49');
      }));

    it('scan() returns keys in unsigned byte order, in either direction, up to a limit', () =>
      withEngine(async (engine) => {
        const keys = [bytes(9, 0xff), bytes(9), bytes(9, 0x80), bytes(9, 1), bytes(10), bytes(8)];
        await engine.write(
          keys.map((key) => put(key, 'x')),
          { sync: false },
        );
        const range = keysUnder(bytes(9));
        expect(await scanAll(engine, range)).to.deep.equal(['09=x', '0901=x', '0980=x', '09ff=x']);
        expect(await scanAll(engine, range, { backwards: true, limit: 2 })).to.deep.equal([
          '09ff=x',
          '0980=x',
        ]);
        expect(await scanAll(engine, range, { limit: 1 })).to.deep.equal(['09=x']);
      }));

    it('scan() returns each entry once across several chunks', () =>
      withEngine(async (engine) => {
        const keys = Array.from({ length: 2500 }, (_, index) => bytes(9, index >> 8, index & 0xff));
        await engine.write(
          keys.map((key) => put(key, 'x')),
          { sync: false },
        );
        expect(await scanAll(engine, keysUnder(bytes(9)))).to.deep.equal(
          keys.map((key) => `${key.toString('hex')}=x`),
        );
      }));

    it('rejects all operations after close()', () =>
      withEngine(async (engine) => {
        await engine.close();
        const faults = [
          await rejectionOf(engine.get(bytes(9))),
          await rejectionOf(engine.write([], { sync: false })),
          await rejectionOf(scanAll(engine, keysUnder(bytes(9)))),
        ];
        expect(faults.map((fault) => (fault as { fault?: string }).fault)).to.deep.equal([
          'closed',
          'closed',
          'closed',
        ]);
      }));
  });
}

describe('keysUnder()', () => {
  it('increments the prefix for the upper bound, carrying over 0xff bytes', () => {
    expect(keysUnder(bytes(1, 0xff))).to.deep.equal({ from: bytes(1, 0xff), to: bytes(2) });
    expect(keysUnder(bytes(1, 2))).to.deep.equal({ from: bytes(1, 2), to: bytes(1, 3) });
  });
});
