import { join } from 'node:path';
import { expect } from 'chai';
import { exportStore } from '../../../src/store/kafka/export-store.ts';
import { importStore } from '../../../src/store/kafka/import-store.ts';
import { keyOf, prefixes, toJson } from '../../../src/store/layout.ts';
import { LevelKeyValues } from '../../../src/store/level/level-key-values.ts';
import { encodeRecord } from '../../../src/wire/records/group-record.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { batchOf, epochRecord, markRecord } from '../../support/store/group-records.ts';
import {
  JOURNAL_BOUNDS,
  journalEntry,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  setOverride,
} from '../../support/store/kafka-instance.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const CLUSTER_ID = 'cluster';

/** Provides a data directory that was exported from `origin`, and an empty cluster. */
function withExport(
  work: (folder: string, kafka: FakeKafka, origin: FakeKafka) => Promise<void>,
): () => Promise<void> {
  return () =>
    inTemporaryFolder(async (folder) => {
      const origin = new FakeKafka();
      const store = await new KafkaInstance(origin).open([0, 1]);
      await store.recordLog.append([batchOf(1, epochRecord('g', 1))]);
      await setOverride(store, 'group', 'h', '1');
      store.journal.write(journalEntry('g', 1));
      await store.close();
      await exportStore(new KafkaInstance(origin).client, CLUSTER_ID, folder);
      await work(folder, new FakeKafka(), origin);
    });
}

async function expectImported(kafka: FakeKafka): Promise<void> {
  const { recordLog, keyValues, journal } = await new KafkaInstance(kafka).open([0]);
  expect(await loadRecords(recordLog, 1)).to.deep.equal([epochRecord('g', 1)]);
  expect(keyValues.overrides.names('group')).to.deep.equal(['h']);
  expect(await journal.read('g', { limit: 10 })).to.have.length(1);
}

const runImport = ({ client }: KafkaInstance, folder: string, clusterId = CLUSTER_ID) =>
  importStore(client, { folder, clusterId, journalBounds: JOURNAL_BOUNDS });
const importError = async (...args: Parameters<typeof runImport>) =>
  String(await rejectionOf(runImport(...args)));
const openFolder = (folder: string) => LevelKeyValues.open({ folder, shardCount: 2 });

/** Calls `action` just before the records are committed. An earlier commit marks the import. */
function interceptFinalCommit(instance: KafkaInstance, action: () => void): void {
  instance.interceptNext('EndTxn', (commitMarker) => {
    instance.interceptNext('EndTxn', (commitRecords) => {
      action();
      return commitRecords();
    });
    return commitMarker();
  });
}

