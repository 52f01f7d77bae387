import { expect } from 'chai';
import type { JournalEntry, RecordLog } from '../../../actors/ports.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import type { OverrideKind } from '../../../src/store/config-overrides.ts';
import type { Brokers } from '../../../src/store/kafka/brokers.ts';
import { type KafkaStore, openKafkaStore } from '../../../src/store/kafka/kafka-store.ts';
import { StoreClient } from '../../../src/store/kafka/store-client.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import type { ApiName, ResponseOf } from '../../../src/wire/apis.ts';
import type { FakeKafka } from '../fake-kafka/fake-kafka.ts';
import { ManualClock } from '../manual-clock.ts';
import { RecordingLogger } from '../recording-logger.ts';

export const STATE_TOPIC = 'headgate-state';
export const JOURNAL_TOPIC = 'headgate-journal';
export const JOURNAL_BOUNDS = { retentionMs: 604_800_000, bytesMax: 256 * 1024 * 1024 };

/** A manual clock on which delays below one second, such as back-offs, pass by themselves. */
class HurriedClock extends ManualClock {
  #skippedMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.#skippedMs;
  }

  override after(delayMs: number, callback: () => void): () => void {
    if (delayMs >= 1000) return super.after(delayMs, callback);
    this.#skippedMs += delayMs;
    const immediate = setImmediate(callback);
    return () => clearImmediate(immediate);
  }

  override soon(callback: () => void): void {
    setImmediate(callback);
  }
}

type Interceptor<N extends ApiName> = (
  send: () => Promise<ResponseOf<N>>,
) => Promise<ResponseOf<N>>;

/** One instance's access to a {@link FakeKafka}. Tests can intercept its requests. */
export class KafkaInstance implements Brokers {
  readonly clock = new HurriedClock();
  readonly log = new RecordingLogger();
  readonly client: StoreClient;
  readonly sent: ApiName[] = [];
  /** The instance crashes after it has sent this many requests. */
  requestsMax = Number.POSITIVE_INFINITY;
  readonly #kafka: FakeKafka;
  readonly #interceptors = new Map<ApiName, unknown>();

  constructor(kafka: FakeKafka, shardCount = 2) {
    this.#kafka = kafka;
    this.client = new StoreClient({
      brokers: this,
      clock: this.clock,
      name: 'headgate',
      shardCount,
    });
  }

  readonly request: Brokers['request'] = async (destination, name, body) => {
    if (this.sent.length >= this.requestsMax) throw new Error('crashed');
    this.sent.push(name);
    const send = () => this.#kafka.request(destination, name, body);
    const interceptor = this.#interceptors.get(name) as Interceptor<typeof name> | undefined;
    this.#interceptors.delete(name);
    return interceptor === undefined ? send() : interceptor(send);
  };

  interceptNext<N extends ApiName>(name: N, interceptor: Interceptor<N>): void {
    this.#interceptors.set(name, interceptor);
  }

  loseNextResponse(name: ApiName): void {
    this.interceptNext(name, async (send) => {
      await send();
      throw new UpstreamError('lost', 'The connection closed');
    });
  }

  /** Opens the store and acquires the shards. `lost` collects the shards that are lost later. */
  async open(shards: readonly number[] = [], journalBounds = JOURNAL_BOUNDS) {
    const store = await openKafkaStore(this.client, journalBounds, this.log);
    const lost: number[] = [];
    store.recordLog.onLost((shard) => lost.push(shard));
    await Promise.all(shards.map((shard) => loadRecords(store.recordLog, shard)));
    return { ...store, lost, instance: this };
  }
}

export async function loadRecords(log: RecordLog, shard: number): Promise<GroupRecord[]> {
  const records: GroupRecord[] = [];
  await log.load(
    shard,
    (record) => records.push(record),
    () => expect.fail('unexpected record type'),
  );
  return records;
}

/** A target assignment of about 4 bytes per task, in key order. */
export function targetRecords(memberCount: number, taskCount: number): GroupRecord[] {
  const partitions = Array.from({ length: taskCount }, (_, partition) => partition);
  return Array.from({ length: memberCount }, (_, index) => ({
    type: 'targetMember',
    groupId: 'g',
    memberId: `member-${String(index).padStart(5, '0')}`,
    value: { active: [{ subtopologyId: '0', partitions }], standby: [], warmup: [] },
  }));
}

export function journalEntry(
  groupId: string,
  groupEpoch: number,
  text = 'A member joined',
): JournalEntry {
  return {
    groupId,
    atMs: groupEpoch,
    groupEpoch,
    assignmentEpoch: groupEpoch,
    state: 'Stable',
    cause: 'join',
    memberId: null,
    because: [text],
  };
}

/** Sets or removes the override named "setting". */
export async function setOverride(
  { keyValues }: KafkaStore,
  kind: OverrideKind,
  name: string,
  value: string | null,
): Promise<void> {
  const options = { validate: () => undefined, validateOnly: false };
  await keyValues.overrides.alter(kind, name, new Map([['setting', value]]), options);
}
