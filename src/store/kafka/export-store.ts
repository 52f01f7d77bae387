import { createHash } from 'node:crypto';
import { mapInSteps, requestSlicer } from '../../lib/time-slicer.ts';
import { encodeGatewayIdentity } from '../identity.ts';
import { entryKey, orderKey, toIndexValue } from '../journal/journal-index.ts';
import { addPruned, type Pruned, prunedKey } from '../journal/pruned-entries.ts';
import type { Entry } from '../key-values.ts';
import { ALL_KEYS, encodeHeader, HEADER_KEY, keyOf, prefixes, toJson } from '../layout.ts';
import { LevelKeyValues } from '../level/level-key-values.ts';
import { createStore } from '../recovery/create-store.ts';
import { withoutKnownTopics } from '../recovery/without-known-topics.ts';
import { StoreError } from '../store-error.ts';
import { FIRST_SHARD, requireNoImport, toLayoutValue } from './format.ts';
import { readJournalPartition } from './journal-partition.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import type { StoreClient } from './store-client.ts';
import { findTopics } from './topics.ts';

/** Copies the Kafka store to a new data directory and verifies it. Returns the number of entries. */
export async function exportStore(
  client: StoreClient,
  clusterId: string,
  folder: string,
): Promise<number> {
  const written = new EntryDigest();
  const chunks = await readAsLevelEntries(client, clusterId);
  async function* entries(): AsyncGenerator<Entry> {
    for await (const chunk of chunks) {
      const kept = chunk.map(withoutKnownTopics);
      written.add(kept);
      yield* kept;
    }
  }
  await createStore(folder, entries());
  const stored = new EntryDigest();
  const keyValues = await LevelKeyValues.open({ folder, shardCount: client.shardCount });
  try {
    for await (const chunk of keyValues.scan(ALL_KEYS)) stored.add(chunk);
  } finally {
    await keyValues.close();
  }
  if (stored.sum === written.sum) return stored.count;
  const text = `The export failed verification: the entries in ${folder} differ from those in Kafka. Delete the directory and export again.`;
  throw new StoreError('damaged', text);
}

/**
 * Reads the Kafka store as the entries of a LevelDB store, without disturbing its owners. Each shard
 * is consistent, and includes every write that was acknowledged before the call.
 *
 * @throws StoreError before it returns, if the store is missing or this build cannot use it.
 */
export async function readAsLevelEntries(
  client: StoreClient,
  clusterId: string,
): Promise<AsyncIterable<readonly Entry[]>> {
  const { hasState, hasJournal } = await findTopics(client);
  const claim = hasState && (await new ShardSnapshot(client, FIRST_SHARD).update('written'));
  if (!claim) {
    const text = `Cannot find a store in the topic ${client.names.stateTopic}. Check ha.name.`;
    throw new StoreError('foreign', text);
  }
  requireNoImport(claim, client.names);
  const identity = encodeGatewayIdentity({ upstream: clusterId, storeId: claim.storeId });
  async function* chunks(): AsyncGenerator<readonly Entry[]> {
    yield [[HEADER_KEY, encodeHeader(client.shardCount)], identity];
    for (let shard = 0; shard < client.shardCount; shard++) yield await readShard(client, shard);
    if (hasJournal) yield* readJournal(client);
  }
  return chunks();
}

/** Returns the entries of a shard in key order, as LevelDB would store them. */
export async function readShard(client: StoreClient, shard: number): Promise<Entry[]> {
  const snapshot = new ShardSnapshot(client, shard);
  await snapshot.update('written');
  return requestSlicer.run(
    mapInSteps(snapshot.entries(), ([key, value]): Entry => [key, toLayoutValue(key, value)]),
  );
}

async function* readJournal(client: StoreClient): AsyncGenerator<readonly Entry[]> {
  const totals = { bytes: 0, firstSequence: 0, nextSequence: 0 };
  for (let partition = 0; partition < client.shardCount; partition++) {
    const entries: Entry[] = [];
    const pruned = new Map<string, Pruned>();
    await readJournalPartition(client, partition, ({ key }, { entry, missing }) => {
      const groupId = key.toString('utf8');
      if (missing !== undefined) pruned.set(groupId, addPruned(missing, pruned.get(groupId)));
      if (entry === undefined) return;
      const sequence = totals.nextSequence++;
      const stored: Entry = [entryKey('entries', groupId, sequence), toJson(entry)];
      const index = toIndexValue(entry, stored);
      totals.bytes += index.bytes;
      entries.push(stored, [orderKey('entries', sequence), toJson(index)]);
    });
    for (const [groupId, count] of pruned) entries.push([prunedKey(groupId), toJson(count)]);
    yield entries;
  }
  yield [[keyOf(prefixes.journalTotals), toJson(totals)]];
}

/** A checksum of entries that does not depend on their order. */
class EntryDigest {
  count = 0;
  sum = 0n;

  add(entries: readonly Entry[]): void {
    for (const [key, value] of entries) {
      const hash = createHash('sha256').update(`${key.length}:`).update(key).update(value);
      this.sum += hash.digest().readBigUInt64BE();
    }
    this.count += entries.length;
  }
}
