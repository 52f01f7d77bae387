import { withTimeout } from '../../lib/with-timeout.ts';
import { decodeBody, reply } from '../../server/api-handler.ts';
import type {
  ClientConnection,
  Handler,
  HandlerResult,
  IncomingRequest,
} from '../../server/dispatch.ts';
import type { ClusterMap } from '../../upstream/cluster-map.ts';
import { UpstreamError, undefinedIfUnreachable } from '../../upstream/upstream-error.ts';
import { errorCode } from '../../wire/errors.ts';
import type { ClientLinkDependencies } from './client-link.ts';
import { ClientLink } from './client-link.ts';
import { readPrefix } from './request-prefix.ts';
import type { RewrittenApi } from './rewrite.ts';
import { rewriteResponse } from './rewrite.ts';

export type ForwarderDependencies = ClientLinkDependencies & { readonly clusterMap: ClusterMap };

const LENGTH_BYTES = 4;
const BROKER_ENDPOINT = 1;
const CONTROLLER_ENDPOINT = 2;
const GROUP_KEY_TYPE = 0;
const COORDINATOR_KEYS_SINCE = 4;
/** A member without a coordinator cannot beat; its session is 45 s by default, and a retry is to fit in twice. */
const FIND_COORDINATOR_TIMEOUT_MS = 3_000;
const PRODUCE_FLEXIBLE_SINCE = 9;
const PRODUCE_TRANSACTIONAL_SINCE = 3;

/**
 * Handlers that pass requests on: as they are, with the addresses in the answer replaced, and the two that need a look
 * first. What fails upstream ends the client's connection; an answer is never made up.
 *
 * Source: wire.md 4.4, 4.5.
 */
export class Forwarder {
  private readonly deps: ForwarderDependencies;
  private readonly links = new WeakMap<ClientConnection, ClientLink>();

  constructor(deps: ForwarderDependencies) {
    this.deps = deps;
  }

  /** The connection upstream that belongs to the client's. */
  link(client: ClientConnection): ClientLink {
    const existing = this.links.get(client);
    if (existing !== undefined) return existing;
    const created = new ClientLink(client, this.deps);
    this.links.set(client, created);
    return created;
  }

  /** Turns a failure upstream into the end of the client's connection. */
  async closeOnFailure(request: IncomingRequest, work: Promise<HandlerResult>): Promise<HandlerResult> {
    try {
      return await work;
    } catch (error) {
      if (!(error instanceof UpstreamError)) throw error;
      this.link(request.connection).logFailure(request, error);
      return 'close';
    }
  }

