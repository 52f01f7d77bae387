import { gunzipSync } from 'node:zlib';
import { expect } from 'chai';
import { BuiltInStore } from '../../src/description/built-in-store.ts';
import { decodeVersion } from '../../src/description/history.ts';
import { crc32c } from '../../src/wire/crc32c.ts';
import { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { batchOf, epochRecord } from '../support/store/group-records.ts';
import {
  JOURNAL_TOPIC,
  journalEntry,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  setOverride,
} from '../support/store/kafka-instance.ts';
import { readFixture } from './snapshot.ts';

/** The key and value are in hexadecimal. */
type Row = { topic: string; partition: number; key: string; value: string };

const DESCRIPTION = { subtopologies: [], globalStores: [] };
const GZIP_MAGIC = '1f8b';
const bytes = (hex: string) => Buffer.from(hex, 'hex');

describe('format 1 of the Kafka store', () => {
  const recorded: Row[] = readFixture('kafka-format-1');

  it('is read from the recorded bytes', async () => {
    const kafka = new FakeKafka();
    kafka.createTopic(STATE_TOPIC, 2, { 'cleanup.policy': 'compact' });
    kafka.createTopic(JOURNAL_TOPIC, 2);
    for (const { topic, partition, key, value } of recorded) {
      const write = topic === STATE_TOPIC ? 'commit' : 'put';
      kafka.partition(topic, partition)[write](bytes(key), bytes(value));
    }
    const { recordLog, keyValues, journal, instance } = await new KafkaInstance(kafka).open();
    expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('g', 7)]);
    expect([...keyValues.overrides.of('broker', '')]).to.deep.equal([['setting', '1']]);
    expect([...keyValues.overrides.of('group', 'g')]).to.deep.equal([['setting', '2']]);
    const versions = await new BuiltInStore(keyValues, instance.clock, 1).versions('g');
    expect(versions.map(decodeVersion)).to.deep.equal([
      { version: 1, topologyEpoch: 3, storedAtMs: 1_000_000, description: DESCRIPTION },
    ]);
    expect(await journal.read('g', { limit: 10 })).to.deep.equal([
      { sequence: 1, ...journalEntry('g', 7) },
    ]);
    expect(await journal.pruned('g')).to.deep.equal({ count: 1, latestAtMs: 6 });
  });

  it('is written as the recorded bytes, under the same transactional ids', async () => {
    const kafka = new FakeKafka();
    const store = await new KafkaInstance(kafka).open([0, 1]);
    await store.recordLog.append([batchOf(1, epochRecord('g', 7))]);
    await setOverride(store, 'broker', '', '1');
    await setOverride(store, 'group', 'g', '2');
    await new BuiltInStore(store.keyValues, store.instance.clock, 1).setTopology(
      'g',
      3,
      DESCRIPTION,
    );
    store.instance.interceptNext('Produce', () => Promise.reject(new Error('refused')));
    for (const epoch of [6, 7]) {
      store.journal.write(journalEntry('g', epoch));
      await store.journal.read('g', { limit: 1 });
    }
    // The first release of this format wrote a claim only once, and without a checksum.
    const isClaim = ({ key }: Row) => key === '7530';
    const claims = [...rowsOf(kafka)].filter(isClaim).map(({ value }) => String(bytes(value)));
    expect(claims.at(-1)).to.equal(
      '{"format":1,"shards":2,"storeId":"kafka:headgate","records":3,"checksum":'.concat(
        String(checksumOf(kafka, 1)),
        '}',
      ),
    );
    const others = (rows: Row[]) => rows.filter((row) => !isClaim(row)).map(decompress);
    expect(others([...rowsOf(kafka)])).to.deep.equal(others(recorded));
    expect([...kafka.transactions.keys()]).to.have.members([
      'headgate-shard-0',
      'headgate-shard-1',
    ]);
  });
});

function* rowsOf(kafka: FakeKafka): Generator<Row> {
  for (const [topic, { partitions }] of kafka.topics) {
    for (const [partition, { batches }] of partitions.entries()) {
      for (const { key, value } of batches.flatMap(({ control, records }) =>
        control ? [] : records,
      )) {
        yield {
          topic,
          partition,
          key: key?.toString('hex') ?? '',
          value: value?.toString('hex') ?? '',
        };
      }
    }
  }
}

/** Follows docs/internals/formats.md, for a partition in which no key has been written twice. */
function checksumOf(kafka: FakeKafka, shard: number): number {
  const length = (hex: string) => (hex.length / 2).toString(16).padStart(8, '0');
  return [...rowsOf(kafka)]
    .filter((row) => row.topic === STATE_TOPIC && row.partition === shard && row.key !== '7530')
    .map(({ key, value }) => crc32c(bytes(length(key) + length(value) + key + value)))
    .reduce((sum, crc) => (sum + crc) % 2 ** 32);
}

/** The compressed bytes depend on the version of zlib. */
function decompress(row: Row): Row {
  return row.value.startsWith(GZIP_MAGIC)
    ? { ...row, value: `gzip ${gunzipSync(bytes(row.value))}` }
    : row;
}
