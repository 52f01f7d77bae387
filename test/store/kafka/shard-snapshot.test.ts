import Module from 'node:module';
import { expect } from 'chai';
import { repairStore } from '../../../src/store/kafka/repair-store.ts';
import { crc32c } from '../../../src/wire/crc32c.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { FakeKafka } from '../../support/store/fake-kafka.ts';
import { batchOf, epochRecord } from '../../support/store/group-records.ts';
import { KafkaInstance, loadRecords, STATE_TOPIC } from '../../support/store/kafka-instance.ts';

const RECORDS = [epochRecord('first', 1), epochRecord('latest', 1)];
const AT = { length: 8, crc: 17, attributes: 21 };
const SNAPPY = 2;

describe('a shard whose last transaction cannot be decoded', () => {
  let kafka: FakeKafka;
  const takeOver = async () => loadRecords((await new KafkaInstance(kafka).open([])).recordLog, 1);

  /** Corrupts the batch of the last record in all responses, until the result is called. */
  function corruptFetches(): () => void {
    const partition = kafka.partition(STATE_TOPIC, 1);
    const fetch = partition.fetch.bind(partition);
    partition.fetch = (...args) => {
      const fetched = fetch(...args);
      const position = fetched.records?.indexOf('latest') ?? -1;
      if (position >= 0) fetched.records?.write('L', position);
      return fetched;
    };
    return () => {
      partition.fetch = fetch;
    };
  }

  beforeEach(async () => {
    kafka = new FakeKafka();
    const owner = await new KafkaInstance(kafka).open([0, 1]);
    for (const record of RECORDS) await owner.recordLog.append([batchOf(1, record)]);
    await owner.close();
  });

  it('does not load the state before that transaction', async () => {
    const restore = corruptFetches();
    expect(String(await rejectionOf(takeOver()))).to.match(/damaged.*cannot be decoded/);
    restore();
    expect(await takeOver()).to.deep.equal(RECORDS);
  });

  it('loads again after a repair', async () => {
    corruptFetches();
    const repaired: number[] = [];
    for await (const shard of repairStore(new KafkaInstance(kafka).client)) repaired.push(shard);
    expect([repaired, await takeOver()]).to.deep.equal([[1], []]);
  });
});

describe('a shard whose codec is not installed', () => {
  const loader = Module as unknown as { _load: (name: string, ...rest: unknown[]) => unknown };
  const { _load: load } = loader;
  afterEach(() => {
    loader._load = load;
  });

  it('fails to load without counting as damaged', async () => {
    const kafka = new FakeKafka();
    const owner = await new KafkaInstance(kafka).open([0, 1]);
    await owner.close();
    const partition = kafka.partition(STATE_TOPIC, 1);
    const fetch = partition.fetch.bind(partition);
    // The library is loaded before it sees the records, so only the batch's header has to change.
    partition.fetch = (...args) => {
      const fetched = fetch(...args);
      const batch = fetched.records;
      if (args[0] > 0n || batch === undefined) return fetched;
      batch.writeInt16BE(batch.readInt16BE(AT.attributes) | SNAPPY, AT.attributes);
      const end = AT.length + 4 + batch.readInt32BE(AT.length);
      batch.writeUInt32BE(crc32c(batch, AT.attributes, end), AT.crc);
      return fetched;
    };
    loader._load = (name, ...rest) => {
      if (name === 'snappy') throw new Error('Cannot find native binding');
      return load(name, ...rest);
    };
    const { recordLog, health } = await new KafkaInstance(kafka).open([]);
    expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.include('--omit=optional');
    expect(health.damagedShards()).to.deep.equal([]);
  });
});