  /**
   * For work that has to find something out before it passes a request on: the connection's later requests wait until
   * `passedOn` is called or the work is done, so that none overtakes it on the way upstream. The work needs a bound.
   */
  async inOrder(
    request: IncomingRequest,
    work: (releaseNext: () => void) => Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    let releaseNext = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      releaseNext = resolve;
    });
    request.connection.holdUntil(gate);
    return this.closeOnFailure(request, work(releaseNext).finally(releaseNext));
  }

  /** Passes it on untouched, but for the correlation id. */
  opaqueHandler(): Handler {
    return (request) => this.closeOnFailure(request, this.forward(request));
  }

  /** As {@link opaqueHandler}; `seen` is told when the answer is there. */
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

  /** Passes it on and puts our addresses into the answer. */
  rewritingHandler(name: RewrittenApi): Handler {
    return (request) => this.closeOnFailure(request, this.forwardAndRewrite(name, request));
  }

  /** Produce: with acks 0 there is never an answer. */
  produceHandler(): Handler {
    const forwardAndRewrite = this.rewritingHandler('Produce');
    return (request) => {
      if (readAcks(request) !== 0) return forwardAndRewrite(request);
      const sent = this.link(request.connection).forwardOneWay(request);
      return this.closeOnFailure(
        request,
        sent.then(() => 'none'),
      );
    };
  }

  /** DescribeCluster: the controllers' own addresses are not shown (114); an unknown kind is refused (115). */
  describeClusterHandler(): Handler {
    const forwardAndRewrite = this.rewritingHandler('DescribeCluster');
    return (request) => {
      const { endpointType } = decodeBody('DescribeCluster', request);
      if (endpointType === BROKER_ENDPOINT) return forwardAndRewrite(request);
      const error =
        endpointType === CONTROLLER_ENDPOINT ? 'MISMATCHED_ENDPOINT_TYPE' : 'UNSUPPORTED_ENDPOINT_TYPE';
      return reply('DescribeCluster', request, {
        errorCode: errorCode(error),
        errorMessage: `Only endpoint type ${BROKER_ENDPOINT} (brokers) is served here, seen: ${endpointType}`,
        endpointType,
      });
    };
  }

  /**
   * FindCoordinator. Of streams groups it is known that this very address serves them: their heartbeats are answered on
   * any. They are told so when no broker can be reached, or when upstream takes longer than a member should wait for it
   * (wire.md 4.9).
   */
  findCoordinatorHandler(isStreamsGroup: (groupId: string) => boolean): Handler {
    return (request) => {
      const fallback = this.localCoordinatorResponse(request, isStreamsGroup);
      const forwarded = this.forwardAndRewrite('FindCoordinator', request);
      return this.closeOnFailure(
        request,
        fallback === undefined ? forwarded : this.withFallback(forwarded, fallback),
      );
    };
  }

  /** The answer to a FindCoordinator that asks for streams groups alone; undefined where more has to be known. */
  private localCoordinatorResponse(
    request: IncomingRequest,
    isStreamsGroup: (groupId: string) => boolean,
  ): HandlerResult | undefined {
    const body = decodeBody('FindCoordinator', request);
    const isBatched = request.apiVersion >= COORDINATOR_KEYS_SINCE;
    const keys = isBatched ? body.coordinatorKeys : [body.key];
    const node = this.listenerNode(request.connection);
    if (node === undefined || body.keyType !== GROUP_KEY_TYPE) return undefined;
    if (!keys.every(isStreamsGroup)) return undefined;
    const response = isBatched ? { coordinators: keys.map((key) => ({ key, ...node })) } : node;
    return reply('FindCoordinator', request, response);
  }

  /** Upstream's answer, or the one that is known if upstream is away or slow. */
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

  private listenerNode({ listener }: ClientConnection) {
    const { clusterMap } = this.deps;
    const nodeId = listener.nodeId === 'bootstrap' ? clusterMap.aliveIds[0] : listener.nodeId;
    if (nodeId === undefined) return undefined;
    const address = clusterMap.gatewayAddress(nodeId);
    return address === undefined ? undefined : { nodeId, ...address };
  }

  /** The answer as it came, with its length in front. */
  async forward(request: IncomingRequest): Promise<HandlerResult> {
    return withLengthPrefix(await this.link(request.connection).forward(request));
  }

  private async forwardAndRewrite(
    name: RewrittenApi,
    request: IncomingRequest,
  ): Promise<HandlerResult> {
    const response = await this.link(request.connection).forward(request);
    const { clusterMap } = this.deps;
    return (await rewriteResponse(name, request.apiVersion, response, clusterMap)) ?? withLengthPrefix(response);
  }
}

/** An answer's frame with its length, in two pieces: the bytes are not copied. */
function withLengthPrefix(response: Buffer): readonly Buffer[] {
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeInt32BE(response.length, 0);
  return [length, response];
}

/** Acks of a Produce request: behind the transactional id, which is nullable (wire.md 4.5). */
function readAcks(request: IncomingRequest): number {
  const { apiVersion } = request;
  return readPrefix(request, (reader) => {
    if (apiVersion >= PRODUCE_FLEXIBLE_SINCE) reader.compactNullableStr();
    else if (apiVersion >= PRODUCE_TRANSACTIONAL_SINCE) reader.nullableStr();
    return reader.i16();
  });
}
