import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { journalDeletions } from '../../src/lag/journal-deletions.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { classicGroup } from './simulation.ts';

describe('the journal of deleted input', () => {
  it("has a classic group's entry of a limited length, and the log has a limited rate", () => {
    const [entries, log] = [[] as JournalEntry[], new RecordingLogger()];
    const report = journalDeletions({
      coordinator: { view: () => undefined, journal: () => expect.fail('The group has no shard') },
      classic: { subjectIds: () => [], subject: (id) => classicGroup(id, ['in']) },
      journal: { write: (entry) => void entries.push(entry) },
      clock: new ManualClock(),
      log,
    });
    const range = { topic: 'in', task: '0_0', firstOffset: 5, lastOffset: 14, records: 10 };
    const ranges = Array.from({ length: 60 }, (_, partition) => ({ ...range, partition }));
    for (let index = 0; index < 30; index++) report(`g${index}`, { records: 600, atMs: 0, ranges });
    expect([entries.length, log.texts('warn').length]).to.deep.equal([30, 20]);
    expect(entries[0]).to.include({ protocol: 'classic', cause: 'records deleted', groupEpoch: 9 });
    expect(entries[0]?.because.join()).to.match(
      /^Up to 600 records .*: offsets 5 to 14 in partition 0 of in, .* 49 of in, and offsets in 10 other partitions$/,
    );
  });
});
