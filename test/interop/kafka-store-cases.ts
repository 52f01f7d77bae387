import { expect } from 'chai';
import { readAsLevelEntries } from '../../src/store/kafka/export-store.ts';
import { PartitionReader } from '../../src/store/kafka/partition-reader.ts';
import { produce } from '../../src/store/kafka/produce.ts';
import { repairStore } from '../../src/store/kafka/repair-store.ts';
import type { StoreClient } from '../../src/store/kafka/store-client.ts';
import {
  shardProducer,
  TransactionalProducer,
} from '../../src/store/kafka/transactional-producer.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { decodeRecordBatches, splitBatches } from '../../src/wire/record-batch.ts';
import { encodeRecord } from '../../src/wire/records/group-record.ts';
import { FakeIo } from '../support/fake-io.ts';
import type { Acl } from '../support/kafka/acls.ts';
import type { SecureCluster } from '../support/kafka/secure-cluster.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { batchOf, epochRecord } from '../support/store/group-records.ts';
import { journalEntry, loadRecords, targetRecords } from '../support/store/kafka-instance.ts';
import { realKafkaStores } from '../support/store/real-kafka-stores.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

/** Without these broker settings, the cases wait minutes for compaction and retention. */
export const KAFKA_STORE_BROKER_SETTINGS = {
  'log.cleaner.backoff.ms': 200,
  'log.retention.check.interval.ms': 200,
  'log.initial.task.delay.ms': 0,
};
/** Older brokers first apply retention 30 s after they start. */
const RETENTION_START_MS = 45_000;
const TOPIC_RESOURCE = 2;

/** `upstreamConfig` is the client properties file for a secured cluster. */
type ClusterAccess = { readonly bootstrap: string; readonly upstreamConfig?: string };

