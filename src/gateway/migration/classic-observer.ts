import type { Clock, Log } from '../../../actors/ports.ts';
import { CLASSIC_PROTOCOL_NAME } from '../../../machines/model/classic-metadata.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { decodeWithinLimits } from '../../server/decode-within-limits.ts';
import type { HandlerResult, IncomingConnection, IncomingRequest } from '../../server/dispatch.ts';
import { apis, isFlexibleApi, type RequestOf, type ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { responseBody } from '../proxy/local-response.ts';
import { readPrefix } from '../proxy/request-prefix.ts';

export const CLASSIC_APIS = ['JoinGroup', 'SyncGroup', 'Heartbeat', 'LeaveGroup'] as const;
export type ClassicApi = (typeof CLASSIC_APIS)[number];
type CommitApi = 'OffsetCommit' | 'TxnOffsetCommit';

/** A classic group request with its response. Its buffers must be copied if they are kept. */
export type ClassicExchange = {
  [N in ClassicApi]: {
    readonly api: N;
    readonly request: RequestOf<N>;
    readonly response: ResponseOf<N>;
    readonly clientId: string;
    readonly clientHost: string;
    /** When the request arrived, in wall-clock time. */
    readonly requestedAtMs: number;
  };
}[ClassicApi];

/** What the requests that passed through the gateway reveal about a classic member. */
export type ObservedMember = {
  readonly clientHost: string;
  /** Undefined while the member is rebalancing. */
  readonly generationId: number | undefined;
  /** Undefined if the member joined before the gateway started. */
  readonly join: ObservedJoin | undefined;
  /** Whether one of the member's offset commits has passed through the gateway. */
  readonly hasCommitted: boolean;
  /** The monotonic time of the latest response. */
  readonly seenAtMs: number;
  /** The time between the two latest responses. */
  readonly intervalMs: number;
  /** The connection of the latest request. */
  readonly connection: WeakRef<Pick<IncomingConnection, 'isClosed'>>;
};

export type ObservedJoin = {
  /** Whether the member offered the protocol of Kafka Streams. */
  readonly isStreams: boolean;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
};

/** The defaults of Kafka Streams, which apply to a member whose JoinGroup was not observed. */
export const DEFAULT_TIMEOUTS = {
  sessionTimeoutMs: 45_000,
  rebalanceTimeoutMs: 300_000,
};

const MEMORY_BYTES_MAX = 64 * 1024 * 1024;
/** An estimate of the memory that one member uses, apart from its ids. */
const MEMBER_BYTES = 400;
/** A silent member is remembered this long beyond its session, which a rebalance can extend. */
const RETENTION_MS = 60_000;
/** A coordinator returns these codes only to an authorized client that is or may become a member. */
const ACCEPTED_CODES: readonly number[] = [
  ERROR_CODES.NONE,
  ERROR_CODES.REBALANCE_IN_PROGRESS,
  ERROR_CODES.MEMBER_ID_REQUIRED,
];

/**
 * Remembers the classic members whose requests pass through the gateway. A request counts only if
 * its coordinator accepted it. Observation happens after the response has been passed on, so it
 * neither delays nor changes a request.
 */
export class ClassicObserver {
  readonly #clock: Clock;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #groups = new Map<string, Map<string, ObservedMember>>();
  readonly #subscribers = new Set<(exchange: ClassicExchange) => void>();
  #freeBytes: number;

  constructor({ clock, log }: { clock: Clock; log: Log }, memoryBytesMax = MEMORY_BYTES_MAX) {
    this.#clock = clock;
    this.#warnings = rateLimitedWarnings(log, clock);
    this.#freeBytes = memoryBytesMax;
  }

  /**
   * Calls back for every request that the upstream cluster accepted, in the order of the responses.
   *
   * @returns A function that ends the subscription.
   */
  subscribe(subscriber: (exchange: ClassicExchange) => void): () => void {
    this.#subscribers.add(subscriber);
    return () => void this.#subscribers.delete(subscriber);
  }

  /** Returns the group's observed members by member id. Some of them may have expired. */
  members(groupId: string): ReadonlyMap<string, ObservedMember> {
    return this.#groups.get(groupId) ?? new Map();
  }

  /** Observes a request that `coordinator` is handling, and returns its result unchanged. */
  async observe(
    api: ClassicApi,
    incoming: IncomingRequest,
    pending: HandlerResult | Promise<HandlerResult>,
    coordinator: 'upstream' | 'local',
  ): Promise<HandlerResult> {
    const requestedAtMs = this.#clock.nowMs();
    const result = await pending;
    this.#clock.soon(() => {
      const exchange = decodeExchange(api, incoming, result, requestedAtMs);
      if (exchange === undefined || !ACCEPTED_CODES.includes(exchange.response.errorCode)) return;
      this.#record(exchange, incoming.connection);
      if (coordinator === 'upstream') this.#publish(exchange);
    });
    return result;
  }

  /** Notes a member's first accepted commit before it returns the result, unchanged. */
  async observeCommit(
    api: CommitApi,
    groupId: string,
    incoming: IncomingRequest,
    pending: HandlerResult | Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    const result = await pending;
    const members = this.#groups.get(groupId);
    if (members === undefined || incoming.apiVersion < apis[api].minVersion) return result;
    try {
      const memberId = readCommitter(api, incoming);
      // Under the first version of exactly-once, a commit does not name its member.
      const isAnonymous = memberId === '' && api === 'TxnOffsetCommit';
      for (const id of isAnonymous ? members.keys() : [memberId]) {
        const member = members.get(id);
        if (member === undefined || member.hasCommitted) continue;
        if (isAnonymous && member.clientHost !== incoming.connection.clientHost) continue;
        if (!isAccepted(responseBody(api, incoming, result))) break;
        members.set(id, { ...member, hasCommitted: true });
      }
    } catch {
      // A commit without a readable response says nothing about its member.
    }
    return result;
  }

  /** Forgets the members whose sessions must have expired. */
  sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    this.forget(
      (_, { seenAtMs, join }) =>
        nowMs - seenAtMs > (join ?? DEFAULT_TIMEOUTS).sessionTimeoutMs + RETENTION_MS,
    );
  }

  forget(matches: (groupId: string, member: ObservedMember) => boolean): void {
    for (const [groupId, members] of this.#groups) {
      for (const [memberId, member] of members) {
        if (matches(groupId, member)) this.#remove(groupId, memberId);
      }
    }
  }

  #record({ api, request, response }: ClassicExchange, connection: IncomingConnection): void {
    const { groupId } = request;
    const isSuccess = response.errorCode === ERROR_CODES.NONE;
    if (api === 'LeaveGroup') {
      const left = response.members.filter(({ errorCode }) => errorCode === ERROR_CODES.NONE);
      for (const { memberId } of [request, ...left]) this.#remove(groupId, memberId);
    } else if (api !== 'JoinGroup') {
      const generationId = isSuccess ? request.generationId : undefined;
      this.#update(groupId, request.memberId, connection, generationId);
    } else if (response.errorCode !== ERROR_CODES.REBALANCE_IN_PROGRESS) {
      const { sessionTimeoutMs, rebalanceTimeoutMs } = request;
      const isStreams = request.protocols.some(({ name }) => name === CLASSIC_PROTOCOL_NAME);
      const join = { isStreams, sessionTimeoutMs, rebalanceTimeoutMs };
      this.#update(groupId, response.memberId, connection, undefined, join);
    }
  }

  #update(
    groupId: string,
    memberId: string,
    connection: IncomingConnection,
    generationId: number | undefined,
    join?: ObservedJoin,
  ): void {
    const previous = this.#groups.get(groupId)?.get(memberId);
    const addedBytes = previous === undefined ? memberBytes(groupId, memberId) : 0;
    if (addedBytes > this.#freeBytes) {
      const text = 'Too many classic members to observe; this group cannot be migrated online';
      this.#warnings.warn({ groupId }, text);
      return;
    }
    this.#freeBytes -= addedBytes;
    const seenAtMs = this.#clock.monotonicMs();
    const members = this.#groups.getOrInsertComputed(groupId, () => new Map());
    members.set(memberId, {
      clientHost: connection.clientHost,
      generationId,
      join: join ?? previous?.join,
      hasCommitted: previous?.hasCommitted ?? false,
      seenAtMs,
      intervalMs: seenAtMs - (previous?.seenAtMs ?? seenAtMs),
      connection: new WeakRef(connection),
    });
  }

  #remove(groupId: string, memberId: string): void {
    const members = this.#groups.get(groupId);
    if (members?.delete(memberId)) this.#freeBytes += memberBytes(groupId, memberId);
    if (members?.size === 0) this.#groups.delete(groupId);
  }

  #publish(exchange: ClassicExchange): void {
    for (const subscriber of this.#subscribers) {
      try {
        subscriber(exchange);
      } catch (err) {
        const { groupId } = exchange.request;
        this.#warnings.warn({ groupId, err }, 'Cannot process an observed classic request');
      }
    }
  }
}

