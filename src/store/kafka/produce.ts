import type { TopicPartition } from '../../upstream/client.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeRecordBatches } from '../../wire/record-batch.ts';
import type { StoredRecord } from './format.ts';
import { checkErrorCode, type StoreClient, topicAcl, transactionAcl } from './store-client.ts';

const BATCH_HEADER_BYTES = 61;
/** An upper bound on a record's lengths, attributes, deltas and header count. */
const RECORD_OVERHEAD_BYTES = 23;
/** A batch is encoded without yielding, so it stays small even if the topic allows more. */
const BATCH_BYTES_MAX = 512 * 1024;
const ALL_REPLICAS = -1;
const REPLICATION_TIMEOUT_MS = 5_000;

/** The number of connections to each broker over which the shards spread one kind of request. */
export const CHANNEL_COUNT = 4;

/** Identifies a batch within a transaction. */
export type BatchIdentity = {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
};

export function recordBytes({ key, value }: StoredRecord): number {
  return key.length + (value?.length ?? 0);
}

/** Returns the limit on {@link recordBytes} in a topic with the given `max.message.bytes`. */
export function recordBytesMax(messageBytesMax: number): number {
  return messageBytesMax - BATCH_HEADER_BYTES - RECORD_OVERHEAD_BYTES;
}

export function* splitIntoBatches<R extends StoredRecord>(
  records: readonly R[],
  messageBytesMax: number,
): Generator<readonly R[]> {
  const bytesMax = Math.min(messageBytesMax, BATCH_BYTES_MAX) - BATCH_HEADER_BYTES;
  let batch: R[] = [];
  let bytes = 0;
  for (const record of records) {
    const size = recordBytes(record) + RECORD_OVERHEAD_BYTES;
    if (batch.length > 0 && bytes + size > bytesMax) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(record);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

/** Makes one attempt to write a batch, and returns the offset of its first record. */
export function produce(
  client: StoreClient,
  { topic, partition }: TopicPartition,
  batch: readonly StoredRecord[],
  identity?: BatchIdentity,
): Promise<bigint> {
  const timestamp = BigInt(Math.floor(client.clock.nowMs()));
  const records = encodeRecordBatches([
    {
      ...identity,
      transactional: identity !== undefined,
      records: batch.map(({ key, value }, index) => ({
        offset: BigInt(index),
        timestamp,
        key,
        value,
        headers: [],
      })),
    },
  ]);
  const channel = identity === undefined ? 'produce' : `produce ${partition % CHANNEL_COUNT}`;
  return client.withLeader({ topic, partition }, async (nodeId) => {
    const { responses } = await client.brokers.request({ nodeId, channel }, 'Produce', {
      transactionalId: identity?.transactionalId ?? null,
      acks: ALL_REPLICAS,
      timeoutMs: REPLICATION_TIMEOUT_MS,
      topicData: [{ name: topic, partitionData: [{ index: partition, records }] }],
    });
    const result = responses[0]?.partitionResponses[0];
    if (result === undefined) throw new Error('the Produce response omits the partition');
    const acl =
      result.errorCode === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        ? transactionAcl(client.names)
        : topicAcl(topic);
    checkErrorCode(result.errorCode, acl, result.errorMessage);
    return result.baseOffset;
  });
}
