import { expect } from 'chai';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { CLAIM_KEY } from '../../../src/store/kafka/format.ts';
import { toJson } from '../../../src/store/layout.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { FakePartition } from '../../support/fake-kafka/fake-partition.ts';
import { fc } from '../../support/fast-check.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { anyRecord, batchOf, compacted, epochRecord } from '../../support/store/group-records.ts';
import {
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  targetRecords,
} from '../../support/store/kafka-instance.ts';

describe('KafkaLog', () => {
  let kafka: FakeKafka;
  beforeEach(() => {
    kafka = new FakeKafka();
  });
  const open = (...shards: number[]) => new KafkaInstance(kafka).open(shards);
  const takeOver = async () => loadRecords((await open()).recordLog, 1);
  const epoch = (value: number) => [batchOf(1, epochRecord('g', value))];
  const createSmallTopic = () =>
    kafka.createTopic(STATE_TOPIC, 2, { 'cleanup.policy': 'compact', 'max.message.bytes': '2000' });
  const writeNewerClaim = () =>
    kafka.partition(STATE_TOPIC, 1).commit(CLAIM_KEY, toJson({ format: 2 }));

  for (const step of ['AddPartitionsToTxn', 'Produce', 'EndTxn'] as const) {
    it(`fences an owner that is replaced before its ${step}, and hides its write`, async () => {
      const { recordLog, instance, lost } = await open(0, 1);
      await recordLog.append(epoch(1));
      instance.interceptNext(step, (send) => takeOver().then(send));
      expect(String(await rejectionOf(recordLog.append(epoch(2))))).to.include(
        'another writer has taken over',
      );
      expect(lost).to.deep.equal([1]);
      expect(String(await rejectionOf(recordLog.append(epoch(3))))).to.include(
        'does not own shard 1',
      );
      expect(await takeOver()).to.deep.equal([epochRecord('g', 1)]);
      await recordLog.confirm(0);
    });
  }

  it('does not confirm a claim with a transaction that began before the call', async () => {
    const { recordLog, instance } = await open(1);
    let confirmed = Promise.resolve();
    instance.interceptNext('EndTxn', async (send) => {
      const response = await send();
      await takeOver();
      confirmed = recordLog.confirm(1);
      return response;
    });
    await recordLog.confirm(1);
    expect(String(await rejectionOf(confirmed))).to.include('PRODUCER_FENCED');
  });

  it('reads ahead without fencing the owner, and then loads only the later records', async () => {
    const owner = await open(1);
    for (let value = 1; value <= 20; value++) await owner.recordLog.append(epoch(value));
    kafka.fetchBytesMax = 1;
    const { recordLog, instance } = await open();
    await recordLog.readAhead(1, new AbortController().signal);
    await owner.recordLog.append(epoch(21));
    instance.sent.length = 0;
    expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('g', 21)]);
    expect(instance.sent.filter((name) => name === 'Fetch').length).to.be.below(10);
  });

  it('writes concurrent appends in one transaction', async () => {
    const { recordLog, instance } = await open(1);
    instance.sent.length = 0;
    await Promise.all([1, 2, 3].map((value) => recordLog.append(epoch(value))));
    expect(instance.sent).to.deep.equal(['AddPartitionsToTxn', 'Produce', 'EndTxn']);
  });

  it('retries lost responses and unsent commits without writing a record twice', async () => {
    const { recordLog, instance } = await open(1);
    const partition = kafka.partition(STATE_TOPIC, 1);
    const before = partition.endOffset;
    instance.loseNextResponse('AddPartitionsToTxn');
    instance.loseNextResponse('Produce');
    instance.interceptNext('EndTxn', () =>
      Promise.reject(new UpstreamError('unreachable', 'Refused')),
    );
    await recordLog.append(epoch(1));
    expect(partition.endOffset - before, 'the claim, one record and one marker').to.equal(3n);
  });

  it('gives up the shard if a commit is in doubt, and finds the outcome when it loads again', async () => {
    const { recordLog, instance, lost } = await open(1);
    instance.loseNextResponse('EndTxn');
    expect(String(await rejectionOf(recordLog.append(epoch(1))))).to.include('outcome is unknown');
    expect(lost).to.deep.equal([1]);
    expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('g', 1)]);
  });

  it('loads an acknowledged write whose commit marker is late', async () => {
    const { recordLog, instance } = await open(1);
    kafka.defersMarkers = true;
    await recordLog.append(epoch(1));
    const loading = takeOver();
    await instance.clock.settle();
    kafka.defersMarkers = false;
    kafka.writeMarkers();
    expect(await loading).to.deep.equal([epochRecord('g', 1)]);
  });

  it('loads every write even if the leader at first reports an outdated end offset', async () => {
    await (await open(1)).recordLog.append(epoch(1));
    const { recordLog, instance } = await open();
    const partition = kafka.partition(STATE_TOPIC, 1);
    const fetch = partition.fetch.bind(partition);
    partition.fetch = (...args) =>
      instance.sent.includes('Produce') ? fetch(...args) : new FakePartition().fetch(...args);
    expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('g', 1)]);
  });

  it('gives up the shard if a write is still refused at its deadline', async () => {
    const { recordLog, lost } = await open(1);
    kafka.defersMarkers = true;
    await recordLog.append(epoch(1));
    expect(String(await rejectionOf(recordLog.append(epoch(2))))).to.include(
      'CONCURRENT_TRANSACTIONS',
    );
    expect(lost).to.deep.equal([1]);
  });

  it('does not fence the owner after release() has cancelled a load', async () => {
    const owner = await open(1);
    const { recordLog, instance, lost } = await open();
    instance.interceptNext('FindCoordinator', (send) => {
      recordLog.release(1);
      return send();
    });
    expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.include('released');
    await instance.clock.settle();
    await owner.recordLog.confirm(1);
    expect(lost).to.deep.equal([]);
  });

  it('neither fences the owner nor writes to a partition with a newer format', async () => {
    const owner = await open(1);
    writeNewerClaim();
    const { endOffset } = kafka.partition(STATE_TOPIC, 1);
    expect(String(await rejectionOf(takeOver()))).to.include('format version 2');
    expect(kafka.partition(STATE_TOPIC, 1).endOffset).to.equal(endOffset);
    await owner.recordLog.confirm(1);
  });

  it('does not overwrite a newer claim that appears during the takeover', async () => {
    const { recordLog, instance } = await open();
    instance.interceptNext('InitProducerId', (send) => {
      writeNewerClaim();
      return send();
    });
    expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.include('format version 2');
    expect(instance.sent).not.to.include('Produce');
  });

  it('splits a target assignment above max.message.bytes within one transaction', async () => {
    createSmallTopic();
    const { recordLog, instance } = await open(1);
    const records = targetRecords(150, 10);
    instance.interceptNext('EndTxn', () => Promise.reject(new Error('crashed')));
    await rejectionOf(recordLog.append([batchOf(1, ...records)]));
    expect(await loadRecords(recordLog, 1)).to.deep.equal([]);
    await recordLog.append([batchOf(1, ...records)]);
    expect(await takeOver()).to.deep.equal(records);
  });

  it('refuses a single record above max.message.bytes and keeps the shard', async () => {
    createSmallTopic();
    const { recordLog } = await open(1);
    const batch = batchOf(1, ...targetRecords(150, 1), ...targetRecords(1, 500));
    expect(() => recordLog.admit(batch)).to.throw('Raise max.message.bytes');
    await recordLog.append(epoch(1));
  });

  it('reports a deleted state topic and does not create it again', async () => {
    const { recordLog } = await open(1);
    kafka.topics.delete(STATE_TOPIC);
    expect(String(await rejectionOf(recordLog.append(epoch(1))))).to.include('has been deleted');
    expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.include('has been deleted');
    expect(kafka.topics.has(STATE_TOPIC)).to.equal(false);
  });

  it('commits nothing to a state topic that was created again', async () => {
    const { recordLog } = await open(1);
    createSmallTopic();
    expect(String(await rejectionOf(recordLog.append(epoch(1))))).to.include('created again');
    expect(String(await rejectionOf(loadRecords(recordLog, 1)))).to.include('Restart the instance');
    expect(await takeOver()).to.deep.equal([]);
  });

  it('loads exactly the committed records after any mix of aborts, compactions and fetch sizes', () => {
    const anyStep = fc.record({
      records: fc.array(anyRecord, { minLength: 1, maxLength: 4 }),
      aborts: fc.boolean(),
      compacts: fc.boolean(),
    });
    return fc.assert(
      fc.property(
        fc.array(anyStep, { maxLength: 8 }),
        fc.integer({ min: 1, max: 2000 }),
        async (steps, fetchBytesMax) => {
          kafka = new FakeKafka();
          kafka.fetchBytesMax = fetchBytesMax;
          const { recordLog, instance } = await open(1);
          const committed: GroupRecord[] = [];
          for (const { records, aborts, compacts } of steps) {
            if (aborts)
              instance.interceptNext('EndTxn', () => Promise.reject(new Error('crashed')));
            else committed.push(...records);
            await recordLog.append([batchOf(1, ...records)]).catch(() => loadRecords(recordLog, 1));
            if (compacts) kafka.compact();
          }
          expect(compacted(await takeOver())).to.deep.equal(compacted(committed));
        },
      ),
      { numRuns: 25 },
    );
  });
});
