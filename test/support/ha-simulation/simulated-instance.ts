import type { RecordLog } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { OffsetCommits } from '../../../src/gateway/handlers/offset-commits.ts';
import { offsetFetchHandler } from '../../../src/gateway/handlers/offset-fetches.ts';
import { KeyedLocks } from '../../../src/gateway/placeholder/keyed-locks.ts';
import type { GroupOwnership } from '../../../src/gateway/placeholder/placeholder.ts';
import { Placeholders } from '../../../src/gateway/placeholder/placeholders.ts';
import type { Forwarder } from '../../../src/gateway/proxy/forward.ts';
import { followClaims, groupOwnership } from '../../../src/ha/ownership/shard-claims.ts';
import { ShardOwnership } from '../../../src/ha/ownership/shard-ownership.ts';
import type { Handler } from '../../../src/server/dispatch.ts';
import type { Brokers } from '../../../src/store/kafka/brokers.ts';
import { KafkaLog } from '../../../src/store/kafka/kafka-log.ts';
import { ShardedKeyValues } from '../../../src/store/kafka/sharded-key-values.ts';
import { StoreClient } from '../../../src/store/kafka/store-client.ts';
import { decodeResponseFrame } from '../../../src/upstream/decode-response.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import { encodeRequest, type RequestInput, type ResponseOf } from '../../../src/wire/apis.ts';
import { Writer } from '../../../src/wire/writer.ts';
import { Harness, someClient } from '../actors/harness.ts';
import { assignDirectly } from '../assignors/assignment.ts';
import { RecordingLogger } from '../recording-logger.ts';
import { incoming } from '../server/incoming.ts';
import { KafkaLink } from './kafka-link.ts';
import {
  GROUP_IDS,
  INSTANCE_GROUP,
  INSTANCE_HEARTBEAT_MS,
  INSTANCE_SESSION_MS,
  MEMBER_SESSION_MS,
  SHARD_COUNT,
  TASK_COUNT,
  TOPIC,
} from './parameters.ts';
import { OFFSET_API_VERSION } from './simulated-kafka.ts';
import { SimulatedProcess } from './simulated-time.ts';
import type { World } from './world.ts';

type OffsetApi = 'OffsetCommit' | 'OffsetFetch';

const STORE_ID = 'store';
const SWEEP_INTERVAL_MS = 2_000;
const LENGTH_PREFIX_BYTES = 4;

/** One Headgate process: the real shards, state log, ownership, placeholders and offset handlers. */
export class SimulatedInstance {
  readonly id: string;
  readonly process: SimulatedProcess;
  readonly link: KafkaLink;
  readonly log = new RecordingLogger();
  readonly storeClient: StoreClient;
  readonly ownership: ShardOwnership;
  readonly groups: GroupOwnership;
  readonly placeholders: Placeholders;
  readonly harness: Harness;
  readonly #world: World;
  readonly #offsetHandlers: Record<OffsetApi, Handler>;

  constructor(world: World, id: string) {
    this.id = id;
    this.#world = world;
    this.process = new SimulatedProcess(world.time, world.random);
    this.link = new KafkaLink(world, this.process);
    const shared = {
      clock: this.process,
      log: this.log,
      upstream: this.link,
      shardCount: SHARD_COUNT,
    };
    const brokers: Brokers = {
      request: (_destination, name, body) => this.link.request(name, body),
    };
    this.storeClient = new StoreClient({ ...shared, brokers, name: 'headgate' });
    const stateLog = new KafkaLog(this.storeClient, STORE_ID, new ShardedKeyValues(SHARD_COUNT));
    const shards = () => this.harness.shards;
    this.ownership = new ShardOwnership({
      ...shared,
      selfId: id,
      groupId: INSTANCE_GROUP,
      sessionTimeoutMs: INSTANCE_SESSION_MS,
      heartbeatIntervalMs: INSTANCE_HEARTBEAT_MS,
      shards,
    });
    this.groups = groupOwnership(stateLog, shards);
    this.placeholders = new Placeholders({
      ...shared,
      storeId: STORE_ID,
      ownership: this.groups,
      stateOf: (groupId) => this.harness.router.view(groupId)?.group.state,
    });
    this.harness = new Harness({
      recordLog: this.#observe(stateLog),
      compute: assignDirectly,
      settings: { sessionTimeoutMs: MEMBER_SESSION_MS },
      overrides: { ...shared, lease: this.ownership.lease, watcher: this.placeholders },
    });
    this.harness.topics.set(TOPIC, TASK_COUNT);
    followClaims(stateLog, shards());
    shards().watch({ shardLoaded: (shard) => world.checkShardOwners(shard) });
    this.#offsetHandlers = this.#createOffsetHandlers();
  }

