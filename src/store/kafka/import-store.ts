import { isDeepStrictEqual } from 'node:util';
import type { Log } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import { readIdentityRecord } from '../identity.ts';
import { decodeEntries, sequenceOf } from '../journal/journal-index.ts';
import type { Entry, KeyValues } from '../key-values.ts';
import { ALL_KEYS, encodeMovedHeader, HEADER_KEY, prefixes } from '../layout.ts';
import type { JournalBounds } from '../level/level-journal.ts';
import { LevelKeyValues } from '../level/level-key-values.ts';
import { requireStoppedStore } from '../level/open-level.ts';
import { withoutKnownTopics } from '../recovery/without-known-topics.ts';
import { StoreError } from '../store-error.ts';
import { type StoredAddress, StoredAddresses } from '../stored-addresses.ts';
import { readShard } from './export-store.ts';
import {
  encodeClaim,
  encodeJournalRecord,
  FIRST_SHARD,
  type StoredRecord,
  shardOfKey,
  toStoredRecord,
} from './format.ts';
import { readJournalPartition } from './journal-partition.ts';
import { ShardState } from './shard-state.ts';
import { requireFit } from './shard-writer.ts';
import { checkErrorCode, type StoreClient } from './store-client.ts';
import {
  createJournalTopic,
  createStateTopic,
  findTopics,
  requireExactPartitionCount,
  validateTopic,
} from './topics.ts';
import { shardProducer, TransactionalProducer } from './transactional-producer.ts';

export type ImportOptions = {
  readonly folder: string;
  /** The id of the cluster that the client is connected to. */
  readonly clusterId: string;
  readonly journalBounds: JournalBounds;
  /** Receives a warning for each topic that the cluster's policy changes. */
  readonly log?: Pick<Log, 'warn'>;
};

export type ImportResult = {
  readonly stateRecords: number;
  readonly journalRecords: number;
  /** The broker ports that the gateway used. The Kafka store does not keep them. */
  readonly addresses: readonly StoredAddress[];
};

type ShardContents = {
  readonly shard: number;
  readonly state: Entry[];
  readonly journal: StoredRecord[];
};

const TRANSACTION_TIMEOUT_MS = 300_000;

/**
 * Moves the store of a stopped gateway to Kafka in one transaction, verifies the result, and marks
 * the folder so that it cannot serve again. It can be repeated after an interruption at any point.
 */
export async function importStore(
  client: StoreClient,
  options: ImportOptions,
): Promise<ImportResult> {
  const { folder } = options;
  const { shardCount, names } = client;
  await requireStoppedStore(folder);
  const source = await LevelKeyValues.open({ folder, shardCount, allowsMoved: true });
  try {
    const storeId = (await checkIdentity(source, options)) ?? names.defaultStoreId;
    await requireNoInstances(client);
    const { hasState, hasJournal, brokerCount } = await findTopics(client);
    if (!hasState) await createStateTopic(client, brokerCount, options.log);
    await requireExactPartitionCount(client);
    await validateTopic(client, names.stateTopic);
    if (!hasJournal)
      await createJournalTopic(client, brokerCount, options.journalBounds, options.log);
    const header = encodeMovedHeader(shardCount, names.stateTopic);
    const wasImported = isDeepStrictEqual(await source.get(HEADER_KEY), header);
    const written = await copy(client, await readContents(source, shardCount), {
      storeId,
      wasImported,
    });
    await Promise.all(written.map((contents) => verify(client, contents)));
    await source.write([{ type: 'put', key: HEADER_KEY, value: header }], { sync: true });
    return {
      stateRecords: written.reduce((sum, { state }) => sum + state.length, 0),
      journalRecords: written.reduce((sum, { journal }) => sum + journal.length, 0),
      addresses: await new StoredAddresses(source).load(),
    };
  } finally {
    await source.close();
  }
}

/** Returns the store's id, which a store of the first release does not have. */
async function checkIdentity(
  source: KeyValues,
  { folder, clusterId }: ImportOptions,
): Promise<string | undefined> {
  const { mode, upstream = clusterId, storeId } = await readIdentityRecord(source);
  if (mode === 'standalone') {
    const text = `Cannot import the store in ${folder}: it was created in standalone mode, but store=kafka requires a gateway.`;
    throw new StoreError('wrongMode', text);
  }
  if (upstream !== clusterId) {
    const text = `Cannot import the store in ${folder}: it belongs to cluster ${upstream}, but the upstream cluster is ${clusterId}. Check --upstream.`;
    throw new StoreError('wrongCluster', text);
  }
  return storeId;
}

function requireNoInstances(client: StoreClient): Promise<void> {
  const { instanceGroup, stateTopic } = client.names;
  const acl = `Read on the group ${instanceGroup}`;
  return client.retry(`describe the group ${instanceGroup}`, async () => {
    const nodeId = await client.findCoordinator('group', instanceGroup, acl);
    const body = { groups: [instanceGroup] };
    const { groups } = await client.brokers.request(
      { nodeId, channel: 'groups' },
      'DescribeGroups',
      body,
    );
    for (const { errorCode, members } of groups) {
      checkErrorCode(errorCode, acl);
      if (members.length === 0) continue;
      const text = `Cannot import into the topic ${stateTopic}: instances are using it (${members.length} in the group ${instanceGroup}). Stop them first.`;
      throw new StoreError('locked', text);
    }
  });
}

