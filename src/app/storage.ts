import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { JournalPort, Log, RecordLog } from '../../actors/ports.ts';
import type { Config, UpstreamConfig } from '../config/config.ts';
import { sleep, systemClock } from '../lib/clock.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { ConfigOverrides } from '../store/config-overrides.ts';
import { type Identity, loadIdentity, loadStoreId, readIdentityRecord } from '../store/identity.ts';
import type { JournalReader } from '../store/journal/journal-reader.ts';
import { StoreConnections } from '../store/kafka/connections.ts';
import { readAsLevelEntries } from '../store/kafka/export-store.ts';
import { openKafkaStore, type StoreHealth } from '../store/kafka/kafka-store.ts';
import type { SharedLog } from '../store/kafka/shared-log.ts';
import { StoreClient } from '../store/kafka/store-client.ts';
import type { KeyValues } from '../store/key-values.ts';
import { inspectStore } from '../store/level/inspect-store.ts';
import { LevelJournal } from '../store/level/level-journal.ts';
import { LevelKeyValues } from '../store/level/level-key-values.ts';
import { defaultLevelLogBounds, LevelLog } from '../store/level/level-log.ts';
import { MemoryKeyValues } from '../store/memory-key-values.ts';
import { streamBackup } from '../store/recovery/backup.ts';
import { encodeBackup } from '../store/recovery/backup-format.ts';
import { StoreError } from '../store/store-error.ts';
import { StoredAddresses } from '../store/stored-addresses.ts';
import { StoredCluster } from '../store/stored-cluster.ts';

/** The pause between the synced writes of a busy local store. */
const LINGER_MS = 5;
/** A backup must report an unavailable partition before the admin request times out. */
const BACKUP_RETRY_MS = 8_000;
/** A journal that is being pruned, or whose writes stall, must not make a backup time out. */
const BACKUP_FLUSH_MS = 2_000;

/** All persistent state. */
export type Storage = {
  readonly keyValues: KeyValues;
  readonly recordLog: RecordLog;
  /** The record log if other instances share it, which is the case with `store=kafka`. */
  readonly sharedLog?: SharedLog;
  readonly health?: StoreHealth;
  readonly journal: JournalPort & JournalReader & { readonly bytes: number };
  readonly overrides: ConfigOverrides;
  readonly identity: Identity;
  readonly storeId: string;
  readonly addresses: StoredAddresses;
  /** Streams a consistent backup. Undefined if the store is in memory. */
  readonly backup: (() => AsyncIterable<Buffer>) | undefined;
  readonly cluster: StoredCluster;
  close(): Promise<void>;
};

/** Opens the configured store. Rejects with `StoreError`. */
export async function openStorage(
  config: Config,
  log: Log,
  signal?: AbortSignal,
): Promise<Storage> {
  return config.store.kind === 'kafka' && config.upstream !== undefined
    ? openKafkaStorage(config, config.upstream, log, signal)
    : openLocalStorage(config, log);
}

/** Rejects if {@link openStorage} would reject the data directory. Writes and locks nothing. */
export async function inspectStorage(config: Config, log: Log): Promise<void> {
  const { kind, dataDir: folder } = config.store;
  if (kind === 'kafka') warnAboutLocalStore(folder, log);
  if (kind !== 'level') return;
  await loadLocalIdentity(await inspectStore({ folder, shardCount: config.shards.count }), config);
}