describe('importStore', () => {
  it('restores the drain marks of an export, except for deleted ones', () =>
    inTemporaryFolder(async (folder) => {
      const [origin, kafka] = [new FakeKafka(), new FakeKafka()];
      const store = await new KafkaInstance(origin).open([0, 1]);
      const [kept, undone] = [markRecord('g', 'a'), markRecord('g', 'b')];
      await store.recordLog.append([batchOf(1, kept, undone)]);
      await store.recordLog.append([batchOf(1, { ...undone, value: null })]);
      await store.close();
      await exportStore(new KafkaInstance(origin).client, CLUSTER_ID, folder);
      await runImport(new KafkaInstance(kafka), folder);
      const { recordLog } = await new KafkaInstance(kafka).open([0]);
      expect(await loadRecords(recordLog, 1)).to.deep.equal([kept]);
    }));

  it(
    'can be repeated after an interruption at each kind of write, and after success',
    withExport(async (folder, kafka) => {
      for (const step of ['CreateTopics', 'InitProducerId', 'Produce', 'EndTxn'] as const) {
        const instance = new KafkaInstance(kafka);
        instance.interceptNext(step, (send) => {
          instance.requestsMax = 0;
          return send();
        });
        expect(await importError(instance, folder)).to.include('crashed');
      }
      const unverified = new KafkaInstance(kafka);
      interceptFinalCommit(unverified, () => {
        unverified.requestsMax = 0;
      });
      expect(await importError(unverified, folder)).to.include('crashed');
      await (await openFolder(folder)).close();
      await runImport(new KafkaInstance(kafka), folder);
      await runImport(new KafkaInstance(kafka), folder);
      await expectImported(kafka);
      expect(String(await rejectionOf(openFolder(folder)))).to.include(
        'it was imported into the topic headgate-state',
      );
    }),
  );

  it(
    'lets nobody use the topic until an interrupted import has been repeated',
    withExport(async (folder, kafka) => {
      const instance = new KafkaInstance(kafka);
      const crashOnceShardIsWritten = () =>
        instance.interceptNext('Produce', (send) => {
          const response = send();
          if (kafka.partition(STATE_TOPIC, 1).endOffset > 0n) instance.requestsMax = 0;
          else crashOnceShardIsWritten();
          return response;
        });
      crashOnceShardIsWritten();
      expect(await importError(instance, folder)).to.include('crashed');
      const expectRefusal = async (use: Promise<unknown>) =>
        expect(String(await rejectionOf(use))).to.include('an import has not finished');
      await expectRefusal(new KafkaInstance(kafka).open());
      // This aborts the import's transaction, as the broker does when it times out.
      await kafka.request('any', 'InitProducerId', { transactionalId: 'headgate-import' });
      await expectRefusal(new KafkaInstance(kafka).open());
      await expectRefusal(
        exportStore(new KafkaInstance(kafka).client, CLUSTER_ID, join(folder, 'new')),
      );
      await runImport(new KafkaInstance(kafka), folder);
      await expectImported(kafka);
    }),
  );

  it(
    'does not advise deleting the topic if it is newer than the imported directory',
    withExport(async (folder, kafka) => {
      await runImport(new KafkaInstance(kafka), folder);
      const { recordLog } = await new KafkaInstance(kafka).open([1]);
      await recordLog.append([batchOf(1, epochRecord('g', 7))]);
      expect(await importError(new KafkaInstance(kafka), folder))
        .to.include('has already been imported')
        .and.not.include('delete');
    }),
  );

  it(
    'restores a deleted state topic without duplicating the journal',
    withExport(async (folder, _, origin) => {
      origin.topics.delete(STATE_TOPIC);
      await runImport(new KafkaInstance(origin), folder);
      await expectImported(origin);
    }),
  );

  it(
    'accepts a topic that holds only claims, and fences their owner',
    withExport(async (folder, kafka) => {
      const frozen = await new KafkaInstance(kafka).open([1]);
      await runImport(new KafkaInstance(kafka), folder);
      expect(String(await rejectionOf(frozen.recordLog.confirm(1)))).to.include('PRODUCER_FENCED');
    }),
  );

  it(
    'refuses other state, another cluster, another shard count, and an open or standalone store',
    withExport(async (folder, kafka) => {
      const { recordLog } = await new KafkaInstance(kafka).open([1]);
      await recordLog.append([batchOf(1, epochRecord('g', 7))]);
      const instance = new KafkaInstance(kafka);
      expect(await importError(instance, folder)).to.include('it already holds other state');
      expect(await importError(instance, folder, 'other')).to.include(
        'the upstream cluster is other',
      );
      expect(await importError(new KafkaInstance(kafka, 3), folder)).to.include(
        'partitions=2, not 3',
      );
      const keyValues = await openFolder(folder);
      expect(await importError(instance, folder)).to.include('in use by another process');
      await keyValues.write(
        [{ type: 'put', key: keyOf(prefixes.identity), value: toJson({ mode: 'standalone' }) }],
        { sync: true },
      );
      await keyValues.close();
      expect(await importError(instance, folder)).to.include('standalone mode');
      expect(instance.sent).not.to.include('Produce');
      await recordLog.confirm(1);
    }),
  );

  it(
    'leaves the directory usable if the verification fails',
    withExport(async (folder, kafka) => {
      const instance = new KafkaInstance(kafka);
      interceptFinalCommit(instance, () => {
        kafka
          .partition(STATE_TOPIC, 1)
          .commit(
            encodeRecord(epochRecord('g', 1)).key,
            null,
            kafka.transactions.get('headgate-import')?.producerId,
          );
      });
      expect(await importError(instance, folder)).to.include('failed verification: shard 1');
      await (await openFolder(folder)).close();
    }),
  );
});

describe('exportStore', () => {
  it(
    'refuses a directory that is not empty, and a missing store',
    withExport(async (folder, kafka, origin) => {
      const exportError = async (from: FakeKafka, to: string) =>
        String(await rejectionOf(exportStore(new KafkaInstance(from).client, CLUSTER_ID, to)));
      expect(await exportError(origin, folder)).to.include('the directory is not empty');
      expect(await exportError(kafka, join(folder, 'new'))).to.include('Check ha.name');
    }),
  );
});