  start(settingsDigest = ''): Promise<void> {
    const address = { host: this.id, port: 0 };
    this.#sweepPeriodically();
    return this.ownership.start({ peer: address, advertised: address, settingsDigest });
  }

  kill(): void {
    this.process.isAlive = false;
  }

  stop(): void {
    this.process.soon(() => void this.ownership.handOver().then(() => this.kill()));
  }

  servedShards(): number[] {
    if (!this.process.isAlive || !this.ownership.lease.isHeld()) return [];
    return this.harness.shards.all
      .filter(({ state }) => state === 'active')
      .map(({ shard }) => shard);
  }

  /** Admits a join only after the placeholder has joined, as the gateway's heartbeat guard does. */
  async heartbeat(request: HeartbeatRequest): Promise<HeartbeatResponse | undefined> {
    const isJoin = request.memberEpoch === 0;
    if (isJoin && (await this.placeholders.ensureJoined(request.groupId)) !== 'joined')
      return undefined;
    return this.harness.router.heartbeat(request, someClient);
  }

  /** Returns undefined if the gateway would close the client's connection. */
  async offsetRequest<N extends OffsetApi>(
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N> | undefined> {
    const writer = new Writer();
    encodeRequest(name, OFFSET_API_VERSION, body, writer);
    try {
      const frame = await this.#offsetHandlers[name]({
        ...incoming(OFFSET_API_VERSION),
        frame: writer.finish(),
      });
      if (!Buffer.isBuffer(frame)) return undefined;
      return decodeResponseFrame(name, OFFSET_API_VERSION, frame.subarray(LENGTH_PREFIX_BYTES))
        .body;
    } catch (error) {
      if (error instanceof UpstreamError) return undefined;
      throw error;
    }
  }

  #createOffsetHandlers(): Record<OffsetApi, Handler> {
    const forwarder: Partial<Forwarder> = {
      inOrder: (_request, work) => work(() => {}),
      request: (_request, name, body) => this.link.request(name, body),
      forward: async () => 'close',
      throttleTimeMs: () => 0,
    };
    const dependencies = {
      coordinator: () => this.harness.router,
      forwarder: forwarder as Forwarder,
      placeholders: this.placeholders,
      topics: {
        ensureCached: async () => true,
        refineError: <T>(_topic: string, error: T) => error,
      },
      locks: new KeyedLocks(),
      log: this.log,
    };
    return {
      OffsetCommit: new OffsetCommits(dependencies).handler('OffsetCommit'),
      OffsetFetch: offsetFetchHandler(dependencies),
    };
  }

  #sweepPeriodically(): void {
    this.placeholders.sweep(this.harness.router.groupIds());
    this.process.after(SWEEP_INTERVAL_MS, () => this.#sweepPeriodically());
  }

  /** Checks the shard's groups after every successful load and write. */
  #observe(stateLog: RecordLog): RecordLog {
    const { time, invariants } = this.#world;
    const checkAfter = (shard: number | undefined, operation: Promise<void>) => {
      const startedAtMs = time.nowMs;
      const check = () => {
        for (const groupId of GROUP_IDS) {
          if (shardOf(groupId, SHARD_COUNT) !== shard || !this.groups.isLoaded(groupId)) continue;
          invariants.checkGroup(groupId, this.harness.router.view(groupId)?.group, startedAtMs);
        }
      };
      operation.then(
        () => time.after(0, check),
        () => {},
      );
      return operation;
    };
    return {
      admit: (batch) => stateLog.admit(batch),
      load: (shard, ...callbacks) => checkAfter(shard, stateLog.load(shard, ...callbacks)),
      append(batches) {
        for (const record of batches.flatMap(({ records }) => records)) invariants.writing(record);
        return checkAfter(batches[0]?.shard, stateLog.append(batches));
      },
      close: () => stateLog.close(),
    };
  }
}
