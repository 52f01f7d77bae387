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
import { ClassicCoordinator } from '../fake-kafka/classic-coordinator.ts';
import { FakeKafka } from '../fake-kafka/fake-kafka.ts';
import { CommittedOffsets } from './committed-offsets.ts';
import { type ClientApi, SHARD_COUNT, VERSIONS } from './parameters.ts';
import type { World } from './world.ts';

type Handlers = {
  [N in ApiName]?: (
    body: RequestOf<N>,
    header: { readonly clientId: string },
  ) => ResponseInput<N> | Promise<ResponseInput<N>>;
};
type Commit = RequestOf<'OffsetCommit'> | RequestOf<'TxnOffsetCommit'>;

const SINGLE_GROUP_FETCH_VERSION = 7;

/** The state topic, transactions, classic groups and committed offsets of a simulation. */
export class SimulatedKafka {
  readonly log = new FakeKafka();
  readonly coordinator: ClassicCoordinator;
  readonly offsets: CommittedOffsets;
  readonly handlers: Handlers;

  constructor(world: World) {
    this.log.createTopic('headgate-state', SHARD_COUNT, { 'cleanup.policy': 'compact' });
    this.log.createTopic('headgate-journal', SHARD_COUNT, {});
    this.coordinator = new ClassicCoordinator(world.time);
    this.offsets = new CommittedOffsets(world);
    this.handlers = {
      ...this.coordinator.handlers,
      OffsetCommit: (request) =>
        this.#commit(request, (task, offset) => {
          this.offsets.commit(task, offset);
          return ERROR_CODES.NONE;
        }),
      TxnOffsetCommit: (request) =>
        this.#commit(request, (task, offset) =>
          this.offsets.addToTransaction(request.producerId, task, offset),
        ),
      OffsetFetch: ({ groups, groupId, topics, requireStable }) => {
        if (groups.length === 0) return { topics: this.#fetch(groupId, topics, requireStable) };
        return {
          groups: groups.map((group) => ({
            groupId: group.groupId,
            topics: this.#fetch(group.groupId, group.topics, requireStable),
          })),
        };
      },
    };
  }

  /** Executes a request. Both messages pass through the codec, which fills in their defaults. */
  async execute<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    clientId = 'headgate',
  ): Promise<ResponseOf<N>> {
    const handler: Handlers[N] = this.handlers[name];
    if (handler === undefined) return this.log.request('any', name, body);
    const namesOneGroup = name === 'OffsetFetch' && !('groups' in body);
    const version = namesOneGroup
      ? SINGLE_GROUP_FETCH_VERSION
      : (VERSIONS[name as ClientApi] ?? apis[name].maxVersion);
    const request = new Writer();
    encodeRequest(name, version, body, request);
    const response = new Writer();
    encodeResponse(
      name,
      version,
      await handler(decodeRequest(name, version, new Reader(request.finish())), { clientId }),
      response,
    );
    return decodeResponse(name, version, new Reader(response.finish()));
  }

  #fetch(groupId: string, topics: RequestOf<'OffsetFetch'>['topics'], requireStable: boolean) {
    return (topics ?? []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        ...this.offsets.fetch(`${groupId}/${partitionIndex}`, requireStable),
      })),
    }));
  }

  #commit(request: Commit, store: (task: string, offset: bigint) => number) {
    const memberError = this.coordinator.validateCommit(request);
    const topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, committedOffset }) => ({
        partitionIndex,
        errorCode: memberError || store(`${request.groupId}/${partitionIndex}`, committedOffset),
      })),
    }));
    return { topics };
  }
}
