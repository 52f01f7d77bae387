import Module from 'node:module';
import { expect } from 'chai';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { CLAIM_KEY, encodeClaim } from '../../../src/store/kafka/format.ts';
import { repairStore } from '../../../src/store/kafka/repair-store.ts';
import { crc32c } from '../../../src/wire/crc32c.ts';
import { encodeRecord } from '../../../src/wire/records/group-record.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { batchOf, epochRecord, markRecord } from '../../support/store/group-records.ts';
import {
  journalEntry,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  setOverride,
} from '../../support/store/kafka-instance.ts';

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

describe('a store that was mirrored without its transactions', () => {
  const LEGACY_CLAIM = encodeClaim(2, 'kafka:headgate');
  let kafka: FakeKafka;
  const partition = () => kafka.partition(STATE_TOPIC, 1);
  const open = () => new KafkaInstance(kafka).open([]);
  const takeOver = async () => loadRecords((await open()).recordLog, 1);

  /** Copies the records of a store, and optionally replaces its claims. */
  async function mirror(
    claim?: Buffer | null,
    records: readonly GroupRecord[] = RECORDS,
  ): Promise<void> {
    const source = new FakeKafka();
    const owner = await new KafkaInstance(source).open([0, 1]);
    const deleted = epochRecord('deleted', 1);
    for (const record of [deleted, ...records, { ...deleted, value: null }])
      await owner.recordLog.append([batchOf(1, record)]);
    await setOverride(owner, 'group', 'g', '1');
    owner.journal.write(journalEntry('g', 1));
    await owner.close();
    kafka = new FakeKafka();
    for (const [name, { configs, partitions }] of source.topics) {
      kafka.createTopic(name, partitions.length, configs);
      for (const [index, { batches }] of partitions.entries()) {
        for (const { key, value } of batches.flatMap((one) => (one.control ? [] : one.records))) {
          const copy = key?.equals(CLAIM_KEY) ? (claim ?? value) : value;
          kafka.partition(name, index).put(key ?? Buffer.alloc(0), copy);
        }
      }
    }
  }

  const histories: Record<string, () => Promise<void>> = {
    'this release': () => mirror(),
    'an earlier release': () => mirror(LEGACY_CLAIM.value),
    'an earlier release, which has since run on the copy': async () => {
      await mirror(LEGACY_CLAIM.value);
      partition().commit(LEGACY_CLAIM.key, LEGACY_CLAIM.value, 500n);
      kafka.compact();
    },
  };
  for (const [name, prepare] of Object.entries(histories)) {
    it(`opens whole despite garbage, and is written again, if it comes from ${name}`, async () => {
      await prepare();
      const { key } = encodeRecord(epochRecord('first', 1));
      const configKey = Buffer.of(0x75, 0x31, 32, 0x67);
      for (const garbage of [key, configKey, Buffer.of(0x75, 0x32), Buffer.of(0), CLAIM_KEY])
        partition().put(garbage, Buffer.from('junk'));
      const { recordLog, keyValues } = await open();
      expect(await loadRecords(recordLog, 1)).to.deep.equal(RECORDS);
      expect(keyValues.overrides.names('group')).to.deep.equal(['g']);
      partition().batches = partition().batches.filter(({ transactional }) => transactional);
      const late = encodeRecord(epochRecord('late', 1));
      partition().put(late.key, late.value);
      expect(await takeOver()).to.deep.equal(RECORDS);
    });
  }

  it('opens with its drain marks', async () => {
    await mirror(null, [markRecord('g', 'a')]);
    expect(await takeOver()).to.deep.equal([markRecord('g', 'a')]);
  });

  it('is damaged if the copy does not match its checksum', async () => {
    await mirror();
    partition().truncate(partition().endOffset - 1n);
    expect(String(await rejectionOf(takeOver()))).to.include('2 found, 3 written');
  });

  it("keeps a record deleted that an earlier release's transaction wrote", async () => {
    await mirror(LEGACY_CLAIM.value);
    await takeOver();
    const producerId = kafka.transactions.get('headgate-shard-1')?.producerId;
    partition().commit(LEGACY_CLAIM.key, LEGACY_CLAIM.value, producerId);
    partition().put(encodeRecord(epochRecord('first', 1)).key, null);
    expect(await takeOver()).to.deep.equal(RECORDS.slice(1));
    const late = encodeRecord(epochRecord('late', 1));
    partition().put(late.key, late.value);
    expect(await takeOver()).to.deep.equal(RECORDS.slice(1));
  });
});
