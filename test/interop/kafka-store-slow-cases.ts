import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { PartitionReader } from '../../src/store/kafka/partition-reader.ts';
import { FakeIo } from '../support/fake-io.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { type RealBroker, startKafka } from '../support/oracle.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { batchOf, epochRecord } from '../support/store/group-records.ts';
import { journalEntry, loadRecords, setOverride } from '../support/store/kafka-instance.ts';
import { realKafkaStores } from '../support/store/real-kafka-stores.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';
import { alterTopic, KAFKA_STORE_BROKER_SETTINGS } from './kafka-store-cases.ts';

const EXPIRY_MS = 2_000;

/** Registers the Kafka store's tests that wait for a timer of the broker or of an owner. */
export function slowKafkaStoreCases(): void {
  describe('on a broker that soon forgets producers', () => {
    let broker: RealBroker;
    before(async () => {
      broker = await startKafka(KAFKA_VERSION, {
        ...KAFKA_STORE_BROKER_SETTINGS,
        'transactional.id.expiration.ms': EXPIRY_MS,
        'transaction.remove.expired.transaction.cleanup.interval.ms': 200,
        'producer.id.expiration.ms': EXPIRY_MS,
        'producer.id.expiration.check.interval.ms': 200,
      });
    });
    after(() => broker?.stop());
    const open = realKafkaStores(() => ({ 'upstream.bootstrap.servers': broker.address }));

    it('writes after its transactional id has expired, unless it has been replaced', async () => {
      const [first, second] = await Promise.all([open('idle'), open('idle')]);
      await loadRecords(first.recordLog, 0);
      await sleep(2 * EXPIRY_MS);
      await first.recordLog.append([batchOf(0, epochRecord('g', 1))]);
      const producerIds = new Set<bigint>();
      await new PartitionReader(first.client, { topic: 'idle-state', partition: 0 }).read({
        onBatch: ({ producerId }) => producerIds.add(producerId),
        awaits: () => true,
      });
      expect(producerIds.size).to.equal(2);
      expect(await loadRecords(second.recordLog, 0)).to.deep.equal([epochRecord('g', 1)]);
      await sleep(2 * EXPIRY_MS);
      expect(await first.recordLog.confirm(0).catch(String)).to.include('taken over');
    });

    it('writes its state again after retention has deleted it', async () => {
      const { client, recordLog, log } = await open('restored');
      await loadRecords(recordLog, 0);
      await recordLog.append([batchOf(0, epochRecord('g', 1))]);
      await alterTopic(client, 'restored-state', {
        'cleanup.policy': 'delete',
        'retention.ms': '1',
      });
      await waitFor('the deletion', async () => {
        const reader = new PartitionReader(client, { topic: 'restored-state', partition: 0 });
        await reader.read({ onBatch() {} });
        return reader.startOffset > 0n || undefined;
      });
      await alterTopic(client, 'restored-state', { 'cleanup.policy': 'compact' });
      const hasWarned = () => log.texts('warn').find((text) => text.includes('has lost records'));
      await waitFor('the warning', async () => hasWarned());
      await recordLog.confirm(0);
      const next = await open('restored');
      expect(await loadRecords(next.recordLog, 0)).to.deep.equal([epochRecord('g', 1)]);
    });

    it('starts, backs up and exports with compressed topics', () =>
      inTemporaryFolder(async (folder) => {
        const store = await open('headgate');
        await alterTopic(store.client, 'headgate-state', { 'compression.type': 'lz4' });
        await alterTopic(store.client, 'headgate-journal', { 'compression.type': 'zstd' });
        await loadRecords(store.recordLog, 0);
        await setOverride(store, 'group', 'g', '1');
        store.journal.write(journalEntry('g', 1));
        await store.close();
        const settings = {
          'upstream.bootstrap.servers': broker.address,
          'offsets.topic.num.partitions': '1',
        };
        const { config } = resolveConfig({
          flags: { ...settings, store: 'kafka', port: '0', 'admin.port': '0' },
        });
        const log = new RecordingLogger();
        const running = await startCoordinator(config, { log, processMetrics: false });
        const io = new FakeIo();
        try {
          expect(running.coordinator.shards().map(({ state }) => state)).to.deep.equal(['active']);
          const admin = `--admin=127.0.0.1:${running.adminAddress?.port}`;
          expect(await io.run('store', 'backup', join(folder, 'b'), admin), io.errors).to.equal(0);
          // The header, the identity, the config, two entries for the journal entry, and the totals.
          expect(io.output).to.include('verified 6 entries');
        } finally {
          await running.stop();
        }
        const flags = Object.entries(settings).map(([name, value]) => `--set=${name}=${value}`);
        const dataDir = `--data-dir=${join(folder, 'data')}`;
        expect(await io.run('store', 'export', dataDir, ...flags), io.errors).to.equal(0);
        expect(io.output).to.include('verified 6 entries');
      }));
  });
}
