import type { Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { JournalBounds } from '../level/level-journal.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { FIRST_SHARD, isBrokerConfig, requireNoImport } from './format.ts';
import { KafkaJournal } from './kafka-journal.ts';
import { KafkaLog } from './kafka-log.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import { ShardedKeyValues } from './sharded-key-values.ts';
import type { StoreClient } from './store-client.ts';
import {
  createJournalTopic,
  createStateTopic,
  findTopics,
  requireExactPartitionCount,
  validateTopic,
  warnIfUnderReplicated,
} from './topics.ts';
import { shardProducer } from './transactional-producer.ts';

/** The state of a deployment, kept in upstream topics. See docs/kafka-store.md. */
export type KafkaStore = {
  readonly storeId: string;
  readonly recordLog: KafkaLog;
  readonly keyValues: ShardedKeyValues;
  readonly journal: KafkaJournal;
  close(): Promise<void>;
};

const BROKER_CONFIG_POLL_MS = 5_000;

/**
 * Creates the topics if necessary, and checks that this instance can use them. It writes no record
 * and fences no owner. Rejects with `StoreError`.
 */
export async function openKafkaStore(
  client: StoreClient,
  journalBounds: JournalBounds,
  log: Log,
): Promise<KafkaStore> {
  const { stateTopic, journalTopic, defaultStoreId } = client.names;
  const { hasState, hasJournal, brokerCount } = await findTopics(client);
  // The state topic is created first, so a journal topic on its own shows that state was lost.
  if (hasJournal && !hasState) {
    const text = `The topic ${stateTopic} has been deleted, but ${journalTopic} still exists. Restore the state with "headgate store import", or delete ${journalTopic} to start without any groups.`;
    throw new StoreError('damaged', text);
  }
  if (!hasJournal) log.info({ stateTopic, journalTopic }, 'Creating the topics of the Kafka store');
  if (!hasState) await createStateTopic(client, brokerCount);
  await validateTopic(client, stateTopic);
  const brokerConfigs = new ShardSnapshot(client, FIRST_SHARD, isBrokerConfig);
  const claim = await brokerConfigs.update('stable');
  if (claim === undefined) await requireExactPartitionCount(client);
  else requireNoImport(claim, client.names);
  await warnIfUnderReplicated(client, brokerCount, log);
  if (!hasJournal) await createJournalTopic(client, brokerCount, journalBounds);
  const messageBytesMax = await validateTopic(client, journalTopic);
  await shardProducer(client, FIRST_SHARD).checkAccess();

  const storeId = claim?.storeId ?? defaultStoreId;
  const keyValues = new ShardedKeyValues(client.shardCount);
  const recordLog = new KafkaLog(client, storeId, keyValues);
  const journal = new KafkaJournal({
    client,
    log,
    bytesMax: journalBounds.bytesMax,
    messageBytesMax,
  });
  const stopFollowing = followBrokerConfigs(client, brokerConfigs, keyValues, log);
  return {
    storeId,
    recordLog,
    keyValues,
    journal,
    async close() {
      stopFollowing();
      await recordLog.close();
      await journal.close();
      await keyValues.close();
      client.close();
    },
  };
}

/**
 * Applies the broker configs that other instances write, until the returned function is called. The
 * poll also reveals a deleted state topic while no shard is writing.
 */
function followBrokerConfigs(
  { clock }: StoreClient,
  snapshot: ShardSnapshot,
  keyValues: ShardedKeyValues,
  log: Log,
): () => void {
  const warnings = rateLimitedWarnings(log, clock);
  const stopped = new AbortController();
  const apply = (): void => {
    // The owner's configs are current, whereas the snapshot may lack its latest write.
    if (!keyValues.isAttached(FIRST_SHARD))
      keyValues.overrides.replace('broker', snapshot.entries());
  };
  const poll = async (): Promise<void> => {
    try {
      await snapshot.update('stable', stopped.signal);
      apply();
    } catch (error) {
      if (stopped.signal.aborted) return;
      warnings.warn({ reason: singleLineMessage(error) }, 'Cannot read the state topic');
    }
    if (!stopped.signal.aborted)
      cancelTimer = clock.after(BROKER_CONFIG_POLL_MS, () => void poll());
  };
  apply();
  let cancelTimer = clock.after(BROKER_CONFIG_POLL_MS, () => void poll());
  return () => {
    stopped.abort();
    cancelTimer();
  };
}
