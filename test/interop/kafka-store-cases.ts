import { expect } from 'chai';
import { PartitionReader } from '../../src/store/kafka/partition-reader.ts';
import type { StoreClient } from '../../src/store/kafka/store-client.ts';
import { shardProducer } from '../../src/store/kafka/transactional-producer.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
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

/** Without this broker setting, the compaction case waits up to 15 s for the log cleaner. */
export const KAFKA_STORE_BROKER_SETTINGS = { 'log.cleaner.backoff.ms': 200 };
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

    await alterStateTopic(client, {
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

  it('refuses another shard count and a wrong cleanup policy without disturbing the owner', async () => {
    const { client, recordLog } = await open('store-refused');
    await loadRecords(recordLog, 0);
    expect(String(await rejectionOf(open('store-refused', 2)))).to.include(
      'offsets.topic.num.partitions is 2',
    );
    await alterStateTopic(client, { 'cleanup.policy': 'compact,delete' });
    const error = await waitFor('the new policy', () =>
      open('store-refused').then(() => undefined, String),
    );
    expect(error).to.include('it has cleanup.policy=compact,delete');
    await recordLog.confirm(0);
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

/** Registers the same tests for a secured cluster, with only the ACLs of docs/kafka-store.md. */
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

async function alterStateTopic(
  { brokers, names }: StoreClient,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }));
  const { responses } = await brokers.request('controller', 'IncrementalAlterConfigs', {
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName: names.stateTopic, configs }],
  });
  expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal([ERROR_CODES.NONE]);
}
