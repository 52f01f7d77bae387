import { errorMessage } from '../../../machines/lib/error-message.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type {
  Handler,
  HandlerResult,
  IncomingConnection,
  IncomingRequest,
} from '../../server/dispatch.ts';
import { holdConnection } from '../../server/hold-connection.ts';
import { decodeUpstreamResponse } from '../../upstream/decode-response.ts';
import { UpstreamError, undefinedIfUnreachable } from '../../upstream/upstream-error.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import { COORDINATOR_KEY_TYPES, COORDINATOR_KEYS_SINCE } from '../../wire/find-coordinators.ts';
import { lengthPrefix } from '../../wire/frame.ts';
import { type ClientLink, type ClientLinkDependencies, DirectLink } from './client-link.ts';
import { missingCoordinatorWarning } from './missing-coordinator-warning.ts';
import { readPrefix } from './request-prefix.ts';
import type { KnownBrokers, NodeEndpoint, RewrittenApi } from './rewrite.ts';
import { rewriteResponse } from './rewrite.ts';

export type ForwarderDependencies = ClientLinkDependencies & KnownBrokers;

const BROKER_ENDPOINT = 1;
const CONTROLLER_ENDPOINT = 2;
/**
 * A member cannot heartbeat while it looks for its coordinator, so this timeout is well below the
 * default session timeout (45 s).
 */
const FIND_COORDINATOR_TIMEOUT_MS = 3_000;
const PRODUCE_FLEXIBLE_SINCE = 9;
const PRODUCE_TRANSACTIONAL_SINCE = 3;

/**
 * Forwards requests to the cluster, rewriting broker addresses in responses where necessary. An
 * upstream failure closes the client's connection, just as a broker failure would.
 */
export class Forwarder {
  private readonly deps: ForwarderDependencies;
  private readonly links = new WeakMap<IncomingConnection, DirectLink>();
  private readonly remoteLinks = new WeakMap<IncomingConnection, ClientLink>();
  private readonly throttleTimesMs = new WeakMap<IncomingRequest, number>();
  /** The keys of the APIs for which a missing broker version has been logged. */
  private readonly warnedApiKeys = new Set<number>();

  constructor(deps: ForwarderDependencies) {
    this.deps = deps;
  }

  /** Returns the client's upstream link, which may lead through another instance. */
  link(client: IncomingConnection): ClientLink {
    return this.remoteLinks.get(client) ?? this.directLink(client);
  }

  /** Registers the link of a client that is connected to another instance. */
  setRemoteLink(client: IncomingConnection, link: ClientLink): void {
    this.remoteLinks.set(client, link);
  }

  /** Returns the link of a client whose socket is in this process, creating it on first use. */
  directLink(client: IncomingConnection): DirectLink {
    const existing = this.links.get(client);
    if (existing !== undefined) return existing;
    if (this.remoteLinks.has(client)) throw new Error('A relayed client has no direct link');
    const created = new DirectLink(client, this.deps);
    this.links.set(client, created);
    return created;
  }

  /**
   * Sends a request in place of `incoming`, with its client id so that the client's quotas apply.
   * The response to the client must include {@link throttleTimeMs}.
   *
   * @throws UpstreamError
   */
  async request<N extends ApiName>(
    incoming: IncomingRequest,
    name: N,
    body: RequestInput<N>,
    version: number = incoming.apiVersion,
  ): Promise<ResponseOf<N>> {
    const { connection, clientId } = incoming;
    const response = await this.link(connection).request(name, body, version, clientId);
    const { throttleTimeMs = 0 } = response as { readonly throttleTimeMs?: number };
    if (throttleTimeMs > this.throttleTimeMs(incoming)) {
      this.throttleTimesMs.set(incoming, throttleTimeMs);
    }
    return response;
  }

  /** Returns the longest throttle time of the requests that were sent in place of `incoming`. */
  throttleTimeMs(incoming: IncomingRequest): number {
    return this.throttleTimesMs.get(incoming) ?? 0;
  }

  /** Converts an {@link UpstreamError} into a result that closes the client's connection. */
  async closeOnFailure(
    request: IncomingRequest,
    work: Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    try {
      return await work;
    } catch (error) {
      if (!(error instanceof UpstreamError)) throw error;
      const { apiKey, connection } = request;
      const { nodeId } = connection.listener;
      const fields = { apiKey, connection: connection.id, nodeId, reason: errorMessage(error) };
      this.deps.log.debug(fields, 'Upstream request failed');
      if (error.fault === 'unsupported' && !this.warnedApiKeys.has(apiKey)) {
        this.warnedApiKeys.add(apiKey);
        this.deps.log.warn({ nodeId }, error.message);
      }
      return 'close';
    }
  }

  /** Combines {@link holdConnection} and {@link closeOnFailure}. */
  inOrder(
    request: IncomingRequest,
    work: (releaseNext: () => void) => Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    return this.closeOnFailure(request, holdConnection(request.connection, work));
  }

  /** Forwards requests without decoding them. */
  opaqueHandler(): Handler {
    return (request) => this.closeOnFailure(request, this.forward(request));
  }

  /** Like {@link opaqueHandler}, but starts to send a response before all of it has arrived. */
  streamingHandler(): Handler {
    const forwardWhole = this.opaqueHandler();
    return (request) => {
      const write = request.connection.streamResponse?.();
      if (write === undefined) return forwardWhole(request);
      const streamed = this.directLink(request.connection).forwardStreaming(request, write);
      return this.closeOnFailure(
        request,
        streamed.then(() => 'none'),
      );
    };
  }

