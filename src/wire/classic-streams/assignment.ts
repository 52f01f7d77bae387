/**
 * The codec for the SyncGroup assignment of a classic Streams client (Kafka's AssignmentInfo).
 *
 * Kafka writes the text in this format as Java's modified UTF-8. Valid topic and host names are
 * ASCII, for which that encoding equals an ordinary protocol string.
 */

import type {
  ClassicAssignment,
  ClassicTask,
  HostPartitions,
} from '../../../machines/model/classic-metadata.ts';
import type { Reader } from '../reader.ts';
import type { Writer } from '../writer.ts';
import { decodeConsumerAssignment, encodeConsumerAssignment } from './consumer-protocol.ts';
import {
  NAMED_TOPOLOGY_SINCE,
  NAMED_TOPOLOGY_TEXT,
  openUserData,
  readList,
  startUserData,
  writeList,
} from './user-data.ts';

type HostMaps = Pick<ClassicAssignment, 'activeByHost' | 'standbyByHost'>;

/** @throws WireError if the bytes are malformed, or use an unsupported version or feature. */
export function decodeAssignment(encoded: Buffer): ClassicAssignment {
  const { userData, ...consumer } = decodeConsumerAssignment(encoded);
  const { version, reader } = openUserData(userData);
  return {
    ...consumer,
    version,
    commonlySupportedVersion: reader.i32(),
    activeTasks: readList(reader, () => readTask(reader, version)),
    standbyTasks: readList(reader, () => ({
      ...readTask(reader, version),
      partitions: readList(reader, () => ({ topic: reader.str(), partition: reader.i32() })),
    })),
    ...readHostMaps(reader),
    errorCode: reader.i32(),
    nextRebalanceMs: reader.i64(),
  };
}

export function encodeAssignment(assignment: ClassicAssignment): Buffer {
  const { version } = assignment;
  const writer = startUserData(version);
  writer.i32(assignment.commonlySupportedVersion);
  writeList(writer, assignment.activeTasks, (task) => writeTask(writer, task, version));
  writeList(writer, assignment.standbyTasks, (task) => {
    writeTask(writer, task, version);
    writeList(writer, task.partitions, ({ topic, partition }) => {
      writer.str(topic);
      writer.i32(partition);
    });
  });
  writeHostMaps(writer, assignment);
  writer.i32(assignment.errorCode);
  writer.i64(assignment.nextRebalanceMs);
  return encodeConsumerAssignment({ ...assignment, userData: writer.finish() });
}

function readTask(reader: Reader, version: number): ClassicTask {
  const task = { subtopologyId: String(reader.i32()), partition: reader.i32() };
  const nameLength = version >= NAMED_TOPOLOGY_SINCE ? reader.i32() : 0;
  if (nameLength !== 0) throw reader.error(NAMED_TOPOLOGY_TEXT);
  return task;
}

function writeTask(writer: Writer, task: ClassicTask, version: number): void {
  writer.i32(Number(task.subtopologyId));
  writer.i32(task.partition);
  if (version >= NAMED_TOPOLOGY_SINCE) writer.i32(0);
}

/** Both maps refer to topics by their index in a dictionary that precedes them. */
function readHostMaps(reader: Reader): HostMaps {
  const topics = new Map(readList(reader, () => [reader.i32(), reader.str()] as const));
  const readPartition = () => {
    const index = reader.i32();
    const topic = topics.get(index);
    if (topic === undefined) throw reader.error(`Topic index ${index} is not in the dictionary`);
    return { topic, partition: reader.i32() };
  };
  const readHost = (): HostPartitions => ({
    host: reader.str(),
    port: reader.i32(),
    partitions: readList(reader, readPartition),
  });
  return { activeByHost: readList(reader, readHost), standbyByHost: readList(reader, readHost) };
}

function writeHostMaps(writer: Writer, { activeByHost, standbyByHost }: HostMaps): void {
  const indexes = new Map<string, number>();
  for (const { partitions } of [...activeByHost, ...standbyByHost]) {
    for (const { topic } of partitions) if (!indexes.has(topic)) indexes.set(topic, indexes.size);
  }
  writeList(writer, [...indexes], ([topic, index]) => {
    writer.i32(index);
    writer.str(topic);
  });
  const writeHost = ({ host, port, partitions }: HostPartitions) => {
    writer.str(host);
    writer.i32(port);
    writeList(writer, partitions, ({ topic, partition }) => {
      writer.i32(indexes.get(topic) as number);
      writer.i32(partition);
    });
  };
  writeList(writer, activeByHost, writeHost);
  writeList(writer, standbyByHost, writeHost);
}