/** Registers the Kafka store's tests for a real cluster. All names in them start with "store-". */
export function kafkaStoreCases(cluster: () => ClusterAccess): void {
  const open = realKafkaStores(() => settingsOf(cluster()));

  it('hands over a 3 MB target assignment and the journal, and fences the previous owner', async () => {
    const [first, second] = await Promise.all([open('store-large'), open('store-large')]);
    const records = targetRecords(300, 2500);
    await loadRecords(first.recordLog, 0);
    await first.recordLog.append([batchOf(0, ...records)]);
    first.journal.write(journalEntry('g', 1));
    expect(
      JSON.stringify(await loadRecords(second.recordLog, 0)) === JSON.stringify(records),
    ).to.equal(true);
    expect(String(await rejectionOf(first.recordLog.confirm(0)))).to.include(
      'another writer has taken over',
    );
    const entry = await waitFor(
      'the journal',
      async () => (await second.journal.read('g', { limit: 1 }))[0],
    );
    expect(entry).to.deep.equal({ sequence: 0, ...journalEntry('g', 1) });
  });

  it('loads the same state before and after the broker compacts aborted and deleted records', async () => {
    const { client, recordLog } = await open('store-compacted');
    const partition = { topic: client.names.stateTopic, partition: 0 };
    await loadRecords(recordLog, 0);
    await recordLog.append([batchOf(0, epochRecord('g', 1), epochRecord('deleted', 1))]);
    await recordLog.append([
      batchOf(0, epochRecord('g', 2), { ...epochRecord('deleted', 0), value: null }),
    ]);
    const crashed = shardProducer(client, 0);
    await crashed.initialize();
    await crashed.addPartitions(partition.topic, [0]);
    await crashed.send(partition, [encodeRecord(epochRecord('g', 3))], 1000);
    expect(await loadRecords(recordLog, 0)).to.deep.equal([epochRecord('g', 2)]);

    await alterTopic(client, client.names.stateTopic, {
      'segment.ms': '200',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': '0',
    });
    await waitFor('the log cleaner to remove the tombstone', async () => {
      // Only a write rolls the active segment.
      await recordLog.confirm(0);
      const keys: string[] = [];
      await new PartitionReader(client, partition).read({
        onBatch: (batch) => keys.push(...(batch.records() ?? []).map(({ key }) => String(key))),
      });
      return keys.some((key) => key.includes('deleted')) ? undefined : true;
    });
    expect(await loadRecords(recordLog, 0)).to.deep.equal([epochRecord('g', 2)]);
  });

  it('refuses another shard count, and reports a wrong cleanup policy, without disturbing the owner', async () => {
    const { client, recordLog } = await open('store-refused');
    await loadRecords(recordLog, 0);
    expect(String(await rejectionOf(open('store-refused', 2)))).to.include(
      'offsets.topic.num.partitions is 2',
    );
    await alterTopic(client, client.names.stateTopic, { 'cleanup.policy': 'compact,delete' });
    await waitFor('the new policy', async () => {
      const { health } = await open('store-refused');
      return health.topics[0]?.problems.includes('cleanup.policy') || undefined;
    });
    await recordLog.confirm(0);
  });

  it('reads topics that the broker compresses with each codec', async () => {
    const { client, recordLog, journal } = await open('store-codecs');
    await loadRecords(recordLog, 0);
    const codecs = ['gzip', 'lz4', 'snappy', 'zstd'];
    for (const [index, codec] of codecs.entries()) {
      for (const topic of [client.names.stateTopic, client.names.journalTopic]) {
        await alterTopic(client, topic, { 'compression.type': codec });
        await waitFor(`a batch in ${codec}`, async () => {
          await recordLog.append([batchOf(0, epochRecord(codec, 1))]);
          journal.write(journalEntry('g', index));
          return (await codecsOf(client, topic)).includes(codec) || undefined;
        });
      }
    }
    const next = await open('store-codecs');
    expect(await loadRecords(next.recordLog, 0)).to.have.deep.members(
      codecs.map((codec) => epochRecord(codec, 1)),
    );
    const entries = await journal.read('g', { limit: 1000 });
    expect([...new Set(entries.map(({ groupEpoch }) => groupEpoch))]).to.deep.equal([0, 1, 2, 3]);
    const exported: Buffer[] = [];
    for await (const chunk of await readAsLevelEntries(next.client, 'cluster'))
      exported.push(...chunk.map(([key]) => key));
    expect(codecs.filter((codec) => exported.some((key) => key.includes(codec)))).to.deep.equal(
      codecs,
    );
  });

  it('ignores foreign records and transactions, even while one is open', async () => {
    const { client, recordLog } = await open('store-foreign');
    const partition = { topic: client.names.stateTopic, partition: 0 };
    await loadRecords(recordLog, 0);
    await recordLog.append([batchOf(0, epochRecord('g', 1))]);
    const { key } = encodeRecord(epochRecord('g', 0));
    await produce(client, partition, [{ key, value: null }]);
    const options = { transactionalId: 'store-other', transactionTimeoutMs: 600_000, channel: 0 };
    const foreign = new TransactionalProducer(client, options);
    await foreign.initialize();
    for (const isCommitted of [true, false]) {
      await foreign.addPartitions(partition.topic, [0]);
      await foreign.send(partition, [{ key, value: Buffer.from('junk') }], 1000);
      if (isCommitted) await foreign.commit();
    }
    await recordLog.append([batchOf(0, epochRecord('h', 1))]);
    expect(await loadRecords((await open('store-foreign')).recordLog, 0)).to.deep.equal([
      epochRecord('g', 1),
      epochRecord('h', 1),
    ]);
  });

  it('renews a producer within a transaction, but not after it has been fenced', async () => {
    const { client, recordLog } = await open('store-renewed');
    const producer = shardProducer(client, 0);
    await producer.initialize();
    await producer.addPartitions(client.names.stateTopic, [0]);
    await producer.renew();
    await producer.renew();
    await loadRecords(recordLog, 0);
    expect(String(await rejectionOf(producer.renew()))).to.include('another writer has taken over');
    await recordLog.confirm(0);
  });

  it('reports records that retention has deleted, until the shard is repaired', async () => {
    const { client, recordLog } = await open('store-expired');
    const topic = client.names.stateTopic;
    await loadRecords(recordLog, 0);
    await recordLog.append([batchOf(0, epochRecord('g', 1))]);
    recordLog.release(0);
    await alterTopic(client, topic, { 'cleanup.policy': 'delete', 'retention.ms': '1' });
    await waitFor(
      'the deletion',
      async () => {
        const reader = new PartitionReader(client, { topic, partition: 0 });
        await reader.read({ onBatch() {} });
        return reader.startOffset > 0n || undefined;
      },
      { timeoutMs: RETENTION_START_MS },
    );
    await alterTopic(client, topic, { 'cleanup.policy': 'compact' });
    const next = await open('store-expired');
    expect(String(await rejectionOf(loadRecords(next.recordLog, 0)))).to.include('is damaged');
    expect((await repairStore(client).next()).value).to.equal(0);
    // The broker writes the repair's commit marker after it has acknowledged the commit.
    const load = () =>
      loadRecords(next.recordLog, 0).catch((error) => {
        if (!String(error).includes('is damaged')) throw error;
      });
    expect(await waitFor('the repair', load, { timeoutMs: 30_000 })).to.deep.equal([]);
  });

  it('exports a running store and imports it under another name', () =>
    inTemporaryFolder(async (folder) => {
      const source = await open('store-source');
      await loadRecords(source.recordLog, 0);
      source.journal.write(journalEntry('g', 1));
      const entries = await source.journal.read('g', { limit: 10 });
      await source.recordLog.append([batchOf(0, epochRecord('g', 1))]);
      const { bootstrap, upstreamConfig } = cluster();
      const flags = [
        `--data-dir=${folder}`,
        `--upstream=${bootstrap}`,
        '--set=offsets.topic.num.partitions=1',
      ];
      if (upstreamConfig !== undefined) flags.push(`--upstream-config=${upstreamConfig}`);
      const io = new FakeIo();
      expect(
        await io.run('store', 'export', ...flags, '--set=ha.name=store-source'),
        io.errors,
      ).to.equal(0);
      expect(
        await io.run('store', 'import', ...flags, '--set=ha.name=store-copy'),
        io.errors,
      ).to.equal(0);
      const copy = await open('store-copy');
      expect(copy.storeId).to.equal(source.storeId);
      expect(await loadRecords(copy.recordLog, 0)).to.deep.equal([epochRecord('g', 1)]);
      expect(await copy.journal.read('g', { limit: 10 })).to.deep.equal(entries);
    }));
}

