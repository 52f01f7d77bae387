import type { Clock, Log } from '../../../actors/ports.ts';
import { JOIN_EPOCH, shardOf } from '../../../machines/model/ids.ts';
import type { Forwarder } from '../../gateway/proxy/forward.ts';
import { responseBody, withBody } from '../../gateway/proxy/local-response.ts';
import { readGroupId, readMemberFields } from '../../gateway/proxy/request-prefix.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { RelayOutcome } from '../../observe/relay-metrics.ts';
import { decodeBody } from '../../server/api-handler.ts';
import {
  GROUP_APIS,
  type GroupApi,
  groupTraitsByApiKey,
  groupTraitsOf,
} from '../../server/api-traits.ts';
import type {
  Handler,
  HandlerResult,
  IncomingConnection,
  IncomingRequest,
} from '../../server/dispatch.ts';
import { handlerOf } from '../../server/handler-table.ts';
import { isAbandoned } from '../../server/heartbeat-connections.ts';
import type { Stage } from '../../server/pipeline.ts';
import { retryLater } from '../../server/reply-with-error.ts';
import { type ApiName, apis } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import type { PeerChannel } from '../peer/peer-channel.ts';
import { PeerError } from '../peer/peer-error.ts';
import { waitsForRebalance } from './call-timeout.ts';
import type { Lockout } from './lockout.ts';
import type { RelayedClients } from './relayed-clients.ts';
import type { Owner, ShardOwners } from './shard-owners.ts';
import { isListing, type Split, type SplitApi, splitApiOf } from './split-apis.ts';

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
  readonly api: GroupApi;
  readonly request: IncomingRequest;
  readonly handler: Handler;
  readonly shards: readonly [number];
};

const NO_OWNER = 'The Headgate instance that coordinates this group is changing or unreachable';
const RESULT_LOST = 'The response of the Headgate instance that coordinates this group was lost';
const SMALL_FRAME_BYTES = 4_096;
/**
 * How long a relayed JoinGroup or SyncGroup delays the connection's later requests. A delay for the
 * whole rebalance could make the connection reach its idle timeout.
 */
const REBALANCE_HOLD_MS = 10_000;

/**
 * Sends each request that consults a shard to the shard's owner. This class runs on the receiver,
 * which is the instance that holds the client's socket. See docs/internals/high-availability.md.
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

  /** Calls the later stages only for the shards of this instance. */
  readonly stage: Stage = (next) =>
    GROUP_APIS.map((api) => [apis[api].key, this.#route(api, handlerOf(next, api))]);

  #route(api: GroupApi, handler: Handler): Handler {
    const { owners } = this.#deps;
    const splitApi = splitApiOf(api);
    const isAlwaysSplit =
      splitApi !== undefined && groupTraitsOf(api).groupIds !== 'first field or list';
    return (request) => {
      this.#lastHeartbeats.delete(request.connection);
      if (splitApi !== undefined && request.apiVersion >= splitApi.sinceVersion) {
        return this.#split(splitApi, request, handler);
      }
      // A version that is too old to decode is forwarded unchanged.
      if (isAlwaysSplit) return handler(request);
      const shard = shardOf(readGroupId(request), owners.allShards.length);
      const owner = owners.find(shard);
      if (owner === 'self') return handler(request);
      reserveHeap(api, request);
      const groupRequest: GroupRequest = { api, request, handler, shards: [shard] };
      return owner !== undefined && api === 'StreamsGroupHeartbeat' && !isOutdated(request)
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
      async (owner) => (isOutdated(request) ? 'close' : this.#ask(owner, request, shards, handler)),
      lockout?.isIsolated || lockout?.mayBypass(request, shards) ? 0 : undefined,
    );
    return parts[0]?.value ?? this.#withoutOwner(groupRequest);
  }

  #withoutOwner({ api, request, shards }: GroupRequest): Promise<HandlerResult> {
    const { forwarder, lockout } = this.#deps;
    const retry = async (): Promise<HandlerResult> =>
      (await lockout?.shouldDisconnect()) ? 'close' : retryLater(api, request, NO_OWNER);
    if (lockout?.isActive) return lockout.handle(request);
    this.#reportUnavailable(shards);
    if (lockout?.mayBypass(request, shards)) return lockout.bypass(request, retry);
    if (api !== 'Heartbeat') return retry();
    // Keep the members of the cluster's own groups alive. Only a success is passed on, because the
    // cluster does not know the classic members that Headgate coordinates during a migration.
    const result = forwarder
      .forward(request)
      .then((response) =>
        responseBody('Heartbeat', request, response).errorCode === ERROR_CODES.NONE
          ? response
          : retry(),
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
      const { isServed, response, isReset } = await clients.relay(channel, request, shards);
      if (!isServed) return undefined;
      if (isReset) request.onRelayedReset?.();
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
      return resultAfterLoss(request);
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

/** Whether a heartbeat or a join could overwrite what its client has since sent on another connection. */
function isOutdated(request: IncomingRequest): boolean {
  if (!isAbandoned(request.connection)) return false;
  if (request.apiKey === apis.StreamsGroupHeartbeat.key) return !isLeave(request);
  return request.apiKey === apis.JoinGroup.key;
}

/** Returns undefined if the relay may repeat the request. A client does not repeat its leave. */
function resultAfterLoss(request: IncomingRequest): HandlerResult | undefined {
  if (request.apiKey === apis.StreamsGroupHeartbeat.key)
    return isLeave(request) ? undefined : retryLater('StreamsGroupHeartbeat', request, RESULT_LOST);
  return groupTraitsByApiKey(request.apiKey)?.isRepeatable ? undefined : 'close';
}

function isLeave(heartbeat: IncomingRequest): boolean {
  return readMemberFields(heartbeat).memberEpoch < JOIN_EPOCH;
}

/**
 * Decodes a large request only to count it against this instance's heap budget. The shard's owner
 * applies no such budget to relayed requests.
 */
function reserveHeap(api: GroupApi, request: IncomingRequest): void {
  const isLarge = request.frame.length > SMALL_FRAME_BYTES && groupTraitsOf(api).expandsOnOwner;
  if (isLarge && request.apiVersion >= apis[api].minVersion) decodeBody(api, request);
}
