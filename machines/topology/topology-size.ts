import { ApiError } from '../model/errors.ts';
import type { TopicInfo, Topology } from '../model/topology.ts';

/** Kafka's default `message.max.bytes`. Records must fit in a Kafka topic with default settings. */
export const RECORD_BYTES_MAX = 1_048_588;

/**
 * This limit is far above the size of real applications. It bounds the steps whose cost grows
 * faster than the number of subtopologies.
 */
export const SUBTOPOLOGIES_MAX = 2_000;

/** The estimated size of the length prefix or tagged fields of a string, list or struct. */
const OVERHEAD_BYTES = 3;
/** An int32 partition count and an int16 replication factor. */
const TOPIC_NUMERIC_FIELDS_BYTES = 6;
const INDEX_BYTES = 2;
/** Room for the key, whose group id can have 32,767 bytes, and for the headers of the batch. */
const RECORD_RESERVE_BYTES = 65_536;

/**
 * Rejects a topology that has too many subtopologies or would not fit in a record. Call this before
 * other topology checks, to bound their cost.
 *
 * @throws ApiError STREAMS_INVALID_TOPOLOGY.
 */
export function validateTopologySize(topology: Topology): void {
  const { length } = topology.subtopologies;
  if (length > SUBTOPOLOGIES_MAX) {
    throw new ApiError(
      'STREAMS_INVALID_TOPOLOGY',
      `Cannot use topology: it has ${length} subtopologies, but the limit is ${SUBTOPOLOGIES_MAX}`,
    );
  }
  const bytes = topologyBytes(topology);
  if (bytes <= RECORD_BYTES_MAX) return;
  throw new ApiError(
    'STREAMS_INVALID_TOPOLOGY',
    `Cannot use topology: its record has about ${bytes} bytes, but the limit is ${RECORD_BYTES_MAX}`,
  );
}

/** Whether one record has room for all the topologies. */
export function fitsInRecord(topologies: readonly Topology[]): boolean {
  const bytes = topologies.reduce((sum, topology) => sum + topologyBytes(topology), 0);
  return bytes <= RECORD_BYTES_MAX - RECORD_RESERVE_BYTES;
}

/**
 * Estimates the size of the topology record, counting one byte per UTF-16 code unit. The multiples
 * of {@link OVERHEAD_BYTES} approximate the number of lists and tagged field sections in a struct.
 */
function topologyBytes(topology: Topology): number {
  let bytes = 0;
  for (const subtopology of topology.subtopologies) {
    const names = [
      ...subtopology.sourceTopics,
      ...subtopology.sourceTopicRegex,
      ...subtopology.repartitionSinkTopics,
    ];
    for (const name of names) bytes += stringBytes(name);
    const infos = [...subtopology.stateChangelogTopics, ...subtopology.repartitionSourceTopics];
    for (const info of infos) bytes += infoBytes(info);
    for (const group of subtopology.copartitionGroups) {
      const { sourceTopics, sourceTopicRegex, repartitionSourceTopics } = group;
      const indexes =
        sourceTopics.length + sourceTopicRegex.length + repartitionSourceTopics.length;
      bytes += 4 * OVERHEAD_BYTES + INDEX_BYTES * indexes;
    }
    bytes += stringBytes(subtopology.subtopologyId) + 6 * OVERHEAD_BYTES;
  }
  return bytes;
}

function infoBytes({ name, topicConfigs }: TopicInfo): number {
  return topicConfigs.reduce(
    (sum, { key, value }) => sum + stringBytes(key) + stringBytes(value) + OVERHEAD_BYTES,
    stringBytes(name) + TOPIC_NUMERIC_FIELDS_BYTES + 2 * OVERHEAD_BYTES,
  );
}

function stringBytes(text: string): number {
  return text.length + OVERHEAD_BYTES;
}