/** Waits for the cluster, and never opens or creates the data directory. */
async function openKafkaStorage(
  config: Config,
  upstream: UpstreamConfig,
  log: Log,
  signal: AbortSignal | undefined,
): Promise<Storage> {
  warnAboutLocalStore(config.store.dataDir, log);
  const brokers = new StoreConnections(upstream, systemClock, log);
  const options = {
    brokers,
    clock: systemClock,
    name: config.store.name,
    shardCount: config.shards.count,
  };
  const client = new StoreClient(options);
  const disconnect = (): void => {
    client.close();
    brokers.close();
  };
  signal?.addEventListener('abort', disconnect);
  try {
    const clusterId = await brokers.connect(signal);
    const store = await openKafkaStore(client, config.journal, log, () =>
      refuseUnimportedStore(config.store.dataDir, clusterId),
    );
    const { keyValues } = store;
    return {
      ...store,
      sharedLog: store.recordLog,
      overrides: keyValues.overrides,
      identity: { clusterId, nodeId: config.identity.nodeId, mode: 'gateway' },
      addresses: new StoredAddresses(keyValues),
      cluster: new StoredCluster(keyValues, client.names.stateTopic),
      async *backup() {
        const reader = new StoreClient({ ...options, retryTimeoutMsMax: BACKUP_RETRY_MS });
        // The journal is read only when the backup reaches it, so the two waits need not add up.
        const [entries] = await Promise.all([
          readAsLevelEntries(reader, clusterId),
          store.journal.flush(),
        ]);
        yield* encodeBackup(entries);
      },
      close: () => store.close().finally(disconnect),
    };
  } catch (cause) {
    disconnect();
    signal?.throwIfAborted();
    throw cause;
  } finally {
    signal?.removeEventListener('abort', disconnect);
  }
}

/**
 * Rejects if the data directory holds a gateway's store of this cluster. A new Kafka store would lack
 * its groups and configs, and no import is possible once that store has state of its own.
 */
async function refuseUnimportedStore(folder: string, clusterId: string): Promise<void> {
  // The inspection fails for a store that has been imported, and an unreadable one is no evidence.
  const identity = await inspectStore({ folder })
    .then(readIdentityRecord)
    .catch(() => undefined);
  if (identity?.upstream !== clusterId) return;
  throw new StoreError(
    'misconfigured',
    `Cannot start a new store with store=kafka: ${folder} holds this cluster's groups and their configs, which it would lack. Move them with "headgate store import". To start without them, set another data.dir.`,
  );
}

/** An operator who sets `store=kafka` without an import would otherwise miss the lost configs. */
function warnAboutLocalStore(dataDir: string, log: Log): void {
  // Every LevelDB database has this file.
  if (!existsSync(join(dataDir, 'CURRENT'))) return;
  log.warn(
    { dataDir },
    'The data directory holds a store that store=kafka does not read. Move its contents with "headgate store import". Remove it only after that import has succeeded, because it holds the only copy of its groups and their configs.',
  );
}

async function openLocalStorage(config: Config, log: Log): Promise<Storage> {
  const keyValues =
    config.store.kind === 'memory'
      ? new MemoryKeyValues()
      : await LevelKeyValues.open({
          folder: config.store.dataDir,
          shardCount: config.shards.count,
          clock: systemClock,
          log,
        });
  try {
    const identity = await loadLocalIdentity(keyValues, config);
    const recordLog = new LevelLog(keyValues, systemClock, defaultLevelLogBounds, () =>
      sleep(systemClock, LINGER_MS),
    );
    const bounds = config.journal;
    const journal = await LevelJournal.open({ keyValues, clock: systemClock, log, bounds });
    async function* backup(): AsyncGenerator<Buffer> {
      await withTimeout(systemClock, BACKUP_FLUSH_MS, journal.flush());
      yield* streamBackup(keyValues, config.store.dataDir);
    }
    return {
      keyValues,
      recordLog,
      journal,
      overrides: await ConfigOverrides.open(keyValues),
      identity,
      storeId: await loadStoreId(keyValues, randomBytes),
      addresses: new StoredAddresses(keyValues),
      backup: config.store.kind === 'memory' ? undefined : backup,
      cluster: new StoredCluster(keyValues, config.store.dataDir),
      async close() {
        await journal.close();
        await recordLog.close();
        await keyValues.close();
      },
    };
  } catch (cause) {
    await keyValues.close();
    throw cause;
  }
}

function loadLocalIdentity(keyValues: KeyValues, config: Config): Promise<Identity> {
  return loadIdentity(keyValues, {
    random: randomBytes,
    mode: config.upstream === undefined ? 'standalone' : 'gateway',
    dataDir: config.store.dataDir,
    ...config.identity,
  });
}