async function readContents(source: KeyValues, shardCount: number): Promise<ShardContents[]> {
  const shards = Array.from(
    { length: shardCount },
    (_, shard): ShardContents => ({ shard, state: [], journal: [] }),
  );
  const values: Entry[] = [];
  const losses: StoredRecord[] = [];
  for await (const entries of source.scan(ALL_KEYS)) {
    for (const entry of entries) {
      const [key, value] = entry;
      const shard = shardOfKey(key, shardCount);
      if (shard !== undefined) shards[shard]?.state.push(withoutKnownTopics(entry));
      if (key[0] === prefixes.journal || key[0] === prefixes.journalBlocks) values.push(entry);
      if (key[0] !== prefixes.journalPruned) continue;
      const missing = JSON.parse(value.toString('utf8'));
      losses.push(encodeJournalRecord(key.toString('utf8', 1), { missing }));
    }
  }
  const records = values
    .sort(([a], [b]) => sequenceOf(a) - sequenceOf(b))
    // Decoded entries take several times their size in heap, so only those of one block exist at a time.
    .flatMap((block) =>
      decodeEntries(block).map(({ sequence: _, ...entry }) =>
        encodeJournalRecord(entry.groupId, { entry }),
      ),
    );
  for (const record of [...records, ...losses])
    shards[shardOf(record.key.toString('utf8'), shardCount)]?.journal.push(record);
  return shards;
}

/** Commits the contents, and returns the part of them that was written. */
async function copy(
  client: StoreClient,
  shards: readonly ShardContents[],
  { storeId, wasImported }: { readonly storeId: string; readonly wasImported: boolean },
): Promise<ShardContents[]> {
  const { stateTopic, journalTopic, importTransaction } = client.names;
  const producer = new TransactionalProducer(client, {
    transactionalId: importTransaction,
    transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
    channel: 0,
  });
  // This aborts the transaction of an interrupted import, which would block the reads below.
  await producer.initialize();
  const planned = await Promise.all(shards.map((contents) => plan(client, contents, wasImported)));
  const withClaim = (records: readonly StoredRecord[]): StoredRecord[] => {
    const state = new ShardState();
    for (const { key, value } of records) state.set(key, value);
    const details = { records: state.count, checksum: state.checksum };
    return [encodeClaim(client.shardCount, storeId, details), ...records];
  };
  const stateBytesMax = await validateTopic(client, stateTopic);
  const writes = [
    {
      topic: stateTopic,
      messageBytesMax: stateBytesMax,
      partitions: planned.map(({ state }) =>
        withClaim(state.map(([key, value]) => toStoredRecord({ type: 'put', key, value }))),
      ),
    },
    {
      topic: journalTopic,
      messageBytesMax: await validateTopic(client, journalTopic),
      partitions: planned.map(({ journal }) => journal),
    },
  ];
  for (const { topic, partitions, messageBytesMax } of writes)
    requireFit(partitions.flat(), topic, messageBytesMax);
  // A frozen instance is no longer in the group, but it could still write when it resumes.
  await Promise.all(shards.map(({ shard }) => shardProducer(client, shard).initialize()));
  // Without this marker, instances would mistake an interrupted import for an empty store. The claim
  // in the next transaction replaces it.
  const marker = encodeClaim(client.shardCount, storeId, { importing: true });
  await producer.addPartitions(stateTopic, [FIRST_SHARD]);
  await producer.send({ topic: stateTopic, partition: FIRST_SHARD }, [marker], stateBytesMax);
  await producer.commit();
  for (const { topic, partitions, messageBytesMax } of writes) {
    await producer.addPartitions(topic, [...partitions.keys()]);
    await Promise.all(
      partitions.map((records, partition) =>
        producer.send({ topic, partition }, records, messageBytesMax),
      ),
    );
  }
  await producer.commit();
  return planned;
}

/**
 * Checks that a shard is empty, or holds exactly what an earlier import wrote. A journal partition
 * that has records is left as it is, so that no entry appears twice.
 */
async function plan(
  client: StoreClient,
  contents: ShardContents,
  wasImported: boolean,
): Promise<ShardContents> {
  const { stateTopic, journalTopic } = client.names;
  const existing = await readShard(client, contents.shard);
  if (existing.length > 0 && !isDeepStrictEqual(existing, contents.state)) {
    const reason = wasImported
      ? 'the directory has already been imported, and the topic has changed since. Start the instances with store=kafka.'
      : `it already holds other state. Use a different ha.name, or delete ${stateTopic} and ${journalTopic} to discard its groups, configs and history. Save them with "headgate store export" first.`;
    const text = `Cannot import into the topic ${stateTopic}: ${reason}`;
    throw new StoreError('foreign', text);
  }
  const hasJournal = (await readJournal(client, contents.shard)).length > 0;
  return hasJournal ? { ...contents, journal: [] } : contents;
}

async function verify(
  client: StoreClient,
  { shard, state, journal }: ShardContents,
): Promise<void> {
  const stored = await readShard(client, shard).catch((error: unknown) => {
    if (!(error instanceof StoreError) || error.fault !== 'damaged') throw error;
  });
  const isIntact =
    isDeepStrictEqual(stored, state) &&
    (journal.length === 0 || isDeepStrictEqual(await readJournal(client, shard), journal));
  if (isIntact) return;
  const { stateTopic, journalTopic } = client.names;
  const text = `The import failed verification: shard ${shard} differs from the data directory, which is unchanged. Stop all instances, delete ${stateTopic} and ${journalTopic}, and import again.`;
  throw new StoreError('damaged', text);
}

async function readJournal(client: StoreClient, partition: number): Promise<StoredRecord[]> {
  const records: StoredRecord[] = [];
  await readJournalPartition(client, partition, (record) => records.push(record));
  return records;
}
