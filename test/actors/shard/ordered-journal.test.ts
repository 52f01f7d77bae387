import { expect } from 'chai';
import type { JournalDraft, JournalEntry } from '../../../actors/ports.ts';
import { OrderedJournal } from '../../../actors/shard/ordered-journal.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

function entry(groupId: string, label: string): JournalEntry {
  return {
    groupId,
    atMs: 0,
    groupEpoch: 1,
    assignmentEpoch: 1,
    state: 'Stable',
    cause: 'heartbeat',
    memberId: null,
    because: [label],
  };
}

/** Creates a pending entry with functions that resolve or reject it. */
function pendingEntry(groupId: string, label: string) {
  let resolvers: { resolve(promise: JournalEntry): void; reject(cause: Error): void } | undefined;
  const promise = new Promise<JournalEntry>((resolve, reject) => {
    resolvers = { resolve, reject };
  });
  return {
    entry: { groupId, promise },
    finish: async () => {
      resolvers?.resolve(entry(groupId, label));
      await settled();
    },
    fail: async () => {
      resolvers?.reject(new Error('no reasons'));
      await settled();
    },
  };
}

/** Waits until all pending promise callbacks have run. */
const settled = () => new Promise<void>((done) => setImmediate(done));

describe('OrderedJournal', () => {
  let written: string[];
  let log: RecordingLogger;
  let journal: OrderedJournal;

  beforeEach(() => {
    written = [];
    log = new RecordingLogger();
    const write = ({ groupId, because }: JournalEntry) =>
      void written.push(`${groupId} ${because[0]}`);
    const checkWaits = ({ atMs }: JournalDraft) => void written.push(`check ${atMs}`);
    journal = new OrderedJournal({ journal: { write, checkWaits }, log });
  });

  it('queues entries behind a pending entry of the same group only', async () => {
    const [first, second] = [pendingEntry('g', '2'), pendingEntry('g', '4')];
    journal.write(entry('g', '1'));
    journal.write(first.entry);
    journal.write(entry('g', '3'));
    journal.write(second.entry);
    journal.write(entry('g', '5'));
    journal.write(entry('other', '1'));
    await second.finish();
    expect(written).to.deep.equal(['g 1', 'other 1']);
    await first.finish();
    expect(written).to.deep.equal(['g 1', 'other 1', 'g 2', 'g 3', 'g 4', 'g 5']);
    journal.write(entry('g', '6'));
    expect(written.at(-1)).to.equal('g 6');
  });

  it('logs an error and continues when a pending entry fails', async () => {
    const failing = pendingEntry('g', '1');
    journal.write(failing.entry);
    journal.write(entry('g', '2'));
    await failing.fail();
    expect(written).to.deep.equal(['g 2']);
    expect(log.lines.map(({ text }) => text)).to.deep.equal(['Failed to explain task movements']);
  });

  it('queues only the latest check of the waits, so that checks displace no entry', async () => {
    const slow = pendingEntry('g', 'slow');
    journal.write(slow.entry);
    for (let atMs = 1; atMs <= 2_000; atMs++) {
      if (atMs === 1_500) journal.write(entry('g', 'step'));
      journal.write({ ...entry('g', ''), cause: 'waits changed', atMs });
    }
    await slow.finish();
    expect(written).to.deep.equal(['g slow', 'g step', 'check 2000']);
  });

  it('queues at most 1,000 entries and writes the rest immediately', async () => {
    const slow = pendingEntry('g', 'slow');
    journal.write(slow.entry);
    for (let index = 0; index < 1_002; index++) journal.write(entry('g', String(index)));
    expect(written).to.deep.equal(['g 1000', 'g 1001']);
    await slow.finish();
    expect(written.slice(0, 4)).to.deep.equal(['g 1000', 'g 1001', 'g slow', 'g 0']);
    expect(written.length).to.equal(1_003);
  });
});
