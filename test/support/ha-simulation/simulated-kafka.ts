import type { ApiName, RequestOf, ResponseInput } from '../../../src/wire/apis.ts';
import {
  apis,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestInput,
  type ResponseOf,
} from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { Reader } from '../../../src/wire/reader.ts';
import { Writer } from '../../../src/wire/writer.ts';
import { ClassicCoordinator } from '../gateway/classic-coordinator.ts';
import { FakeKafka } from '../store/fake-kafka.ts';
import type { Invariants } from './invariants.ts';
import { SHARD_COUNT } from './parameters.ts';
import type { SimulatedTime } from './simulated-time.ts';

type Handlers = {
  [N in ApiName]?: (body: RequestOf<N>) => ResponseInput<N> | Promise<ResponseInput<N>>;
};

/** Later versions of the offset APIs identify topics by id. */
export const OFFSET_API_VERSION = 9;

/** The state topic, transactions, classic groups and committed offsets of a simulation. */
export class SimulatedKafka {
  readonly log = new FakeKafka();
  readonly coordinator: ClassicCoordinator;
  /** The committed offsets by group id and partition. */
  readonly offsets = new Map<string, bigint>();
  readonly handlers: Handlers;

  constructor(time: SimulatedTime, invariants: Invariants) {
    this.log.createTopic('headgate-state', SHARD_COUNT, { 'cleanup.policy': 'compact' });
    this.coordinator = new ClassicCoordinator(time);
    this.handlers = {
      ...this.coordinator.handlers,
      OffsetCommit: (request) => {
        const errorCode = this.coordinator.validateCommit(request);
        const topics = request.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex, committedOffset }) => {
            if (errorCode === ERROR_CODES.NONE) {
              const task = `${request.groupId}/${partitionIndex}`;
              this.offsets.set(task, committedOffset);
              invariants.offsetChanged(task, committedOffset);
            }
            return { partitionIndex, errorCode };
          }),
        }));
        return { topics };
      },
      OffsetFetch: ({ groups }) => ({
        groups: groups.map(({ groupId, topics }) => ({
          groupId,
          topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
            name,
            partitions: partitionIndexes.map((partitionIndex) => ({
              partitionIndex,
              committedOffset: this.offsets.get(`${groupId}/${partitionIndex}`) ?? -1n,
            })),
          })),
        })),
      }),
    };
  }

  /** Executes a request. Both messages pass through the codec, which fills in their defaults. */
  async execute<N extends ApiName>(name: N, body: RequestInput<N>): Promise<ResponseOf<N>> {
    const handler: Handlers[N] = this.handlers[name];
    if (handler === undefined) return this.log.request('any', name, body);
    const version = Math.min(apis[name].maxVersion, OFFSET_API_VERSION);
    const request = new Writer();
    encodeRequest(name, version, body, request);
    const response = new Writer();
    encodeResponse(
      name,
      version,
      await handler(decodeRequest(name, version, new Reader(request.finish()))),
      response,
    );
    return decodeResponse(name, version, new Reader(response.finish()));
  }
}