/** Whether the connection of the member's latest request has closed. */
export function isDisconnected({ connection }: ObservedMember): boolean {
  return connection.deref()?.isClosed ?? true;
}

/** Reads the member id of a commit without decoding its offsets. */
function readCommitter(api: CommitApi, incoming: IncomingRequest): string {
  const isFlexible = isFlexibleApi(incoming.apiKey, incoming.apiVersion);
  // TxnOffsetCommit gained the member id in its first flexible version.
  if (api === 'TxnOffsetCommit' && !isFlexible) return '';
  return readPrefix(incoming, (reader) => {
    const readString = (): string => (isFlexible ? reader.compactStr() : reader.str());
    readString();
    if (api === 'TxnOffsetCommit') {
      // Skip the group id, the producer id and the producer epoch.
      readString();
      reader.i64();
      reader.i16();
    }
    // Skip the generation.
    reader.i32();
    return readString();
  });
}

function isAccepted({ topics }: ResponseOf<CommitApi>): boolean {
  return topics.some(({ partitions }) =>
    partitions.some(({ errorCode }) => errorCode === ERROR_CODES.NONE),
  );
}

function memberBytes(groupId: string, memberId: string): number {
  return MEMBER_BYTES + 2 * (groupId.length + memberId.length);
}

/** Returns undefined if there is no response, or if either message cannot be decoded. */
function decodeExchange(
  api: ClassicApi,
  incoming: IncomingRequest,
  result: HandlerResult,
  requestedAtMs: number,
): ClassicExchange | undefined {
  try {
    return {
      api,
      request: decodeWithinLimits(api, incoming, incoming.limits).body,
      response: responseBody(api, incoming, result),
      clientId: incoming.clientId,
      clientHost: incoming.connection.clientHost,
      requestedAtMs,
    } as ClassicExchange;
  } catch {
    return undefined;
  }
}
