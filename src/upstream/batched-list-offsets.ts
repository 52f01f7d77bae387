import type { Clock } from '../../actors/ports.ts';
import type { TopicPartition } from './client.ts';
import { listOffsets } from './list-offsets.ts';

/** How long a batch waits for further calls before it is sent. */
const LINGER_MS = 20;
/** A batch with this many partitions takes no further call, so that no response holds up the event loop. */
const PARTITIONS_MAX = 2_000;

type Batch = {
  readonly partitions: TopicPartition[];
  readonly result: ReturnType<typeof listOffsets>;
};

/**
 * Returns a `listOffsets` that combines calls made within `LINGER_MS` into one batch. A partition's
 * error affects only that partition, but a slow leader can make every call of the batch miss its
 * deadline. All calls must pass the same client.
 */
export function batchedListOffsets(clock: Pick<Clock, 'after'>): typeof listOffsets {
  const batches = new Map<string, Batch>();
  return (upstream, wanted, timestamp, isolationLevel) => {
    const key = `${timestamp} ${isolationLevel}`;
    let batch = batches.get(key);
    if (batch === undefined || batch.partitions.length >= PARTITIONS_MAX) {
      const partitions: TopicPartition[] = [];
      const result = new Promise<void>((resolve) => clock.after(LINGER_MS, resolve)).then(() => {
        if (batches.get(key)?.partitions === partitions) batches.delete(key);
        return listOffsets(upstream, partitions, timestamp, isolationLevel);
      });
      batch = { partitions, result };
      batches.set(key, batch);
    }
    for (const partition of wanted) batch.partitions.push(partition);
    return batch.result;
  };
}
