import type { Clock, Log } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import type { Forwarder } from '../../gateway/proxy/forward.ts';
import { responseBody, withBody } from '../../gateway/proxy/local-response.ts';
import { readGroupId } from '../../gateway/proxy/request-prefix.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { RelayOutcome } from '../../observe/relay-metrics.ts';
import { decodeBody } from '../../server/api-handler.ts';
import type {
  Handler,
  HandlerResult,
  IncomingConnection,
  IncomingRequest,
} from '../../server/dispatch.ts';
import { type ApiName, apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import type { PeerChannel } from '../peer/peer-channel.ts';
import { PeerError } from '../peer/peer-error.ts';
import { GROUP_APIS, type RetryResponse, waitsForRebalance } from './group-apis.ts';
import type { Lockout } from './lockout.ts';
import type { RelayedClients } from './relayed-clients.ts';
import type { Owner, ShardOwners } from './shard-owners.ts';
import { isListing, SPLIT_APIS, type Split, type SplitApi } from './split-apis.ts';

export type RequestRelayDependencies = {
  readonly owners: ShardOwners;
  readonly clients: RelayedClients;
  readonly forwarder: Forwarder;
  readonly lockout?: Lockout;
  readonly counts: Record<RelayOutcome, number>;
  readonly clock: Clock;
  readonly log: Log;
};

/** A request for one group, with the local handler of its API. */
type GroupRequest = {
  readonly request: IncomingRequest;
  readonly handler: Handler;
  readonly shards: readonly [number];
  readonly retryResponse: RetryResponse;
};

/**
 * The APIs whose requests are sent again if their result is lost. A streams heartbeat qualifies
 * because the protocol tolerates a lost response. Any other request may have taken effect, so the
 * client's connection is closed, as it would be by a broker that fails.
 */
const REPEATABLE_APIS: ReadonlySet<number> = new Set(
  [
    apis.StreamsGroupHeartbeat,
    apis.StreamsGroupDescribe,
    apis.ConsumerGroupDescribe,
    apis.DescribeGroups,
    apis.DescribeConfigs,
    apis.ListGroups,
    apis.ListConfigResources,
    apis.OffsetFetch,
    apis.Heartbeat,
  ].map(({ key }) => key),
);
/** The APIs whose large requests occupy much more of the owner's heap than their frames do. */
const EXPANDING_APIS: ReadonlyMap<number, ApiName> = new Map(
  (
    [
      'StreamsGroupHeartbeat',
      'StreamsGroupTopologyDescriptionUpdate',
      'OffsetCommit',
      'TxnOffsetCommit',
      'OffsetFetch',
      'OffsetDelete',
    ] as const
  ).map((name) => [apis[name].key, name]),
);
const SMALL_FRAME_BYTES = 4_096;
/**
 * How long a relayed JoinGroup or SyncGroup delays the connection's later requests. A delay for the
 * whole rebalance could make the connection reach its idle timeout.
 */
const REBALANCE_HOLD_MS = 10_000;

/**
 * Sends each request that consults a shard to the shard's owner. This class runs on the receiver,
 * which is the instance that holds the client's socket. See docs/instance-routing.md.
 *
 * A connection's later requests wait until a relayed request has completed, as they do on a broker.
 * Only streams heartbeats are pipelined: their order matters only within their group, whose requests
 * all take the same channel.
 */
export class RequestRelay {
  readonly #deps: RequestRelayDependencies;
  readonly #warnings: Pick<Log, 'warn'>;
  /** A connection's pipelined heartbeat, for as long as no other group request has followed it. */
  readonly #lastHeartbeats = new WeakMap<IncomingConnection, IncomingRequest>();

  constructor(deps: RequestRelayDependencies) {
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
  }

  /** Returns a handler table that calls `handlers` only for the shards of this instance. */
  wrap(handlers: ReadonlyMap<number, Handler>): ReadonlyMap<number, Handler> {
    return new Map(
      [...handlers].map(([apiKey, handler]) => [apiKey, this.#route(apiKey, handler)]),
    );
  }

  #route(apiKey: number, handler: Handler): Handler {
    const { owners } = this.#deps;
    const splitApi = SPLIT_APIS.get(apiKey);
    const retryResponse = GROUP_APIS.get(apiKey);
    if (splitApi === undefined && retryResponse === undefined) return handler;
    return (request) => {
      this.#lastHeartbeats.delete(request.connection);
      if (splitApi !== undefined && request.apiVersion >= splitApi.sinceVersion) {
        return this.#split(splitApi, request, handler);
      }
      if (retryResponse === undefined) return handler(request);
      const shard = shardOf(readGroupId(request), owners.allShards.length);
      const owner = owners.find(shard);
      if (owner === 'self') return handler(request);
      reserveHeap(request);
      const groupRequest: GroupRequest = { request, handler, shards: [shard], retryResponse };
      return owner !== undefined && apiKey === apis.StreamsGroupHeartbeat.key
        ? this.#pipeline(owner, groupRequest)
        : this.#inOrder(request, this.#sendToOwner(groupRequest));
    };
  }

  async #pipeline(channel: PeerChannel, groupRequest: GroupRequest): Promise<HandlerResult> {
    const { request, shards } = groupRequest;
    const { connection } = request;
    this.#lastHeartbeats.set(connection, request);
    const result = await this.#relay(channel, request, shards);
    const isLast = this.#lastHeartbeats.get(connection) === request;
    if (isLast) this.#lastHeartbeats.delete(connection);
    if (result !== undefined) return result;
    // Repeating the heartbeat after a later request has been sent would change their order.
    return isLast
      ? this.#inOrder(request, this.#sendToOwner(groupRequest))
      : this.#withoutOwner(groupRequest);
  }

  #inOrder(
    { connection, apiKey }: IncomingRequest,
    result: Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    const { clock } = this.#deps;
    connection.holdUntil(
      waitsForRebalance(apiKey) ? withTimeout(clock, REBALANCE_HOLD_MS, result) : result,
    );
    return result;
  }

  async #sendToOwner(groupRequest: GroupRequest): Promise<HandlerResult> {
    const { request, handler, shards } = groupRequest;
    const { owners, lockout } = this.#deps;
    const { parts } = await owners.gather(
      shards,
      (owner) => this.#ask(owner, request, shards, handler),
      lockout?.isIsolated || lockout?.mayBypass(request, shards) ? 0 : undefined,
    );
    return parts[0]?.value ?? this.#withoutOwner(groupRequest);
  }

  #withoutOwner({
    request,
    shards,
    retryResponse,
  }: GroupRequest): HandlerResult | Promise<HandlerResult> {
    const { forwarder, lockout } = this.#deps;
    if (lockout?.isActive) return lockout.handle(request);
    this.#reportUnavailable(shards);
    if (lockout?.mayBypass(request, shards))
      return lockout.bypass(request, () => retryResponse(request));
    if (request.apiKey !== apis.Heartbeat.key) return retryResponse(request);
    // Keep the members of the cluster's own groups alive. Only a success is passed on, because the
    // cluster does not know the classic members that Headgate coordinates during a migration.
    const result = forwarder
      .forward(request)
      .then((response) =>
        responseBody('Heartbeat', request, response).errorCode === ERROR_CODES.NONE
          ? response
          : retryResponse(request),
      );
    return forwarder.closeOnFailure(request, result);
  }

  #split(
    { name, plan }: SplitApi,
    request: IncomingRequest,
    handler: Handler,
  ): ReturnType<Handler> {
    const { owners } = this.#deps;
    const split = plan(decodeBody(name, request), owners.allShards);
    if (!isListing(request.apiKey) && owners.servesAll(split.shards)) return handler(request);
    return this.#inOrder(request, this.#sendParts(name, split, request, handler));
  }

  async #sendParts(
    name: ApiName,
    split: Split,
    request: IncomingRequest,
    handler: Handler,
  ): Promise<HandlerResult> {
    const { parts, missing } = await this.#deps.owners.gather(split.shards, (owner, shards) =>
      this.#ask(owner, withBody(name, request, split.bodyFor(shards)), shards, handler),
    );
    const { lockout } = this.#deps;
    if (missing.length > 0 && name === 'OffsetFetch' && lockout?.isActive)
      return lockout.handle(request);
    if (missing.length > 0) this.#reportUnavailable(missing);
    if (parts.some(({ value }) => value === 'close')) return 'close';
    const responses = parts.map(({ shards, value }) => ({
      shards,
      value: responseBody(name, request, value) as { readonly throttleTimeMs: number },
    }));
    const body = split.merge({ parts: responses, missing });
    if (body === 'close') return 'close';
    const throttleTimeMs = Math.max(0, ...responses.map(({ value }) => value.throttleTimeMs));
    const merged = encodeResponseFrame(name, request.apiVersion, request.correlationId, {
      ...body,
      throttleTimeMs,
    });
    return missing.length > 0 && lockout?.mayBypass(request, missing)
      ? lockout.bypass(request, () => merged)
      : merged;
  }

  /** Returns undefined if the request was not served and can be sent again. */
  async #ask(
    owner: Owner,
    request: IncomingRequest,
    shards: readonly number[],
    handler: Handler,
  ): Promise<HandlerResult | undefined> {
    if (owner !== 'self') return this.#relay(owner, request, shards);
    const result = await handler(request);
    return isListing(request.apiKey) && !this.#deps.owners.servesAll(shards) ? undefined : result;
  }

  async #relay(
    channel: PeerChannel,
    request: IncomingRequest,
    shards: readonly number[],
  ): Promise<HandlerResult | undefined> {
    const { clients, counts } = this.#deps;
    try {
      const { isServed, response } = await clients.relay(channel, request, shards);
      if (!isServed) return undefined;
      counts.relayed += 1;
      return response ?? 'close';
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      this.#warnings.warn(
        { shards, reason: error.message },
        'Cannot relay a request to the owner of its shard',
      );
      if (error.fault !== 'lost') return undefined;
      counts.lost += 1;
      return REPEATABLE_APIS.has(request.apiKey) ? undefined : 'close';
    }
  }

  #reportUnavailable(shards: readonly number[]): void {
    this.#deps.lockout?.noteOutage(shards);
    this.#deps.counts.unavailable += 1;
    this.#warnings.warn(
      { shards },
      'No reachable instance serves these shards, so their clients are told to retry',
    );
  }
}

/**
 * Decodes a large request only to count it against this instance's heap budget. The shard's owner
 * applies no such budget to relayed requests.
 */
function reserveHeap(request: IncomingRequest): void {
  const name =
    request.frame.length > SMALL_FRAME_BYTES ? EXPANDING_APIS.get(request.apiKey) : undefined;
  if (name !== undefined && request.apiVersion >= apis[name].minVersion) decodeBody(name, request);
}