/** Registers the same tests for a secured cluster, with only the ACLs of docs/security.md#headgates-acls. */
export function securedKafkaStoreCases(cluster: () => SecureCluster): void {
  const access = () => ({
    bootstrap: cluster().secureBootstrap,
    upstreamConfig: cluster().clientConfig('headgate'),
  });
  const open = realKafkaStores(() => settingsOf(access()));
  before(() =>
    cluster().addAcls('headgate', [
      ['CREATE', 'TOPIC', 'store-*'],
      ['READ', 'TOPIC', 'store-*'],
      ['WRITE', 'TOPIC', 'store-*'],
      ['DESCRIBE_CONFIGS', 'TOPIC', 'store-*'],
      ['WRITE', 'TRANSACTIONAL_ID', 'store-*'],
      ['READ', 'GROUP', 'store-copy-instances'],
      // The tests themselves reconfigure these topics.
      ['ALTER_CONFIGS', 'TOPIC', 'store-compacted-state'],
      ['ALTER_CONFIGS', 'TOPIC', 'store-refused-state'],
      ['ALTER_CONFIGS', 'TOPIC', 'store-expired-state'],
      ['ALTER_CONFIGS', 'TOPIC', 'store-codecs-*'],
    ]),
  );

  kafkaStoreCases(access);

  it('names the missing ACL at startup', async () => {
    const cases: [Acl[0], Acl[1], string][] = [
      ['CREATE', 'TOPIC', 'Create on the topic'],
      ['READ', 'TOPIC', 'Read, Write and DescribeConfigs on the topic'],
      ['WRITE', 'TOPIC', 'Read, Write and DescribeConfigs on the topic'],
      ['DESCRIBE_CONFIGS', 'TOPIC', 'Read, Write and DescribeConfigs on the topic'],
      ['WRITE', 'TRANSACTIONAL_ID', 'Write on the transactional ids'],
    ];
    await Promise.all(
      cases.map(async ([operation, type, advice], index) => {
        const name = `store-denied-${index}`;
        await cluster().addAcls('headgate', [[operation, type, `${name}*`, 'DENY']]);
        expect(String(await rejectionOf(open(name)))).to.include(
          `Grant Headgate's principal ${advice}`,
        );
      }),
    );
  });
}

function settingsOf({ bootstrap, upstreamConfig }: ClusterAccess): Record<string, string> {
  return {
    'upstream.bootstrap.servers': bootstrap,
    ...(upstreamConfig && { 'upstream.config': upstreamConfig }),
  };
}

export async function alterTopic(
  { brokers }: StoreClient,
  topic: string,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }));
  const { responses } = await brokers.request('controller', 'IncrementalAlterConfigs', {
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }],
  });
  expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([ERROR_CODES.NONE]);
}

/** Lists the compression types of the batches in a topic's first partition. */
function codecsOf(client: StoreClient, topic: string): Promise<string[]> {
  return client.withLeader({ topic, partition: 0 }, async (nodeId) => {
    const { responses } = await client.brokers.request({ nodeId, channel: 'test' }, 'Fetch', {
      maxBytes: 1_000_000,
      topics: [
        { topic, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1_000_000 }] },
      ],
    });
    const records = responses[0]?.partitions[0]?.records ?? Buffer.alloc(0);
    return [...splitBatches(records)]
      .flatMap(decodeRecordBatches)
      .map(({ compression }) => compression);
  });
}
