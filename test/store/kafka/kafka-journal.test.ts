import { expect } from 'chai';
import type { JournalReader } from '../../../src/store/journal/journal-reader.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import {
  JOURNAL_BOUNDS,
  JOURNAL_TOPIC,
  journalEntry,
  KafkaInstance,
} from '../../support/store/kafka-instance.ts';

/** With two shards, groups "g" and "i" are in shard 1, and group "h" is in shard 0. */
describe('KafkaJournal', () => {
  let kafka: FakeKafka;
  beforeEach(() => {
    kafka = new FakeKafka();
  });
  const open = (bounds = JOURNAL_BOUNDS) => new KafkaInstance(kafka).open([], bounds);
  const epochs = async (journal: JournalReader, groupId = 'g', options = {}) =>
    (await journal.read(groupId, { limit: 100, ...options })).map(({ groupEpoch }) => groupEpoch);

  it('continues a group’s history and its cursors on another instance', async () => {
    const first = await open();
    first.journal.write(journalEntry('g', 1));
    const [{ sequence: after } = expect.fail('no entry')] = await first.journal.read('g', {
      limit: 1,
    });
    first.journal.write(journalEntry('i', 9));
    first.journal.write(journalEntry('g', 2));
    await first.close();
    const { journal } = await open();
    journal.write(journalEntry('g', 3));
    expect(await epochs(journal)).to.deep.equal([1, 2, 3]);
    expect(await epochs(journal, 'g', { limit: 2 })).to.deep.equal([2, 3]);
    expect(await epochs(journal, 'g', { limit: 1, after })).to.deep.equal([2]);
    expect(await journal.pruned('g')).to.equal(undefined);
  });

  it('keeps its cache within journal.max.bytes, and reads an evicted partition again', async () => {
    const { journal } = await open({ ...JOURNAL_BOUNDS, bytesMax: 1000 });
    for (let epoch = 1; epoch <= 10; epoch++) {
      for (const groupId of ['g', 'h']) journal.write(journalEntry(groupId, epoch));
    }
    for (const groupId of ['g', 'h', 'g']) {
      expect(await epochs(journal, groupId)).to.deep.equal([9, 10]);
      expect(journal.bytes).to.be.within(1, 1000);
    }
  });

  it('reports entries that the topic’s retention has deleted', async () => {
    const first = await open();
    for (const epoch of [2, 3, 4]) first.journal.write(journalEntry('g', epoch));
    first.journal.write(journalEntry('i', 2));
    await epochs(first.journal);
    kafka.partition(JOURNAL_TOPIC, 1).startOffset = 2n;
    for (const { journal } of [first, await open()]) {
      expect(await epochs(journal)).to.deep.equal([4]);
      expect(await journal.pruned('g')).to.deep.equal({ count: 1, latestAtMs: 4 });
      expect(await journal.pruned('i')).to.equal(undefined);
    }
  });

  it('schedules no further flush while a write is stalled, and catches up afterwards', async () => {
    const { journal, instance } = await open();
    const { clock } = instance;
    let resume = () => {};
    instance.interceptNext(
      'Produce',
      (send) =>
        new Promise((resolve) => {
          resume = () => resolve(send());
        }),
    );
    journal.write(journalEntry('g', 1));
    await clock.settle();
    // This clock moves forward whenever a short timer is set.
    const stalledAtMs = clock.monotonicMs();
    journal.write(journalEntry('g', 2));
    expect(clock.monotonicMs()).to.equal(stalledAtMs);
    resume();
    await clock.settle();
    expect(await epochs((await open()).journal)).to.deep.equal([1, 2]);
  });

  it('warns about entries that it cannot write, and stores their count later', async () => {
    kafka.createTopic('headgate-state', 2, { 'cleanup.policy': 'compact' });
    kafka.createTopic(JOURNAL_TOPIC, 2, { 'max.message.bytes': '1000' });
    const { journal, instance, close } = await open();
    instance.interceptNext('Produce', () => Promise.reject(new Error('refused')));
    journal.write(journalEntry('g', 1, 'x'.repeat(1000)));
    journal.write(journalEntry('g', 2));
    expect(await epochs(journal)).to.deep.equal([]);
    journal.write(journalEntry('g', 3));
    await close();
    expect(instance.log.texts('warn')).to.deep.equal(['Dropping journal entries']);
    const next = await open();
    expect(await epochs(next.journal)).to.deep.equal([3]);
    expect(await next.journal.pruned('g')).to.deep.equal({ count: 2, latestAtMs: 2 });
  });

  it('fails a stalled read at its deadline, and serves later reads', async () => {
    const { journal, instance } = await open();
    instance.interceptNext('Fetch', () => new Promise(() => {}));
    const error = rejectionOf(epochs(journal));
    await instance.clock.advance(15_000);
    expect(String(await error)).to.include('within 15000 ms');
    expect(await epochs(journal)).to.deep.equal([]);
  });
});
