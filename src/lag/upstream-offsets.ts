import type { UpstreamPool } from '../upstream/pool.ts';
import { formatErrorCode } from '../upstream/upstream-error.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import {
  type BrokerLookup,
  type BrokerLookupDependencies,
  coordinatorLookup,
  leaderLookup,
  readRightLookup,
} from './broker-lookup.ts';
import { BrokerOffsets, PARTITIONS_PER_REQUEST } from './broker-offsets.ts';
import {
  type LogPosition,
  noLeader,
  type Offset,
  type OffsetSource,
  type RecordSearch,
  type Unknown,
} from './ports.ts';

export type UpstreamOffsetsDependencies = BrokerLookupDependencies & {
  readonly pool: Pick<UpstreamPool, 'open'>;
};

const TOPIC_ERRORS: readonly number[] = [
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
];

/**
 * Reads offsets from the upstream cluster. Each broker has its own queues, so one that hangs affects
 * only its partitions and groups. A failure drops the lookup, and the read is repeated once if the
 * leader or coordinator has moved.
 */
export class UpstreamOffsets implements OffsetSource {
  readonly #deps: UpstreamOffsetsDependencies;
  readonly #coordinators: BrokerLookup<number>;
  readonly #leaders: BrokerLookup<Int32Array>;
  readonly #mayRead: BrokerLookup<boolean>;
  readonly #brokers = new Map<number, BrokerOffsets>();

  constructor(deps: UpstreamOffsetsDependencies) {
    this.#deps = deps;
    this.#coordinators = coordinatorLookup(deps);
    this.#leaders = leaderLookup(deps);
    this.#mayRead = readRightLookup(deps);
  }

  async committedOffsets(
    groupId: string,
    topic: string,
    partitions: readonly number[],
  ): Promise<readonly Offset[]> {
    const [nodeId, leaders] = await Promise.all([
      this.#coordinators.get(groupId),
      this.#leaders.get(topic, partitions.length),
    ]);
    if (typeof nodeId !== 'number') return partitions.map(() => nodeId);
    if ('reason' in leaders) return partitions.map(() => leaders);
    const offsets = await this.#readCommits(nodeId, groupId, topic, partitions);
    if (offsets.every((offset) => typeof offset === 'number')) return offsets;
    const nextId = await this.#coordinators.get(groupId);
    const hasMoved = typeof nextId === 'number' && nextId !== nodeId;
    return hasMoved ? this.#readCommits(nextId, groupId, topic, partitions) : offsets;
  }

  async logOffsets(
    position: LogPosition,
    topic: string,
    partitions: readonly number[],
  ): Promise<readonly Offset[]> {
    const leaders = await this.#leaders.get(topic, partitions.length);
    if ('reason' in leaders) return partitions.map(() => leaders);
    const offsets = new Map<number, Offset>();
    await this.#readLogs(position, topic, partitions, leaders, offsets);
    const failed = partitions.filter((partition) => typeof offsets.get(partition) !== 'number');
    const next = failed.length === 0 ? leaders : await this.#leaders.get(topic, partitions.length);
    if (next !== leaders && !('reason' in next)) {
      const moved = failed.filter((partition) => next[partition] !== leaders[partition]);
      await this.#readLogs(position, topic, moved, next, offsets);
    }
    return partitions.map((partition) => offsets.get(partition) as Offset);
  }

  async findRecord(
    topic: string,
    partition: number,
    offset: number,
    readsUncommitted = false,
  ): Promise<RecordSearch | Unknown> {
    const mayRead = await this.#mayRead.get(topic);
    if (mayRead !== true)
      return mayRead || { reason: `Headgate lacks the READ permission on topic ${topic}` };
    const leaders = await this.#leaders.get(topic);
    if ('reason' in leaders) return leaders;
    const nodeId = leaders[partition] ?? -1;
    if (nodeId < 0) return noLeader(topic);
    const result = await this.#broker(nodeId).search({
      topic,
      partition,
      offset,
      readsUncommitted,
    });
    if (!('errorCode' in result)) return result;
    if (result.errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED)
      this.#mayRead.set(topic, false);
    return { reason: `cannot read topic ${topic} (${formatErrorCode(result.errorCode)})` };
  }

  async #readCommits(
    nodeId: number,
    groupId: string,
    topic: string,
    partitions: readonly number[],
  ): Promise<readonly Offset[]> {
    const read = async (chunk: readonly number[]): Promise<readonly Offset[]> => {
      const wanted = { groupId, topic, partitions: chunk };
      const answers = await this.#broker(nodeId).commits.add(wanted, chunk.length);
      if ('reason' in answers) {
        this.#coordinators.forget(groupId);
        return chunk.map(() => answers);
      }
      return answers.map((answer) => {
        if (typeof answer === 'number') return answer;
        return TOPIC_ERRORS.includes(answer.errorCode)
          ? this.#leaders.failed(topic, answer.errorCode)
          : this.#coordinators.failed(groupId, answer.errorCode);
      });
    };
    return (await Promise.all(inChunks(partitions).map(read))).flat();
  }

  /** Stores the result for each partition in `offsets`. */
  async #readLogs(
    position: LogPosition,
    topic: string,
    partitions: readonly number[],
    leaders: Int32Array,
    offsets: Map<number, Offset>,
  ): Promise<void> {
    const byLeader = new Map<number, number[]>();
    for (const partition of partitions) {
      const nodeId = leaders[partition] ?? -1;
      if (!byLeader.has(nodeId)) byLeader.set(nodeId, []);
      byLeader.get(nodeId)?.push(partition);
    }
    const read = async (nodeId: number, chunk: readonly number[]): Promise<void> => {
      const answers =
        nodeId < 0
          ? noLeader(topic)
          : await this.#broker(nodeId).logs[position].add(
              { topic, partitions: chunk },
              chunk.length,
            );
      if ('reason' in answers) this.#leaders.forget(topic);
      chunk.forEach((partition, index) => {
        const answer = 'reason' in answers ? answers : (answers[index] ?? 0);
        const isError = typeof answer !== 'number' && 'errorCode' in answer;
        offsets.set(partition, isError ? this.#leaders.failed(topic, answer.errorCode) : answer);
      });
    };
    await Promise.all(
      [...byLeader].flatMap(([nodeId, own]) => inChunks(own).map((chunk) => read(nodeId, chunk))),
    );
  }

  #broker(nodeId: number): BrokerOffsets {
    const { pool, clock } = this.#deps;
    const broker = this.#brokers.get(nodeId) ?? new BrokerOffsets(nodeId, pool, clock);
    this.#brokers.set(nodeId, broker);
    return broker;
  }
}

function inChunks(partitions: readonly number[]): (readonly number[])[] {
  return Array.from({ length: Math.ceil(partitions.length / PARTITIONS_PER_REQUEST) }, (_, index) =>
    partitions.slice(index * PARTITIONS_PER_REQUEST, (index + 1) * PARTITIONS_PER_REQUEST),
  );
}
