import { PARTITIONS_PER_REQUEST } from './broker-offsets.ts';
import type { Offset, OffsetSource } from './ports.ts';

/** An urgent topic gets its turn this many times as often as the others. */
const URGENT_WEIGHT = 100;

/** A group's claim to have the log starts of one of its inputs read. */
export type StartRequest = {
  readonly topic: string;
  readonly partitionCount: number;
  /** Whether a task is behind in the topic, or may just have skipped records. */
  isUrgent: boolean;
  readAtMs: number;
};

/** The start of each partition, by topic. */
export type LogStarts = ReadonlyMap<string, Promise<readonly Offset[]>>;

/**
 * Reads log starts for a whole round, with one request to each broker. If the topics do not fit into
 * that (`PARTITIONS_PER_REQUEST`), they take turns, and those of slow tasks come first.
 */
export function readLogStarts(
  source: OffsetSource,
  requests: readonly StartRequest[],
  nowMs: number,
): LogStarts {
  const priority = ({ readAtMs, isUrgent }: StartRequest): number =>
    (nowMs - readAtMs) * (isUrgent ? URGENT_WEIGHT : 1);
  const starts = new Map<string, Promise<readonly Offset[]>>();
  let room = PARTITIONS_PER_REQUEST;
  for (const request of requests.toSorted((a, b) => priority(b) - priority(a))) {
    const { topic, partitionCount: length } = request;
    if (!starts.has(topic)) {
      if (length > room && starts.size > 0) continue;
      room -= length;
      const partitions = Array.from({ length }, (_, partition) => partition);
      starts.set(topic, source.logOffsets('start', topic, partitions));
    }
    request.readAtMs = nowMs;
  }
  return starts;
}
