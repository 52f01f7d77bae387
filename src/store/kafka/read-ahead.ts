import { unlessAborted } from '../../lib/unless-aborted.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import type { StoreClient } from './store-client.ts';

type Kept = {
  readonly snapshot: ShardSnapshot;
  readonly cancelExpiry: () => void;
};

const KEEP_MS = 60_000;
const BYTES_MAX = 256 * 1024 * 1024;

/** Keeps the snapshots of shards that this instance is about to acquire. */
export class ReadAhead {
  readonly #client: StoreClient;
  readonly #kept = new Map<number, Kept>();

  constructor(client: StoreClient) {
    this.#client = client;
  }

  /** A snapshot is not kept while it is read, so a load never shares it with a running read. */
  async read(shard: number, signal: AbortSignal): Promise<void> {
    const snapshot = this.take(shard) ?? new ShardSnapshot(this.#client, shard);
    await unlessAborted(snapshot.update('stable', signal), signal);
    this.take(shard);
    const bytes = [...this.#kept.values()].reduce(
      (sum, kept) => sum + kept.snapshot.state.bytes,
      0,
    );
    if (bytes + snapshot.state.bytes > BYTES_MAX) return;
    const cancelExpiry = this.#client.clock.after(KEEP_MS, () => this.take(shard));
    this.#kept.set(shard, { snapshot, cancelExpiry });
  }

  take(shard: number): ShardSnapshot | undefined {
    const kept = this.#kept.get(shard);
    this.#kept.delete(shard);
    kept?.cancelExpiry();
    return kept?.snapshot;
  }

  clear(): void {
    for (const shard of [...this.#kept.keys()]) this.take(shard);
  }
}
