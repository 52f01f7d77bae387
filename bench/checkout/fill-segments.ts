/** Builds a Kafka store whose active segments are full of records that compaction would remove. */

import type { GroupRecord } from '../../machines/state/records.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { StoreConnections } from '../../src/store/kafka/connections.ts';
import { type KafkaStore, openKafkaStore } from '../../src/store/kafka/kafka-store.ts';
import { StoreClient } from '../../src/store/kafka/store-client.ts';
import { encodeRecord } from '../../src/wire/records/group-record.ts';
import { RecordingLogger } from '../../test/support/recording-logger.ts';

/** The length fields, timestamp and offset of a record in a batch. */
const RECORD_OVERHEAD_BYTES = 10;
const TRANSACTION_BYTES = 32 * 1024;
const ignore = () => undefined;

/** Returns the records of a shard. No instance may be running. */
export function readShard(bootstrap: string, name: string, shard: number): Promise<GroupRecord[]> {
  return withStore(bootstrap, name, async ({ recordLog }) => {
    const records: GroupRecord[] = [];
    await recordLog.load(shard, (record) => records.push(record), ignore);
    return records;
  });
}

/** Rewrites the sample in every shard until it has about `bytes`, and then deletes it. */
export async function fillSegments(
  bootstrap: string,
  name: string,
  sample: readonly GroupRecord[],
  bytes: number,
): Promise<void> {
  const sampleBytes = sample
    .map((record) => encodeRecord(record))
    .reduce(
      (sum, { key, value }) => sum + key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES,
      0,
    );
  if (sampleBytes === 0) throw new Error('There are no records to fill the segments with');
  const copies = Math.ceil(TRANSACTION_BYTES / sampleBytes);
  const transaction = Array.from({ length: copies }, () => sample).flat();
  const tombstones = sample.map((record) => ({ ...record, value: null }));
  await withStore(bootstrap, name, async ({ recordLog }, shardCount) => {
    const fill = async (_: unknown, shard: number) => {
      const append = (records: readonly GroupRecord[]) =>
        recordLog.append([{ shard, timestampMs: clock.nowMs(), records }]);
      await recordLog.load(shard, ignore, ignore);
      for (let written = 0; written < bytes; written += copies * sampleBytes)
        await append(transaction);
      await append(tombstones);
    };
    await Promise.all(Array.from({ length: shardCount }, fill));
  });
}

async function withStore<T>(
  bootstrap: string,
  name: string,
  work: (store: KafkaStore, shardCount: number) => Promise<T>,
): Promise<T> {
  const flags = { store: 'kafka', 'upstream.bootstrap.servers': bootstrap };
  const { upstream, journal, shards } = resolveConfig({ flags, opensPorts: false }).config;
  if (upstream === undefined) throw new Error('The settings name no cluster');
  const log = new RecordingLogger();
  const brokers = new StoreConnections(upstream, clock, log);
  try {
    await brokers.connect();
    const client = new StoreClient({ brokers, clock, name, shardCount: shards.count });
    const store = await openKafkaStore(client, journal, log);
    return await work(store, shards.count).finally(() => store.close());
  } finally {
    brokers.close();
  }
}
