import type { Log } from '../../../actors/ports.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { JournalBounds } from '../level/level-journal.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { BROKER_CONFIG_KEY_PREFIX, FIRST_SHARD } from './format.ts';
import { identifyStore } from './identify-store.ts';
import { KafkaJournal } from './kafka-journal.ts';
import { KafkaLog } from './kafka-log.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import { ShardedKeyValues } from './sharded-key-values.ts';
import type { StoreClient } from './store-client.ts';
import { TopicMonitor } from './topic-monitor.ts';
import {
  checkAccess,
  createJournalTopic,
  createStateTopic,
  findTopics,
  requireExactPartitionCount,
  validateTopic,
} from './topics.ts';
import { shardProducer } from './transactional-producer.ts';

/** The state of a deployment, kept in upstream topics. See docs/reference/gateway.md#the-kafka-store. */
export type KafkaStore = {
  readonly storeId: string;
  readonly recordLog: KafkaLog;
  readonly keyValues: ShardedKeyValues;
  readonly journal: KafkaJournal;
  readonly health: StoreHealth;
  close(): Promise<void>;
};

/** What an operator must act on. */
export type StoreHealth = {
  readonly topics: readonly Pick<TopicMonitor, 'topic' | 'problems'>[];
  damagedShards(): readonly number[];
};

const BROKER_CONFIG_POLL_MS = 5_000;

/**
 * Creates the topics if necessary, and checks that this instance can use them. It writes no record
 * and fences no owner. Rejects with `StoreError`.
 *
 * Only a new store is refused for its topics' configs. For one that is in use, a refusal would add
 * an outage to the risk, so it gets warnings.
 *
 * @param checkNewStore Runs only if no instance has used the store yet. Its rejection ends the start.
 */
export async function openKafkaStore(
  client: StoreClient,
  journalBounds: JournalBounds,
  log: Log,
  checkNewStore?: () => Promise<void>,
): Promise<KafkaStore> {
  const { stateTopic, journalTopic, defaultStoreId } = client.names;
  const { hasState, hasJournal, brokerCount } = await findTopics(client);
  // The state topic is created first, so a journal topic on its own shows that state was lost.
  if (hasJournal && !hasState) {
    const text = `The topic ${stateTopic} has been deleted, but ${journalTopic} still exists. Restore the state with "headgate store import", or delete ${journalTopic} to start without any groups, configs or history.`;
    throw new StoreError('damaged', text);
  }
  if (!hasJournal) log.info({ stateTopic, journalTopic }, 'Creating the topics of the Kafka store');
  if (!hasState) await createStateTopic(client, brokerCount, log);
  checkAccess(client, stateTopic, await client.requireTopic(stateTopic));
  const firstShard = new ShardSnapshot(client, FIRST_SHARD);
  const { claim, failure } = await identifyStore(client, firstShard);
  const isNew = claim === undefined && failure === undefined;
  if (isNew) await checkNewStore?.();
  if (claim === undefined) await requireExactPartitionCount(client);
  if (isNew) await validateTopic(client, stateTopic);
  if (!hasJournal) {
    await createJournalTopic(client, brokerCount, journalBounds, log).catch((error: unknown) => {
      if (isNew) throw error;
      log.warn({ reason: singleLineMessage(error) }, 'Starting without the journal topic');
    });
  }
  if (isNew) await validateTopic(client, journalTopic);
  await shardProducer(client, FIRST_SHARD)
    .checkAccess()
    .catch((error: unknown) => {
      // The other shards may have other transaction coordinators.
      if (isNew || !(error instanceof StoreError) || error.fault !== 'failed') throw error;
    });
  if (failure !== undefined)
    log.warn({ reason: failure.message }, 'Starting without the dynamic broker configs');

  const stateMonitor = new TopicMonitor(client, stateTopic, log);
  const journalMonitor = new TopicMonitor(client, journalTopic, log);
  const topics = [stateMonitor, journalMonitor];
  await Promise.all(topics.map((monitor) => monitor.start(brokerCount)));
  const storeId = claim?.storeId ?? defaultStoreId;
  const keyValues = new ShardedKeyValues(client.shardCount);
  const recordLog = new KafkaLog(client, storeId, keyValues, log, stateMonitor);
  const journal = new KafkaJournal({
    client,
    log,
    bytesMax: journalBounds.bytesMax,
    topic: journalMonitor,
  });
  if (failure === undefined) applyBrokerConfigs(firstShard, keyValues);
  const stopFollowing = followBrokerConfigs(client, firstShard, keyValues, log);
  return {
    storeId,
    recordLog,
    keyValues,
    journal,
    health: { topics, damagedShards: () => recordLog.damagedShards() },
    async close() {
      for (const monitor of topics) monitor.stop();
      stopFollowing();
      await recordLog.close();
      await journal.close();
      await keyValues.close();
      client.close();
    },
  };
}

function applyBrokerConfigs(snapshot: ShardSnapshot, keyValues: ShardedKeyValues): void {
  // The owner's configs are current, whereas the snapshot may lack its latest write.
  if (keyValues.isAttached(FIRST_SHARD)) return;
  keyValues.overrides.replace('broker', snapshot.entries(BROKER_CONFIG_KEY_PREFIX));
}

/** Applies the broker configs that other instances write, until the returned function is called. */
function followBrokerConfigs(
  { clock }: StoreClient,
  snapshot: ShardSnapshot,
  keyValues: ShardedKeyValues,
  log: Log,
): () => void {
  const warnings = rateLimitedWarnings(log, clock);
  const stopped = new AbortController();
  const poll = async (): Promise<void> => {
    try {
      await snapshot.update('stable', stopped.signal);
      applyBrokerConfigs(snapshot, keyValues);
    } catch (error) {
      if (stopped.signal.aborted) return;
      warnings.warn({ reason: singleLineMessage(error) }, 'Cannot read the state topic');
    }
    if (!stopped.signal.aborted)
      cancelTimer = clock.after(BROKER_CONFIG_POLL_MS, () => void poll());
  };
  let cancelTimer = clock.after(BROKER_CONFIG_POLL_MS, () => void poll());
  return () => {
    stopped.abort();
    cancelTimer();
  };
}
