import { expect } from 'chai';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { readAsLevelEntries } from '../../../src/store/kafka/export-store.ts';
import { CLAIM_KEY, encodeClaim } from '../../../src/store/kafka/format.ts';
import { repairStore } from '../../../src/store/kafka/repair-store.ts';
import { toJson } from '../../../src/store/layout.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import type { ResponseInput } from '../../../src/wire/apis.ts';
import { encodeRecord } from '../../../src/wire/records/group-record.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { fc } from '../../support/fast-check.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { anyRecord, batchOf, compacted, epochRecord } from '../../support/store/group-records.ts';
import {
  JOURNAL_TOPIC,
  journalEntry,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  setOverride,
} from '../../support/store/kafka-instance.ts';

const AUDIT_MS = 10_000;
const FOREIGN = { producerId: 77n, producerEpoch: 0, transactional: true };
const RECORDS = [epochRecord('a', 1), epochRecord('b', 1)];

/** With two shards, group "g" is in shard 1. */
describe('a shard of the Kafka store', () => {
  let kafka: FakeKafka;
  beforeEach(() => {
    kafka = new FakeKafka();
  });
  type Store = Awaited<ReturnType<typeof open>>;
  const open = (...shards: number[]) => new KafkaInstance(kafka).open(shards);
  const partition = (shard = 1) => kafka.partition(STATE_TOPIC, shard);
  const takeOver = async (shard = 1) => loadRecords((await open()).recordLog, shard);
  const loadError = async () => String(await rejectionOf(takeOver()));
  const append = ({ recordLog }: Store, record: GroupRecord) =>
    recordLog.append([batchOf(1, record)]);
  const tombstone = (groupId: string) => ({ ...epochRecord(groupId, 0), value: null });
  const audit = async ({ instance, recordLog }: Store) => {
    await instance.clock.advance(AUDIT_MS);
    await recordLog.confirm(1);
  };
  const repair = async () => {
    const shards: number[] = [];
    for await (const shard of repairStore(new KafkaInstance(kafka).client)) shards.push(shard);
    return shards;
  };
  /** Writes RECORDS, and returns the offset between them. */
  const populate = async () => {
    const owner = await open(0, 1);
    await append(owner, epochRecord('a', 1));
    const middle = partition().endOffset;
    await append(owner, epochRecord('b', 1));
    return { owner, middle };
  };
  /** Writes RECORDS without a checksum, and with two producers as after an import. */
  const populateAsEarlierRelease = async () => {
    await open();
    for (const [index, record] of RECORDS.entries()) {
      for (const { key, value } of [encodeClaim(2, 'kafka:headgate'), encodeRecord(record)])
        partition().commit(key, value, BigInt(500 + index));
    }
  };

  describe('that loses records', () => {
    const losses: Record<string, (middle: bigint) => void> = {
      'some are deleted': (middle) => partition().deleteBefore(middle),
      'all are deleted': () => partition().deleteBefore(partition().endOffset),
      'a foreign tombstone is compacted': () => {
        partition().put(encodeRecord(epochRecord('a', 1)).key, null);
        kafka.compact();
      },
    };
    for (const [name, lose] of Object.entries(losses)) {
      it(`is written again by its owner if ${name}`, async () => {
        const { owner, middle } = await populate();
        lose(middle);
        // A load that finds the damage must not fence the owner.
        expect(await loadError()).to.include('is damaged');
        await audit(owner);
        expect(owner.instance.log.texts('warn').join()).to.include('has lost records');
        expect(await takeOver()).to.deep.equal(RECORDS);
      });

      it(`is damaged until it is repaired if ${name} and it has no owner`, async () => {
        const { owner, middle } = await populate();
        await setOverride(owner, 'broker', '', '1');
        await owner.close();
        lose(middle);
        const { recordLog, health, keyValues } = await open(0);
        expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.match(
          /Shard 1 of the topic headgate-state is damaged.*headgate store repair/,
        );
        expect(health.damagedShards()).to.deep.equal([1]);
        expect(await repair()).to.deep.equal([1]);
        expect(await loadRecords(recordLog, 1)).to.deep.equal([]);
        expect(health.damagedShards()).to.deep.equal([]);
        expect(keyValues.overrides.names('broker')).to.deep.equal(['']);
        await recordLog.confirm(0);
      });
    }

    it('keeps its remaining configs when it is repaired', async () => {
      const { owner, middle } = await populate();
      await setOverride(owner, 'group', 'g', '1');
      partition().deleteBefore(middle);
      await repair();
      expect((await open(1)).keyValues.overrides.names('group')).to.deep.equal(['g']);
    });

    for (const trigger of ['audit', 'write']) {
      it(`is written again at the next ${trigger} after a truncation, with its deletions`, async () => {
        const { owner, middle } = await populate();
        await append(owner, tombstone('a'));
        partition().truncate(middle);
        if (trigger === 'audit') await owner.instance.clock.advance(AUDIT_MS);
        else await append(owner, epochRecord('b', 1));
        await owner.instance.clock.settle();
        expect(owner.lost).to.deep.equal([]);
        expect(await takeOver()).to.deep.equal([epochRecord('b', 1)]);
      });
    }

    it('is damaged for all instances once a former owner finds it truncated', async () => {
      const { owner, middle } = await populate();
      owner.recordLog.release(1);
      partition().truncate(middle);
      expect(String(await rejectionOf(loadRecords(owner.recordLog, 1)))).to.include('truncated');
      expect(await loadError()).to.include('truncated');
      await repair();
      expect(await loadRecords(owner.recordLog, 1)).to.deep.equal([]);
    });

    it('is damaged if its topic was created again and the journal shows its groups', async () => {
      const { owner } = await populate();
      owner.journal.write(journalEntry('g', 1));
      await owner.close();
      kafka.createTopic(STATE_TOPIC, 2, { 'cleanup.policy': 'compact' });
      expect(await loadError()).to.include('the journal shows that it has held groups');
      expect(await takeOver(0)).to.deep.equal([]);
    });

    it('is damaged if an earlier release wrote it and all its records are deleted', async () => {
      await populateAsEarlierRelease();
      partition().deleteBefore(partition().endOffset);
      expect(await loadError()).to.include('have been deleted');
    });

    it('is written again if the loss followed a read-ahead', async () => {
      const { middle } = await populate();
      const next = await open();
      await next.recordLog.readAhead(1, new AbortController().signal);
      partition().deleteBefore(middle);
      expect(await loadRecords(next.recordLog, 1)).to.deep.equal(RECORDS);
      await audit(next);
      expect(await takeOver()).to.deep.equal(RECORDS);
    });

    it('fails an export', async () => {
      const { middle } = await populate();
      partition().deleteBefore(middle);
      const read = async () => {
        for await (const _ of await readAsLevelEntries(new KafkaInstance(kafka).client, 'c'));
      };
      expect(String(await rejectionOf(read()))).to.include('Shard 1 of the topic');
    });
  });

  describe('that is intact', () => {
    it('raises no alarm if compaction moves its start offset past an aborted write', async () => {
      const owner = await open(1);
      owner.instance.interceptNext('EndTxn', () => Promise.reject(new Error('crashed')));
      await rejectionOf(append(owner, epochRecord('c', 1)));
      await loadRecords(owner.recordLog, 1);
      for (const record of [epochRecord('a', 0), ...RECORDS]) await append(owner, record);
      kafka.compact();
      partition().deleteBefore(partition().batches[0]?.baseOffset ?? 0n);
      expect(partition().startOffset).not.to.equal(0n);
      await audit(owner);
      expect(owner.instance.log.texts('warn')).to.deep.equal([]);
      expect(await takeOver()).to.deep.equal(RECORDS);
    });

    it('loads from an earlier release, which can take it back and write to it', async () => {
      await populateAsEarlierRelease();
      kafka.compact();
      partition().deleteBefore(2n);
      expect(await takeOver()).to.deep.equal(RECORDS);
      for (const { key, value } of [encodeClaim(2, 'kafka:headgate'), encodeRecord(tombstone('a'))])
        partition().commit(key, value, 502n);
      expect(await takeOver()).to.deep.equal([epochRecord('b', 1)]);
    });

    const removeTombstones = () => {
      kafka.compact();
      partition().batches = partition().batches.map((batch) => ({
        ...batch,
        records: batch.records.filter(({ value }) => value !== null),
      }));
    };

    it('does not revive a record whose tombstone is removed after a read-ahead', async () => {
      const { owner } = await populate();
      const { recordLog } = await open();
      await recordLog.readAhead(1, new AbortController().signal);
      await append(owner, tombstone('a'));
      removeTombstones();
      expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('b', 1)]);
    });

    for (const retentionMs of [500, 600_000]) {
      it(`does not revive it without a checksum either, with delete.retention.ms=${retentionMs}`, async () => {
        await populateAsEarlierRelease();
        const configs = kafka.topics.get(STATE_TOPIC)?.configs ?? {};
        configs['delete.retention.ms'] = String(retentionMs);
        const { recordLog, instance } = await open();
        await recordLog.readAhead(1, new AbortController().signal);
        partition().commit(encodeRecord(tombstone('a')).key, null, 501n);
        await instance.clock.advance(retentionMs);
        removeTombstones();
        expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('b', 1)]);
      });
    }

    it('loads after a read-ahead that was truncated and written again', async () => {
      const { owner, middle } = await populate();
      for (let count = 0; count < 5; count++) await owner.recordLog.confirm(1);
      const { recordLog } = await open();
      await recordLog.readAhead(1, new AbortController().signal);
      partition().truncate(middle);
      await owner.recordLog.confirm(1);
      expect(await loadRecords(recordLog, 1)).to.deep.equal(RECORDS);
    });
  });

  describe('whose transactional id has expired', () => {
    it('accepts the next write', async () => {
      const { owner } = await populate();
      kafka.transactions.clear();
      await append(owner, tombstone('a'));
      expect([owner.lost, owner.instance.log.texts('warn')]).to.deep.equal([[], []]);
      expect(await takeOver()).to.deep.equal([epochRecord('b', 1)]);
    });

    it('does not let a former owner fence the current one', async () => {
      const { owner } = await populate();
      kafka.transactions.clear();
      const next = await open(1);
      expect(String(await rejectionOf(append(owner, tombstone('a'))))).to.include('taken over');
      await next.recordLog.confirm(1);
    });

    it("does not let a former owner write after the later owner's id has expired too", async () => {
      const { owner } = await populate();
      await open(1);
      kafka.transactions.clear();
      expect(String(await rejectionOf(append(owner, tombstone('a'))))).to.include('taken over');
      expect(await takeOver()).to.deep.equal(RECORDS);
    });
  });

  describe('with foreign records', () => {
    const anyKey = fc.oneof(
      fc.constantFrom(CLAIM_KEY, Buffer.alloc(0), Buffer.of(0), Buffer.of(0x75, 0x31, 4)),
      fc.constantFrom(...RECORDS.map((record) => encodeRecord(record).key)),
      anyRecord.map((record) => encodeRecord(record).key),
    );
    const anyForeign = fc.record({
      key: anyKey,
      value: fc.constantFrom(null, Buffer.from('junk'), encodeRecord(epochRecord('a', 9)).value),
      outcome: fc.constantFrom('plain', 'commit', 'abort', 'open'),
    });
    const anyStep = fc.record({
      foreign: fc.array(anyForeign, { maxLength: 3 }),
      record: anyRecord,
      next: fc.constantFrom('audit', 'takeover', 'expiry'),
    });

    it('keeps its state through any mix of them, takeovers and compactions', () =>
      fc.assert(
        fc.property(fc.array(anyStep, { minLength: 1, maxLength: 4 }), async (steps) => {
          kafka = new FakeKafka();
          let { owner } = await populate();
          const written: GroupRecord[] = [...RECORDS];
          let producerId = FOREIGN.producerId;
          for (const { foreign, record, next } of steps) {
            for (const { key, value, outcome } of foreign) {
              producerId++;
              partition().put(key, value, outcome === 'plain' ? {} : { ...FOREIGN, producerId });
              if (outcome === 'commit' || outcome === 'abort')
                partition().writeMarker(producerId, 0, outcome === 'commit');
            }
            if (next === 'expiry') kafka.transactions.clear();
            if (next === 'takeover') owner = await open(1);
            else await audit(owner);
            await append(owner, record);
            written.push(record);
            kafka.compact();
          }
          expect(compacted(await takeOver())).to.deep.equal(compacted(written));
        }),
        { numRuns: 15 },
      ));

    it('ignores a claim and a broker config that were not written by an owner', async () => {
      await populate();
      partition(0).put(CLAIM_KEY, toJson({ format: 2 }));
      partition(0).commit(Buffer.of(0x75, 0x31, 4), toJson([['setting', '1']]));
      const { keyValues, instance } = await open();
      expect(keyValues.overrides.names('broker')).to.deep.equal([]);
      expect(instance.log.texts('warn')).to.deep.equal([]);
    });

    it('passes a batch that cannot be decoded', async () => {
      await populate();
      partition().put(Buffer.from('key'), Buffer.from('foreign'));
      const fetch = partition().fetch.bind(partition());
      partition().fetch = (...args) => {
        const fetched = fetch(...args);
        const position = fetched.records?.indexOf('foreign') ?? -1;
        if (position >= 0) fetched.records?.write('corrupt', position);
        return fetched;
      };
      expect(await takeOver()).to.deep.equal(RECORDS);
    });

    it('serves its journal past them', async () => {
      const { journal } = await open(1);
      const topic = kafka.partition(JOURNAL_TOPIC, 1);
      const values = [{ entry: { groupId: 'g' } }, { missing: { count: 1 } }, 'text', null];
      for (const value of [...values, { entry: journalEntry('other', 1) }])
        topic.put(Buffer.from('g'), toJson(value));
      topic.put(Buffer.from('g'), toJson({ entry: journalEntry('g', 9) }), FOREIGN);
      journal.write(journalEntry('g', 1));
      expect(await journal.read('g', { limit: 10 })).to.deep.equal([
        { sequence: 6, ...journalEntry('g', 1) },
      ]);
      expect(await journal.pruned('g')).to.equal(undefined);
    });
  });

  describe('that is the first', () => {
    const failures: Record<string, () => void> = {
      damaged: () => partition(0).deleteBefore(partition(0).endOffset),
      'without a leader': () => {
        const handle = kafka.handle.bind(kafka);
        kafka.handle = (name, body) => {
          const response = handle(name, body);
          if (name !== 'Metadata') return response;
          const [first] = (response as ResponseInput<'Metadata'>).topics?.[0]?.partitions ?? [];
          Object.assign(first ?? {}, { leaderId: -1 });
          return response;
        };
      },
      unavailable: () => {
        partition(0).fetch = () => {
          throw new UpstreamError('unreachable', 'Refused');
        };
      },
    };
    for (const [name, fail] of Object.entries(failures)) {
      it(`does not keep an instance from serving the others if it is ${name}`, async () => {
        await open();
        for (const shard of [0, 1]) partition(shard).commit(CLAIM_KEY, encodeClaim(2, 's').value);
        await append(await open(1), epochRecord('a', 1));
        fail();
        const { storeId, recordLog } = await open();
        expect(storeId).to.equal('s');
        expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('a', 1)]);
      });
    }
  });
});
