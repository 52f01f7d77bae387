import { buffer } from 'node:stream/consumers';
import { expect } from 'chai';
import { openStorage } from '../../src/app/storage.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { withGateway } from '../compatibility/stored-data.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { journalEntry } from '../support/store/kafka-instance.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

describe('the backup of a running server', () => {
  async function expectLatestEntry(settings: object) {
    const flags = Object.fromEntries(
      Object.entries(settings).map(([key, value]) => [key, `${value}`]),
    );
    // With one shard, the backup ends before the journal's timer writes its buffer.
    const { config } = resolveConfig({
      flags: { ...flags, 'offsets.topic.num.partitions': '1' },
    });
    const storage = await openStorage(config, new RecordingLogger());
    const backUp = async () => `${await buffer(storage.backup?.() ?? expect.fail('No backup'))}`;
    try {
      const ignore = () => {};
      await storage.recordLog.load(0, ignore, ignore);
      expect(await backUp()).not.to.include('The latest decision');
      storage.journal.write({ ...journalEntry('g', 1, 'The latest decision'), atMs: Date.now() });
      expect(await backUp()).to.include('The latest decision');
    } finally {
      await storage.close();
    }
  }

  it('includes the buffered journal entries of a LevelDB store', () =>
    inTemporaryFolder((folder) => expectLatestEntry({ 'data.dir': folder })));

  it('includes the buffered journal entries of a Kafka store', () =>
    withGateway((settings) => expectLatestEntry({ ...settings, store: 'kafka' })));

  it('completes while the journal of a LevelDB store cannot be written', () =>
    inTemporaryFolder(async (folder) => {
      const { config } = resolveConfig({ flags: { 'data.dir': folder } });
      const storage = await openStorage(config, new RecordingLogger());
      const write = storage.keyValues.write.bind(storage.keyValues);
      let resume = () => {};
      const stall = new Promise<void>((resolve) => {
        resume = resolve;
      });
      storage.keyValues.write = (...args) => stall.then(() => write(...args));
      try {
        storage.journal.write({ ...journalEntry('g', 1, 'Not written'), atMs: Date.now() });
        const backup = `${await buffer(storage.backup?.() ?? expect.fail('No backup'))}`;
        expect(backup).to.include(storage.storeId).and.not.to.include('Not written');
      } finally {
        resume();
        await storage.close();
      }
    }));
});
