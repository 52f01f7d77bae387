import type { Clock } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { highestCommonVersion } from '../upstream/broker-versions.ts';
import type { UpstreamConnection } from '../upstream/connection.ts';
import { LookupCache } from '../upstream/lookup-cache.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import {
  CONSUMER_REPLICA_ID,
  EARLIEST,
  LATEST,
  READ_COMMITTED,
} from '../wire/messages/list-offsets.ts';
import { OFFSET_FETCH_GROUPS_SINCE } from '../wire/messages/offset-fetch.ts';
import { Batcher } from './batcher.ts';
import { firstRecord } from './first-record.ts';
import { type LogPosition, NO_COMMIT, type RecordSearch, type Unknown } from './ports.ts';

export const PARTITIONS_PER_REQUEST = 2_000;
export const TIMEOUT_MS = 5_000;
/** A client id of its own keeps sampling out of the quotas of Headgate's other requests. */
const OPTIONS = { timeoutMs: TIMEOUT_MS, clientId: 'headgate-lag' };
/** The last versions that identify topics by name. */
const OFFSET_FETCH_BY_NAME_MAX = 9;
const FETCH_BY_NAME_MAX = 12;
/** A broker exceeds this size if the first batch is larger. */
const FETCH_BYTES = 64 * 1024;
const SEARCHES_QUEUED_MAX = 64;
/** A Fetch that brings nothing may have cost the broker a huge batch or a read from remote storage. */
const SEARCH_RETRY_MS = 300_000;

export type ErrorCode = { readonly errorCode: number };
/** An offset, or the broker's error for it. */
export type Answer = number | ErrorCode;
type Wanted = { readonly topic: string; readonly partitions: readonly number[] };
type WantedCommits = Wanted & { readonly groupId: string };
type Search = {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly readsUncommitted: boolean;
};
type FetchedGroup = Pick<ResponseOf<'OffsetFetch'>, 'errorCode' | 'topics'>;

const OMITTED: ErrorCode = { errorCode: ERROR_CODES.UNKNOWN_SERVER_ERROR };

/**
 * Sends the sampler's requests to one broker. A broker handles a connection's requests one at a
 * time, so sampling has a connection of its own, and a second one if it has to read the log.
 */
export class BrokerOffsets {
  readonly commits: Batcher<WantedCommits, readonly Answer[]>;
  readonly logs: Readonly<Record<LogPosition, Batcher<Wanted, readonly Answer[]>>>;
  readonly #searches: Batcher<Search, RecordSearch | ErrorCode | Unknown>;
  readonly #failedSearches: LookupCache<Unknown>;
  readonly #nodeId: number;
  readonly #pool: Pick<UpstreamPool, 'open'>;
  readonly #clock: Clock;
  readonly #connections = new Map<'offsets' | 'log', Promise<UpstreamConnection>>();

  constructor(nodeId: number, pool: Pick<UpstreamPool, 'open'>, clock: Clock) {
    this.#nodeId = nodeId;
    this.#pool = pool;
    this.#clock = clock;
    const lister = (timestamp: bigint, isolationLevel: number) =>
      new Batcher(clock, PARTITIONS_PER_REQUEST, (items: readonly Wanted[]) =>
        this.#use('offsets', (broker) => listOffsets(broker, items, timestamp, isolationLevel)),
      );
    this.logs = {
      start: lister(EARLIEST, 0),
      stable: lister(LATEST, READ_COMMITTED),
      end: lister(LATEST, 0),
    };
    this.commits = new Batcher(clock, PARTITIONS_PER_REQUEST, (items) =>
      this.#use('offsets', (broker) => fetchCommits(broker, items)),
    );
    this.#failedSearches = new LookupCache(clock, SEARCH_RETRY_MS);
    // Only the first partition of a Fetch request is sure to get a batch, so each has just one.
    this.#searches = new Batcher(clock, 1, async ([search]) => {
      const result = await this.#use('log', (broker) => this.#fetchFirst(broker, search as Search));
      return () => result;
    });
  }

  async search(search: Search): Promise<RecordSearch | ErrorCode | Unknown> {
    const failure = this.#failedSearches.get(keyOf(search));
    if (failure !== undefined) return failure;
    const busy = { reason: `broker ${this.#nodeId} has too many searches to answer` };
    if (this.#searches.queuedSize >= SEARCHES_QUEUED_MAX) return busy;
    return (await withTimeout(this.#clock, TIMEOUT_MS, this.#searches.add(search))) ?? busy;
  }

  async #fetchFirst(
    broker: UpstreamConnection,
    search: Search,
  ): Promise<RecordSearch | ErrorCode | Unknown> {
    const failure = { reason: `broker ${this.#nodeId} returned no batch of topic ${search.topic}` };
    // The failure is recorded in advance, which also covers a request that times out.
    this.#failedSearches.set(keyOf(search), failure);
    const result = await fetchFirst(broker, search);
    if ('isRecord' in result && !result.isRecord && result.offset === search.offset) return failure;
    this.#failedSearches.delete(keyOf(search));
    return result;
  }

  async #use<T>(
    purpose: 'offsets' | 'log',
    work: (broker: UpstreamConnection) => Promise<T>,
  ): Promise<T> {
    try {
      const connection = await withTimeout(this.#clock, TIMEOUT_MS, this.#connect(purpose));
      if (connection === undefined) throw new Error(`No connection within ${TIMEOUT_MS} ms`);
      return await work(connection);
    } catch (cause) {
      throw new Error(`broker ${this.#nodeId} is unreachable (${errorMessage(cause)})`, { cause });
    }
  }

  #connect(purpose: 'offsets' | 'log'): Promise<UpstreamConnection> {
    const existing = this.#connections.get(purpose);
    if (existing !== undefined) return existing;
    const opening = this.#pool.open(this.#nodeId);
    const forget = (): void => void this.#connections.delete(purpose);
    this.#connections.set(purpose, opening);
    opening.then(
      (connection) => (connection.isOpen ? connection.onClose(forget) : forget()),
      forget,
    );
    return opening;
  }
}