  /** Like {@link opaqueHandler}, but calls `onResponse` after each response. */
  observingHandler(onResponse: () => void): Handler {
    return (request) =>
      this.closeOnFailure(
        request,
        this.forward(request).then((response) => {
          onResponse();
          return response;
        }),
      );
  }

  /** Forwards requests and replaces broker addresses in the responses. */
  rewritingHandler(name: RewrittenApi): Handler {
    return (request) => this.closeOnFailure(request, this.forwardAndRewrite(name, request));
  }

  /** Handles Produce, which has no response if `acks` is 0. */
  produceHandler(): Handler {
    const forwardAndRewrite = this.rewritingHandler('Produce');
    return (request) => {
      if (readAcks(request) !== 0) return forwardAndRewrite(request);
      const sent = this.directLink(request.connection).forwardOneWay(request);
      return this.closeOnFailure(
        request,
        sent.then(() => 'none'),
      );
    };
  }

  /** Handles DescribeCluster. Only broker endpoints are exposed. */
  describeClusterHandler(): Handler {
    const forwardAndRewrite = this.rewritingHandler('DescribeCluster');
    return (request) => {
      const { endpointType } = decodeBody('DescribeCluster', request);
      if (endpointType === BROKER_ENDPOINT) return forwardAndRewrite(request);
      const error =
        endpointType === CONTROLLER_ENDPOINT
          ? 'MISMATCHED_ENDPOINT_TYPE'
          : 'UNSUPPORTED_ENDPOINT_TYPE';
      return reply('DescribeCluster', request, {
        errorCode: errorCode(error),
        errorMessage: `Unsupported endpoint type ${endpointType}: the gateway serves only type ${BROKER_ENDPOINT} (brokers)`,
        endpointType,
      });
    };
  }

  /**
   * Handles FindCoordinator. Every listener can serve streams heartbeats, so streams groups are
   * directed to the client's current node if the cluster is slow or unreachable, or if their
   * coordinator has no gateway address.
   */
  findCoordinatorHandler(
    isStreamsGroup: (groupId: string, client: IncomingConnection) => boolean,
  ): Handler {
    const observe = missingCoordinatorWarning(this.deps.log, this.deps.clock);
    return (request) => {
      const { connection } = request;
      const body = decodeBody('FindCoordinator', request);
      const isBatched = request.apiVersion >= COORDINATOR_KEYS_SINCE;
      const keys = isBatched ? body.coordinatorKeys : [body.key];
      const hasOnlyStreamsGroups =
        body.keyType === COORDINATOR_KEY_TYPES.group &&
        keys.every((key) => isStreamsGroup(key, connection));
      const node = hasOnlyStreamsGroups ? this.listenerNode(connection) : undefined;
      const forwarded = this.forwardAndRewrite('FindCoordinator', request, node, (frame) => {
        const found = decodeUpstreamResponse('FindCoordinator', request.apiVersion, frame);
        const results = isBatched ? found.coordinators : [{ ...found, key: body.key }];
        for (const { key, errorCode } of results) observe(body.keyType, key, errorCode);
      });
      if (node === undefined) return this.closeOnFailure(request, forwarded);
      const response = isBatched ? { coordinators: keys.map((key) => ({ key, ...node })) } : node;
      const fallback = reply('FindCoordinator', request, response);
      return this.closeOnFailure(request, this.withFallback(forwarded, fallback));
    };
  }

  /** Returns the upstream response, or `fallback` if the cluster is slow or unreachable. */
  private async withFallback(
    forwarded: Promise<HandlerResult>,
    fallback: HandlerResult,
  ): Promise<HandlerResult> {
    const response = await withTimeout(
      this.deps.clock,
      FIND_COORDINATOR_TIMEOUT_MS,
      forwarded,
    ).catch(undefinedIfUnreachable);
    return response ?? fallback;
  }

  private listenerNode({ listener }: IncomingConnection): NodeEndpoint | undefined {
    const { listeners } = this.deps;
    const nodeId = listener.nodeId === 'bootstrap' ? listeners.firstAdvertisedId : listener.nodeId;
    if (nodeId === undefined) return undefined;
    const address = listeners.gatewayAddress(nodeId);
    return address === undefined ? undefined : { nodeId, ...address };
  }

  /** Forwards a request and returns the unchanged response with its length prefix. */
  async forward(request: IncomingRequest): Promise<HandlerResult> {
    return withLengthPrefix(await this.link(request.connection).forward(request));
  }

  private async forwardAndRewrite(
    name: RewrittenApi,
    request: IncomingRequest,
    fallbackCoordinator?: NodeEndpoint,
    onResponse?: (frame: Buffer) => void,
  ): Promise<HandlerResult> {
    const response = await this.link(request.connection).forward(request);
    onResponse?.(response);
    return (
      (await rewriteResponse(name, request.apiVersion, response, this.deps, fallbackCoordinator)) ??
      withLengthPrefix(response)
    );
  }
}

/** Returns the prefix as a separate buffer to avoid copying the response. */
export function withLengthPrefix(response: Buffer): readonly Buffer[] {
  return [lengthPrefix(response.length), response];
}

/** Reads `acks` from a Produce request, skipping the transactional id that precedes it. */
function readAcks(request: IncomingRequest): number {
  const { apiVersion } = request;
  return readPrefix(request, (reader) => {
    if (apiVersion >= PRODUCE_FLEXIBLE_SINCE) reader.compactNullableStr();
    else if (apiVersion >= PRODUCE_TRANSACTIONAL_SINCE) reader.nullableStr();
    return reader.i16();
  });
}
