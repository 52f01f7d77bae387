import { randomBytes } from 'node:crypto';
import type { JournalPort, Log, RecordLog } from '../../actors/ports.ts';
import type { Config } from '../config/config.ts';
import { systemClock } from '../lib/clock.ts';
import { ConfigOverrides } from '../store/config-overrides.ts';
import { type Identity, loadIdentity, loadStoreId } from '../store/identity.ts';
import type { SharedLog } from '../store/kafka/shared-log.ts';
import type { KeyValues } from '../store/key-values.ts';
import { type JournalReader, LevelJournal } from '../store/level/level-journal.ts';
import { LevelKeyValues } from '../store/level/level-key-values.ts';
import { LevelLog } from '../store/level/level-log.ts';
import { MemoryKeyValues } from '../store/memory-key-values.ts';
import { streamBackup } from '../store/recovery/backup.ts';
import { StoredAddresses } from '../store/stored-addresses.ts';
import { StoredCluster } from '../store/stored-cluster.ts';

/** All persistent state, backed by one key-value store. */
export type Storage = {
  readonly keyValues: KeyValues;
  readonly recordLog: RecordLog;
  /** The record log if other instances share it, which is the case with `store=kafka`. */
  readonly sharedLog?: SharedLog;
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
  _signal?: AbortSignal,
): Promise<Storage> {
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
    const identity = await loadIdentity(keyValues, {
      random: randomBytes,
      mode: config.upstream === undefined ? 'standalone' : 'gateway',
      dataDir: config.store.dataDir,
      ...config.identity,
    });
    const recordLog = new LevelLog(keyValues, systemClock);
    const bounds = config.journal;
    const journal = await LevelJournal.open({ keyValues, clock: systemClock, log, bounds });
    return {
      keyValues,
      recordLog,
      journal,
      overrides: await ConfigOverrides.open(keyValues),
      identity,
      storeId: await loadStoreId(keyValues, randomBytes),
      addresses: new StoredAddresses(keyValues),
      backup:
        config.store.kind === 'memory'
          ? undefined
          : () => streamBackup(keyValues, config.store.dataDir),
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