function keyOf({ topic, partition, offset }: Search): string {
  return `${topic} ${partition} ${offset}`;
}

async function listOffsets(
  broker: UpstreamConnection,
  items: readonly Wanted[],
  timestamp: bigint,
  isolationLevel: number,
): Promise<(item: Wanted) => readonly Answer[]> {
  const topics = mergeTopics(items).map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, timestamp })),
  }));
  const body = { replicaId: CONSUMER_REPLICA_ID, isolationLevel, topics };
  const response = await broker.request('ListOffsets', body, OPTIONS);
  return answersIn(response.topics, ({ offset }) => (offset < 0n ? OMITTED : Number(offset)));
}

/** The topics are named, because a request for all topics silently omits the forbidden ones. */
async function fetchCommits(
  broker: UpstreamConnection,
  items: readonly WantedCommits[],
): Promise<(item: WantedCommits) => readonly Answer[]> {
  const byGroup = new Map<string, Wanted[]>();
  for (const item of items) {
    if (!byGroup.has(item.groupId)) byGroup.set(item.groupId, []);
    byGroup.get(item.groupId)?.push(item);
  }
  const groups = Array.from(byGroup, ([groupId, own]) => ({ groupId, topics: mergeTopics(own) }));
  const options = { ...OPTIONS, cap: OFFSET_FETCH_BY_NAME_MAX };
  const answers = new Map<string, (item: Wanted) => readonly Answer[]>();
  if (highestCommonVersion(broker.versions, 'OffsetFetch') >= OFFSET_FETCH_GROUPS_SINCE) {
    for (const group of (await broker.request('OffsetFetch', { groups }, options)).groups)
      answers.set(group.groupId, commitsIn(group));
  } else {
    for (const group of groups)
      answers.set(group.groupId, commitsIn(await broker.request('OffsetFetch', group, options)));
  }
  return (item) => answers.get(item.groupId)?.(item) ?? item.partitions.map(() => OMITTED);
}

function commitsIn({ errorCode, topics }: FetchedGroup): (item: Wanted) => readonly Answer[] {
  if (errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND)
    return ({ partitions }) => partitions.map(() => NO_COMMIT);
  if (errorCode !== ERROR_CODES.NONE)
    return ({ partitions }) => partitions.map(() => ({ errorCode }));
  return answersIn(topics, ({ committedOffset }) => Math.max(NO_COMMIT, Number(committedOffset)));
}

async function fetchFirst(
  broker: UpstreamConnection,
  { topic, partition, offset, readsUncommitted }: Search,
): Promise<RecordSearch | ErrorCode> {
  const partitions = [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: FETCH_BYTES }];
  const response = await broker.request(
    'Fetch',
    {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: FETCH_BYTES,
      isolationLevel: readsUncommitted ? 0 : READ_COMMITTED,
      topics: [{ topic, partitions }],
    },
    { ...OPTIONS, cap: FETCH_BY_NAME_MAX },
  );
  const fetched = response.responses[0]?.partitions[0];
  if (fetched?.errorCode === ERROR_CODES.NONE) return firstRecord(fetched, offset);
  return { errorCode: (fetched ?? OMITTED).errorCode };
}

/** Brokers reject a request that names a partition twice. */
function mergeTopics(items: readonly Wanted[]): { name: string; partitionIndexes: number[] }[] {
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partitions } of items) {
    const merged = byTopic.getOrInsertComputed(topic, () => new Set());
    for (const partition of partitions) merged.add(partition);
  }
  return Array.from(byTopic, ([name, merged]) => ({ name, partitionIndexes: [...merged] }));
}

function answersIn<P extends ErrorCode & { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly partitions: readonly P[] }[],
  offsetOf: (partition: P) => Answer,
): (item: Wanted) => readonly Answer[] {
  const byTopic = new Map<string, Map<number, Answer>>();
  for (const { name, partitions } of topics) {
    const answers = byTopic.getOrInsertComputed(name, () => new Map());
    for (const entry of partitions) {
      const { partitionIndex, errorCode } = entry;
      answers.set(partitionIndex, errorCode === ERROR_CODES.NONE ? offsetOf(entry) : { errorCode });
    }
  }
  return ({ topic, partitions }) => {
    const answers = byTopic.get(topic);
    return partitions.map((partition) => answers?.get(partition) ?? OMITTED);
  };
}
