import { readdir, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { Gauge, type Registry } from 'prom-client';
import { systemClock } from '../lib/clock.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { StoreHealth } from '../store/kafka/kafka-store.ts';
import { TOPIC_PROBLEMS } from '../store/kafka/topic-monitor.ts';
import { addGauge } from './gauges.ts';

export type StoreSource = {
  /** Undefined if the store is in memory. */
  readonly folder: string | undefined;
  readonly journal: { readonly bytes: number };
  /** Present with `store=kafka`. */
  readonly health?: StoreHealth | undefined;
};

type DiskUsage = { readonly usedBytes: number; readonly availableBytes: number };

const DISK_TIMEOUT_MS = 2_000;

/**
 * Registers gauges for the journal size, the store size and the free disk space. If the disk fails
 * or hangs, a scrape omits the last two and still succeeds.
 */
export function addStoreMetrics(
  registry: Registry,
  { folder, journal, health }: StoreSource,
): void {
  if (health !== undefined) addHealthMetrics(registry, health);
  addGauge(
    registry,
    { name: 'headgate_journal_size_bytes', help: 'Uncompressed size of the journal' },
    () => journal.bytes,
  );
  if (folder === undefined) return;

  // Scrapes share one measurement, so that a hung disk occupies only one file system thread.
  let pending: Promise<DiskUsage | undefined> | undefined;
  const usage = () => {
    pending ??= withTimeout(
      systemClock,
      DISK_TIMEOUT_MS,
      measureDisk(folder)
        .catch(() => undefined)
        .finally(() => {
          pending = undefined;
        }),
    );
    return pending;
  };
  addGauge(
    registry,
    { name: 'headgate_store_size_bytes', help: "Size of the store's files" },
    async () => (await usage())?.usedBytes,
  );
  addGauge(
    registry,
    { name: 'headgate_store_available_bytes', help: "Free space on the store's file system" },
    async () => (await usage())?.availableBytes,
  );
}

function addHealthMetrics(registry: Registry, health: StoreHealth): void {
  new Gauge({
    name: 'headgate_store_topic_problem',
    help: '1 while a topic of the Kafka store has this problem',
    labelNames: ['topic', 'problem'],
    registers: [registry],
    collect() {
      for (const { topic, problems } of health.topics) {
        for (const problem of TOPIC_PROBLEMS)
          this.set({ topic, problem }, Number(problems.includes(problem)));
      }
    },
  });
  new Gauge({
    name: 'headgate_store_shard_damaged',
    help: '1 for a shard that this instance cannot load because it has lost records',
    labelNames: ['shard'],
    registers: [registry],
    collect() {
      this.reset();
      for (const shard of health.damagedShards()) this.set({ shard }, 1);
    },
  });
}

async function measureDisk(folder: string): Promise<DiskUsage> {
  let usedBytes = 0;
  for (const name of await readdir(folder)) {
    // A compaction may have deleted the file since it was listed.
    const file = await stat(join(folder, name)).catch(() => undefined);
    if (file?.isFile()) usedBytes += file.size;
  }
  const { bavail, bsize } = await statfs(folder);
  return { usedBytes, availableBytes: bavail * bsize };
}
